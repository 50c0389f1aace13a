"""Three central nodes with a cluster of upstream's ovsdb-server, and an ovn-northd on the first two.

Hosts connect by TLS, with RBAC.
"""

import os
import time
import uuid

from tests.clouds.ovn import Node
from tests.integration.needs import OVSDB_SERVER
from tests.waiting import PATIENCE_S, eventually

ADDRESSES = ("10.255.0.251", "10.255.0.252", "10.255.0.253")
NORTHBOUND, SOUTHBOUND = (",".join(f"tcp:{address}:{port}" for address in ADDRESSES) for port in (6641, 6642))
TLS_PORT = 6652
SOUTHBOUND_OF_HOSTS = ",".join(f"ssl:{address}:{TLS_PORT}" for address in ADDRESSES)
SERVER = f"{os.environ['PYOVN_REFERENCE']}/sbin/ovsdb-server" if "PYOVN_REFERENCE" in os.environ else OVSDB_SERVER
"""A comparison with upstream needs the same server. With Debian's, a member that was cut off forces another election
when it returns.
"""
_DATABASES = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}


class Member(Node):
    """A central node."""

    def __init__(self, site, number, upstream):
        super().__init__(site.directory, f"c{number}", upstream)
        self.address = ADDRESSES[number - 1]
        site.fabric.connect(self, "mgmt", f"{self.address}/24")

    def start_databases(self, joins=ADDRESSES[0]):
        """Start the servers that do not run.

        A new member joins the cluster at `joins`, unless that is its own address.
        """
        options = [] if self.upstream else [f"--cluster-server={SERVER}"]
        for name in _DATABASES:
            options += [f"--db-{name}-cluster-local-addr={self.address}", f"--db-{name}-create-insecure-remote=yes"]
            options += [f"--db-{name}-election-timer=3000"] + [f"--db-{name}-cluster-remote-addr={joins}"] * (
                joins != self.address
            )
        self.sh(f"ovn-ctl start_ovsdb {' '.join(options)}")

    def start_northd(self):
        self.sh(
            f"ovn-ctl start_northd --ovn-manage-ovsdb=no --ovn-northd-nb-db={NORTHBOUND} "
            f"--ovn-northd-sb-db={SOUTHBOUND}"
        )

    def leads(self, database):
        status = self.run(
            f"ovs-appctl --timeout=2 -t $OVN_RUNDIR/ovn{database}_db.ctl cluster/status {_DATABASES[database]}"
        )
        return "Role: leader" in status.stdout


class Cluster:
    """The central nodes, and a management system that keeps trying while they fail."""

    def __init__(self, site, upstream):
        self.members = [site.add(Member(site, number, upstream)) for number in (1, 2, 3)]
        for member in self.members:
            member.start_databases()
        for member in self.members[:2]:
            member.start_northd()
        self.client = site.add(Node(site.directory, "client", upstream))
        site.fabric.connect(self.client, "mgmt", "10.255.0.100/24")
        self.client.environment |= {"OVN_NB_DB": NORTHBOUND, "OVN_SB_DB": SOUTHBOUND}
        self._pki = self.client.directory / "pki"
        self.client.sh(f"ovs-pki --dir={self._pki} --log=log/pki.out init")
        files = self._sign("central", "controller", trusted="switch")
        self.client.sh(
            f"ovn-sbctl --timeout={PATIENCE_S} set-ssl {files} -- set-connection role=ovn-controller pssl:{TLS_PORT}"
        )

    def _sign(self, name, authority, *, trusted):
        """Make a key and a certificate. Returns their files and that of the other CA, as `set-ssl` takes them."""
        self.client.sh(f"ovs-pki --dir={self._pki} --log=log/pki.out --unique req+sign {name} {authority}")
        return (
            f"{self.client.directory}/{name}-privkey.pem {self.client.directory}/{name}-cert.pem "
            f"{self._pki}/{trusted}ca/cacert.pem"
        )

    def certify_host(self, chassis):
        return self._sign(chassis, "switch", trusted="controller")

    def leader(self, database):
        return eventually(lambda: next((member for member in self.members if member.leads(database)), None))

    def activate_northd(self, active):
        """Make one of the two ovn-northd the active one."""
        other = self.members[active is self.members[0]]
        other.sh("ovn-appctl -t ovn-northd pause")
        eventually(lambda: "active" in active.sh("ovn-appctl -t ovn-northd status"))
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
