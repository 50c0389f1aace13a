"""Tests of ARP and ND for the external addresses of NAT rules."""

from __future__ import annotations

import pytest

from pyovn.northd.pipeline import Stage
from pyovn.northd.router.own_addresses import arp_reply
from pyovn.ovsdb.row import Table, replace
from pyovn.schemas.nb import GatewayChassis, LoadBalancer, LogicalSwitch
from tests.northd.compiled import check_among, flows, format_flow, router, router_port, towards
from tests.northd.router.gateways import HERE, MAC, at_a_gateway_port, at_a_gateway_router, distributed, floating, snat

ASKS = "arp.op == 1 && arp.tpa == 172.16.0.3"


def test_gateway_router_answers_arp_for_nat_addresses() -> None:
    check_among(at_a_gateway_router(floating()), Stage.LR_IN_IP_INPUT, f"90 {ASKS} -> {arp_reply('xreg0[0..47]')}")


def test_arp_for_a_nat_address_is_answered_only_on_the_chassis_that_performs_the_nat() -> None:
    here = f'inport == "out" && {ASKS}'
    check_among(
        at_a_gateway_port(floating()),
        Stage.LR_IN_IP_INPUT,
        f"91 {here} -> drop;",
        f"92 {here} && {HERE} -> {arp_reply('xreg0[0..47]')}",
    )
    own = f'92 {here} && is_chassis_resident("vm") -> {arp_reply("00:00:00:00:00:99")}'
    for kind in ("dnat_and_snat", "dnat", "snat"):
        check_among(at_a_gateway_port(distributed(type=kind)), Stage.LR_IN_IP_INPUT, own)


def test_all_gateway_ports_in_the_nat_address_subnet_answer_arp() -> None:
    ports = (
        router_port(name, MAC, f"{address}/16", gateway_chassis=(f"gc-{name}",))
        for name, address in (("out", "172.16.0.1"), ("more", "172.16.9.1"), ("else", "172.17.0.1"))
    )
    gateways = [
        GatewayChassis(f"gc-{name}", name=f"{name}-hv1", chassis_name="hv1", priority=1)
        for name in ("out", "more", "else")
    ]
    rows = [*router(*ports, nat=("floating",)), *gateways, floating()]
    found = {
        flow.match.split('"')[1] for flow in flows(rows) if flow.stage is Stage.LR_IN_IP_INPUT and flow.priority == 92
    }
    assert found == {"out", "more"}


def test_ipv6_nat_address_answers_solicitations() -> None:
    asks = "ip6.dst == {fd02::2, ff02::1:ff00:2} && nd_ns && nd.target == fd02::2"
    answer = (
        "eth.src = xreg0[0..47]; ip6.src = nd.target; nd.tll = xreg0[0..47]; outport = inport; "
        "flags.loopback = 1; output;"
    )
    rows = at_a_gateway_router(snat(logical_ip="fd01::/64", external_ip="fd02::2"))
    check_among(rows, Stage.LR_IN_IP_INPUT, f"90 {asks} -> nd_na {{ {answer} }};")


def test_nat_address_resolves_to_the_mac_of_the_gateway_port() -> None:
    check_among(
        at_a_gateway_port(floating()),
        Stage.LR_IN_ARP_RESOLVE,
        f'100 outport == "out" && reg0 == 172.16.0.3 -> eth.dst = {MAC}; next;',
        '150 inport == "out" && outport == "out" && ip4.dst == 172.16.0.3 -> drop;',
    )


def test_external_mac_is_accepted_on_the_chassis_of_the_vm() -> None:
    at_vm = 'is_chassis_resident("vm")'
    rows = at_a_gateway_port(distributed())
    taken = f'50 eth.dst == 00:00:00:00:00:99 && inport == "out" && {at_vm} -> xreg0[0..47] = {MAC}; next;'
    check_among(rows, Stage.LR_IN_ADMISSION, taken)
    found = f'50 eth.dst == 00:00:00:00:00:99 && {at_vm} -> outport = "sw-out"; output;'
    check_among(rows, Stage.LS_IN_L2_LKUP, found)


