"""Tests of the NAT flows in each router stage."""

from __future__ import annotations

import pytest

from pyovn.northd.pipeline import Stage
from pyovn.schemas.nb import NAT, AddressSet, NBGlobal
from pyovn.schemas.sb import Chassis
from tests.northd.compiled import check, check_among, port, router
from tests.northd.router.gateways import HERE, at_a_gateway_port, at_a_gateway_router, distributed, floating, snat

NEW = "(!ct.trk || !ct.rpl)"
OUT = f'outport == "out" && {HERE}'
IN = f'inport == "out" && {HERE}'
AT_VM = 'is_chassis_resident("vm")'


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (snat(), f"25 ip && ip4.src == 10.0.0.0/24 && {NEW} -> ct_snat(172.16.0.2);"),
        (floating(), f"33 ip && ip4.src == 10.0.0.3 && {NEW} -> ct_snat(172.16.0.3);"),
        (floating(options={"stateless": "true"}), "33 ip && ip4.src == 10.0.0.3 -> ip4.src=172.16.0.3; next;"),
        (
            floating(external_port_range="5000-6000"),
            f"33 ip && ip4.src == 10.0.0.3 && {NEW} -> ct_snat(172.16.0.3,5000-6000);",
        ),
        (snat(match="tcp", priority=40), f"340 ip && ip4.src == 10.0.0.0/24 && (tcp) && {NEW} -> ct_snat(172.16.0.2);"),
        (
            snat(logical_ip="fd01::/64", external_ip="fd02::2"),
            f"65 ip && ip6.src == fd01::/64 && {NEW} -> ct_snat(fd02::2);",
        ),
    ],
)
def test_gateway_router_gets_an_snat_flow_for_each_kind_of_nat_rule(rule: NAT, expected: str) -> None:
    check_among(at_a_gateway_router(rule), Stage.LR_OUT_SNAT, expected)


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (snat(), f"153 ip && ip4.src == 10.0.0.0/24 && {OUT} && {NEW} -> ct_snat(172.16.0.2);"),
        (
            snat(options={"stateless": "true"}),
            f"153 ip && ip4.src == 10.0.0.0/24 && {OUT} && {NEW} -> ct_snat(172.16.0.2);",
        ),
        (
            distributed(),
            (
                f'161 ip && ip4.src == 10.0.0.3 && outport == "out" && {AT_VM} '
                f"&& {NEW} -> eth.src = 00:00:00:00:00:99; ct_snat(172.16.0.3);"
            ),
        ),
    ],
)
def test_gateway_port_gets_snat_flows_that_are_restricted_to_one_chassis(rule: NAT, expected: str) -> None:
    check_among(at_a_gateway_port(rule), Stage.LR_OUT_SNAT, expected)


def test_allowed_and_exempted_external_ips_restrict_nat() -> None:
    friends = AddressSet("friends", name="friends")
    inside = "ip && ip4.src == 10.0.0.3"
    outside = "ip && ip4.dst == 172.16.0.3"
    rows = [*at_a_gateway_router(floating(exempted_ext_ips="friends")), friends]
    check_among(rows, Stage.LR_OUT_SNAT, f"35 {inside} && ip4.dst == $friends -> next;")
    check_among(rows, Stage.LR_IN_DNAT, f"102 {outside} && ip4.src == $friends -> next;")
    rows = [*at_a_gateway_router(floating(allowed_ext_ips="friends")), friends]
    check_among(rows, Stage.LR_OUT_SNAT, f"33 {inside} && ip4.dst == $friends && {NEW} -> ct_snat(172.16.0.3);")
    check(rows, Stage.LR_IN_DNAT, f"100 {outside} && ip4.src == $friends -> flags.loopback = 1; ct_dnat(10.0.0.3);")


