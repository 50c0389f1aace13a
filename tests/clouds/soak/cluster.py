"""Three central nodes with a cluster of upstream's ovsdb-server. Hosts connect by TLS, with RBAC.

Ours is built by invitations, as the manual says. Upstream's has no such command, so it is configured by options.
"""

import os
import re
import time
import uuid

from pyovn.services.cluster.daemons import ELECTION_TIMER_MS
from tests.clouds.ovn import Node
from tests.integration.needs import OVSDB_SERVER
from tests.waiting import PATIENCE_S, eventually

ADDRESSES = ("10.255.0.251", "10.255.0.252", "10.255.0.253")
SERVER = f"{os.environ['PYOVN_REFERENCE']}/sbin/ovsdb-server" if "PYOVN_REFERENCE" in os.environ else OVSDB_SERVER
"""A comparison with upstream needs the same server. With Debian's, a member that was cut off forces another election
when it returns.
"""
_DATABASES = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}


def remotes(protocol, port):
    return ",".join(f"{protocol}:{address}:{port}" for address in ADDRESSES)


class Member(Node):
    """A central node."""

    def __init__(self, site, number, upstream=None):
        super().__init__(site.directory, f"c{number}", upstream)
        self.address = ADDRESSES[number - 1]
        site.fabric.connect(self, "mgmt", f"{self.address}/24")

    def leads(self, database):
        status = self.run(
            f"ovs-appctl --timeout=2 -t $OVN_RUNDIR/ovn{database}_db.ctl cluster/status {_DATABASES[database]}"
        )
        return "Role: leader" in status.stdout


class Cluster:
    """The central nodes, and a management system that keeps trying while they fail."""

    def __init__(self, site, upstream=None):
        self.members = [site.add(Member(site, number, upstream)) for number in (1, 2, 3)]
        self.client = site.add(Node(site.directory, "client", upstream))
        site.fabric.connect(self.client, "mgmt", "10.255.0.100/24")
        self.southbound_reader = self.client
        """A machine on which `ovn-sbctl` needs no options."""

    def start(self, member):
        """Start the daemons of a member that do not run."""
        raise NotImplementedError

    def join(self, host):
        """Give a host its certificate and its remotes, and start its ovn-controller."""
        raise NotImplementedError

    def leader(self, database):
        return eventually(lambda: next((member for member in self.members if member.leads(database)), None))

    def activate_northd(self, active):
        others = [member for member in self.members if member is not active]
        for other in others:
            other.sh("ovn-appctl -t ovn-northd pause")
        eventually(lambda: "active" in active.sh("ovn-appctl -t ovn-northd status"))
        for other in others:
            other.sh("ovn-appctl -t ovn-northd resume")

    def commit(self, *commands):
        """Run `ovn-nbctl` commands exactly once, even if the answer to a transaction is lost."""
        mark = uuid.uuid4().hex
        script = " -- ".join((*commands, f"set NB_Global . external_ids:soak=m{mark}"))
        end = time.monotonic() + 3 * PATIENCE_S
        while (failed := self.client.run(f"ovn-nbctl --timeout=20 -- {script}")).returncode:
            assert time.monotonic() < end, f"{script}: {failed.stdout}"
            if mark in eventually(lambda: self.client.run("ovn-nbctl --timeout=20 list NB_Global 2>/dev/null").stdout):
                return

    def sync(self, seconds=PATIENCE_S, commands="sync"):
        """The seconds until all hosts have applied the commands, which may run twice, or None if that takes
        too long.
        """
        began = time.monotonic()
        while (left := int(began + seconds - time.monotonic())) > 0:
            if not self.client.run(f"ovn-nbctl --timeout={left} --wait=hv -- {commands}", left + 10).returncode:
                return time.monotonic() - began
            time.sleep(0.5)
        return None


class InvitedCluster(Cluster):
    def __init__(self, site):
        super().__init__(site)
        first, *others = self.members
        self.southbound_reader = first
        self.start(first)
        for member in others:
            token = self._invite(f"--central --cluster-server={SERVER} {member.name}")
            member.sh(f"ovn-ctl join --cluster-server={SERVER} --db-sb-addr={member.address} {token}", 2 * PATIENCE_S)

        self.client.sh(f"ovn-ctl join {self._invite('--northbound client')}")
        files = f"{self.client.directory}/etc/ovn/northbound"
        self.client.environment |= {
            "OVN_NB_DB": remotes("ssl", 6641),
            "OVN_NBCTL_OPTIONS": f"-p {files}-privkey.pem -c {files}-cert.pem -C {files}-cacert.pem",
        }

    def _invite(self, words):
        first = self.members[0]
        printed = first.sh(f"ovn-ctl invite --db-sb-addr={first.address} {words}")
        return re.search(r"^ovn1\.\S+", printed, re.MULTILINE)[0]

    def start(self, member):
        member.sh("ovn-ctl start_northd")

    def join(self, host):
        host.sh(f"ovn-ctl join --encap-ip={host.tunnel_address} --timeout={PATIENCE_S} {self._invite(host.chassis)}")


class UpstreamCluster(Cluster):
    TLS_PORT = 6652

    def __init__(self, site, upstream):
        super().__init__(site, upstream)
        for member in self.members:
            self.start(member)
        self.client.environment |= {"OVN_NB_DB": remotes("tcp", 6641), "OVN_SB_DB": remotes("tcp", 6642)}
        self._pki = self.client.directory / "pki"
        self.client.sh(f"ovs-pki --dir={self._pki} --log=log/pki.out init")
        files = self._sign("central", "controller", trusted="switch")
        listener = f"role=ovn-controller pssl:{self.TLS_PORT}"
        self.client.sh(f"ovn-sbctl --timeout={PATIENCE_S} set-ssl {files} -- set-connection {listener}")

    def _sign(self, name, authority, *, trusted):
        """Make a key and a certificate. Returns their files and that of the other CA, as `set-ssl` takes them."""
        self.client.sh(f"ovs-pki --dir={self._pki} --log=log/pki.out --unique req+sign {name} {authority}")
        return (
            f"{self.client.directory}/{name}-privkey.pem {self.client.directory}/{name}-cert.pem "
            f"{self._pki}/{trusted}ca/cacert.pem"
        )

    def start(self, member):
        options = []
        for name in _DATABASES:
            options += [f"--db-{name}-cluster-local-addr={member.address}", f"--db-{name}-create-insecure-remote=yes"]
            options.append(f"--db-{name}-election-timer={ELECTION_TIMER_MS}")
            if member is not self.members[0]:
                options.append(f"--db-{name}-cluster-remote-addr={ADDRESSES[0]}")
        member.sh(f"ovn-ctl start_ovsdb {' '.join(options)}")
        databases = f"--ovn-northd-nb-db={remotes('tcp', 6641)} --ovn-northd-sb-db={remotes('tcp', 6642)}"
        member.sh(f"ovn-ctl start_northd --ovn-manage-ovsdb=no {databases}")

    def join(self, host):
        host.vsctl(f"set-ssl {self._sign(host.chassis, 'switch', trusted='controller')}")
        host.connect(remotes("ssl", self.TLS_PORT))