def test_switch_forwards_arp_requests_for_a_nat_address_to_the_router() -> None:
    match = f"flags[1] == 0 && eth.dst == ff:ff:ff:ff:ff:ff && {ASKS}"
    expected = f'80 {match} -> clone {{outport = "sw-out"; output; }}; outport = "_MC_unknown"; output;'
    check_among(at_a_gateway_port(floating()), Stage.LS_IN_L2_LKUP, expected)


def test_snat_to_the_router_ports_own_address_adds_no_duplicate_arp_flows() -> None:
    rows = at_a_gateway_port(snat(external_ip="172.16.0.1"))
    found = [
        flow for flow in flows(rows) if "arp.tpa == 172.16.0.1" in flow.match and flow.stage is Stage.LS_IN_L2_LKUP
    ]
    assert sorted(flow.priority for flow in found) == [80, 90]
    # Packets to this address may be SNAT replies, so they are dropped only in a late stage, after unSNAT.
    dropped = [format_flow(flow) for flow in flows(rows) if flow.match == "ip4.dst == {172.16.0.1}"]
    assert dropped == ["2 ip4.dst == {172.16.0.1} -> drop;"]


def test_distributed_nat_resolves_next_hops_on_the_vms_chassis_with_bridged_redirect() -> None:
    rows = at_a_gateway_port(distributed(), options={"redirect-type": "bridged"})
    at_vm = 'is_chassis_resident("vm")'
    own_way = f'90 outport == "out" && ip4.src == 10.0.0.3 && {at_vm} -> get_arp(outport, reg0); next;'
    check_among(rows, Stage.LR_IN_ARP_RESOLVE, own_way)
    holder, *others = at_a_gateway_port(distributed())
    inner = router_port("in", "00:00:00:00:ff:02", "10.0.0.1/24", options={"redirect-type": "bridged"})
    check_among([replace(holder, ports=("in", "out")), *others, inner], Stage.LR_IN_ARP_RESOLVE, own_way)


@pytest.mark.parametrize("enabled", [True, False])
def test_l2_lookup_flow_for_an_external_mac_stays_when_the_port_is_disabled(enabled: bool) -> None:
    rows = at_a_gateway_port(distributed(), enabled=enabled)
    own = '50 eth.dst == 00:00:00:00:00:99 && is_chassis_resident("vm") -> outport = "sw-out"; output;'
    check_among(rows, Stage.LS_IN_L2_LKUP, own)
    assert any(ASKS in flow.match for flow in flows(rows) if flow.stage is Stage.LS_IN_L2_LKUP) is enabled


def requests_on_switches(rows: list[Table]) -> set[str]:
    """The switch ports to which ARP requests for 172.16.0.3 or 192.0.2.3 are sent."""
    found = (flow for flow in flows(rows) if flow.stage is Stage.LS_IN_L2_LKUP and flow.priority == 80)
    return {flow.actions.split('"')[1] for flow in found if flow.match.endswith(("172.16.0.3", "192.0.2.3"))}


@pytest.mark.parametrize(("gateway_port", "sides"), [(None, {"sw-out", "sw-in"}), ("out", {"sw-out"})])
def test_arp_requests_go_only_to_the_gateway_port_that_a_nat_rule_names(
    gateway_port: str | None, sides: set[str]
) -> None:
    holder, *others = at_a_gateway_port(floating(gateway_port=gateway_port))
    inner = [
        router_port("in", "00:00:00:00:ff:02", "10.0.0.1/24"),
        towards("sw-in", "in"),
        LogicalSwitch("inner", ports=("sw-in",)),
    ]
    assert requests_on_switches([replace(holder, ports=("in", "out")), *others, *inner]) == sides


@pytest.mark.parametrize(
    ("address", "options"), [("192.0.2.3", {}), ("172.16.0.3", {"neighbor_responder": "none"}), ("172.16.0.3", {})]
)
def test_arp_requests_are_sent_to_the_router_when_the_nat_address_is_also_a_vip(
    address: str, options: dict[str, str]
) -> None:
    holder, *others = at_a_gateway_port(floating(external_ip=address))
    forwarding = LoadBalancer("lb", vips={f"{address}:80": "10.0.0.3:80"}, options=options)
    assert requests_on_switches([replace(holder, load_balancer=("lb",)), *others, forwarding]) == {"sw-out"}
