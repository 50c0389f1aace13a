"""Actions on fields that a packet or a bridge does not have."""

from __future__ import annotations

import pytest

from pyovn.openflow import message as of
from pyovn.openflow.error import Fault
from tests.vswitch.board import ethernet, icmp, make_board, parse_rule, udp

DATAGRAM = udp("10.0.0.1", "10.0.0.2", 1, 2)
PING = icmp("10.0.0.1", "10.0.0.2", 8)
ARP = ethernet(2, 4, 0x0806, bytes.fromhex("0001 0800 0604 0001") + bytes(range(20)))


@pytest.mark.parametrize(
    ("action", "frame"),
    [
        ("mod_nw_src:1.2.3.4", ARP),
        ("set_field:1.2.3.4->arp_spa", DATAGRAM),
        ("set_field:9->tcp_dst", DATAGRAM),
        ("set_field:9->icmp_type", DATAGRAM),
        ("move:reg0[0..15]->udp_src", PING),
        ("mod_tp_src:9", PING),
        ("set_vlan_vid:9,set_vlan_pcp:1", PING),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_an_action_does_not_change_the_header_of_another_protocol(action: str, frame: bytes) -> None:
    board = make_board("p1", "p2")
    board.add(f"actions={action},2")
    assert board.send("p1", frame) == [("p2", frame)]


@pytest.mark.parametrize(
    ("flow", "fault"),
    [
        ("tun_metadata1=5 actions=1", Fault.NXFMFC_INVALID_TLV_FIELD),
        ("actions=clone(move:tun_metadata1[0..31]->reg0)", Fault.NXFMFC_INVALID_TLV_FIELD),
        ("actions=set_field:0x100000000->tun_metadata0", Fault.OFPBAC_BAD_SET_LEN),
        ("actions=learn(tun_metadata0[1..32]=reg0)", Fault.OFPBAC_BAD_SET_LEN),
    ],
)
def test_flow_that_uses_unmapped_tun_metadata_bits_is_refused(flow: str, fault: Fault) -> None:
    board = make_board("p1")
    board.ask(of.TlvTableMod(of.TlvCommand.ADD, (of.TlvMapping(0x102, 0x80, 4, 0),)))
    board.add("tun_metadata0=5 actions=set_field:0xffffffff->tun_metadata0,move:tun_metadata0[0..31]->reg0")
    assert board.ask(parse_rule(flow)) == [of.Error.of(fault)]
