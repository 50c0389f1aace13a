"""Asynchronous messages: packet-ins, and changes of ports, flows, tables, groups and meters."""

from __future__ import annotations

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow.versions import OF10, OF11, OF13, OF14
from pyovn.packet import slot
from pyovn.packet.destination import destination_of
from pyovn.vswitch.datapath.actions import EXPLICIT_MISS, IMPLICIT_MISS
from pyovn.vswitch.datapath.rounds import refresh_if_cheap
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.ofproto import count_lost
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import FlowChange, Rule
from pyovn.vswitch.sessions import monitors
from pyovn.vswitch.sessions.descriptions import describe_port, lasted
from pyovn.vswitch.sessions.session import Agent, Call, Session
from pyovn.vswitch.sessions.tables import describe_table
from pyovn.vswitch.tables.lifetimes import delete_learned
from pyovn.vswitch.tables.transaction import Transaction
from pyovn.vswitch.xlate.packet_ins import Punt, packet_in

MAX_WAITING = 16
"""While this many messages from a controller are queued, packet-ins for it are held back, because its replies would
only queue up too.
"""
MAX_RELEASED, MAX_FLUSHED = 8, 200
"""The maximum number of held packet-ins that are sent in one iteration, and before the reply to a barrier."""

OVERFLOW = counter("packet_in_overflow")
UNSENT = counter("connmgr_async_unsent")
PORT_UPDATES = counter("ofproto_update_port")


def _is_subscribed(session: Session, masks: tuple[int, int], reason: int) -> bool:
    return bool((session.miss_send_len or not session.service) and masks[session.role is of.Role.SLAVE] >> reason & 1)


def _reason_for(session: Session, reason: int) -> int | None:
    """The reason of a packet-in in the session's version; None if the session does not want it."""
    version = session.channel.version
    if reason == IMPLICIT_MISS and version >= OF13:
        return None
    if reason == IMPLICIT_MISS or (reason == EXPLICIT_MISS and version >= OF13):
        reason = of.PacketInReason.NO_MATCH
    elif reason >= of.PacketInReason.ACTION_SET and version < OF14:
        reason = of.PacketInReason.ACTION
    return reason if _is_subscribed(session, session.async_config.packet_in, reason) else None


def follow_listeners(agent: Agent) -> None:
    """Record in each bridge which asynchronous messages its sessions want."""
    for bridge in agent.ofproto.bridges.values():
        sessions = agent.sessions_of(bridge)
        bridge.is_monitored = any(session.monitors for session in sessions)
        wants_misses = any(
            not session.controller_id and _reason_for(session, IMPLICIT_MISS) is not None for session in sessions
        )
        if wants_misses != bridge.wants_misses:
            bridge.wants_misses = wants_misses
            invalidate_all(agent.ofproto.changes)


def send_packet_ins(agent: Agent, port: str | None = None) -> None:
    """Send the pending packet-ins of a port to their sessions.

    Packet-ins for a controller that is behind wait in a fair queue. If that queue overflows, the drop is charged to the
    port with the most entries.
    """
    punts, agent.ofproto.packet_ins = agent.ofproto.packet_ins, []
    for punt in punts:
        assert isinstance(punt, Punt)
        is_wanted = False
        for session in agent.sessions_of(punt.action.bridge):
            reason = _reason_for(session, punt.action.reason)
            if reason is None or session.controller_id != punt.action.controller_id:
                continue
            is_wanted = True
            if not session.packet_ins and _has_room(agent, session):
                session.notify(packet_in(punt, reason))
            elif dropped := session.packet_ins.append(
                port, (punt.action.state.head, destination_of(punt.frame)), (port, punt, reason)
            ):
                OVERFLOW.count += 1
                count_lost(agent.ofproto, _sender_of(agent, *dropped[:2]), 1)
        UNSENT.count += not is_wanted


def _sender_of(agent: Agent, port: str | None, punt: Punt) -> str | None:
    """The port to charge for a packet-in.

    Tunnels share a datapath port, so they are told apart by the pipeline's input port.
    """
    in_pipeline = punt.action.bridge.ports.get(punt.action.state.head[slot.IN_PORT])
    return port if port in agent.ofproto.ingress_ports or in_pipeline is None else in_pipeline.name


def release_packet_ins(agent: Agent, session: Session) -> bool:
    """Send some of the held packet-ins of a session.

    Returns False, without sending, if the controller is still behind.
    """
    if not session.channel.connected:
        session.packet_ins.clear()
    if not _has_room(agent, session):
        return False
    _release(session, MAX_RELEASED)
    return True


def flush_packet_ins(session: Session) -> None:
    """Send the held packet-ins before a barrier reply, unless there are more than `MAX_FLUSHED`."""
    if len(session.packet_ins) <= MAX_FLUSHED:
        _release(session, MAX_FLUSHED)


