"""The switch's end of OpenFlow sessions: takes requests in turns, and passes each to its handler."""

from __future__ import annotations

import logging

from pyovn.failure import tell_left_out
from pyovn.openflow import message as of
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import Message, PacketOut
from pyovn.vswitch.sessions import bundles, monitors, option_table, packets, settings, statistics, tables
from pyovn.vswitch.sessions.notices import flows_changed, follow_listeners
from pyovn.vswitch.sessions.session import Agent, Call, Handlers, Session

log = logging.getLogger("connmgr")

MAX_PACKETS = 4
"""The number of a controller's packets that are sent in one turn; packets from ports are processed in between."""

HANDLERS: Handlers = {
    **settings.HANDLERS, **bundles.HANDLERS, **packets.HANDLERS, **statistics.HANDLERS, **tables.HANDLERS, **monitors.HANDLERS,
    **option_table.HANDLERS,
}  # fmt: skip


def serve(agent: Agent, now: float) -> bool:
    """Process the messages of all sessions, a limited number at a time; returns whether anything was received or sent."""
    busy = False
    for bridge in agent.ofproto.bridges.values():
        if bridge.journal or bridge.unused or bridge.with_thresholds:
            busy |= bool(bridge.journal or bridge.unused)
            flows_changed(agent, bridge, now)
    for session in agent.sessions:
        if session.channel.epoch != session.epoch:
            settings.begin(session)
            busy = True
        session.waiting.extend(session.channel.take())
        if now >= session.flow_mods.due:
            session.log_flow_mods(now)
        if session.monitors:
            busy |= monitors.pace(session)
        if session.waiting:
            _take_turn(agent, session, now)
            busy = True
        elif session.bundles:
            busy |= bundles.expire_bundles(session, now - agent.bundle_idle_s)
    if busy:
        follow_listeners(agent)
    return busy


def _take_turn(agent: Agent, session: Session, now: float) -> None:
    bridge, sent = agent.ofproto.bridges.get(session.bridge), 0
    while session.waiting and sent < MAX_PACKETS:
        xid, message = session.waiting.popleft()
        sent += isinstance(message, PacketOut)
        if bridge is not None:
            _handle(Call(agent, session, bridge, xid, now), message)
        if isinstance(message, statistics.RestOfDump):
            return


def _handle(call: Call, message: Message) -> None:
    try:
        if type(message) not in HANDLERS:
            raise OpenFlowError(Fault.OFPBRC_BAD_TYPE, f"{type(message).__name__} is not for a switch")
        reply = HANDLERS[type(message)](call, message)
        if reply is not None:
            call.reply(reply)
    except OpenFlowError as problem:
        log.debug("%s: refused %s (%s)", call.bridge.name, type(message).__name__, problem)
        call.reply(of.Error.of(problem.fault))
    except Exception as error:
        tell_left_out(f"a {type(message).__name__} for {call.bridge.name}", error)
        call.reply(of.Error.of(Fault.OFPBRC_EPERM))
