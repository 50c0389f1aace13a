"""The ovs-vswitchd side of OpenFlow sessions.

Serves the sessions in rotation, and passes each request to its handler.

A handler with much work, such as a large bundle, returns steps. If they do not fit into one share of time, they become
the agent's *long request*, and continue in the next iterations of the event loop. There is only one long request, and
all other requests wait for it, so none sees a half-changed table. Messages that only carry a packet may overtake it.
"""

from __future__ import annotations

import logging

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.failure import log_skipped
from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.flow_runs import FlowRun
from pyovn.openflow.message import Message
from pyovn.vswitch.datapath import rounds
from pyovn.vswitch.model.ofproto import has_few_megaflows
from pyovn.vswitch.sessions import (
    bundles,
    connection_records,
    monitors,
    option_table,
    packets,
    settings,
    statistics,
    tables,
)
from pyovn.vswitch.sessions.notices import flows_changed, follow_listeners, release_packet_ins
from pyovn.vswitch.sessions.session import PACKET_REQUESTS, Agent, Call, Handlers, LongRequest, Session

log = logging.getLogger("connmgr")

RECEIVED = counter("ofproto_recv_openflow")

MAX_PACKETS = 4
"""The maximum number of a session's packet-outs per event loop iteration. A controller that answers a flood must not
crowd out ports.
"""
STATISTICS_REQUESTS = frozenset(
    (
        of.FlowStatsRequest,
        of.AggregateRequest,
        of.PortStatsRequest,
        of.TableStatsRequest,
        of.GroupStatsRequest,
        of.MeterStatsRequest,
    )
)
NOT_REPORTED = frozenset((*PACKET_REQUESTS, of.BarrierRequest, of.FlowMod, of.GroupMod, of.BundleAdd, FlowRun))
"""The frequent requests that change nothing that the database shows."""

HANDLERS: Handlers = {
    **settings.HANDLERS,
    **bundles.HANDLERS,
    **packets.HANDLERS,
    **statistics.HANDLERS,
    **tables.HANDLERS,
    **monitors.HANDLERS,
    **option_table.HANDLERS,
    **connection_records.HANDLERS,
}


def serve(agent: Agent, now: float) -> bool:
    """Process the messages of each session for one share of time.

    Returns whether anything was received or sent.
    """
    is_busy = agent.is_behind
    agent.now = now
    long_request = agent.request

    # Follow up on flow changes that no request has made, such as expiry and learning.
    for bridge in agent.ofproto.bridges.values():
        has_changes = bridge.journal or bridge.unused
        if agent.request is None and (has_changes or bridge.with_thresholds):
            is_busy |= bool(has_changes)
            agent.start(flows_changed(agent, bridge))

    for session in (*agent.ended, *agent.sessions):
        is_busy |= _serve_session(agent, session, now)
    agent.ended = [session for session in agent.ended if session.waiting]

    # Advance the long request last, so that timers and the database get to run between two long requests.
    if long_request is not None:
        is_finished = agent.ofproto.budget.run(long_request.steps)
        if is_finished:
            agent.request = None
            _move_to_end(agent, long_request.session)

    if is_busy:
        follow_listeners(agent)
    return is_busy


def _move_to_end(agent: Agent, session: Session | None) -> None:
    """Let the other sessions begin the next long request."""
    if session in agent.sessions:
        agent.sessions.remove(session)
        agent.sessions.append(session)


def _serve_session(agent: Agent, session: Session, now: float) -> bool:
    """Queue a session's new messages, process some, and run its timers. Returns whether there was any work."""
    is_busy = False
    if session.channel.epoch != session.epoch:
        # The channel has a new connection.
        settings.begin(session)
        agent.has_news = True
        is_busy = True

    while agent.may_release(session):
        withheld = session.withheld.popleft()
        session.channel.send(withheld.reply, withheld.xid)
        is_busy = True

    for received in session.channel.take():
        _xid, message = received
        kind = type(message)
        if kind in STATISTICS_REQUESTS:
            session.round = agent.ofproto.rounds.number + 1
        if _may_overtake(agent, session, kind):
            session.resumed.append(received)
        else:
            session.waiting.append(received)

    if now >= session.flow_mods.due:
        session.log_flow_mods(now)
    if session.monitors:
        is_busy |= monitors.pace(session)

    has_messages = bool(session.is_ready or session.resumed)
    if has_messages:
        _handle_queued(agent, session)
    if session.packet_ins and release_packet_ins(agent, session):
        return True
    if has_messages:
        return True

    if session.bundles:
        is_busy |= bundles.expire_bundles(session, now - agent.bundle_idle_s)
    return is_busy


