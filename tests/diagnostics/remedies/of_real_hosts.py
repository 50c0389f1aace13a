"""The cases for the checks of `pyovn doctor` that need a real kernel, real sockets or real files.

They run one after the other on one network, so later ones rely on the setups of earlier ones. `$SCRATCH` is a
directory.
"""

from __future__ import annotations

from tests.diagnostics.remedies.of_problems import SET
from tests.diagnostics.remedies.trial import Case

CONNECTION = "$(ovn-sbctl --bare --columns=_uuid list Connection)"
RESET = "node1# ovn-sbctl set-connection ptcp:6642"
BEHIND = "\n--wait=sb sync"
VETH = (
    "lsp-add web vm4 -- lsp-set-addresses vm4 '02:00:00:00:01:04 10.0.1.4'\n"
    "node2# ip link add tap4 up type veth peer name end4 && ip link set end4 up\n"
    "node2# ovs-vsctl add-port br-int tap4 -- set Interface tap4 external_ids:iface-id=vm4"
)
_PKI = "ovs-pki --dir=$SCRATCH/{0} --log=$SCRATCH/log"


def _certificate(authority: str, name: str) -> str:
    return f"node1# cd $SCRATCH && {_PKI.format(authority)} -b -u req+sign {name} switch"


TLS = "\n".join(
    [
        f"node1# {_PKI.format('ca')} init && {_PKI.format('other-ca')} init",
        *(_certificate("ca", name) for name in ("central", "node2", "spare")),
        _certificate("other-ca", "foreign"),
        "node1# cd $SCRATCH && cp node2-cert.pem cert.pem && cp node2-privkey.pem key.pem && cp "
        "ca/switchca/cacert.pem ca.pem",
        "node1# ovn-sbctl set-ssl $SCRATCH/central-privkey.pem $SCRATCH/central-cert.pem "
        "$SCRATCH/ca/switchca/cacert.pem",
        "node1# ovn-sbctl set-connection ptcp:6642 pssl:6645",
    ]
)
TO_TLS = (
    f"""node2# {SET}ovn-remote="$(ovs-vsctl get Open_vSwitch . external_ids:ovn-remote | sed """
    f"""'s/tcp:/ssl:/; s/:6642/:6645/')\""""
)


def _with_file(source: str, target: str) -> str:
    return f"node2# cp $SCRATCH/{source} $SCRATCH/{target} && ovn-ctl restart_controller"


CASES = {
    "read-only listener": Case(
        f"node1# ovn-sbctl set Connection {CONNECTION} read_only=true{BEHIND}", "doctor", "read_only=false"
    ),
    "listener with swapped parts": Case(
        f"node1# ovn-sbctl set-connection ptcp:0.0.0.0:6642{BEHIND}", "doctor", "does not listen at", then=RESET
    ),
    "listener at a foreign address": Case(
        f"node1# ovn-sbctl set-connection ptcp:6642:192.0.2.9{BEHIND}",
        "doctor",
        "does not listen at",
        "IP=192.168.0.1",
        then=RESET,
    ),
    "no listener": Case(
        "node1# ovn-sbctl del-connection", "doctor", "does not listen on the network", "PORT=6642", then=RESET
    ),
    "listener on loopback": Case(
        "node1# ovn-sbctl set-connection ptcp:6652:127.0.0.1",
        "doctor",
        "does not listen on the network",
        "PORT=6642",
        works="node1# ovn-sbctl get-connection | grep 6652",
    ),
    "device without a carrier": Case(
        "node2# ip link set end4 down", "node2# doctor", "tap4 of vm4 is down", "DEVICE=end4", VETH, on="node2"
    ),
    "no TLS files": Case(
        TO_TLS,
        "node2# doctor",
        "lacks TLS files",
        "KEY=$SCRATCH/key.pem CERTIFICATE=$SCRATCH/cert.pem CA_CERTIFICATE=$SCRATCH/ca.pem",
        TLS,
    ),
    "certificate of another key": Case(
        _with_file("spare-cert.pem", "cert.pem"),
        "node2# doctor",
        "does not match",
        "NEW_CERTIFICATE=$SCRATCH/node2-cert.pem",
    ),
    "other CA": Case(
        _with_file("other-ca/switchca/cacert.pem", "ca.pem"),
        "node2# doctor",
        "does not cover",
        "SERVER_CA_CERTIFICATE=$SCRATCH/ca/switchca/cacert.pem",
    ),
    "refused certificate": Case(
        "node2# cp $SCRATCH/foreign-privkey.pem $SCRATCH/key.pem\n" + _with_file("foreign-cert.pem", "cert.pem"),
        "node2# doctor",
        "refuses the certificate",
        "NEW_CERTIFICATE=$SCRATCH/node2-cert.pem",
        then=_with_file("node2-privkey.pem", "key.pem"),
    ),
    "empty certificate": Case(
        "node2# : >$SCRATCH/cert.pem", "node2# doctor", "contains no certificate", "BACKUP=$SCRATCH/node2-cert.pem"
    ),
    "damaged key": Case(
        "node2# : >$SCRATCH/key.pem && ovn-ctl restart_controller",
        "node2# doctor",
        "cannot be loaded",
        then=_with_file("node2-privkey.pem", "key.pem"),
    ),
}
