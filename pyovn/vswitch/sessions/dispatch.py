"""The ovs-vswitchd side of OpenFlow sessions.

Serves the sessions in rotation, and passes each request to its handler.
"""

from __future__ import annotations

import logging
from functools import partial

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.failure import log_skipped
from pyovn.openflow import message as of
from pyovn.openflow.addition_runs import AdditionRun
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import Message
from pyovn.vswitch.datapath import rounds
from pyovn.vswitch.model.ofproto import Ofproto, has_few_megaflows
from pyovn.vswitch.sessions import bundles, monitors, option_table, packets, settings, statistics, tables
from pyovn.vswitch.sessions.notices import flows_changed, follow_listeners, release_packet_ins
from pyovn.vswitch.sessions.session import Agent, Call, Handlers, Session

log = logging.getLogger("connmgr")

RECEIVED = counter("ofproto_recv_openflow")

MAX_PACKETS = 4
"""The maximum number of a session's packet-outs per event loop iteration. A controller that answers a flood must not
crowd out ports.
"""
READ_COUNTERS = frozenset(
    (
        of.FlowStatsRequest,
        of.AggregateRequest,
        of.PortStatsRequest,
        of.TableStatsRequest,
        of.GroupStatsRequest,
        of.MeterStatsRequest,
    )
)

HANDLERS: Handlers = {
    **settings.HANDLERS,
    **bundles.HANDLERS,
    **packets.HANDLERS,
    **statistics.HANDLERS,
    **tables.HANDLERS,
    **monitors.HANDLERS,
    **option_table.HANDLERS,
}


def serve(agent: Agent, now: float) -> bool:
    """Process the messages of all sessions, each for one share of time; returns whether anything was
    received or sent.
    """
    busy = agent.is_behind
    agent.now = now
    long_request = agent.request
    for bridge in agent.ofproto.bridges.values():
        if agent.request is None and (bridge.journal or bridge.unused or bridge.with_thresholds):
            busy |= bool(bridge.journal or bridge.unused)
            agent.start(flows_changed(agent, bridge))
    for session in (*agent.ended, *agent.sessions):
        busy |= _attend(agent, session, now)
    agent.ended = [session for session in agent.ended if session.waiting]
    # Advance the long request last, so that timers and the database get to run between two long requests.
    if long_request is not None and agent.ofproto.budget.run(long_request[1]):
        agent.request = None
    if busy:
        follow_listeners(agent)
    return busy


def _attend(agent: Agent, session: Session, now: float) -> bool:
    busy = session.channel.epoch != session.epoch
    if busy:
        settings.begin(session)
    for received in session.channel.take():
        kind = type(received[1])
        if kind in READ_COUNTERS:
            session.round = agent.ofproto.rounds.number + 1
        (session.resumed if _may_overtake(agent, session, kind) else session.waiting).append(received)
    if now >= session.flow_mods.due:
        session.log_flow_mods(now)
    if session.monitors:
        busy |= monitors.pace(session)
    has_messages = bool(session.is_ready or session.resumed)
    if has_messages:
        _take_turn(agent, session)
    if (session.packet_ins and release_packet_ins(agent, session)) or has_messages:
        return True
    return (bool(session.bundles) and bundles.expire_bundles(session, now - agent.bundle_idle_s)) or busy


def _may_overtake(agent: Agent, session: Session, kind: type[object]) -> bool:
    """Whether a message may overtake a long or blocked request.

    Packet-outs and resumed packets may, unless the request could change their path.
    """
    if kind is of.Resume:
        return bool(agent.request or session.is_blocked)
    return (
        kind is of.PacketOut
        and session.is_blocked is not None
        and all(type(each) in READ_COUNTERS for _, each in session.waiting)
    )


def _take_turn(agent: Agent, session: Session) -> None:
    bridge = agent.ofproto.bridges.get(session.bridge)
    budget = agent.ofproto.budget
    deadline = budget.deadline()
    packet_outs = 0
    while queue := agent.next_queue(session):
        if queue is session.waiting and _must_wait(agent, session):
            return
        xid, message = queue.popleft()
        if not isinstance(message, AdditionRun):
            RECEIVED.count += 1
        elif bundles.accepts_run(session, message):
            RECEIVED.count += len(message.flows)
        else:
            # Each message must get its own answer.
            queue.extendleft(reversed(message.messages()))
            continue
        if bridge is not None:
            steps = _handle(Call(agent, session, bridge, xid, session.epoch), message)
            if not budget.run(steps):
                agent.request = session, steps
        packet_outs += type(message) is of.PacketOut
        if packet_outs == MAX_PACKETS or budget.has_passed(deadline):
            return


def _must_wait(agent: Agent, session: Session) -> bool:
    """Whether the session's next message must wait for the revalidator. Other sessions continue meanwhile.

    A barrier or commit reply waits until the megaflows and devices reflect the session's changes. A statistics request
    waits until the counters are read.
    """
    ofproto = agent.ofproto
    kind = type(session.waiting[0][1])
    if session.is_blocked is not None or session in agent.ended:
        session.is_blocked = None
    elif kind in (of.BarrierRequest, bundles.Committed) and _has_pending_changes(ofproto, session):
        session.is_blocked = partial(_has_pending_changes, ofproto, session)
    elif kind in READ_COUNTERS and has_few_megaflows(ofproto):
        rounds.refresh(ofproto, agent.now)
    elif kind in READ_COUNTERS and ofproto.rounds.counted < session.round:
        number = rounds.request(ofproto, agent.now)
        session.is_blocked = lambda: ofproto.rounds.counted < number
    return session.is_blocked is not None


def _has_pending_changes(ofproto: Ofproto, session: Session) -> bool:
    return ofproto.changes.revalidated < session.changed or ofproto.is_taking_over() or ofproto.is_setting_links()


def _handle(call: Call, message: Message) -> Steps:
    changes = call.ofproto.changes
    before = changes.version
    try:
        if type(message) not in HANDLERS:
            raise OpenFlowError(
                Fault.OFPBRC_BAD_TYPE, f"{type(message).__name__} is not a request that a switch handles"
            )
        reply = HANDLERS[type(message)](call, message)
        if isinstance(reply, Message):
            call.reply(reply)
        elif reply is not None:
            yield from reply
    except OpenFlowError as problem:
        log.debug("%s: refused %s (%s)", call.bridge.name, type(message).__name__, problem)
        call.reply(of.Error.of(problem.fault))
    except Exception as error:
        log_skipped(f"a {type(message).__name__} for {call.bridge.name}", error)
        call.reply(of.Error.of(Fault.OFPBRC_EPERM))
    if changes.version != before:
        call.session.changed = changes.version
