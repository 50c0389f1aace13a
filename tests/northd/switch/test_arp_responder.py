"""Tests of the ARP and ND responder for the addresses of switch ports."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from tests.northd.compiled import check, flows, port, switch

MAC = "00:00:00:00:00:01"
ARP = "arp.tpa == 10.0.0.2 && arp.op == 1 && eth.dst == ff:ff:ff:ff:ff:ff"
REPLY = (
    f"eth.dst = eth.src; eth.src = {MAC}; arp.op = 2; /* ARP reply */ arp.tha = arp.sha; arp.sha = {MAC}; "
    "arp.tpa = arp.spa; arp.spa = 10.0.0.2; outport = inport; flags.loopback = 1; output;"
)


def test_arp_request_for_a_port_is_answered() -> None:
    check(
        switch(port("vm", f"{MAC} 10.0.0.2")),
        Stage.LS_IN_ARP_RSP,
        f"50 {ARP} -> {REPLY}",
        f'100 {ARP} && inport == "vm" -> next;',
    )


def test_neighbor_solicitation_for_a_port_is_answered() -> None:
    asked = "nd_ns_mcast && ip6.dst == ff02::1:ff00:2 && nd.target == fd00::2"
    answer = (
        f"eth.src = {MAC}; ip6.src = fd00::2; nd.target = fd00::2; nd.tll = {MAC}; outport = inport; "
        "flags.loopback = 1; output;"
    )
    check(
        switch(port("vm", f"{MAC} fd00::2")),
        Stage.LS_IN_ARP_RSP,
        f"50 {asked} -> nd_na {{ {answer} }};",
        f'100 {asked} && inport == "vm" -> next;',
    )


def test_virtual_external_unknown_and_vlan_passthru_ports_get_no_arp_responder_flows() -> None:
    for columns in ({"type": "virtual"}, {"type": "external"}):
        check(switch(port("vm", f"{MAC} 10.0.0.2", **columns)), Stage.LS_IN_ARP_RSP)
    check(switch(port("vm", f"{MAC} 10.0.0.2", "unknown")), Stage.LS_IN_ARP_RSP)
    check(switch(port("vm", f"{MAC} 10.0.0.2"), other_config={"vlan-passthru": "true"}), Stage.LS_IN_ARP_RSP)


def test_only_the_chassis_of_the_port_answers_on_a_localnet() -> None:
    rows = switch(port("vm", f"{MAC} 10.0.0.2"), port("wire", "unknown", type="localnet"))
    where = '((flags.localnet == 1 && is_chassis_resident("vm")) || flags.localnet == 0)'
    assert [flow.match for flow in flows(rows) if flow.stage is Stage.LS_IN_ARP_RSP and flow.priority == 50] == [
        f"{ARP} && {where}"
    ]
