"""Parsing and formatting of flow keys in the datapath's syntax."""

from __future__ import annotations

import pytest

from pyovn.packet import slot
from pyovn.vswitch.text.flow_keys import format_key, parse_flow_key

SAME = [
    "eth(src=50:54:00:00:00:09,dst=50:54:00:00:00:0a)",
    "eth(src=50:54:00:00:00:00/ff:ff:ff:ff:ff:00)",
    "eth_type(0x0800)",
    "in_port(1)",
    "recirc_id(0x2)",
    "ct_state(+new-est+trk)",
    "ct_label(0x1/0x3)",
    "vlan(vid=99,pcp=7)",
    "ipv4(src=10.0.0.0/255.255.255.0,dst=10.0.0.1,proto=6,tos=0,ttl=64,frag=no)",
    "ipv6(src=::1,dst=fe80::/ffff::,label=0,proto=10,tclass=0x70,hlimit=128,frag=later)",
    "tcp(src=256/0xff00,dst=1)",
    "tcp_flags(syn|ack)",
    "arp(sip=1.2.3.4,tip=5.6.7.8,op=1,sha=00:0f:10:11:12:13,tha=00:14:15:16:17:18)",
    "nd(target=::1,sll=00:05:06:07:08:09,tll=00:0a:0b:0c:0d:0e)",
    "mpls(label=100,tc=3,ttl=64,bos=1)",
]


@pytest.mark.parametrize("text", SAME)
def test_datapath_flow_keys_round_trip_through_text(text: str) -> None:
    key = parse_flow_key(text)
    assert format_key(text.partition("(")[0], key.values, key.masks) == text


def test_vlan_encap_key_is_parsed() -> None:
    text = "in_port(p1), eth_type(0x8100),vlan(vid=7,pcp=0),encap(eth_type(0x0806),arp(op=2))"
    key = parse_flow_key(text, {"p1": 3})
    assert key.values[slot.IN_PORT] == 3
    assert key.values[slot.VLAN_TCI] == slot.VLAN_PRESENT | 7
    assert key.values[slot.ETH_TYPE] == 0x0806 and key.values[slot.NW_PROTO] == 2


@pytest.mark.parametrize(
    ("header", "eth_type"), [("ipv4(ttl=1)", 0x0800), ("ipv6(hlimit=1)", 0x86DD), ("arp(op=1)", 0x0806)]
)
def test_a_network_header_implies_its_ethernet_type(header, eth_type):
    assert (
        parse_flow_key(f"in_port(1),{header}").flow()
        == parse_flow_key(f"in_port(1),eth_type({eth_type}),{header}").flow()
    )
