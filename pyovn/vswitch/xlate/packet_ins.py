"""Packet-ins, and packets that controllers resume."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.actions import Controller
from pyovn.vswitch.model.frozen_state import PIPELINE_END, REGISTERS_END, FrozenState, is_pipeline
from pyovn.vswitch.model.ofproto import Ofproto

_CONTINUATION = bytes.fromhex("8100 0010 00000000")
"""The header of a property of 64 bits, with a type that Open vSwitch's tools skip. The number of a recirculation point follows."""


class Punt(NamedTuple):
    """A packet for the controllers of a bridge."""

    tell: Controller
    frame: bytes
    metadata: Match


def packet_in(punt: Punt, reason: int) -> PacketIn:
    """The message for a packet-in."""
    tell = punt.tell
    continuation = b"" if tell.resume is None else _CONTINUATION + tell.resume.number.to_bytes(8, "big")
    return PacketIn(
        punt.frame[: tell.max_len] if tell.max_len < len(punt.frame) else punt.frame, reason, tell.table, tell.cookie,
        punt.metadata, len(punt.frame), userdata=tell.userdata or None, continuation=continuation,
    )  # fmt: skip


def resumed(ofproto: Ofproto, message: PacketIn) -> tuple[FrozenState, Packet] | None:
    """The recirculation point and packet for a resumption; None if its pause is no longer known."""
    point = ofproto.by_number.get(int.from_bytes(message.continuation.removeprefix(_CONTINUATION), "big"))
    if point is None:
        return None
    state = point.state
    packet = Packet(message.data, vlan_limit=ofproto.vlan_limit)
    return state_with(state, message.metadata, packet), packet


def state_with(state: FrozenState, metadata: Match, packet: Packet) -> FrozenState:
    """A state with the pipeline fields that a controller set; header fields are written to the packet."""
    flow = packet.flow.copy()
    flow[:PIPELINE_END] = state.head
    flow[slot.REG0 : REGISTERS_END] = [0] * (REGISTERS_END - slot.REG0)
    flow[slot.METADATA] = flow[slot.PKT_MARK] = 0
    tracked, tunnelled = False, False
    for at, value, _ in metadata.terms:
        flow[at] = value
        if not is_pipeline(at):
            packet.flow[at] = value
            tracked |= slot.CT_STATE <= at <= slot.CT_TP_DST
            tunnelled |= slot.TUN_ID <= at < slot.CT_STATE or at >= slot.TUN_METADATA0
    head, registers = tuple(flow[:PIPELINE_END]), tuple(flow[slot.REG0 : REGISTERS_END])
    return state._replace(head=head, registers=registers, tracked=tracked, tunnelled=tunnelled)
