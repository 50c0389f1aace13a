"""The messages that report flow changes to a controller: flow monitors and Flow-Removed."""

from __future__ import annotations

from pyovn.core.value import IntEnum, IntFlag, Value
from pyovn.openflow import ports
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import ANY
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.flow_parts import ALL_TABLES, ANY_GROUP, COUNTERS, INSTRUCTIONS, MATCH, MatchPart, nxm
from pyovn.openflow.ports import format_port, format_table
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import DEFAULT_PRIORITY, format_match
from pyovn.openflow.text.message_text import format_bits, format_duration, name_or_number
from pyovn.openflow.text.value_text import hexadecimal
from pyovn.openflow.versions import OF14
from pyovn.openflow.wire.layout import CodedPart, Derived, WireLayout, entries, implied, one_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.openflow.action import Actions
    from pyovn.openflow.match import Match
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.ports import Names
    from pyovn.openflow.wire.layout import Conversion, Members, WirePart

REMOVED_REASONS = ("idle", "hard", "delete", "group_delete", "meter_delete", "eviction")
MONITOR_FLAGS = ("initial", "add", "delete", "modify", "actions", "no-abbrev", "own")


class RemovedReason(IntEnum):
    IDLE_TIMEOUT = 0
    HARD_TIMEOUT = 1
    DELETE = 2
    GROUP_DELETE = 3
    METER_DELETE = 4
    EVICTION = 5


class FlowRemoved(Message, frozen=True):
    """Notifies a controller that a flow with the flag `SEND_FLOW_REM` was removed."""

    match: Match
    priority: int
    reason: RemovedReason
    table: int = 0
    cookie: int = 0
    duration_s: int = 0
    duration_ns: int = 0
    idle_timeout: int = 0
    hard_timeout: int = 0
    packets: int = 0
    bytes: int = 0


class MonitorFlag(IntFlag):
    """The events that a flow monitor reports, as in OpenFlow 1.4.

    With OWN, the controller's own changes are reported in full instead of abbreviated.
    """

    INITIAL = 1
    ADD = 2
    DELETE = 4
    MODIFY = 8
    ACTIONS = 16
    NO_ABBREV = 32
    OWN = 64


class MonitorCommand(IntEnum):
    """The command of a monitor request; before OpenFlow 1.4 a monitor can only be added."""

    ADD = 0
    MODIFY = 1
    DELETE = 2


class FlowMonitor(Value, frozen=True):
    """A flow monitor: a filter for flows, and the `MonitorFlag`s that select the changes to report."""

    monitor_id: int
    flags: int = 0x5F
    match: Match = ANY
    table: int = ALL_TABLES
    out_port: int = ports.NONE
    out_group: int = ANY_GROUP
    command: MonitorCommand = MonitorCommand.ADD


class FlowMonitorRequest(Message, frozen=True):
    """Add, modify or delete monitors."""

    monitors: tuple[FlowMonitor, ...]


class FlowEvent(IntEnum):
    """The kind of a monitor's event.

    Before OpenFlow 1.4, INITIAL is sent as ADDED, and PAUSED and RESUMED are separate messages.
    """

    INITIAL = 0
    ADDED = 1
    DELETED = 2
    MODIFIED = 3
    ABBREV = 4
    PAUSED = 5
    RESUMED = 6


class FlowUpdate(Value, frozen=True):
    """One event of a flow monitor, with the flow concerned.

    An ABBREV event has only the `xid` of the controller's own request.
    """

    event: FlowEvent
    match: Match = ANY
    actions: Actions = ()
    table: int = 0
    priority: int = DEFAULT_PRIORITY
    cookie: int = 0
    idle_timeout: int = 0
    hard_timeout: int = 0
    reason: int = 0
    xid: int = 0


class FlowMonitorReply(Message, frozen=True):
    """The initial state of the monitored flows or, with transaction id 0, their changes."""

    updates: tuple[FlowUpdate, ...] = ()
    more: bool = False


class FlowMonitorCancel(Message, frozen=True):
    """Delete a monitor, before OpenFlow 1.4."""

    monitor_id: int


class FlowMonitorPaused(Message, frozen=True):
    """The switch has paused flow updates, because the controller reads too slowly. Used before OpenFlow 1.4."""


class FlowMonitorResumed(Message, frozen=True):
    """The switch has sent all pending flow updates and ended the pause. Used before OpenFlow 1.4."""


