"""Dynamic routing: the routes that ovn-controller wants in the kernel's tables, and those that it learns from them."""

from __future__ import annotations

from pyovn.controller.routing import TABLES, KernelRoute
from tests.lab.dynamic_routing import Lab


def test_routes_are_advertised_by_the_gateway_host_with_a_lower_metric_for_local_addresses() -> None:
    lab = Lab()
    assert lab.announced() == {"192.0.2.0/24": 1000, "198.51.100.0/24": 1000}
    assert not lab.net.nodes["node2"].agent.db.items(TABLES)
    lab.nb(
        "--wait=hv set Logical_Router_Port internet-public "
        "options:dynamic-routing-redistribute=connected-as-host,static,nat"
    )
    near = dict.fromkeys(("192.0.2.1", "192.0.2.2", "192.0.2.10", "192.0.2.20"), 100)
    assert lab.announced() == {**near, "198.51.100.0/24": 1000}
    # Addresses on another host are advertised with a higher metric or, with `local-only`, not at all.
    lab.nb("lrp-del-gateway-chassis pr1-public node1 -- lrp-set-gateway-chassis pr1-public node2")
    lab.nb("--wait=hv sync")
    far = {"192.0.2.2": 1000, "192.0.2.10": 1000}
    assert lab.announced() == {**near, **far, "198.51.100.0/24": 1000}
    lab.nb("--wait=hv set Logical_Router_Port internet-public options:dynamic-routing-redistribute-local-only=true")
    assert lab.announced() == {"192.0.2.1": 100, "192.0.2.20": 100, "198.51.100.0/24": 1000}


def test_ipv4_next_hop_for_ipv6_prefixes_is_reported_and_ignored_but_the_reverse_is_valid() -> None:
    lab = Lab()
    lab.nb(
        "lrp-add internet internet-p2 00:00:02:01:02:05 fd00::1/64 -- lsp-add-router-port p2 p2-internet internet-p2"
    )
    lab.nb("set Logical_Router_Port internet-p2 options:dynamic-routing-redistribute=connected")
    option = "options:dynamic-routing-v{}-prefix-nexthop"
    lab.nb(f"""--wait=hv set Logical_Router internet {option.format(6)}=192.0.2.2 {option.format(4)}='"fd00::2"'""")
    (table,) = lab.agent.db.items(TABLES)
    next_hops = {route.prefix: route.next_hop for route in table.routes}
    assert (next_hops["fd00::/64"], next_hops["192.0.2.0/24"]) == ("", "fd00::2")
    problems = lab.net.must("node1", "ovn-nbctl problems")
    assert f'{option.format(6)} "192.0.2.2" is not an IPv6 address' in problems and option.format(4) not in problems


def test_kernel_routes_are_learned() -> None:
    lab = Lab()
    route = KernelRoute("233.252.0.0/24", "192.168.10.10", "lo")
    other = KernelRoute("233.253.0.1", "192.168.20.20", "eth1")
    assert lab.learned(route) == ["233.252.0.0/24", "192.168.10.10"]
    assert lab.learned() == []
    lab.nb("set Logical_Router_Port internet-phys options:dynamic-routing-port-name=uplink")
    assert lab.learned(route, other) == []
    lab.net.must("node1", "ovs-vsctl set open . external_ids:dynamic-routing-port-mapping=nothing=else,uplink=eth1")
    assert lab.learned(route, other) == ["233.253.0.1", "192.168.20.20"]
    lab.nb("set Logical_Router_Port internet-phys options:dynamic-routing-no-learning=true")
    assert lab.learned(route, other) == []
