"""Flow monitors: controllers watch changes of the flow tables (OpenFlow 1.4, 7.3.5.16, and the earlier extensions).

If a controller reads too slowly, its monitors pause, and keep only the latest change of each flow.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from functools import reduce
from itertools import islice
from operator import or_

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.value import replace
from pyovn.openflow import message as of
from pyovn.openflow import ports
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.message import ALL_TABLES, ANY_GROUP
from pyovn.openflow.versions import OF14
from pyovn.vswitch.model.rule import FlowChange, Rule, leading_to, leads_to
from pyovn.vswitch.sessions.session import Call, Handlers, Session
from pyovn.vswitch.tables.flow_mods import is_within, select

PAUSED = counter("ofmonitor_pause")
RESUMED = counter("ofmonitor_resume")

UPDATES_AT_ONCE = 100
"""The maximum number of flow updates in one message."""

_FLAGS = {
    of.FlowEvent.ADDED: of.MonitorFlag.ADD,
    of.FlowEvent.DELETED: of.MonitorFlag.DELETE,
    of.FlowEvent.MODIFIED: of.MonitorFlag.MODIFY,
}


def _request(call: Call, message: of.FlowMonitorRequest) -> Steps:
    monitors = call.session.monitors.copy()
    initial = dict[Rule, int]()
    for monitor in message.monitors:
        if monitor.command is not of.MonitorCommand.ADD:
            _remove(monitors, monitor.monitor_id)
        if monitor.monitor_id in monitors:
            raise OpenFlowError(Fault.OFPMOFC_MONITOR_EXISTS, f"monitor {monitor.monitor_id} already exists")
        if monitor.command is not of.MonitorCommand.DELETE:
            monitors[monitor.monitor_id] = monitor
            yield from _find_initial(call, monitor, initial)
    call.session.monitors = monitors
    call.bridge.is_monitored = True
    updates = (_update(FlowChange(of.FlowEvent.INITIAL, rule), flags) for rule, flags in initial.items())
    for left in range(len(initial) or 1, 0, -UPDATES_AT_ONCE):
        call.reply(of.FlowMonitorReply(tuple(islice(updates, UPDATES_AT_ONCE)), left > UPDATES_AT_ONCE))
        yield


def _find_initial(call: Call, monitor: of.FlowMonitor, found: dict[Rule, int]) -> Steps:
    if not monitor.flags & of.MonitorFlag.INITIAL:
        return
    for rules in select(call.bridge, monitor.match, monitor.table):
        for rule in leading_to(rules, monitor.out_port, monitor.out_group):
            found[rule] = monitor.flags
        yield


def _remove(monitors: dict[int, of.FlowMonitor], number: int) -> None:
    if monitors.pop(number, None) is None:
        raise OpenFlowError(Fault.OFPMOFC_UNKNOWN_MONITOR, f"monitor {number} does not exist")


def _update(change: FlowChange, flags: int) -> of.FlowUpdate:
    rule = change.rule
    return of.FlowUpdate(
        change.event,
        rule.match,
        rule.actions if flags & of.MonitorFlag.ACTIONS else (),
        rule.table,
        rule.priority,
        rule.cookie,
        rule.idle_timeout,
        rule.hard_timeout,
        change.reason,
    )


def _sees(monitor: of.FlowMonitor, change: FlowChange) -> bool:
    rule = change.rule
    is_asked = (
        monitor.flags & _FLAGS[change.event]
        and monitor.table in (ALL_TABLES, rule.table)
        and is_within(rule.match, monitor.match)
    )
    has_port = leads_to(rule.actions + change.old_actions, monitor.out_port, ANY_GROUP)
    return bool(is_asked) and has_port and leads_to(rule.actions, ports.NONE, monitor.out_group)


def report(session: Session, changes: Sequence[FlowChange], own_xid: int | None) -> None:
    """Report the changes that match the session's monitors.

    `own_xid` is the xid of the session's own request, if that caused them.
    """
    if not session.monitors:
        return
    updates = []
    abbreviation = []
    for change in changes:
        flags = reduce(or_, (monitor.flags for monitor in session.monitors.values() if _sees(monitor, change)), 0)
        if flags and session.held is not None:
            updates += _hold(session.held, _update(change, flags))
        elif flags and own_xid is not None and not flags & of.MonitorFlag.OWN:
            abbreviation = [of.FlowUpdate(of.FlowEvent.ABBREV, xid=own_xid)]
        elif flags:
            updates.append(_update(change, flags))
    if updates or abbreviation:
        session.notify(of.FlowMonitorReply((*updates, *abbreviation)))


def _hold(held: dict[Hashable, of.FlowUpdate], update: of.FlowUpdate) -> list[of.FlowUpdate]:
    """Keep a flow update until the paused monitors resume.

    If it deletes a flow that the controller already knows, return it instead, to be sent now.
    """
    flow = update.table, update.priority, update.match
    before = held.pop(flow, None)
    if update.event is of.FlowEvent.DELETED:
        return [] if before and before.event is of.FlowEvent.ADDED else [update]
    held[flow] = replace(update, event=before.event) if before else update
    return []


def pace(session: Session) -> bool:
    """Pause the monitors of a slow session, and resume them when it has caught up; returns whether either happened."""
    if session.is_slow() == (session.held is not None):
        return False
    if session.held:
        session.notify(of.FlowMonitorReply(tuple(session.held.values())))
    pauses = session.held is None
    (PAUSED if pauses else RESUMED).count += 1
    session.held = {} if pauses else None
    if session.channel.version >= OF14:
        session.notify(of.FlowMonitorReply((of.FlowUpdate(of.FlowEvent.PAUSED if pauses else of.FlowEvent.RESUMED),)))
    else:
        session.notify(of.FlowMonitorPaused() if pauses else of.FlowMonitorResumed())
    return True


HANDLERS: Handlers = {
    of.FlowMonitorRequest: _request,
    of.FlowMonitorCancel: lambda call, message: _remove(call.session.monitors, message.monitor_id),
}
