"""Tests ovn-controller's routes in a real kernel's routing tables, in a separate network namespace."""

import os
import subprocess
from random import Random

import pytest

from pyovn.controller.kernel.kernel_task import KernelTask
from pyovn.controller.kernel.route_tables import RouteTables
from pyovn.controller.routing import TABLES, KernelRoute, KernelTable, Route, Table
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux.netlink import SENT
from tests.integration.needs import need
from tests.integration.traffic import inside
from tests.lab.dynamic_routing import Lab

pytestmark = [pytest.mark.integration]
NAME = f"pyovnrt{os.getpid()}"


def ip(*words, check=True):
    return subprocess.run(["ip", "-n", NAME, *words], text=True, capture_output=True, check=check).stdout


def shown(table=1337):
    """The lines of `ip route show` for a table.

    Errors are ignored, because a table that never had a route does not exist.
    """
    lines = (ip(f"-{version}", "route", "show", "table", str(table), check=False).splitlines() for version in "46")
    return [line.strip() for each in lines for line in each]


@pytest.fixture
def kernel():
    need()
    subprocess.run(["ip", "netns", "add", NAME], check=True)
    try:
        ip("link", "add", "eth0", "type", "veth", "peer", "name", "eth1")
        ip("addr", "add", "192.0.2.1/24", "dev", "eth0")
        for device in ("lo", "eth0", "eth1"):
            ip("link", "set", device, "up")
        ip("route", "add", "203.0.113.0/24", "via", "192.0.2.7", "proto", "static", "table", "1337")
        with inside(NAME):
            yield
    finally:
        subprocess.run(["ip", "netns", "del", NAME], check=True)


class Reader:
    """Collects the facts that `RouteTables` reports."""

    def __init__(self):
        self.tables = RouteTables()
        self.facts = {}

    def foreign(self, *wanted):
        self.facts |= self.tables.follow(wanted)
        return sorted(route for fact in self.facts.values() if fact for route in fact.routes)


THEIRS = "203.0.113.0/24 via 192.0.2.7 dev eth0 proto static"


def test_ovn_routes_are_installed_in_the_kernel_and_routes_of_other_protocols_are_reported(kernel):
    routes = (Route("10.0.0.0/24", 1000), Route("10.1.0.1/32", 100, "192.0.2.9"), Route("fd00::/64", 1000))
    reader = Reader()
    tables = reader.tables
    assert reader.foreign(Table(1337, "", routes)) == [] and reader.facts["1337"] == KernelTable(())
    ours = ["blackhole 10.0.0.0/24 proto 84 metric 1000", "10.1.0.1 via 192.0.2.9 dev eth0 proto 84 metric 100"]
    assert shown() == [*ours, THEIRS, "blackhole fd00::/64 dev lo proto 84 metric 1000 pref medium"]
    ip("route", "add", "10.9.0.0/24", "via", "192.0.2.5", "proto", "bgp", "table", "1337")
    ip(
        "route",
        "add",
        "10.9.1.1",
        "proto",
        "zebra",
        "table",
        "1337",
        "nexthop",
        "via",
        "192.0.2.5",
        "nexthop",
        "via",
        "192.0.2.6",
    )
    ip("route", "add", "10.9.2.0/24", "via", "inet6", "fe80::1", "dev", "eth0", "proto", "bgp", "table", "1337")
    foreign = (
        KernelRoute("10.9.0.0/24", "192.0.2.5", "eth0"),
        KernelRoute("10.9.1.1", "192.0.2.5", "eth0"),
        KernelRoute("10.9.1.1", "192.0.2.6", "eth0"),
        KernelRoute("10.9.2.0/24", "fe80::1", "eth0"),
    )
    assert reader.foreign(Table(1337, "", routes)) == list(foreign)
    assert not tables.follow([Table(1337, "", routes)])
    # A route that another program deletes is restored.
    ip("route", "del", "blackhole", "10.0.0.0/24", "table", "1337")
    tables.follow([Table(1337, "", routes[:1])])
    assert [line for line in shown() if "proto 84" in line] == ours[:1]
    assert reader.foreign() == [] and not any(reader.facts.values())
    assert not [line for line in shown() if "proto 84" in line] and THEIRS in shown()
    tables.close()


