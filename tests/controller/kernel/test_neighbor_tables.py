"""Tests the exchange of EVPN addresses through a real kernel's neighbor tables, in a separate network namespace."""

import os
import subprocess

import pytest

from pyovn.controller.evpn.neighbors import FLOOD, Address, Family, Neighbor, Table
from pyovn.controller.kernel.neighbor_tables import NeighborTables
from tests.integration.needs import need
from tests.integration.traffic import inside

pytestmark = [pytest.mark.integration]
NAME = f"pyovnnt{os.getpid()}"
LOCAL = "02:00:00:00:00:01"
REMOTE = "02:00:00:00:00:02"


def run(program, *words):
    return subprocess.run([program, "-n", NAME, *words], text=True, capture_output=True, check=True).stdout


@pytest.fixture
def kernel():
    need()
    subprocess.run(["ip", "netns", "add", NAME], check=True)
    try:
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "br-10", "type", "bridge")
        run("ip", "link", "add", "lo-10", "type", "veth", "peer", "name", "lo-10p")
        run(
            "ip",
            "link",
            "add",
            "vxlan-10",
            "type",
            "vxlan",
            "id",
            "10",
            "dstport",
            "60010",
            "local",
            "127.0.0.1",
            "nolearning",
        )
        for device in ("lo-10", "vxlan-10"):
            run("ip", "link", "set", device, "master", "br-10")
        for device in ("br-10", "lo-10", "lo-10p", "vxlan-10"):
            run("ip", "link", "set", device, "up")
        with inside(NAME):
            yield
    finally:
        subprocess.run(["ip", "netns", "del", NAME], check=True)


VXLAN, BRIDGE4, BRIDGE6 = (
    Table(*place, ()) for place in ((Family.FDB, "vxlan-10"), (Family.IPV4, "br-10"), (Family.IPV6, "br-10"))
)


def heard(tables, *wanted):
    """Update the tables, and return the new neighbors and the keys of the removed ones."""
    found = tables.follow(wanted) or {}
    return {neighbor for neighbor in found.values() if neighbor}, {
        name for name, neighbor in found.items() if neighbor is None
    }


def test_neighbor_entries_added_by_a_routing_daemon_are_reported_once(kernel):
    tables = NeighborTables()
    wanted = VXLAN, BRIDGE4, BRIDGE6
    assert heard(tables, *wanted) == (set(), set())
    run("bridge", "fdb", "append", FLOOD, "dev", "vxlan-10", "dst", "192.0.2.10", "static", "permanent")
    run("bridge", "fdb", "append", FLOOD, "dev", "vxlan-10", "dst", "192.0.2.11", "port", "4790", "static", "permanent")
    run("bridge", "fdb", "add", REMOTE, "dev", "vxlan-10", "dst", "192.0.2.10", "static", "extern_learn")
    run("ip", "neigh", "add", "dev", "br-10", "10.0.0.2", "lladdr", REMOTE, "nud", "noarp", "extern_learn")
    run("ip", "neigh", "add", "dev", "br-10", "fd00::2", "lladdr", REMOTE, "nud", "noarp", "extern_learn")
    # A permanent neighbor belongs to the host, not to the EVPN, and must not be reported.
    run("ip", "neigh", "add", "dev", "br-10", "10.0.0.3", "lladdr", REMOTE, "nud", "permanent")
    flood, other = (Neighbor(Family.FDB, "vxlan-10", FLOOD, f"192.0.2.{n}", port) for n, port in ((10, 0), (11, 4790)))
    fdb = Neighbor(Family.FDB, "vxlan-10", REMOTE, "192.0.2.10")
    ips = {
        Neighbor(family, "br-10", REMOTE, ip) for family, ip in ((Family.IPV4, "10.0.0.2"), (Family.IPV6, "fd00::2"))
    }
    assert heard(tables, *wanted) == ({flood, other, fdb, *ips}, set())
    assert tables.follow(wanted) is None
    run("bridge", "fdb", "del", REMOTE, "dev", "vxlan-10", "dst", "192.0.2.10")
    assert heard(tables, *wanted) == (set(), {repr(fdb)})
    assert heard(tables, BRIDGE4, BRIDGE6) == (set(), {repr(flood), repr(other)})
    tables.close()


def advertised():
    """The static entries of the devices, without those that the kernel adds for multicast."""
    fdb = [
        line
        for line in run("bridge", "fdb", "show", "dev", "lo-10").splitlines()
        if "vlan" not in line and "static" in line
    ]
    ips = [
        line
        for line in run("ip", "-4", "neigh", "show", "dev", "br-10", "nud", "noarp").splitlines()
        if "lladdr 02:" in line
    ]
    ips += [
        line
        for line in run("ip", "-6", "neigh", "show", "dev", "br-10", "nud", "noarp").splitlines()
        if "lladdr 02:" in line
    ]
    return [line.strip() for line in (*fdb, *ips)]


def test_addresses_of_local_ports_are_added_to_and_removed_from_kernel_neighbor_tables(kernel):
    tables = NeighborTables()
    macs = Table(Family.FDB, "lo-10", (Address(LOCAL),))
    ips = BRIDGE4._replace(addresses=(Address(LOCAL, "10.0.0.1"),))
    more = BRIDGE6._replace(addresses=(Address(LOCAL, "fd00::1"),))
    tables.follow((macs, ips, more))
    all_of_them = [f"{LOCAL} master br-10 static", f"10.0.0.1 lladdr {LOCAL} NOARP", f"fd00::1 lladdr {LOCAL} NOARP"]
    assert advertised() == all_of_them
    # An entry that another program deletes is restored.
    run("ip", "neigh", "del", "10.0.0.1", "dev", "br-10")
    tables.follow((macs, ips, more))
    assert advertised() == all_of_them
    tables.follow((macs, BRIDGE4))
    assert advertised() == all_of_them[:1]
    tables.follow(())
    assert advertised() == []
    tables.close()


def test_neighbor_entries_are_installed_when_their_device_appears_later(kernel, caplog):
    tables = NeighborTables()
    wanted = Table(Family.FDB, "late", (Address(LOCAL),)), Table(Family.FDB, "lo-10p", (Address(LOCAL),))
    tables.follow(wanted)
    assert caplog.messages == [f"Unable to add neighbor {LOCAL} of lo-10p: Operation not supported"]
    run("ip", "link", "add", "late", "type", "veth")
    run("ip", "link", "set", "late", "master", "br-10")
    tables.follow(wanted)
    assert f"{LOCAL} master br-10 static" in run("bridge", "fdb", "show", "dev", "late")
    tables.close()
