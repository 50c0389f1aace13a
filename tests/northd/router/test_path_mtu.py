"""Tests of path MTU discovery with `gateway_mtu`."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from pyovn.schemas.sb import Chassis
from tests.northd.compiled import check, check_among, flows, router, router_port, switch, towards
from tests.northd.compiled import port as port_of_switch
from tests.northd.router.gateways import MAC, at_a_gateway_port, distributed

OTHER_MAC = "00:00:00:00:ff:02"
KEPT = "reg4[0..7] = ct_state_save(); "
ROWS = router(
    router_port("out", MAC, "172.16.0.1/24", options={"gateway_mtu": "1400"}),
    router_port("in", OTHER_MAC, "10.0.0.1/24"),
)


def test_incoming_and_outgoing_packets_are_checked_against_gateway_mtu() -> None:
    check(
        ROWS,
        Stage.LR_IN_CHK_PKT_LEN,
        f'50 outport == "out" -> reg9[1] = check_pkt_larger(1414); {KEPT}next;',
        f'55 outport == "out" && (arp) -> {KEPT}next;',
    )
    addressed = f'eth.dst == {MAC} && inport == "out"'
    check_among(
        ROWS, Stage.LR_IN_ADMISSION, f"50 {addressed} -> reg9[1] = check_pkt_larger(1414); xreg0[0..47] = {MAC}; next;"
    )


def test_gateway_mtu_bypass_exempts_packets() -> None:
    port = router_port("out", MAC, "172.16.0.1/24", options={"gateway_mtu": "1400", "gateway_mtu_bypass": "tcp"})
    check_among(router(port), Stage.LR_IN_CHK_PKT_LEN, f'55 outport == "out" && (arp || tcp) -> {KEPT}next;')
    vlan = switch(towards("side", "out"), port_of_switch("wire", type="localnet", tag_request=7))
    check_among(
        [*router(port), *vlan],
        Stage.LR_IN_CHK_PKT_LEN,
        f'50 outport == "out" -> reg9[1] = check_pkt_larger(1418); {KEPT}next;',
    )


def test_mtu_check_uses_the_live_ct_state_if_a_chassis_lacks_ct_state_save() -> None:
    old = Chassis("old", name="old", encaps=("e",))
    check_among([*ROWS, old], Stage.LR_IN_CHK_PKT_LEN, '50 outport == "out" -> reg9[1] = check_pkt_larger(1414); next;')
    for rows, reply in (([*ROWS, old], "ct.trk && ct.rpl && ct.dnat"), (ROWS, "reg4[5] && reg4[3] && reg4[7]")):
        found = [flow.match for flow in flows(rows) if flow.stage is Stage.LR_IN_LARGER_PKTS and flow.priority == 160]
        assert found and all(match.endswith(reply) for match in found)


def test_icmp_too_big_error_has_the_address_of_the_ingress_router_port_as_source() -> None:
    error = (
        f"eth.dst = {OTHER_MAC}; ip4.dst = ip4.src; ip4.src = 10.0.0.1; ip.ttl = 255; icmp4.type = 3; /* Destination "
        "Unreachable. */ icmp4.code = 4; /* Frag Needed and DF was Set. */ icmp4.frag_mtu = 1400; "
        "next(pipeline=ingress, table=0); };"
    )
    too_large = 'inport == "in" && outport == "out" && ip4 && reg9[1] && reg9[0] == 0'
    check_among(ROWS, Stage.LR_IN_LARGER_PKTS, f"150 {too_large} -> icmp4_error {{reg9[0] = 1; reg9[1] = 0; {error}")


def test_icmp_error_comes_from_the_floating_ip() -> None:
    rows = at_a_gateway_port(distributed(), options={"gateway_mtu": "1400"})
    found = [flow for flow in flows(rows) if flow.stage is Stage.LR_IN_IP_INPUT and flow.priority == 160]
    assert [flow.match for flow in found] == [
        'inport == "out" && reg9[1] && reg9[0] == 0 && ip4 && ip4.dst == 172.16.0.3'
    ]
    assert "eth.src = 00:00:00:00:00:99; ip4.dst = ip4.src; ip4.src = 172.16.0.3;" in found[0].actions


def test_missing_or_invalid_gateway_mtu_adds_no_packet_length_check() -> None:
    for options in ({}, {"gateway_mtu": "many"}):
        check(router(router_port("out", MAC, "172.16.0.1/24", options=options)), Stage.LR_IN_CHK_PKT_LEN)
