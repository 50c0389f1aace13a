"""Requests that change flows, groups, meters and ports, alone or in bundles: all or nothing (OpenFlow 1.4, 6.8)."""

from __future__ import annotations

from typing import Any

from pyovn.openflow import message as of
from pyovn.openflow.action_check import check_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import FlowMod, Message
from pyovn.openflow.references import check_option, options_of
from pyovn.openflow.versions import OF12
from pyovn.value import replace
from pyovn.vswitch.effects import SetDevice
from pyovn.vswitch.model.bridge import TABLES, Bridge
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.sessions.notices import flows_changed, forward_request, port_changed, tell_packet_ins
from pyovn.vswitch.sessions.packets import check_packet, send_packet
from pyovn.vswitch.sessions.session import Call, Handlers, OpenBundle, Session
from pyovn.vswitch.tables.flow_mods import Undo, change_flows, check_table
from pyovn.vswitch.tables.group_mods import change_group, change_meter


def _change(call: Call, message: Any) -> None:
    call.refuse_secondary()
    _apply(call, message)
    flows_changed(call.agent, call.bridge, call.now, call)
    _complete(call, message)


def _apply(call: Call, message: Any) -> list[Undo]:
    """The part of a request that may fail, and can be undone."""
    if isinstance(message, FlowMod):
        version = call.session.channel.version
        if version < OF12:
            # The match says which field `mod_tp_src` and its like stand for.
            message = replace(message, actions=check_actions(message.match, message.actions, version, message.table))
        for option in options_of(message.match, message.actions):
            check_option(call.bridge.tlv, *option)
        return change_flows(call.ofproto, call.bridge, message, call.now)
    if isinstance(message, of.GroupMod):
        return change_group(call.ofproto, call.bridge, message, call.now)
    if isinstance(message, of.MeterMod):
        return change_meter(call.ofproto, call.bridge, message, call.now)
    if isinstance(message, of.PacketOut):
        check_packet(call.bridge, message)
    elif not isinstance(message, of.PortMod):
        raise OpenFlowError(Fault.OFPBFC_MSG_UNSUP, f"{type(message).__name__} cannot be in a bundle")
    elif message.number not in call.bridge.ports:
        raise OpenFlowError(Fault.OFPPMFC_BAD_PORT, f"port {message.number} does not exist")
    return []


def _complete(call: Call, message: Any) -> None:
    """The part of a request that others notice."""
    if isinstance(message, FlowMod):
        call.session.flow_mods.count(message.command, call.now)
    elif isinstance(message, of.PacketOut):
        send_packet(call, message)
        tell_packet_ins(call.agent)
    elif isinstance(message, of.PortMod):
        _configure_port(call, call.bridge.ports[message.number], message)
    else:
        forward_request(call, message)


def _configure_port(call: Call, port: BridgePort, message: of.PortMod) -> None:
    port.config = port.config & ~int(message.mask) | int(message.config & message.mask)
    invalidate_all(call.ofproto.changes)
    if message.mask & of.PortConfig.DOWN and port.kind.is_device:
        call.ofproto.effects.append(SetDevice(port.name, up=not port.config & of.PortConfig.DOWN))
    port_changed(call.agent, call.bridge, port, of.PortReason.MODIFY)


def _control(call: Call, message: of.BundleControl) -> Message:
    """A bundle about which a request is refused is discarded."""
    call.refuse_secondary()
    number, kind = message.bundle_id, message.kind
    if kind % 2:
        raise OpenFlowError(Fault.OFPBFC_BAD_TYPE, "a reply is not for a switch")
    bundle = call.session.bundles.pop(number, None)
    if (bundle is None) != (kind is of.BundleKind.OPEN_REQUEST):
        raise OpenFlowError(Fault.OFPBFC_BAD_ID, f"bundle {number} {'exists' if bundle else 'does not exist'}")
    if bundle is None:
        call.session.bundles[number] = OpenBundle(message.flags, call.xid, call.now)
    elif kind is of.BundleKind.CLOSE_REQUEST:
        _continue(call, bundle, message)
        bundle.closed = True
    elif kind is of.BundleKind.COMMIT_REQUEST:
        _check_flags(bundle, message.flags)
        _commit(call, bundle)
    return of.BundleControl(number, of.BundleKind(kind + 1), 0)


def _add(call: Call, message: of.BundleAdd) -> None:
    if isinstance(message.message, FlowMod) and message.message.table == TABLES:
        check_table(message.message)
    bundle = call.session.bundles.pop(message.bundle_id, None) or OpenBundle(message.flags, call.xid, call.now)
    _continue(call, bundle, message)
    bundle.messages.append((call.xid, message.message))


def _continue(call: Call, bundle: OpenBundle, message: of.BundleAdd | of.BundleControl) -> None:
    if bundle.closed:
        raise OpenFlowError(Fault.OFPBFC_BUNDLE_CLOSED, f"bundle {message.bundle_id} is closed")
    _check_flags(bundle, message.flags)
    bundle.used = call.now
    call.session.bundles[message.bundle_id] = bundle


def _check_flags(bundle: OpenBundle, flags: int) -> None:
    if flags != bundle.flags:
        raise OpenFlowError(Fault.OFPBFC_BAD_FLAGS, "the bundle was opened with other flags")


def _commit(call: Call, bundle: OpenBundle) -> None:
    flows_changed(call.agent, call.bridge, call.now)
    done = []
    for xid, message in bundle.messages:
        try:
            done.append(_apply(call, message))
        except OpenFlowError as refused:
            _roll_back(call.bridge, done)
            call.session.channel.send(of.Error.of(refused.fault), xid)
            raise OpenFlowError(Fault.OFPBFC_MSG_FAILED, "a message of the bundle failed") from refused
    # A packet meets the tables as the messages before it have left them, but is sent only if all messages succeed.
    replays = of.PacketOut in {type(message) for _, message in bundle.messages}
    if replays:
        _roll_back(call.bridge, done)
    for _, message in bundle.messages:
        if replays:
            _apply(call, message)
        _complete(call, message)
    flows_changed(call.agent, call.bridge, call.now, call)


def _roll_back(bridge: Bridge, done: list[list[Undo]]) -> None:
    for undo in (step for steps in reversed(done) for step in steps):
        undo()
    bridge.journal.clear()
    bridge.unused.clear()


def expire_bundles(session: Session, unused_since: float) -> bool:
    """Discard idle bundles; returns whether there were any."""
    idle = [number for number, bundle in session.bundles.items() if bundle.used <= unused_since]
    for number in idle:
        session.tell(of.Error.of(Fault.OFPBFC_TIMEOUT), session.bundles.pop(number).xid)
    return bool(idle)


HANDLERS: Handlers = {
    **dict.fromkeys((FlowMod, of.GroupMod, of.MeterMod, of.PortMod, of.PacketOut), _change),
    of.BundleControl: _control,
    of.BundleAdd: _add,
}
