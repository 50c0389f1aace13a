"""The messages that carry packets between switch and controller: packet-in, packet-out and resume."""

from __future__ import annotations

from pyovn.core.caches import text_cache
from pyovn.core.value import IntEnum
from pyovn.openflow import ports
from pyovn.openflow.actions.registry import decode_actions, encode_actions
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import ANY, Match
from pyovn.openflow.message_registry import Message, WireForm, declare
from pyovn.openflow.messages.flow_parts import MatchPart, nxm
from pyovn.openflow.ports import format_port, format_table
from pyovn.openflow.text.action_text import PACKET_IN_REASONS, format_actions
from pyovn.openflow.text.match_text import format_match
from pyovn.openflow.text.message_text import hex_dump, name_or_number
from pyovn.openflow.versions import OF14, OF15
from pyovn.openflow.wire.layout import ONES64, CodedPart, Derived, PropertyList, WireLayout, nested, one_of, raw
from pyovn.openflow.wire.oxm import decode_fields, encode_fields
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from pyovn.openflow.action import Actions
    from pyovn.openflow.message_registry import Printing
    from pyovn.openflow.wire.layout import Members

NO_COOKIE = ONES64
"""The cookie of a packet-in that was not caused by a flow."""
PACKET_IN_FORMS = ("OFPT_PACKET_IN", "NXT_PACKET_IN", "NXT_PACKET_IN2")
"""The names of the wire forms, indexed by `PacketInFormat`."""
RECENT_SENDERS = 64
"""The number of messages whose metadata and actions are cached. All packets between one port and one service have
the same.
"""


class PacketInReason(IntEnum):
    NO_MATCH = 0
    ACTION = 1
    INVALID_TTL = 2
    ACTION_SET = 3
    GROUP = 4
    PACKET_OUT = 5


class PacketIn(Message, frozen=True):
    """A packet that the switch sends to the controller.

    `metadata` has its pipeline fields, such as `in_port`. `userdata` comes from the flow's `Controller` action.
    `continuation` is the opaque state of a paused packet; the controller returns that state in `Resume`.
    """

    data: bytes
    reason: int = PacketInReason.ACTION
    table: int = 0
    cookie: int = 0
    metadata: Match = ANY
    total_len: int | None = None
    buffer_id: int | None = None
    userdata: bytes | None = None
    continuation: bytes = b""


class PacketOut(Message, frozen=True):
    """Run `actions` on a packet with input port `in_port`.

    `metadata` sets other pipeline fields before the actions run (OpenFlow 1.5).
    """

    data: bytes
    actions: Actions
    in_port: int = ports.CONTROLLER
    buffer_id: int | None = None
    metadata: Match = ANY


class Resume(Message, frozen=True):
    """Resume a paused packet, possibly with changed bytes and metadata."""

    packet: PacketIn


class PacketInFormat(IntEnum):
    """Packet-in encodings that a controller can select: standard OpenFlow or one of two Nicira extensions."""

    STANDARD = 0
    NXT_PACKET_IN = 1
    NXT_PACKET_IN2 = 2


class SetPacketInFormat(Message, frozen=True):
    """Select the format of packet-ins."""

    format: PacketInFormat


def _read_in(members: Members, version: int) -> None:
    if "data" not in members:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, "a packet-in message has no packet data")
    if "in_port" in members:
        members["metadata"] = Match.of({"in_port": members["in_port"]})
    if members["total_len"] == len(members["data"]):
        members["total_len"] = None
    members.setdefault("cookie", NO_COOKIE)
    members.setdefault("reason", PacketInReason.NO_MATCH)


def _write_reason(members: Members, version: int) -> None:
    if version < OF14 and members["reason"] >= PacketInReason.ACTION_SET:
        members["reason"] = PacketInReason.ACTION


def _write_in(members: Members, version: int) -> None:
    _write_reason(members, version)
    members["total_len"] = members["total_len"] or len(members["data"])
    members["in_port"] = members["physical_port"] = members["metadata"].at(slot.IN_PORT)


def _read_out(members: Members, version: int) -> None:
    if version >= OF15:
        terms = members["metadata"].terms
        if any(slot.ETH_SRC <= at < slot.REG0 for at, _, _ in terms):
            raise OpenFlowError(Fault.OFPBRC_PIPELINE_FIELDS_ONLY, "packet-out metadata contains a packet header field")
        members["in_port"] = next((value for at, value, _ in terms if at == slot.IN_PORT), ports.UNSET)
        members["metadata"] = Match(tuple(term for term in terms if term[0] != slot.IN_PORT))
    if ports.MAX <= members["in_port"] < ports.CONTROLLER:
        raise OpenFlowError(
            Fault.OFPBRC_BAD_PORT, f"packet-out has invalid input port {format_port(members['in_port'])}"
        )


def _write_out(members: Members, version: int) -> None:
    if version >= OF15:
        members["metadata"] = members["metadata"].with_fields({"in_port": members["in_port"]})


def _frame(data: bytes, how: Printing) -> str:
    from pyovn.openflow.text.frame_text import format_frame

    return (f"{format_frame(data)}\n" if how.verbosity else "") + (
        hex_dump(data, letters=False) if how.verbosity > 2 else ""
    )


