"""Requests for flows and their statistics. A reply can come in parts: `more` is set in all but the last."""

from __future__ import annotations

from struct import Struct

from pyovn.core.value import Value
from pyovn.openflow import ports
from pyovn.openflow.actions.instruction import encode_instructions
from pyovn.openflow.match import ANY
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.flow_parts import (
    ALL_TABLES,
    ANY_GROUP,
    COUNTERS,
    INSTRUCTIONS,
    MATCH,
    NXM_WITH_COOKIE,
    USUAL_COUNTERS,
    format_flags,
    nxm,
)
from pyovn.openflow.ports import format_port, format_table
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import DEFAULT_PRIORITY, format_match
from pyovn.openflow.text.message_text import format_counters, format_duration
from pyovn.openflow.versions import OF10, OF14
from pyovn.openflow.wire.layout import CodedPart, WireLayout, implied
from pyovn.openflow.wire.oxm import encode_fields, encode_match

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.openflow.action import Actions
    from pyovn.openflow.match import Match
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.ports import Names
    from pyovn.openflow.wire.layout import Conversion, WirePart


class FlowSelection(Message, frozen=True):
    """The filter that selects the flows for a statistics request."""

    match: Match = ANY
    table: int = ALL_TABLES
    out_port: int = ports.NONE
    out_group: int = ANY_GROUP
    cookie: int = 0
    cookie_mask: int = 0
    is_plain: bool = False
    """Whether the request used OpenFlow 1.0 without Nicira's extensions. The reply must then use the same format."""


class FlowStatsRequest(FlowSelection, frozen=True):
    """A request for flows with their statistics."""


class AggregateRequest(FlowSelection, frozen=True):
    """A request for the aggregate statistics of flows."""


class FlowStats(Value, frozen=True):
    """A flow with its statistics. `idle_s` is the time since its last packet, in seconds."""

    match: Match
    actions: Actions
    table: int = 0
    priority: int = DEFAULT_PRIORITY
    cookie: int = 0
    duration_s: int = 0
    duration_ns: int = 0
    idle_timeout: int = 0
    hard_timeout: int = 0
    idle_s: int | None = None
    flags: int = 0
    importance: int = 0
    packets: int = 0
    bytes: int = 0
    hard_s: int | None = None
    """The seconds since the flow was last modified."""


class FlowStatsReply(Message, frozen=True):
    """Flows with their statistics."""

    flows: tuple[FlowStats, ...] = ()
    more: bool = False
    is_plain: bool = False


class AggregateReply(Message, frozen=True):
    """The totals of the flows that an aggregate request selects."""

    packets: int
    bytes: int
    flows: int
    is_plain: bool = False


def format_rule(flow: FlowStats, names: Names = None) -> str:
    """Format a flow's table, match and actions, without its priority or statistics."""
    match = format_match(flow.match, DEFAULT_PRIORITY, names)
    return f"table={flow.table} {match}{' ' if match else ''}actions={format_actions(flow.actions, names)}"


def format_settings(idle_timeout: int, hard_timeout: int, flags: int, importance: int) -> str:
    """Format a flow's timeouts, flags and importance, which `dump-flows` prints after the counters."""
    text = (f"idle_timeout={idle_timeout}, " if idle_timeout else "") + (
        f"hard_timeout={hard_timeout}, " if hard_timeout else ""
    )
    return text + format_flags(flags) + (f"importance={importance}, " if importance else "")


def format_flow_stats(flow: FlowStats, names: Names = None, *, stats: bool = True) -> str:
    """A line of `dump-flows`, with or without statistics."""
    table = format_table(flow.table, names)
    settings = format_settings(flow.idle_timeout, flow.hard_timeout, flow.flags, flow.importance)
    if stats:
        head = (
            f"cookie={flow.cookie:#x}, duration={format_duration(flow.duration_s, flow.duration_ns)}, table={table}, "
        )
        head += f"{format_counters(n_packets=flow.packets, n_bytes=flow.bytes)}, {settings}"
        head += "" if flow.idle_s is None else f"idle_age={flow.idle_s}, "
        head += "" if flow.hard_s in (None, flow.duration_s) else f"hard_age={flow.hard_s}, "
    else:
        head = (
            (f"cookie={flow.cookie:#x}, " if flow.cookie else "")
            + ("" if table == "0" else f"table={table}, ")
            + settings
        )
    match = format_match(flow.match, flow.priority, names)
    return f"{head}{match}{' ' if match else ''}actions={format_actions(flow.actions, names)}"


def _request(m: FlowSelection, how: Printing) -> str:
    table = "" if m.table == ALL_TABLES else f" table={format_table(m.table, how.names)}"
    port = "" if m.out_port == ports.NONE else f" out_port={format_port(m.out_port, how.names)}"
    return f"{table}{port} {format_match(m.match, names=how.names)}"


def _plain(name: str, number: int, *parts: str | WirePart) -> WireForm:
    return WireForm(name, "1.0", number, *parts, implied(is_plain=True), when=lambda m: m.is_plain)