def test_dnat_flows_rewrite_destinations() -> None:
    check(
        at_a_gateway_router(floating()),
        Stage.LR_IN_DNAT,
        "100 ip && ip4.dst == 172.16.0.3 -> flags.loopback = 1; ct_dnat(10.0.0.3);",
    )
    check(
        at_a_gateway_port(floating()),
        Stage.LR_IN_DNAT,
        f"100 ip && ip4.dst == 172.16.0.3 && {IN} -> ct_dnat(10.0.0.3);",
    )
    check(
        at_a_gateway_port(distributed()),
        Stage.LR_IN_DNAT,
        '100 ip && ip4.dst == 172.16.0.3 && inport == "out" -> ct_dnat(10.0.0.3);',
    )
    check(at_a_gateway_port(snat()), Stage.LR_IN_DNAT)


def test_unsnat_and_undnat_flows_reverse_the_translation_of_replies() -> None:
    check(at_a_gateway_router(snat()), Stage.LR_IN_UNSNAT, "90 ip && ip4.dst == 172.16.0.2 -> ct_snat;")
    check(at_a_gateway_port(snat()), Stage.LR_IN_UNSNAT, f"100 ip && ip4.dst == 172.16.0.2 && {IN} -> ct_snat;")
    check(at_a_gateway_port(floating()), Stage.LR_OUT_UNDNAT, f"100 ip && ip4.src == 10.0.0.3 && {OUT} -> ct_dnat;")
    own = '100 ip && ip4.src == 10.0.0.3 && outport == "out" -> eth.src = 00:00:00:00:00:99; ct_dnat;'
    check(at_a_gateway_port(distributed()), Stage.LR_OUT_UNDNAT, own)


def test_gateway_router_with_nat_tracks_all_connections() -> None:
    check(at_a_gateway_router(), Stage.LR_OUT_UNDNAT)
    expected = ("50 ip -> flags.loopback = 1; ct_dnat;", "100 nd || nd_rs || nd_ra -> next;")
    check(at_a_gateway_router(snat()), Stage.LR_OUT_UNDNAT, *expected)


def test_traffic_between_nat_addresses_uses_egress_loopback() -> None:
    match = f'ip4.dst == 172.16.0.3 && outport == "out" && {AT_VM}'
    forget = "".join(f"reg{number} = 0; " for number in range(10))
    again = (
        'ct_clear; inport = outport; outport = ""; eth.dst <-> eth.src; flags = 0; flags.loopback = 1; '
        f"{forget}reg9[0] = 1; "
    )
    expected = f"100 {match} -> clone {{ {again}next(pipeline=ingress, table=0); }};"
    check(at_a_gateway_port(distributed()), Stage.LR_OUT_EGR_LOOP, expected)


def test_distributed_nat_is_not_redirected_to_the_gateway() -> None:
    match = f'ip4.src == 10.0.0.3 && outport == "out" && {AT_VM}'
    expected = f"100 {match} -> eth.src = 00:00:00:00:00:99; reg5 = 172.16.0.3; next;"
    check_among(at_a_gateway_port(distributed()), Stage.LR_IN_GW_REDIRECT, expected)


def test_connections_of_nat_addresses_are_committed_to_the_snat_zone() -> None:
    out = f"ip && ip4.src == 10.0.0.0/24 && {OUT} && {NEW}"
    back = f"ip && ip4.dst == 10.0.0.0/24 && {IN}"
    check(at_a_gateway_port(snat()), Stage.LR_OUT_POST_UNDNAT, f"70 {out} -> ct_next(snat);")
    check(at_a_gateway_port(snat()), Stage.LR_OUT_POST_SNAT, f"153 {back} && ct.new -> ct_commit_to_zone(snat);")
    check_among(at_a_gateway_port(snat()), Stage.LR_OUT_SNAT, f"153 {back} && {NEW} -> ct_snat;")
    back = f"ip && ip4.dst == 10.0.0.3 && {IN}"
    check(at_a_gateway_port(floating()), Stage.LR_OUT_POST_SNAT, f"166 {back} && ct.new -> ct_commit_to_zone(dnat);")
    old = Chassis("hv9", name="hv9", encaps=("e",))
    check([*at_a_gateway_port(snat()), old], Stage.LR_OUT_POST_SNAT)
    check(at_a_gateway_port(floating(options={"stateless": "true"})), Stage.LR_OUT_POST_SNAT)