_ACTIONS = CodedPart("actions", decode_actions, encode_actions)


class _UpdateLayout(WireLayout):
    """The layout of a flow update. ABBREV, PAUSED and RESUMED events have no flow and use a short layout."""

    def __init__(self, event: Conversion, *parts: str | WirePart, actions: WirePart = INSTRUCTIONS) -> None:
        super().__init__(FlowUpdate, "length:H event:H", *parts, actions, event=event)
        self._short = WireLayout(FlowUpdate, "length:H event:H xid:I", event=event)

    def read(self, data: bytes, start: int, version: int, **members: Any) -> tuple[Any, int]:
        update, end = self._short.read(data, start, version)
        return (update, end) if update.event >= FlowEvent.ABBREV else super().read(data, start, version)

    def write(self, value: Any, version: int, **members: Any) -> bytes:
        return self._short.write(value, version) if value.event >= FlowEvent.ABBREV else super().write(value, version)


class _OnfMatch(MatchPart):
    """The match of the ONF extension for OpenFlow 1.3: an OXM match whose length is repeated in `match_len`."""

    def write(self, members: Members, version: int) -> bytes:
        data = super().write(members, version)
        members["match_len"] = int.from_bytes(data[2:4])
        return data


def _read_flags(members: Members, version: int) -> None:
    flags = members["flags"]
    if members.get("command") is not MonitorCommand.DELETE and (
        not flags & 0xE or flags >> (7 if version >= OF14 else 6)
    ):
        raise OpenFlowError(Fault.OFPMOFC_BAD_FLAGS, f"invalid flow monitor flags {flags:#x}")
    members["flags"] = flags if version >= OF14 else flags & 31 | (flags & 32) << 1


def _write_flags(members: Members, version: int) -> None:
    if version < OF14:
        members["flags"] = members["flags"] & 31 | (32 if members["flags"] & 96 else 0)


def _write_reason(members: Members, version: int) -> None:
    if members["reason"] is RemovedReason.METER_DELETE and version < OF14:
        members["reason"] = RemovedReason.DELETE


def _removed(m: FlowRemoved, how: Printing) -> str:
    text = f" {format_match(m.match, m.priority, how.names)} reason={REMOVED_REASONS[m.reason]}"
    text += "" if m.table == ALL_TABLES else f" table_id={format_table(m.table, how.names)}"
    text += f" cookie:{m.cookie:#x}" if m.cookie else ""
    text += f" duration{format_duration(m.duration_s, m.duration_ns)} idle{m.idle_timeout}"
    return text + (f" hard{m.hard_timeout}" if m.hard_timeout else "") + f" pkts{m.packets} bytes{m.bytes}"


def _monitor(m: FlowMonitor, names: Names) -> str:
    if m.command is MonitorCommand.DELETE:
        return f"\n id={m.monitor_id} command=delete"
    text = f"\n id={m.monitor_id} flags={format_bits(m.flags, MONITOR_FLAGS, ',')}"
    text += "" if m.out_port == ports.NONE else f" out_port={format_port(m.out_port, names)}"
    text += "" if m.out_group in (0, ANY_GROUP) else f" out_group={m.out_group}"
    text += "" if m.table == ALL_TABLES else f" table={format_table(m.table, names)}"
    return f"{text} {format_match(m.match, names=names)}".rstrip()


def _update(u: FlowUpdate, names: Names) -> str:
    text = f"\n event={u.event.name}"
    if u.event >= FlowEvent.ABBREV:
        return f"{text} xid={u.xid:#x}" if u.event is FlowEvent.ABBREV else text
    text += f" reason={name_or_number(u.reason, REMOVED_REASONS)}" if u.event is FlowEvent.DELETED else ""
    text += f" table={format_table(u.table, names)}"
    text += "".join(f" {name}={getattr(u, name)}" for name in ("idle_timeout", "hard_timeout") if getattr(u, name))
    text += f" cookie={hexadecimal(u.cookie)} {format_match(u.match, names=names)}"
    return f"{text.rstrip()} actions={format_actions(u.actions, names)}" if u.actions else text


def _removed_form(
    name: str, versions: str, number: int, *parts: str | WirePart, table: Conversion = (int, int)
) -> WireForm:
    reason = one_of(RemovedReason, Fault.NXBRC_BAD_REASON)
    return WireForm(name, versions, number, *parts, Derived(write=_write_reason), reason=reason, table=table)