_IGNORED = CodedPart("is_plain", lambda data, version: False, lambda is_plain, version: b"")
"""Skips the bytes after the match in a flow statistics request, because some controllers append an empty list of
counters.
"""
for _kind, _name, _number in ((FlowStatsRequest, "FLOW request", 1), (AggregateRequest, "AGGREGATE request", 2)):
    declare(
        _kind,
        _request,
        _plain(f"OFPST_{_name}", _number, MATCH, "table:B x out_port:H"),
        WireForm(f"NXST_{_name}", "1.0", _number - 1, "out_port:H match_len:H table:B 3x", *NXM_WITH_COOKIE),
        WireForm(
            f"OFPST_{_name}",
            "1.1+",
            _number,
            "table:B 3x out_port:port out_group:I 4x cookie:Q cookie_mask:Q",
            MATCH,
            _IGNORED,
        ),
    )


def _flows(
    *parts: str | WirePart, quick: Callable[[FlowStats, int], bytes] | None = None, **conversions: Conversion
) -> CodedPart:
    """Encode the list of flows in a reply.

    `quick` is a faster encoder for one flow; it must write the same bytes as `parts`.
    """
    layout = WireLayout(FlowStats, *parts, INSTRUCTIONS, **conversions)
    write = quick or layout.write
    return CodedPart(
        "flows", layout.read_all, lambda flows, version: b"".join([write(flow, version) for flow in flows])
    )


_QUICK = Struct(">HBxII6H3Q")
_QUICK15 = Struct(">H2xBx5HQ")
_QUICK_COUNTERS = Struct(">6I4xIQIQ4x")


def _encode(m: FlowStats, version: int) -> bytes:
    if version == OF10:
        match = encode_fields(m.match, OF10)
        own = len(match), _AGE[1](m.idle_s), _AGE[1](m.hard_s)
    else:
        match = encode_match(m.match, version)
        own = (m.flags, m.importance if version == OF14 else 0, 0)
    body = match + bytes(-len(match) % 8) + encode_instructions(m.actions, version)
    return (
        _QUICK.pack(
            _QUICK.size + len(body),
            m.table,
            m.duration_s,
            m.duration_ns,
            m.priority,
            m.idle_timeout,
            m.hard_timeout,
            *own,
            m.cookie,
            m.packets,
            m.bytes,
        )
        + body
    )


def _encode15(m: FlowStats, version: int) -> bytes:
    if m.idle_s is None:
        return WireLayout(FlowStats, _HEAD15, MATCH, COUNTERS, INSTRUCTIONS).write(m, version)
    size, duration, idle, packets, octets = USUAL_COUNTERS
    counters = _QUICK_COUNTERS.pack(
        size, duration, m.duration_s, m.duration_ns, idle, m.idle_s, packets, m.packets, octets, m.bytes
    )
    body = encode_match(m.match, version) + counters + encode_instructions(m.actions, version)
    size = _QUICK15.size + len(body)
    return (
        _QUICK15.pack(size, m.table, m.priority, m.idle_timeout, m.hard_timeout, m.flags, m.importance, m.cookie) + body
    )


_AGE: Conversion = (
    lambda age: age - 1 if age else None,
    lambda seconds: 0 if seconds is None else min(seconds + 1, 0xFFFF),
)
_TIMES = "duration_s:I duration_ns:I priority:H idle_timeout:H hard_timeout:H"
_COUNTS = "cookie:Q packets:Q bytes:Q"
_HEAD = f"length:H table:B x {_TIMES}"
_HEAD10 = f"{_HEAD} match_len:H idle_s:H hard_s:H {_COUNTS}"
_HEAD15 = "length:H 2x table:B x priority:H idle_timeout:H hard_timeout:H flags:H importance:H cookie:Q"
declare(
    FlowStatsReply,
    lambda m, how: "".join(f"\n {format_flow_stats(flow, how.names)}" for flow in m.flows),
    _plain("OFPST_FLOW reply", 1, _flows("length:H table:B x", MATCH, f"{_TIMES} 6x {_COUNTS}")),
    WireForm("NXST_FLOW reply", "1.0", 0, _flows(_HEAD10, nxm(), quick=_encode, idle_s=_AGE, hard_s=_AGE)),
    WireForm("OFPST_FLOW reply", "1.1-1.2", 1, _flows(f"{_HEAD} 6x {_COUNTS}", MATCH)),
    WireForm("OFPST_FLOW reply", "1.3", 1, _flows(f"{_HEAD} flags:H 4x {_COUNTS}", MATCH, quick=_encode)),
    WireForm("OFPST_FLOW reply", "1.4", 1, _flows(f"{_HEAD} flags:H importance:H 2x {_COUNTS}", MATCH, quick=_encode)),
    WireForm("OFPST_FLOW reply", "1.5", 1, _flows(_HEAD15, MATCH, COUNTERS, quick=_encode15)),
)
_SUMS = "packets:Q bytes:Q flows:I 4x"
declare(
    AggregateReply,
    lambda m, how: f" packet_count={m.packets} byte_count={m.bytes} flow_count={m.flows}",
    _plain("OFPST_AGGREGATE reply", 2, _SUMS),
    WireForm("NXST_AGGREGATE reply", "1.0", 1, _SUMS),
    WireForm("OFPST_AGGREGATE reply", "1.1-1.4", 2, _SUMS),
    WireForm("OFPST_AGGREGATE reply", "1.5", 2, COUNTERS),
)
