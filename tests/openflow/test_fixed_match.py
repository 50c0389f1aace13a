"""The fixed matches of OpenFlow 1.0 and 1.1."""

from __future__ import annotations

import pytest

from pyovn.openflow.text.match_text import parse_match
from pyovn.openflow.wire.fixed_match import decode_fixed, encode_fixed

TEXTS = [
    "",
    "in_port=5",
    "dl_vlan=7",
    "dl_vlan=7,dl_vlan_pcp=3",
    "vlan_tci=0",
    "arp,arp_op=1,arp_spa=10.0.0.0/8",
    "icmp,icmp_type=8,icmp_code=0",
    "tcp,nw_src=10.0.0.1,nw_dst=10.0.0.0/24,tp_src=5,tp_dst=6,nw_tos=16",
    "dl_src=00:00:00:00:00:01,dl_dst=00:00:00:00:00:02",
]


@pytest.mark.parametrize("text", TEXTS)
@pytest.mark.parametrize(("version", "size"), [(1, 40), (2, 88)])
def test_fixed_format_matches_round_trip(text: str, version: int, size: int) -> None:
    match = parse_match(text)
    assert decode_fixed(encode_fixed(match, version), 0, version) == (match, size)


@pytest.mark.parametrize(
    "text", ["metadata=1/3", "ip,nw_src=10.0.0.1/255.0.255.0", "mpls,mpls_label=5", "vlan_tci=0x1000/0x1000"]
)
def test_some_match_fields_can_be_encoded_in_openflow_1_1_but_not_in_1_0(text: str) -> None:
    match = parse_match(text)
    assert [decode_fixed(encode_fixed(match, version), 0, version)[0] == match for version in (1, 2)] == [False, True]