def _in(m: PacketIn, how: Printing) -> str:
    table = format_table(m.table, how.names)
    size = len(m.data)
    total = m.total_len or len(m.data)
    text = ("" if table == "0" else f" table_id={table}") + ("" if m.cookie == NO_COOKIE else f" cookie={m.cookie:#x}")
    text += (
        f" total_len={total} {format_match(m.metadata, names=how.names)} (via "
        f"{name_or_number(m.reason, PACKET_IN_REASONS)})"
    )
    if m.buffer_id is None:
        text += f" data_len={size} (unbuffered){' (***total_len != data_len***)' if total != size else ''}\n"
    else:
        text += (
            f" data_len={size} buffer={m.buffer_id:#010x}{' (***total_len < data_len***)' if total < size else ''}\n"
        )
    text += f" userdata={m.userdata.hex('.')}\n" if m.userdata else ""
    text += f" continuation={m.continuation.hex()}\n" if m.continuation else ""
    return text + _frame(m.data, how)


def _out(m: PacketOut, how: Printing) -> str:
    match = format_match(m.metadata.with_fields({"in_port": m.in_port}), names=how.names)
    text = f" {match} actions={format_actions(m.actions, how.names)}"
    if m.buffer_id is not None:
        return f"{text} buffer={m.buffer_id:#010x}"
    return f"{text} data_len={len(m.data)}\n{_frame(m.data, how) if m.data else ''}"


@text_cache(RECENT_SENDERS)
def _decode_metadata(data: bytes) -> Match:
    return decode_fields(data, loose=True)


@text_cache(RECENT_SENDERS)
def _encode_metadata(given: tuple[Match, int]) -> bytes:
    return encode_fields(*given)


@text_cache(RECENT_SENDERS)
def _decode_actions(given: tuple[bytes, int]) -> Actions:
    return decode_actions(*given)


@text_cache(RECENT_SENDERS)
def _encode_actions(given: tuple[Actions, int]) -> bytes:
    return encode_actions(*given)


_PROPERTIES = PropertyList(
    {
        0: raw("data"),
        1: "total_len:I",
        2: "buffer_id:I",
        3: "table:B",
        4: "4x cookie:Q",
        5: "reason:B",
        6: CodedPart("metadata", lambda data, _: _decode_metadata(data), lambda *given: _encode_metadata(given)),
        7: raw("userdata"),
        8: CodedPart("continuation", lambda data, _: data[4:], lambda data, _: bytes(4) + data),
    },
    {"total_len": None, "buffer_id": None, "cookie": NO_COOKIE, "userdata": None, "continuation": b""},
)
_IN2 = (_PROPERTIES, Derived(_read_in, _write_reason))
_HEAD = "buffer_id:buffer total_len:H reason:B table:B"
_METADATA = MatchPart("metadata", loose=True)
_FRAME = (raw("data"), Derived(_read_in, _write_in))
declare(
    PacketIn,
    _in,
    WireForm("NXT_PACKET_IN2", "1.0+", 30, *_IN2, when=lambda m: m.userdata is not None or m.continuation),
    WireForm("OFPT_PACKET_IN", "1.3+", 10, f"{_HEAD} cookie:Q", _METADATA, "2x", *_FRAME),
    WireForm(
        "NXT_PACKET_IN", "1.0+", 17, f"{_HEAD} cookie:Q match_len:H 6x", nxm("metadata", loose=True), "2x", *_FRAME
    ),
    WireForm("OFPT_PACKET_IN", "1.2", 10, _HEAD, _METADATA, "2x", *_FRAME),
    WireForm(
        "OFPT_PACKET_IN",
        "1.1",
        10,
        "buffer_id:buffer in_port:port physical_port:port total_len:H reason:B table:B",
        *_FRAME,
    ),
    WireForm("OFPT_PACKET_IN", "1.0", 10, "buffer_id:buffer total_len:H in_port:H reason:B x", *_FRAME),
)
declare(
    Resume,
    lambda m, how: _in(m.packet, how),
    WireForm("NXT_RESUME", "1.0+", 28, nested("packet", WireLayout(PacketIn, *_IN2))),
)
_OUT = (
    CodedPart("actions", lambda *given: _decode_actions(given), lambda *given: _encode_actions(given), "actions_len"),
    raw("data"),
    Derived(_read_out, _write_out),
)
declare(
    PacketOut,
    _out,
    WireForm("OFPT_PACKET_OUT", "1.0", 13, "buffer_id:buffer in_port:H actions_len:H", *_OUT),
    WireForm("OFPT_PACKET_OUT", "1.1-1.4", 13, "buffer_id:buffer in_port:port actions_len:H 6x", *_OUT),
    WireForm("OFPT_PACKET_OUT", "1.5", 13, "buffer_id:buffer actions_len:H 2x", _METADATA, *_OUT),
)
declare(
    SetPacketInFormat,
    lambda m, how: f" format={m.format.name.lower()}",
    WireForm("NXT_SET_PACKET_IN_FORMAT", "1.0+", 16, "format:I", format=one_of(PacketInFormat, Fault.OFPBRC_EPERM)),
)