def test_change_of_one_route_reads_no_table(kernel):
    table = Table(1337, "", ())
    reader = Reader()
    ip("route", "add", "10.9.0.0/24", "via", "192.0.2.5", "proto", "bgp", "table", "1337")
    reader.foreign(table)
    requests = SENT.count
    ip("route", "add", "10.8.0.0/24", "via", "192.0.2.5", "proto", "bgp")
    ip("link", "add", "vm0", "up", "type", "veth", "peer", "name", "vm1")
    assert not reader.tables.follow([table])
    ip("route", "replace", "10.9.0.0/24", "via", "192.0.2.6", "proto", "bgp", "table", "1337")
    assert reader.foreign(table) == [KernelRoute("10.9.0.0/24", "192.0.2.6", "eth0")]
    assert SENT.count == requests
    reader.tables.close()


def random_command(random):
    """An `ip` command that may fail. It concerns few prefixes, so that they meet."""
    prefix, hop = random.choice((("10.9.0.0/24", "192.0.2."), ("10.9.1.0/24", "198.51.100."), ("fd09::/64", "fd00::")))
    hops = random.choice((f"via {hop}5", f"via {hop}6", f"nexthop via {hop}5 nexthop via {hop}7", "nhid 1"))
    route = f"{prefix} table 1337 proto {random.choice(('bgp', 'bgp', 'static'))} metric {random.choice((20, 20, 30))}"
    changes = [f"route {verb} {route} {hops}" for verb in ("add", "append", "replace", "replace", "del")] + [
        f"route del {route}"
    ]
    repairs = ["link set eth0 up", "address add 198.51.100.1/24 dev eth1", "address add fd00::1/64 dev eth0 nodad"]
    repairs += [f"nexthop replace id 1 via 192.0.2.{random.choice('89')} dev eth0"]
    accidents = ["link set eth0 down", "address del 198.51.100.1/24 dev eth1", "nexthop del id 1"]
    return random.choice(3 * changes + 2 * repairs + accidents)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(5))
def test_copy_of_a_table_stays_equal_to_a_fresh_reading(kernel, seed):
    random = Random(seed)
    table = Table(1337, "", ())
    reader = Reader()
    history = []
    for _ in range(80):
        for _ in range(random.randint(1, 3)):
            history.append(random_command(random))
            ip(*history[-1].split(), check=False)
        fresh = Reader()
        assert reader.foreign(table) == fresh.foreign(table), history
        fresh.tables.close()
    reader.tables.close()


def test_refused_route_is_logged_and_others_are_installed(kernel, caplog):
    tables = RouteTables()
    tables.follow([Table(1337, "", (Route("10.0.0.0/24", 1000, "198.51.100.1"), Route("10.1.0.0/24", 1000)))])
    assert (
        caplog.messages[0]
        == "Add route table_id=1337 dst=10.0.0.0/24 nexthop=198.51.100.1 failed: Network is unreachable"
    )
    assert shown()[0] == "blackhole 10.1.0.0/24 proto 84 metric 1000"
    # The route is retried once its next hop is reachable.
    ip("addr", "add", "198.51.100.9/24", "dev", "eth0")
    tables.follow([Table(1337, "", (Route("10.0.0.0/24", 1000, "198.51.100.1"), Route("10.1.0.0/24", 1000)))])
    assert shown()[0] == "10.0.0.0/24 via 198.51.100.1 dev eth0 proto 84 metric 1000"
    tables.close()


@pytest.mark.long
def test_controller_advertises_and_learns_kernel_routes_until_its_chassis_is_removed(kernel):
    lab = Lab()
    lab.nb("--wait=hv set Logical_Router_Port internet-phys options:dynamic-routing-maintain-vrf=false")
    task = KernelTask(Loop(), lab.agent, TABLES, KernelTable, RouteTables)
    assert task.turn(0.0)
    assert shown() == [
        "blackhole 192.0.2.0/24 proto 84 metric 1000",
        "blackhole 198.51.100.0/24 proto 84 metric 1000",
        THEIRS,
    ]
    ip("route", "add", "233.252.0.0/24", "via", "192.0.2.5", "proto", "zebra", "table", "1337")
    assert task.turn(0.0)
    lab.nb("--wait=hv sync")
    assert "233.252.0.0/24" in lab.net.must("node1", "ovn-sbctl list learned_route")
    task.close()
    assert len(shown()) == 4
    task = KernelTask(Loop(), lab.agent, TABLES, KernelTable, RouteTables)
    task.turn(0.0)
    lab.agent.leave()
    lab.net.nodes["node1"].ovn_controller.ring()
    lab.net.wait(1)
    assert lab.agent.left
    task.close()
    assert len(shown()) == 2
