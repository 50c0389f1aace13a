"""Requests that change flows, groups, meters and ports, alone or in bundles: all or nothing (OpenFlow 1.4, 6.8)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pyovn.core.budget import Steps, finish
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.actions.check import check_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.flow_runs import FlowRun
from pyovn.openflow.message import FlowMod, Message
from pyovn.openflow.references import check_option, options_of
from pyovn.openflow.versions import OF12
from pyovn.vswitch.effects import SetDevice
from pyovn.vswitch.model.bridge import TABLES
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.sessions.notices import flows_changed, forward_request, port_changed
from pyovn.vswitch.sessions.packets import check_packet, send_packet
from pyovn.vswitch.sessions.session import Call, Committed, Handlers, OpenBundle, Session
from pyovn.vswitch.tables.additions import Additions
from pyovn.vswitch.tables.flow_mods import check_table, flow_mod
from pyovn.vswitch.tables.group_mods import group_mod, meter_mod
from pyovn.vswitch.tables.transaction import Transaction


def _change(call: Call, message: Any) -> Steps:
    call.refuse_secondary()
    yield from _transact(call, message)
    yield from flows_changed(call.agent, call.bridge, call)
    _complete(call, message)


def _transact(call: Call, message: Any) -> Steps:
    transaction = Transaction(call.ofproto, call.bridge, call.now)
    return transaction.run(_apply(call, transaction, message))


def _apply(call: Call, transaction: Transaction, message: Any) -> Iterable[None]:
    """Apply the part of a request that may fail, inside the transaction."""
    if isinstance(message, FlowMod):
        version = call.session.channel.version
        if version < OF12:
            # Resolve the actions against the match, which determines the protocol whose field an action such as
            # `mod_tp_src` writes.
            message = replace(message, actions=check_actions(message.match, message.actions, version, message.table))
        for option in options_of(message.match, message.actions):
            check_option(call.bridge.tlv, *option)
        return flow_mod(transaction, message)
    if isinstance(message, FlowRun):
        return _apply_run(call, Additions(transaction), message)
    if isinstance(message, of.GroupMod):
        return group_mod(transaction, message)
    if isinstance(message, of.MeterMod):
        return meter_mod(transaction, message)
    if isinstance(message, of.PacketOut):
        check_packet(transaction, message)
    elif not isinstance(message, of.PortMod):
        raise OpenFlowError(Fault.OFPBFC_MSG_UNSUP, f"{type(message).__name__} cannot be in a bundle")
    elif message.number not in call.bridge.ports:
        raise OpenFlowError(Fault.OFPPMFC_BAD_PORT, f"port {message.number} does not exist")
    return ()


def _complete(call: Call, message: Any) -> None:
    """Apply the externally visible part of a request. This runs only after all parts that may fail have succeeded."""
    if isinstance(message, FlowMod):
        call.session.flow_mods.count(message.command, call.now)
    elif isinstance(message, FlowRun):
        call.session.flow_mods.count(message.command, call.now, len(message.flows))
    elif isinstance(message, of.PacketOut):
        send_packet(call, message)
    elif isinstance(message, of.PortMod):
        # Check again that the port exists: its device may have been deleted during a long commit.
        if message.number in call.bridge.ports:
            _configure_port(call, call.bridge.ports[message.number], message)
    else:
        forward_request(call, message)


def _configure_port(call: Call, port: BridgePort, message: of.PortMod) -> None:
    """Change a port's flags.

    PORT_DOWN is the administrative state of its device, so it has no effect on a patch or tunnel port.
    """
    mask = int(message.mask) & ~int(of.PortConfig.DOWN)
    port.config = port.config & ~mask | int(message.config) & mask
    invalidate_all(call.ofproto.changes)
    if message.mask & of.PortConfig.DOWN and port.kind.is_device:
        # Assume success, so that the next reply already shows the new state. The host corrects it if the device
        # refuses.
        port.admin_up = not message.config & of.PortConfig.DOWN
        call.ofproto.effects.append(SetDevice(port.name, up=port.admin_up, may_fail=True))
    port_changed(call.agent, call.bridge, port, of.PortReason.MODIFY)


def _control(call: Call, message: of.BundleControl) -> Steps:
    """Open, close, commit or discard a bundle. If the request is refused, the bundle is discarded."""
    call.refuse_secondary()
    number = message.bundle_id
    kind = message.kind
    if kind % 2:
        raise OpenFlowError(
            Fault.OFPBFC_BAD_TYPE, "the bundle control type is a reply, but a switch accepts only requests"
        )
    bundle = call.session.bundles.pop(number, None)
    if (bundle is None) != (kind is of.BundleKind.OPEN_REQUEST):
        raise OpenFlowError(Fault.OFPBFC_BAD_ID, f"bundle {number} {'is already open' if bundle else 'does not exist'}")
    if bundle is None:
        call.session.bundles[number] = OpenBundle(message.flags, call.xid, call.now)
    elif kind is of.BundleKind.CLOSE_REQUEST:
        _continue(call, bundle, message)
        bundle.closed = True
    elif kind is of.BundleKind.COMMIT_REQUEST:
        _check_flags(bundle, message.flags)
        yield from _commit(call, bundle)
        if call.is_awaited:
            call.session.waiting.appendleft((call.xid, Committed(number)))
        return
    call.reply(of.BundleControl(number, of.BundleKind(kind + 1), 0))


def _confirm(call: Call, message: Committed) -> None:
    call.confirm(of.BundleControl(message.bundle_id, of.BundleKind.COMMIT_REPLY, 0))


def _add(call: Call, message: of.BundleAdd) -> None:
    if isinstance(message.message, FlowMod) and message.message.table == TABLES:
        check_table(message.message)
    bundle = call.session.bundles.pop(message.bundle_id, None) or OpenBundle(message.flags, call.xid, call.now)
    _continue(call, bundle, message)
    bundle.messages.append((call.xid, message.message))
    bundle.has_packets |= isinstance(message.message, of.PacketOut)


def accepts_run(session: Session, run: FlowRun) -> bool:
    """Whether `_add` would accept each message of a run."""
    bundle = session.bundles.get(run.bundle_id)
    if bundle is None:
        return True
    return not bundle.closed and bundle.flags == run.flags


def _add_run(call: Call, run: FlowRun) -> None:
    bundle = call.session.bundles.pop(run.bundle_id, None) or OpenBundle(run.flags, call.xid, call.now)
    _continue(call, bundle, run)
    bundle.messages.append((call.xid, run))


def _continue(call: Call, bundle: OpenBundle, message: of.BundleAdd | FlowRun | of.BundleControl) -> None:
    if bundle.closed:
        raise OpenFlowError(Fault.OFPBFC_BUNDLE_CLOSED, f"bundle {message.bundle_id} is closed")
    _check_flags(bundle, message.flags)
    bundle.used = call.now
    call.session.bundles[message.bundle_id] = bundle


def _check_flags(bundle: OpenBundle, flags: int) -> None:
    if flags != bundle.flags:
        raise OpenFlowError(Fault.OFPBFC_BAD_FLAGS, "the bundle was opened with other flags")


def _commit(call: Call, bundle: OpenBundle) -> Steps:
    yield from flows_changed(call.agent, call.bridge)
    transaction = Transaction(call.ofproto, call.bridge, call.now)
    # Packet-outs cannot be undone, so if the bundle has any, do a dry run of all its messages first.
    yield from transaction.run(_apply_all(call, transaction, bundle), is_trial=bundle.has_packets)
    while bundle.messages:
        _, message = bundle.messages.popleft()
        if bundle.has_packets:
            # A packet-out must see the tables as the bundle's earlier messages left them. Other packets must not, so do
            # not pause here.
            finish(_transact(call, message))
        else:
            yield
        _complete(call, message)
    yield from flows_changed(call.agent, call.bridge, call)


def _apply_all(call: Call, transaction: Transaction, bundle: OpenBundle) -> Steps:
    additions = Additions(transaction)
    for xid, message in bundle.messages:
        if isinstance(message, FlowRun):
            yield from _apply_run(call, additions, message)
        else:
            yield from _apply_member(call, transaction, xid, message)
        yield


def _apply_run(call: Call, additions: Additions, run: FlowRun) -> Steps:
    is_addition = run.command is of.FlowCommand.ADD
    for xid, flow in run.flows:
        if not is_addition or not additions.add_if_plain(flow):
            yield from _apply_member(call, additions.transaction, xid, flow)
            yield


def _apply_member(call: Call, transaction: Transaction, xid: int, message: Message) -> Steps:
    """Apply one message of a bundle. If it fails, it gets its own error before the commit does."""
    try:
        yield from _apply(call, transaction, message)
    except OpenFlowError as refused:
        call.with_xid(xid).reply(of.Error.of(refused.fault))
        raise OpenFlowError(Fault.OFPBFC_MSG_FAILED, "a message of the bundle failed") from refused


def expire_bundles(session: Session, unused_since: float) -> bool:
    """Discard idle bundles; returns whether there were any."""
    idle = [number for number, bundle in session.bundles.items() if bundle.used <= unused_since]
    for number in idle:
        session.notify(of.Error.of(Fault.OFPBFC_TIMEOUT), session.bundles.pop(number).xid)
    return bool(idle)


HANDLERS: Handlers = {
    **dict.fromkeys((FlowMod, of.GroupMod, of.MeterMod, of.PortMod), _change),
    of.BundleControl: _control,
    of.BundleAdd: _add,
    FlowRun: _add_run,
    Committed: _confirm,
}
