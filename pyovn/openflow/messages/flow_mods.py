"""The message that adds, modifies or deletes flows."""

from __future__ import annotations

from struct import Struct, error

from pyovn.core.value import IntEnum, IntFlag
from pyovn.openflow import ports
from pyovn.openflow.actions.instruction import decode_instructions, encode_instructions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import ANY, normalized
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.flow_parts import ANY_GROUP, INSTRUCTIONS, MATCH, NO_BUFFER, NXM_WITH_COOKIE, format_flags
from pyovn.openflow.ports import format_port, format_table
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import DEFAULT_PRIORITY, format_match
from pyovn.openflow.versions import OF10, OF11, OF12, OF13, OF14, OF15
from pyovn.openflow.wire.layout import ONES64, Derived, one_of
from pyovn.openflow.wire.oxm import decode_match, encode_match

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from pyovn.openflow.action import Actions
    from pyovn.openflow.match import Match
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

_COMMANDS = ("ADD", "MOD", "MOD_STRICT", "DEL", "DEL_STRICT")
_EMERGENCY = 4
"""OpenFlow 1.0's flag for the emergency flow table, which Open vSwitch does not have."""
_FLAGS = {OF10: 3, OF11: 3, OF12: 7, OF13: 31, OF14: 31, OF15: 31}
FLOW_MOD_TYPE, FLOW_MOD_HEAD = 14, Struct(">BBHIQQBBHHHIIIHH")
"""The message type, and the fields before the match in OpenFlow 1.3 and later."""


class FlowCommand(IntEnum):
    ADD = 0
    MODIFY = 1
    MODIFY_STRICT = 2
    DELETE = 3
    DELETE_STRICT = 4


class FlowFlag(IntFlag):
    SEND_FLOW_REM = 1 << 0
    CHECK_OVERLAP = 1 << 1
    RESET_COUNTS = 1 << 2
    NO_PKT_COUNTS = 1 << 3
    NO_BYT_COUNTS = 1 << 4


class FlowMod(Message, frozen=True, gc=False):
    """Add, modify or delete flows.

    Timeouts are in seconds. Instances are not tracked by the garbage collector, because there can be hundreds of
    thousands.
    """

    match: Match = ANY
    actions: Actions = ()
    command: FlowCommand = FlowCommand.ADD
    table: int = 0
    priority: int = DEFAULT_PRIORITY
    cookie: int = 0
    cookie_mask: int = 0
    idle_timeout: int = 0
    hard_timeout: int = 0
    flags: int = 0
    importance: int = 0
    out_port: int = ports.NONE
    out_group: int = ANY_GROUP
    buffer_id: int | None = None
    may_add: bool = False
    """Add the flow if there is none to modify, as in OpenFlow 1.0."""
    new_cookie: int | None = None
    """The cookie that modified flows get, in OpenFlow 1.0."""


MODIFIES = (FlowCommand.MODIFY, FlowCommand.MODIFY_STRICT)


def _read(members: Members, version: int) -> None:
    flags = members["flags"]
    if version == OF10 and flags & _EMERGENCY:
        expires = members["idle_timeout"] or members["hard_timeout"]
        raise OpenFlowError(
            Fault.OFPFMFC_BAD_EMERG_TIMEOUT if expires else Fault.OFPFMFC_TABLE_FULL,
            "the emergency flow table is not supported",
        )
    if flags & ~_FLAGS[version]:
        raise OpenFlowError(Fault.OFPFMFC_BAD_FLAGS, f"unknown bits in flow_mod flags {flags:#x}")
    members["may_add"] = version < OF12 and members["command"] in MODIFIES and not members.get("cookie_mask")


def _write(members: Members, version: int) -> None:
    members["flags"] &= _FLAGS[version]


def _read_cookie10(members: Members, version: int) -> None:
    """Interpret OpenFlow 1.0's cookie field as the cookie to set.

    All ones means that modified flows keep their cookies.
    """
    cookie = members["own_cookie"]
    is_addition = members["command"] is FlowCommand.ADD
    if is_addition and members.get("cookie_mask"):
        raise OpenFlowError(Fault.NXBRC_NXM_INVALID, "a flow_mod that adds a flow cannot have a cookie mask")
    if members["command"] in MODIFIES and cookie != ONES64:
        members["new_cookie"] = cookie
    if is_addition or (cookie != ONES64 and not members.get("cookie_mask")):
        members["cookie"] = cookie


def _write_cookie10(members: Members, version: int) -> None:
    cookie = members["cookie" if members["command"] is FlowCommand.ADD else "new_cookie"]
    members["own_cookie"] = ONES64 if cookie is None else cookie


def encode_flow_mod(m: FlowMod, version: int, xid: int) -> bytes:
    """Encode a flow_mod for OpenFlow 1.3 or later."""
    body = encode_match(m.match, version) + encode_instructions(m.actions, version)
    port = m.out_port
    head = FLOW_MOD_HEAD.pack(
        version,
        FLOW_MOD_TYPE,
        FLOW_MOD_HEAD.size + len(body),
        xid,
        m.cookie,
        m.cookie_mask,
        m.table,
        m.command,
        m.idle_timeout,
        m.hard_timeout,
        m.priority,
        NO_BUFFER if m.buffer_id is None else m.buffer_id,
        port if port < ports.MAX else port + 0xFFFF0000,
        m.out_group,
        m.flags,
        m.importance if version >= OF14 else 0,
    )
    return head + body


