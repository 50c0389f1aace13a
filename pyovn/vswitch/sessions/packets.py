"""Requests that send and resume packets, and that delete tracked connections."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack.selection import directed
from pyovn.vswitch.datapath.upcalls import packet_out
from pyovn.vswitch.model.frozen_state import by_packet_out, fresh_state
from pyovn.vswitch.sessions.notices import send_packet_ins
from pyovn.vswitch.sessions.session import Call, Handlers
from pyovn.vswitch.tables.flow_mods import checked_uses
from pyovn.vswitch.tables.transaction import Transaction
from pyovn.vswitch.xlate.packet_ins import resumed, state_with

PACKET_OUTS = counter("ofproto_packet_out")


def check_packet(transaction: Transaction, message: of.PacketOut) -> None:
    """Raise `OpenFlowError` if a packet-out refers to a buffer, or to a group or meter that does not exist."""
    if message.buffer_id is not None:
        raise OpenFlowError(
            Fault.OFPBRC_BUFFER_UNKNOWN, "the switch does not buffer packets, so a buffer id is invalid"
        )
    checked_uses(transaction, message.actions)


def send_packet(call: Call, message: of.PacketOut) -> None:
    """Carry out the actions of a packet-out."""
    PACKET_OUTS.count += 1
    state = fresh_state(call.bridge, message.in_port, by_packet_out(message.actions))
    packet = Packet(message.data, vlan_limit=call.ofproto.vlan_limit)
    packet_out(call.ofproto, state_with(state, message.metadata, packet), packet, call.now)
    send_packet_ins(call.agent)


def _packet_out(call: Call, message: of.PacketOut) -> None:
    call.refuse_secondary()
    check_packet(Transaction(call.ofproto, call.bridge, call.now), message)
    send_packet(call, message)


def _resume(call: Call, message: of.Resume) -> None:
    found = resumed(call.ofproto, message.packet)
    if found is None:
        raise OpenFlowError(
            Fault.NXR_STALE, "the packet cannot be resumed, because its saved pipeline state has expired"
        )
    packet_out(call.ofproto, *found, call.now)


def _flush_zone(call: Call, message: of.CtFlushZone) -> Steps:
    return _flush(call, of.CtFlush(zone=message.zone))


def _flush(call: Call, message: of.CtFlush) -> Steps:
    for request in directed(message):
        yield from call.ofproto.datapath.connections.flush(request)


HANDLERS: Handlers = {of.PacketOut: _packet_out, of.Resume: _resume, of.CtFlushZone: _flush_zone, of.CtFlush: _flush}