def _may_overtake(agent: Agent, session: Session, kind: type[object]) -> bool:
    """Whether a message may overtake a long or blocked request.

    Packet-outs and resumed packets may, unless the request could change their path.
    """
    if kind is of.Resume:
        return agent.request is not None or session.awaits_revalidator
    if kind is of.PacketOut and session.is_blocked is not None:
        return all(type(message) in STATISTICS_REQUESTS for _, message in session.waiting)
    return False


def _handle_queued(agent: Agent, session: Session) -> None:
    """Handle a session's queued messages, until one must wait or the session has had its share."""
    bridge = agent.ofproto.bridges.get(session.bridge)
    budget = agent.ofproto.budget
    deadline = budget.deadline()
    packet_outs = 0

    while queue := agent.next_queue(session):
        if queue is session.waiting and _must_wait(agent, session):
            return

        xid, message = queue.popleft()
        if not isinstance(message, FlowRun):
            RECEIVED.count += 1
        elif bundles.accepts_run(session, message):
            RECEIVED.count += len(message.flows)
        else:
            # Queue the run's messages singly, because each must get its own answer.
            queue.extendleft(reversed(message.messages()))
            continue

        if bridge is not None:
            call = Call(agent, session, bridge, xid, session.epoch)
            steps = _handle(call, message)
            is_finished = budget.run(steps)
            if not is_finished:
                agent.request = LongRequest(session, steps)

        if type(message) is of.PacketOut:
            packet_outs += 1
        if packet_outs == MAX_PACKETS or budget.has_passed(deadline):
            return


def _must_wait(agent: Agent, session: Session) -> bool:
    """Block the session if its next message asks for counters that have yet to be read, and return whether it does.

    Other sessions continue meanwhile.
    """
    # A blocked session gets here only after its wait has ended, and a closed one reads no replies.
    if session.is_blocked is not None or session in agent.ended:
        session.is_blocked = None
        return False

    ofproto = agent.ofproto
    _xid, message = session.waiting[0]
    if type(message) not in STATISTICS_REQUESTS:
        return False
    if has_few_megaflows(ofproto):
        rounds.refresh(ofproto, agent.now)
    elif ofproto.rounds.counted < session.round:
        round_number = rounds.request(ofproto, agent.now)
        session.is_blocked = lambda: ofproto.rounds.counted < round_number
    return session.is_blocked is not None


def _handle(call: Call, message: Message) -> Steps:
    """Run a request's handler, which returns a reply, steps or None. An exception becomes an error reply."""
    kind = type(message)
    changes = call.ofproto.changes
    old_version = changes.version

    try:
        if kind not in HANDLERS:
            raise OpenFlowError(Fault.OFPBRC_BAD_TYPE, f"{kind.__name__} is not a request that a switch handles")
        result = HANDLERS[kind](call, message)
        if isinstance(result, Message):
            call.reply(result)
        elif result is not None:
            yield from result
    except OpenFlowError as refused:
        log.debug("%s: refused %s (%s)", call.bridge.name, kind.__name__, refused)
        call.reply(of.Error.of(refused.fault))
    except Exception as error:
        log_skipped(f"a {kind.__name__} for {call.bridge.name}", error)
        call.reply(of.Error.of(Fault.OFPBRC_EPERM))

    if kind not in NOT_REPORTED:
        call.agent.has_news = True
    # The session's next barrier waits for the revalidation of this version.
    if changes.version != old_version:
        call.session.changed = changes.version