_WHY = "cookie:Q priority:H reason:B"
_TIMES = "duration_s:I duration_ns:I idle_timeout:H"
_COUNTS = "packets:Q bytes:Q"
_FROM_ONE: Conversion = (lambda number: (number - 1) % 256, lambda table: (table + 1) % 256)
declare(
    FlowRemoved,
    _removed,
    _removed_form(
        "OFPT_FLOW_REMOVED",
        "1.5",
        11,
        "table:B reason:B priority:H idle_timeout:H hard_timeout:H cookie:Q",
        MATCH,
        COUNTERS,
    ),
    _removed_form("OFPT_FLOW_REMOVED", "1.1-1.4", 11, f"{_WHY} table:B {_TIMES} hard_timeout:H {_COUNTS}", MATCH),
    _removed_form(
        "NXT_FLOW_REMOVED", "1.0+", 14, f"{_WHY} table:B {_TIMES} match_len:H {_COUNTS}", nxm(), table=_FROM_ONE
    ),
    _removed_form("OFPT_FLOW_REMOVED", "1.0", 11, MATCH, f"{_WHY} x {_TIMES} 2x {_COUNTS}", implied(table=ALL_TABLES)),
)


def _monitors(head: str, match: WirePart) -> CodedPart:
    command = one_of(MonitorCommand, Fault.OFPMOFC_BAD_COMMAND)
    return entries(
        "monitors",
        WireLayout(FlowMonitor, f"monitor_id:I {head}", match, Derived(_read_flags, _write_flags), command=command),
    )


declare(
    FlowMonitorRequest,
    lambda m, how: "".join(_monitor(monitor, how.names) for monitor in m.monitors),
    WireForm("NXST_FLOW_MONITOR request", "1.0-1.2", 2, _monitors("flags:H out_port:H match_len:H table:B 5x", nxm())),
    WireForm(
        "ONFST_FLOW_MONITOR request",
        "1.3",
        1870,
        _monitors("flags:H match_len:H out_port:port table:B 3x", _OnfMatch()),
    ),
    WireForm(
        "OFPST_FLOW_MONITOR request",
        "1.4+",
        16,
        _monitors("out_port:port out_group:I flags:H table:B command:B", MATCH),
    ),
)
_EVENT = one_of(FlowEvent, Fault.NXBRC_FM_BAD_EVENT)
_OLD_EVENT: Conversion = (one_of(FlowEvent, Fault.NXBRC_FM_BAD_EVENT, 1)[0], lambda event: max(event - 1, 0))
_OLD_UPDATE = "reason:H priority:H idle_timeout:H hard_timeout:H match_len:H table:B x cookie:Q"
_UPDATE = "table:B reason:B idle_timeout:H hard_timeout:H priority:H 4x cookie:Q"
declare(
    FlowMonitorReply,
    lambda m, how: "".join(_update(update, how.names) for update in m.updates),
    WireForm(
        "NXST_FLOW_MONITOR reply",
        "1.0-1.2",
        2,
        entries("updates", _UpdateLayout(_OLD_EVENT, _OLD_UPDATE, nxm(), actions=_ACTIONS)),
    ),
    WireForm(
        "ONFST_FLOW_MONITOR reply", "1.3", 1870, entries("updates", _UpdateLayout(_OLD_EVENT, _OLD_UPDATE, _OnfMatch()))
    ),
    WireForm("OFPST_FLOW_MONITOR reply", "1.4+", 16, entries("updates", _UpdateLayout(_EVENT, _UPDATE, MATCH))),
)
declare(
    FlowMonitorCancel,
    lambda m, how: f" id={m.monitor_id}",
    WireForm("NXT_FLOW_MONITOR_CANCEL", "1.0-1.2", 21, "monitor_id:I"),
    WireForm("ONFT_FLOW_MONITOR_CANCEL", "1.3", 1870, "monitor_id:I"),
)
declare(
    FlowMonitorPaused,
    None,
    WireForm("NXT_FLOW_MONITOR_PAUSED", "1.0-1.2", 22),
    WireForm("ONFT_FLOW_MONITOR_PAUSED", "1.3", 1871),
)
declare(
    FlowMonitorResumed,
    None,
    WireForm("NXT_FLOW_MONITOR_RESUMED", "1.0-1.2", 23),
    WireForm("ONFT_FLOW_MONITOR_RESUMED", "1.3", 1872),
)