def test_use_common_zone_makes_snat_and_dnat_share_one_conntrack_zone() -> None:
    rows = [*at_a_gateway_port(snat(), floating()), NBGlobal("global", options={"use_common_zone": "true"})]
    came = f"ip && ip4.dst == 172.16.0.2 && {IN}"
    check_among(rows, Stage.LR_IN_UNSNAT, f"100 {came} && flags.loopback == 0 -> ct_snat_in_czone;")
    check_among(rows, Stage.LR_IN_UNSNAT, f"100 {came} && flags.loopback == 1 && flags.use_snat_zone == 1 -> ct_snat;")
    check(rows, Stage.LR_IN_DNAT, f"100 ip && ip4.dst == 172.16.0.3 && {IN} -> ct_dnat_in_czone(10.0.0.3);")
    out = f"ip && ip4.src == 10.0.0.0/24 && {OUT} && {NEW}"
    check_among(rows, Stage.LR_OUT_SNAT, f"153 {out} -> ct_snat_in_czone(172.16.0.2);")
    check_among(rows, Stage.LR_OUT_SNAT, f"154 {out} && reg9[4] == 1 -> reg9[4] = 0; ct_snat(172.16.0.2);")
    check_among(rows, Stage.LR_OUT_CHK_DNAT_LOCAL, "50 ip && ct_mark.natted == 1 -> reg9[4] = 1; next;")
    check(rows, Stage.LR_OUT_POST_SNAT)


def test_distributed_nat_drops_packets_of_a_virtual_port_that_is_not_bound_locally() -> None:
    rows = [*at_a_gateway_port(distributed()), port("vm", type="virtual")]
    check_among(rows, Stage.LR_IN_GW_REDIRECT, '80 ip4.src == 10.0.0.3 && outport == "out" -> drop;')


def test_router_without_a_gateway_gets_no_unsnat_flows() -> None:
    check([*router(nat=("snat",)), snat()], Stage.LR_IN_UNSNAT)


@pytest.mark.parametrize("columns", [{"external_ip": "nonsense"}, {"logical_ip": ""}, {"external_ip": "fd02::2"}])
def test_invalid_nat_rule_is_skipped(columns: dict[str, str]) -> None:
    check(at_a_gateway_router(snat(**columns)), Stage.LR_IN_UNSNAT)


def test_invalid_nat_rule_still_enables_conntrack() -> None:
    rows = at_a_gateway_router(floating(type="dnat", logical_ip="10.0.0.0/24"))
    check_among(rows, Stage.LR_OUT_UNDNAT, "50 ip -> flags.loopback = 1; ct_dnat;")


def test_icmp_payloads_are_translated_if_every_chassis_supports_it() -> None:
    rule = floating(options={"stateless": "true"})
    came = f"ip && ip4.dst == 172.16.0.3 && {IN}"
    able = Chassis("hv8", name="hv8", encaps=("e",), other_config={"icmp4-inner-ip4-src": "true"})
    plain = f"100 {came} -> ip4.dst=10.0.0.3; next;"
    errors = f"101 {came} && icmp4.type == {{3, 11, 12}} -> icmp4.inner_ip4.src = 10.0.0.3; ip4.dst=10.0.0.3; next;"
    check([*at_a_gateway_port(rule), able], Stage.LR_IN_DNAT, errors, plain)
    check([*at_a_gateway_port(rule), able, Chassis("hv9", name="hv9", encaps=("e",))], Stage.LR_IN_DNAT, plain)
    check(
        [*at_a_gateway_port(floating(options={"stateless": "true", "stateless_icmp_helper": "false"})), able],
        Stage.LR_IN_DNAT,
        plain,
    )