_BY_NUMBER = tuple(FlowCommand)
_USUAL = Struct(">B7xQQBBHHH12sHH2s")
_NO_BUFFER_OR_FILTER = b"\xff" * 12
_OXM_MATCH = b"\0\1"


def decode_usual_flow_mod(data: bytes) -> FlowMod | None:
    """Decode a flow_mod of OpenFlow 1.3 or later that has a valid head without buffer and output filter.

    Returns None for others.
    """
    if len(data) < _USUAL.size:
        return None
    version, cookie, cookie_mask, table, command, idle, hard, priority, filters, flags, importance, match_type = (
        _USUAL.unpack_from(data)
    )
    if (
        filters != _NO_BUFFER_OR_FILTER
        or match_type != _OXM_MATCH
        or command >= len(_BY_NUMBER)
        or flags > _FLAGS[version]
    ):
        return None
    try:
        match, end = decode_match(data, FLOW_MOD_HEAD.size)
        actions = decode_instructions(data[end:], version)
    except error, IndexError, RecursionError:
        return None
    importance = importance if version >= OF14 else 0
    return FlowMod(
        match, actions, _BY_NUMBER[command], table, priority, cookie, cookie_mask, idle, hard, flags, importance
    )


def normalized_with_log(match: Match, log: Callable[[str, str, str], object] | None) -> Match:
    """Remove the match fields whose prerequisites are missing. If any are removed, log the match before and after."""
    normal = normalized(match)
    if log and normal is not match:
        for line in (
            "normalization changed ofp_match, details:",
            f" pre: {format_match(match)}",
            f"post: {format_match(normal)}",
        ):
            log("ofp_match", "INFO", line)
    return normal


def _words(m: FlowMod, how: Printing) -> Iterator[str]:
    yield _COMMANDS[m.command]
    if (table := format_table(m.table, how.names)) != "0":
        yield f"table:{table}"
    match = normalized_with_log(m.match, how.log)
    is_literal = how.verbosity >= 3 and how.version == OF10
    yield _literal_match(how) if is_literal else format_match(match, m.priority, how.names)
    if cookie := m.cookie if m.command is FlowCommand.ADD or m.may_add else m.new_cookie:
        yield f"cookie:{cookie:#x}"
    if m.cookie_mask and m.command is not FlowCommand.ADD:
        yield f"cookie:{m.cookie:#x}/{m.cookie_mask:#x}"
    yield from (
        f"{name}:{value}"
        for name, value in (("idle", m.idle_timeout), ("hard", m.hard_timeout), ("importance", m.importance))
        if value
    )
    if is_literal and m.priority != DEFAULT_PRIORITY:
        yield f"pri:{m.priority}"
    if m.buffer_id is not None:
        yield f"buf:{m.buffer_id:#x}"
    if m.out_port != ports.NONE:
        yield f"out_port:{format_port(m.out_port, how.names)}"
    yield f"{format_flags(m.flags)}actions={format_actions(m.actions, how.names)}"


def _literal_match(how: Printing) -> str:
    """Format an OpenFlow 1.0 flow_mod's match from its wire bytes, without normalizing it."""
    from pyovn.openflow.text import wire_text

    if how.form == "OFPT_FLOW_MOD":
        return wire_text.format_match10(how.data[8:], how.names)
    return wire_text.format_entries(how.data[48 : 48 + int.from_bytes(how.data[40:42])])


def _exact_first(members: Members, version: int) -> None:
    """Give an exact match the highest priority, as OpenFlow 1.0 requires."""
    from pyovn.openflow.wire import fixed_match

    if not any(fixed_match.encode_fixed(members["match"], OF10)[:4]):
        members["priority"] = 0xFFFF


_COMMAND = one_of(FlowCommand, Fault.OFPFMFC_BAD_COMMAND)
_SHARED = "table:B command:B idle_timeout:H hard_timeout:H priority:H buffer_id:buffer"
_HEAD10 = f"own_cookie:Q {_SHARED} out_port:H flags:H"
_HEAD = f"cookie:Q cookie_mask:Q {_SHARED} out_port:port out_group:I flags:H"
_REST = (INSTRUCTIONS, Derived(_read, _write))
_COOKIE10 = Derived(_read_cookie10, _write_cookie10)
_QUICK: dict[str, Any] = {"quick": encode_flow_mod, "quick_read": decode_usual_flow_mod}
declare(
    FlowMod,
    lambda m, how: " " + " ".join(filter(None, _words(m, how))),
    WireForm("OFPT_FLOW_MOD", "1.4+", 14, f"{_HEAD} importance:H", MATCH, *_REST, command=_COMMAND, **_QUICK),
    WireForm("OFPT_FLOW_MOD", "1.3", 14, f"{_HEAD} 2x", MATCH, *_REST, command=_COMMAND, **_QUICK),
    WireForm("OFPT_FLOW_MOD", "1.1-1.2", 14, f"{_HEAD} 2x", MATCH, *_REST, command=_COMMAND),
    WireForm(
        "NXT_FLOW_MOD", "1.0+", 13, f"{_HEAD10} match_len:H 6x", *NXM_WITH_COOKIE, *_REST, _COOKIE10, command=_COMMAND
    ),
    WireForm("OFPT_FLOW_MOD", "1.0", 14, MATCH, _HEAD10, *_REST, _COOKIE10, Derived(_exact_first), command=_COMMAND),
)
