"""IP protocols without L4 ports (GRE and VRRP) between VMs on two hosts, with stateful ACLs."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.needs import need
from tests.integration.network import Network, network

pytestmark = [pytest.mark.integration, pytest.mark.long]

GRE = 47
VRRP = 112
ALL_VRRP_ROUTERS = "224.0.0.18"
ADDRESSES = {"vm1": "10.0.0.1", "vm2": "10.0.0.2"}

LISTEN = """
import socket, sys
own, protocol, patience_s = sys.argv[1], int(sys.argv[2]), float(sys.argv[3])
with socket.socket(socket.AF_INET, socket.SOCK_RAW, protocol) as ears:
    ears.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("224.0.0.18") + socket.inet_aton(own))
    ears.settimeout(patience_s)
    print("ready", flush=True)
    try:
        print(ears.recv(2048)[20:].hex())
    except TimeoutError:
        print("nothing")
"""
SEND = """
import socket, sys
own, other, protocol, data = sys.argv[1], sys.argv[2], int(sys.argv[3]), bytes.fromhex(sys.argv[4])
with socket.socket(socket.AF_INET, socket.SOCK_RAW, protocol) as mouth:
    mouth.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(own))
    mouth.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
    mouth.sendto(data, (other, 0))
"""
KEEPALIVE = "00000800" + "45000014" + "00000000" + "40000000" + "0a010001" + "0a010002"
"""A GRE header and an empty packet."""
ADVERTISEMENT = "21056401" + "0064ba52" + "0a0000fe"


def run_in(net: Network, machine: str, code: str, *words: str) -> subprocess.Popen[str]:
    """Start a Python program in a machine."""
    command = ["ip", "netns", "exec", net.namespace(machine), sys.executable, "-c", code, ADDRESSES[machine], *words]
    return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def heard(net: Network, sender: str, to: str, protocol: int, data: str, *, patience_s: float = 120.0) -> str:
    """Send a raw IP packet from one VM. Returns the payload that the other receives, in hexadecimal, or "nothing"."""
    (listener,) = ADDRESSES.keys() - {sender}
    with run_in(net, listener, LISTEN, str(protocol), str(patience_s)) as receiver:
        assert receiver.stdout is not None and receiver.stdout.readline() == "ready\n"
        with run_in(net, sender, SEND, to, str(protocol), data):
            pass
        return receiver.stdout.readline().strip()


@pytest.fixture(scope="module")
def guarded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Network]:
    """Two VMs. The ACLs let vm1 open any connection, and vm2 only reply."""
    need()
    folder: Path = tmp_path_factory.mktemp("protocols")
    with network(folder) as net:
        net.run("underlay", "central 192.168.9.100", 'nb() { on central ovn-nbctl "$@"; }', "nb ls-add net0")
        for number, machine in enumerate(ADDRESSES, 1):
            mac = f"02:00:00:00:00:0{number}"
            address = ADDRESSES[machine]
            net.run(
                f"host hv{number} 192.168.9.{number}",
                f"nb lsp-add net0 p{number} -- lsp-set-addresses p{number} '{mac} {address}'",
                f"vm hv{number} {machine} p{number} {mac} {address} 10.0.0.254",
                # Leave room for the tunnel headers.
                f"ip -n {net.namespace(machine)} link set {machine} mtu 1400",
            )
        net.run(
            "nb acl-add net0 from-lport 1000 'inport == \"p1\" && ip4' allow-related",
            "nb acl-add net0 from-lport 900 'inport == \"p2\" && ip4' drop",
            "settle p1 p2",
            f"pings vm1 3 -i 0.3 {ADDRESSES['vm2']}",
        )
        yield net


def test_stateful_acl_passes_gre_in_reverse_only_after_the_allowed_side_has_sent(guarded: Network) -> None:
    assert heard(guarded, "vm2", ADDRESSES["vm1"], GRE, KEEPALIVE, patience_s=1.0) == "nothing"
    assert heard(guarded, "vm1", ADDRESSES["vm2"], GRE, KEEPALIVE) == KEEPALIVE
    assert heard(guarded, "vm2", ADDRESSES["vm1"], GRE, KEEPALIVE) == KEEPALIVE


def test_vrrp_advertisements_follow_the_acls(guarded: Network) -> None:
    assert heard(guarded, "vm1", ALL_VRRP_ROUTERS, VRRP, ADVERTISEMENT) == ADVERTISEMENT
    assert heard(guarded, "vm2", ALL_VRRP_ROUTERS, VRRP, ADVERTISEMENT, patience_s=1.0) == "nothing"


def test_a_datagram_in_many_fragments_arrives(guarded: Network) -> None:
    printed = guarded.run(f"pings vm1 3 -i 0.3 -s 20000 {ADDRESSES['vm2']}")
    assert "3 received" in printed, printed
