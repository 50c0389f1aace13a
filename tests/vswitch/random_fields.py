"""Random flows that match any field of a packet, and packets that differ from it in one bit."""

from __future__ import annotations

from collections.abc import Iterator
from random import Random

from pyovn.openflow.action import Action, Move, Output, Resubmit, SetField
from pyovn.openflow.fields import ALL_FIELDS, FIELDS, Subfield
from pyovn.openflow.match import Match, from_slots, meets
from pyovn.openflow.message import Bucket, GroupCommand, GroupMod, GroupType
from pyovn.openflow.text.action_text import parse_actions
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import WIDTHS, is_pipeline
from tests.packet.frames import FRAMES
from tests.vswitch.board import icmp, tcp

LAST_TABLE = 3
BITS = 60
LONGEST = 100
"""Bits are flipped only within this many leading bytes of a frame."""
CARRIED = (*range(slot.TUN_ID, slot.CT_TP_DST + 1), slot.TUN_METADATA0)
"""The indexes in `PacketFields` of the packet's metadata: its tunnel and conntrack fields."""
READ = [field for field in ALL_FIELDS if not is_pipeline(field.slot)]
SLOTS = sorted({field.slot + part for field in READ for part in range(field.parts)})
LAYER_3 = slot.NW_SRC
LONG_ENOUGH = [
    frame
    for frame in (*FRAMES, tcp("10.0.0.1", "10.0.0.2", 80, 81, 0x12), icmp("10.0.0.1", "10.0.0.2", 8))
    if len(frame) >= 28
]
GROUPS = [
    GroupMod(GroupCommand.ADD, number, GroupType.SELECT, (Bucket((Output(1),), 1), Bucket((Output(2),), 1)), **how)
    for number, how in (
        (1, {}),
        (2, {"selection_method": "hash", "selection_fields": ((FIELDS["ip_src"], 0xFF), (FIELDS["tcp_dst"], 1))}),
    )
]
DONE = (
    "output:1", "output:2", "output:NXM_NX_REG1[0..1]", "NORMAL", "FLOOD", "dec_ttl", "strip_vlan", "push_vlan:0x8100",
    "pop_mpls:0x0800", "dec_mpls_ttl", "controller", "group:1", "group:2", "conjunction(1,1/2)", "conjunction(1,2/2)",
    "ct_clear", "ct(zone=NXM_OF_ETH_SRC[0..3],table=2)",
    "ct(commit,zone=1,exec(move:NXM_OF_ETH_SRC[0..31]->NXM_NX_CT_MARK[]))", "resubmit(,3,ct)",
    "clone(dec_ttl,output:3),output:1", "check_pkt_larger(80)->NXM_NX_REG2[0]",
    "multipath(symmetric_l3l4+udp,0,modulo_n,8,0,NXM_NX_REG1[])", "bundle(nw_src,0,hrw,ofport,members:1,2,3)",
    "learn(table=3,NXM_OF_ETH_DST[]=NXM_OF_ETH_SRC[],output:NXM_OF_IN_PORT[])",
)  # fmt: skip


def is_of(flow: PacketFields) -> dict[int, tuple[int, int]]:
    """The prerequisites that a match needs in order to use this packet's fields."""
    asked = {slot.ETH_TYPE: (flow[slot.ETH_TYPE], 0xFFFF), slot.NW_PROTO: (flow[slot.NW_PROTO], 0xFF)}
    if flow[slot.ETH_TYPE] == 0x86DD and flow[slot.NW_PROTO] == 58:
        asked |= {at: (flow[at], 0xFFFF) for at in (slot.TP_SRC, slot.TP_DST)}
    return asked


def random_match(random: Random, flow: PacketFields) -> Match:
    """A random match that this packet usually satisfies."""
    asked: dict[int, tuple[int, int]] = {}
    for at in random.sample(SLOTS, random.choice((0, 1, 2, 6))):
        mask = WIDTHS[at] & (random.getrandbits(992) if random.random() < 0.5 else -1)
        noise = 1 << random.randrange(WIDTHS[at].bit_length()) if random.random() < 0.2 else 0
        asked[at] = ((flow[at] ^ noise) & mask, mask)
    needs = is_of(flow) if any(at >= LAYER_3 for at in asked) else {}
    return from_slots({at: asked[at] for at in asked if asked[at][1]} | needs)


def random_actions(random: Random, table: int, packet: Match) -> tuple[Action, ...]:
    """Random actions that read, modify or output the packet, or resubmit it to a later table."""
    kind = random.random()
    if kind < 0.3:
        return (Resubmit(table=random.randint(table + 1, LAST_TABLE)),) if table < LAST_TABLE else ()
    field = random.choice([field for field in READ if meets(packet, field.need)])
    some = Subfield(field, 0, min(field.bits, 32))
    if kind < 0.45:
        return (Move(some, Subfield(FIELDS["reg1"], 0, some.bits)),)
    if kind < 0.6 and field.writable:
        return (Move(Subfield(FIELDS["eth_src"], 0, some.bits), some),)
    if kind < 0.7 and field.writable:
        return (SetField(field, random.getrandbits(992) & field.full, field.full),)
    text = random.choice([text for text in DONE if table < 2 or "table=2" not in text])
    return parse_actions(text) if table < 3 or "resubmit" not in text else ()


def arriving(point: RecircPoint, frame: bytes, carried: PacketFields) -> PacketFields:
    """The packet's fields at a recirculation point, including the metadata that is valid there."""
    flow = Packet(frame).flow
    for at in CARRIED:
        if point.state.tracked if slot.CT_STATE <= at <= slot.CT_TP_DST else point.state.tunnelled:
            flow[at] = carried[at]
    return flow


def neighbors(random: Random, frame: bytes, carried: PacketFields) -> Iterator[tuple[bytes, PacketFields]]:
    """Yield packets that differ from this one in a single bit of the frame or its metadata."""
    for at in random.sample(range(8 * min(len(frame), LONGEST)), BITS):
        turned = bytearray(frame)
        turned[at // 8] ^= 0x80 >> at % 8
        yield bytes(turned), carried
    for at in CARRIED:
        other = carried.copy()
        other[at] ^= 1 << random.randrange(WIDTHS[at].bit_length())
        yield frame, other
