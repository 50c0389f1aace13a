"""GSO frames pass through the switch unsegmented, and are segmented only for outputs that need individual packets."""

from __future__ import annotations

import pytest

from pyovn.openflow.message import PacketIn, SetConfig
from pyovn.packet import slot
from pyovn.packet.flow import parse_flow
from pyovn.packet.offload import Offload, whole_frames
from pyovn.vswitch.effects import OffloadedFrame, Transmit, Udp
from pyovn.vswitch.model.ofproto import every_tunnel
from pyovn.vswitch.tunnel.encap import decode_geneve
from tests.packet.offloaded_frames import unfinished
from tests.vswitch.board import make_board, parse_rule

LONG, OFFLOAD = unfinished(4, 6, bytes(3000), 1400)
SEGMENTS = whole_frames(LONG, OFFLOAD)
TUNNEL = ("tun", "geneve", {"remote_ip": "192.0.2.2", "key": "5"})


def effects_of(rules, frame=LONG, offload=OFFLOAD):
    """Inject an offloaded frame at p1 of a switch with these flows, and return the switch and its effects."""
    board = make_board("p1", "p2", "p3", TUNNEL)
    board.ask(SetConfig(0, 0xFFFF), *(parse_rule(rule.format(**board.numbers())) for rule in rules.splitlines()))
    board.switch.receive("p1", OffloadedFrame(frame, offload), board.now)
    return board, board.switch.take()


def test_gso_frame_is_sent_unsegmented_and_counted_once():
    board, effects = effects_of("actions=output:{p2}")
    assert effects == [Transmit("p2", LONG, OFFLOAD)]
    _, port = board.switch.ofproto.by_device["p2"]
    assert (port.tx_packets, port.tx_bytes) == (1, len(LONG))


def test_offload_offsets_follow_header_changes():
    _, (effect,) = effects_of("actions=mod_nw_dst:192.0.2.9,push_vlan:0x8100,set_field:4101->vlan_vid,output:{p2}")
    assert effect.offload == OFFLOAD._replace(start=OFFLOAD.start + 4)
    assert [parse_flow(each)[slot.NW_DST] for each in whole_frames(effect.frame, effect.offload)] == [0xC0000209] * 3


def test_gso_frames_pass_conntrack_and_nat_unsegmented():
    _, (effect,) = effects_of(
        "table=0,ip,actions=ct(commit,table=1,nat(src=192.0.2.1))\ntable=1,ct_state=+new,actions=output:{p2}"
    )
    assert effect.offload == OFFLOAD and parse_flow(effect.frame)[slot.NW_SRC] == 0xC0000201


def test_gso_frame_is_segmented_before_tunnel_encapsulation():
    board, effects = effects_of("actions=output:{tun}")
    # One effect holds all datagrams, for the kernel to segment. All but the last have the same size.
    (datagrams,) = (effect for effect in effects if isinstance(effect, Udp))
    parts = [datagrams.payload[at : at + datagrams.size] for at in range(0, len(datagrams.payload), datagrams.size)]
    assert [decode_geneve(part).frame for part in parts] == SEGMENTS
    (port,) = every_tunnel(board.switch.ofproto)
    assert (port.tx_packets, port.tx_bytes) == (len(SEGMENTS), sum(map(len, SEGMENTS)))


def test_gso_frame_is_sent_to_controllers_as_segments():
    board, _ = effects_of("actions=CONTROLLER:65535")
    assert [message.data for message in board.ask() if isinstance(message, PacketIn)] == SEGMENTS


def test_truncation_applies_to_each_segment():
    _, effects = effects_of("actions=output(port={p2},max_len=60)")
    assert effects == [Transmit("p2", segment[:60]) for segment in SEGMENTS]


@pytest.mark.parametrize(("length", "port"), [(1453, "p2"), (1454, "p3")])
def test_check_pkt_larger_uses_the_segment_size_of_a_gso_frame(length, port):
    rules = "table=0,actions=check_pkt_larger(%d)->NXM_NX_REG0[0],resubmit(,1)\ntable=1,reg0=1,actions=output:{p2}\n%s"
    assert effects_of(rules % (length, "table=1,reg0=0,actions=output:{p3}"))[1] == [Transmit(port, LONG, OFFLOAD)]


def test_mpls_frames_are_segmented():
    _, effects = effects_of("actions=push_mpls:0x8847,output:{p2}")
    assert [effect.frame[18:] for effect in effects] == [segment[14:] for segment in SEGMENTS]


def test_checksum_offload_that_writes_into_a_header_is_completed_before_the_flow_lookup():
    # This bogus offload writes its checksum into the destination address, which must happen before the flow lookup.
    _, effects = effects_of(
        "ip,nw_dst=10.0.0.2,actions=output:{p2}\npriority=1,actions=output:{p3}", offload=Offload(14, 16)
    )
    assert [effect.interface for effect in effects] == ["p3"]
