"""Packet-ins, and packets that controllers resume."""

from __future__ import annotations

from typing import Final

from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.packet.packet import Packet
from pyovn.vswitch.datapath.actions import Controller
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import PIPELINE_END, REGISTERS_END, WIDTHS, is_pipeline
from pyovn.vswitch.model.frozen_state import FrozenState, head_of, is_tunnel, thaw
from pyovn.vswitch.model.ofproto import Ofproto

_CONTINUATION = bytes.fromhex("8100 0010 00000000")
"""The start of a packet-in's continuation: a 64-bit property with a type that Open vSwitch's tools skip. A
recirculation id follows.
"""

_METADATA_SLOTS: Final[tuple[int, ...]] = (
    slot.IN_PORT,
    slot.METADATA,
    slot.PKT_MARK,
    *range(slot.TUN_ID, slot.TUN_FLAGS + 1),
    slot.TUN_GBP_ID,
    slot.TUN_GBP_FLAGS,
    *range(slot.CT_STATE, slot.CT_TP_DST + 1),
    *range(slot.REG0, REGISTERS_END),
)


class Punt:
    """A packet for the controllers of a bridge."""

    def __init__(self, action: Controller, frame: bytes, metadata: Match) -> None:
        self.action = action
        self.frame = frame
        self.metadata = metadata


def metadata_of(action: Controller, packet_flow: PacketFields) -> Match:
    """The metadata of a packet-in for a packet that has these fields in the datapath."""
    flow = packet_flow.copy()
    thaw(flow, action.state)
    slots = [at for at in _METADATA_SLOTS if flow[at]]
    slots += [slot.TUN_METADATA0 + index for index in action.bridge.tlv]
    if flow[slot.CT_STATE]:
        # The Ethernet type is a prerequisite of the conntrack fields.
        slots.append(slot.ETH_TYPE)
    slots.sort()
    return Match(tuple([(at, flow[at], WIDTHS[at]) for at in slots if flow[at]]))


def packet_in(punt: Punt, reason: int) -> PacketIn:
    """The message for a packet-in."""
    action = punt.action
    continuation = b"" if action.resume is None else _CONTINUATION + action.resume.recirc_id.to_bytes(8, "big")
    return PacketIn(
        punt.frame[: action.max_len] if action.max_len < len(punt.frame) else punt.frame,
        reason,
        action.table,
        action.cookie,
        punt.metadata,
        len(punt.frame),
        userdata=action.note or None,
        continuation=continuation,
    )


def resumed(ofproto: Ofproto, message: PacketIn) -> tuple[FrozenState, Packet] | None:
    """The pipeline state and the packet for a resume message; None if its continuation is no longer known."""
    point = ofproto.by_id.get(int.from_bytes(message.continuation.removeprefix(_CONTINUATION), "big"))
    if not isinstance(point, RecircPoint):
        return None
    packet = Packet(message.data, vlan_limit=ofproto.vlan_limit)
    return state_with(point.state, message.metadata, packet), packet


def state_with(state: FrozenState, metadata: Match, packet: Packet) -> FrozenState:
    """Apply a controller's metadata: return `state` with its pipeline and tunnel fields, and write the other fields to
    the packet.
    """
    flow = packet.flow.copy()
    flow[:PIPELINE_END] = state.head
    flow[slot.METADATA] = 0
    tracked = False
    tunnel = []
    for at, value, _ in metadata.terms:
        if is_tunnel(at):
            tunnel.append((at, value, -1))
        elif is_pipeline(at):
            flow[at] = value
        else:
            packet.flow[at] = value
            tracked |= slot.CT_STATE <= at <= slot.CT_TP_DST
    registers = tuple(flow[slot.REG0 : REGISTERS_END])
    return state._replace(
        head=head_of(flow), registers=registers, tracked=tracked, tunnelled=False, tunnel=tuple(tunnel)
    )