def _release(session: Session, count: int) -> None:
    for _ in range(min(len(session.packet_ins), count)):
        _, punt, reason = session.packet_ins.popleft()
        session.notify(packet_in(punt, reason))


def _has_room(agent: Agent, session: Session) -> bool:
    return (
        len(session.resumed if agent.request or session.awaits_revalidator else session.waiting) < MAX_WAITING
        and not session.is_congested()
    )


def port_changed(agent: Agent, bridge: Bridge, port: BridgePort, reason: of.PortReason) -> None:
    """Report that a port was added, removed or changed.

    As in Open vSwitch, a new port becomes live in a second message.
    """
    old = port.announced
    new = describe_port(port)
    if reason is of.PortReason.MODIFY and old in (None, new):
        return
    PORT_UPDATES.count += 1
    port.announced = _without_liveness(new) if reason is of.PortReason.ADD else new
    # Do not report a pure liveness change to OpenFlow 1.0 sessions, which have no such flag.
    min_version = (
        OF11 if reason is of.PortReason.MODIFY and old and _without_liveness(old) == _without_liveness(new) else OF10
    )
    for session in agent.sessions_of(bridge):
        if session.channel.version >= min_version and _is_subscribed(session, session.async_config.port_status, reason):
            session.notify(of.PortStatus(reason, port.announced))
    if reason is of.PortReason.ADD:
        port_changed(agent, bridge, port, of.PortReason.MODIFY)


def _without_liveness(port: of.PortDesc) -> of.PortDesc:
    return replace(port, state=int(port.state) & ~int(of.PortState.LIVE))


def forward_request(call: Call, message: of.GroupMod | of.MeterMod) -> None:
    """Forward a group or meter change to the other controllers that asked for such requests."""
    for session in call.agent.sessions_of(call.bridge):
        if session is not call.session and _is_subscribed(
            session, session.async_config.request_forward, isinstance(message, of.MeterMod)
        ):
            session.notify(of.RequestForward(message), call.xid)


def flows_changed(agent: Agent, bridge: Bridge, cause: Call | None = None) -> Steps:
    """Finish a flow change: delete orphaned learned flows, and send vacancy events, monitor updates and flow-removed
    messages.
    """
    while bridge.unused:
        transaction = Transaction(agent.ofproto, bridge, agent.now)
        yield from transaction.run(delete_learned(transaction))
    for number in bridge.with_thresholds:
        _send_vacancy_event(agent, bridge, number)
    while changes := [bridge.journal.popleft() for _ in range(min(len(bridge.journal), monitors.UPDATES_AT_ONCE))]:
        _send_changes(agent, bridge, changes, cause)
        yield


def _send_changes(agent: Agent, bridge: Bridge, changes: list[FlowChange], cause: Call | None) -> None:
    removed = [
        each for each in changes if each.event is of.FlowEvent.DELETED and each.rule.flags & of.FlowFlag.SEND_FLOW_REM
    ]
    if removed:
        refresh_if_cheap(agent.ofproto, agent.now)
    for session in agent.sessions_of(bridge):
        monitors.report(session, changes, cause.xid if cause and cause.session is session else None)
        for change in removed:
            _send_removed(session, change.rule, change.reason, agent.now)


def _send_removed(session: Session, rule: Rule, reason: of.RemovedReason, now: float) -> None:
    version = session.channel.version
    if version < OF14 and reason > (of.RemovedReason.GROUP_DELETE if version == OF13 else of.RemovedReason.DELETE):
        reason = of.RemovedReason.DELETE
    if _is_subscribed(session, session.async_config.flow_removed, reason):
        times = *lasted(now - rule.created), rule.idle_timeout, rule.hard_timeout
        session.notify(
            of.FlowRemoved(rule.match, rule.priority, reason, rule.table, rule.cookie, *times, rule.packets, rule.bytes)
        )


def _send_vacancy_event(agent: Agent, bridge: Bridge, number: int) -> None:
    """Send a vacancy event if one is due. VACANCY_DOWN and VACANCY_UP alternate (OpenFlow 1.4, 7.3.3)."""
    table = bridge.tables[number]
    assert table.thresholds is not None
    event = table.next_event
    is_down = table.next_event is of.TableReason.VACANCY_DOWN
    if table.vacancy < table.thresholds[0] if is_down else table.vacancy > table.thresholds[1]:
        table.next_event = of.TableReason.VACANCY_UP if is_down else of.TableReason.VACANCY_DOWN
        for session in agent.sessions_of(bridge):
            if _is_subscribed(session, session.async_config.table_status, event):
                session.notify(of.TableStatus(event, describe_table(number, table)))
