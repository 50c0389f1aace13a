"""Tests of the flows that answer DNS queries."""

from __future__ import annotations

from pyovn.northd.pipeline import Stage
from pyovn.schemas.nb import ACL, DNS
from tests.northd.compiled import check, check_among, switch

RECORDS = DNS("dns", records={"vm.example": "10.0.0.2"})
BACK = "udp.dst = udp.src; udp.src = 53; outport = inport; flags.loopback = 1; output;"


def test_switch_with_dns_records_gets_dns_lookup_and_response_flows() -> None:
    rows = [RECORDS, *switch(dns_records=("dns",))]
    check(rows, Stage.LS_IN_DNS_LOOKUP, "100 udp.dst == 53 -> reg0[4] = dns_lookup(); next;")
    check(
        rows,
        Stage.LS_IN_DNS_RESPONSE,
        f"100 udp.dst == 53 && reg0[4] -> eth.dst <-> eth.src; ip4.src <-> ip4.dst; {BACK}",
        f"100 udp.dst == 53 && reg0[4] -> eth.dst <-> eth.src; ip6.src <-> ip6.dst; {BACK}",
    )


def test_dns_replies_bypass_to_lport_acls() -> None:
    rows = [RECORDS, *switch(dns_records=("dns",))]
    check_among(rows, Stage.LS_OUT_ACL_EVAL, "34000 flags.from_ctrl && udp.src == 53 -> reg8[16] = 1; next;")
    stateful = ACL("acl", priority=1, direction="from-lport", match="ip4", action="allow-related")
    rows = [RECORDS, stateful, *switch(dns_records=("dns",), acls=("acl",))]
    check_among(rows, Stage.LS_OUT_ACL_EVAL, "34000 flags.from_ctrl && udp.src == 53 -> reg8[16] = 1; ct_commit; next;")


def test_switch_without_dns_records_has_no_lookup() -> None:
    check([DNS("dns", records={}), *switch(dns_records=("dns",))], Stage.LS_IN_DNS_LOOKUP)
