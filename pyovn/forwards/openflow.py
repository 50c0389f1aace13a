"""The OpenFlow encoding and decoding functions of earlier releases, implemented with `pyovn.openflow.messages`."""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import TYPE_CHECKING, Any, NamedTuple

from pyovn.forwards.framing import part_frame, vendor_frame
from pyovn.openflow.action import Action
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.match import Match, normalized
from pyovn.openflow.message import FlowMod, FlowStats, FlowStatsReply, PacketIn, PacketInFormat, PortDesc, PortDescReply
from pyovn.openflow.message_registry import decode, encode, find_form
from pyovn.openflow.messages.flow_parts import COUNTERS
from pyovn.openflow.messages.packets import PACKET_IN_FORMS
from pyovn.openflow.ports import to_wide
from pyovn.openflow.text import tokens
from pyovn.openflow.text.action_text import parse_actions
from pyovn.openflow.versions import OF10, OF15
from pyovn.openflow.wire.fixed_match import STRUCTURES, decode_fixed, encode_fixed
from pyovn.openflow.wire.properties import encode_property

if TYPE_CHECKING:
    from pyovn.openflow.ports import Names


class Layout(NamedTuple):
    """The position of a field in the list of a packet's field values: the first index, the bit offset there, and the
    number of list items.
    """

    slot: int
    shift: int = 0
    parts: int = 1


def _body(data: bytes) -> bytes:
    """A message without its headers."""
    return data[find_form(data)[1] :]


def _decoded(data: bytes) -> Any:
    return decode(data)[2]


def parse_action(text: str, names: Names = None) -> Action:
    (action,) = parse_actions(text, names)
    return action


def split_list(text: str) -> list[str]:
    """The parts between commas and spaces outside parentheses."""
    if text.count("(") != text.count(")"):
        raise ValueError(f"{text}: unbalanced parentheses")
    return [part for _, part in tokens.split_list(text)]


def encode_match10(match: Match) -> bytes:
    """Encode OpenFlow 1.0's 40-byte `ofp_match`."""
    return encode_fixed(match, OF10)


def decode_match10(data: bytes, at: int = 0) -> Match:
    """Decode OpenFlow 1.0's `ofp_match`; fields without their prerequisites are ignored."""
    if len(data) < at + STRUCTURES[OF10].size:
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, f"the match is truncated to {len(data) - at} bytes")
    return normalized(decode_fixed(data, at, OF10)[0])


def can_encode(match: Match) -> bool:
    """Whether OpenFlow 1.0 can express the match without extensions."""
    return decode_match10(encode_match10(match)) == match


_COUNTERS = {0: Struct(">II"), 1: Struct(">II"), 3: Struct(">I"), 4: Struct(">Q"), 5: Struct(">Q")}
"""OpenFlow 1.5's counters by number: duration, idle time, flows, packets, bytes."""


def encode_flow_mod(message: FlowMod, version: int, xid: int) -> bytes:
    """Encode a FLOW_MOD, or Nicira's NXT_FLOW_MOD in OpenFlow 1.0."""
    return encode(message, version, xid)


def encode_stats(flow: FlowStats, version: int) -> bytes:
    """Encode one entry of a flow statistics reply."""
    return _body(encode(FlowStatsReply((flow,)), version, 0))


def encode_counters(
    *,
    duration: tuple[int, int] | None = None,
    idle: tuple[int, int] | None = None,
    flows: int | None = None,
    packets: int,
    size: int,
) -> bytes:
    """Encode OpenFlow 1.5's `ofp_stats`.

    Times are (seconds, nanoseconds); the idle time is truncated to whole seconds.
    """
    times = dict(zip(("duration_s", "duration_ns"), duration or ()), idle_s=idle and idle[0])
    return COUNTERS.write({**times, "flows": flows, "packets": packets, "bytes": size, "length": 0}, OF15)


def decode_counters(data: bytes) -> dict[int, tuple[int, ...]]:
    """Decode OpenFlow 1.5's `ofp_stats` into counters by field number."""
    size = int.from_bytes(data[2:4])
    at = 4
    values = {}
    if not at <= size <= len(data):
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, f"bad length {size} of ofp_stats in {len(data)} bytes of data")
    while at < size:
        number = data[at + 2] >> 1
        length = data[at + 3]
        if number in _COUNTERS and _COUNTERS[number].size == length:
            values[number] = _COUNTERS[number].unpack_from(data[:size], at + 4)
        at += 4 + length
    return values


def counters_size(data: bytes, at: int) -> int:
    """The size of an `ofp_stats` structure, with its padding."""
    size = int.from_bytes(data[at + 2 : at + 4])
    return size + -size % 8


def sized_entries(body: bytes, smallest: int) -> Iterator[bytes]:
    """The entries of a reply, each of which begins with its length."""
    while body:
        size = int.from_bytes(body[:2])
        if not max(smallest, 1) <= size <= len(body):
            raise OpenFlowError(Fault.OFPBRC_BAD_LEN, f"bad entry length {size} with {len(body)} bytes left")
        yield body[:size]
        body = body[size:]


def encode_aligned(kind: int, payload: bytes) -> bytes:
    """A property whose payload begins at a multiple of 8 bytes."""
    return encode_property(kind, bytes(4) + payload)


NXT_PACKET_IN2 = 30


def encode_packet_in(message: PacketIn, version: int, xid: int, form: PacketInFormat) -> bytes:
    """Encode a packet-in in the format `form`, or as NXT_PACKET_IN2 if it has userdata or a continuation."""
    if message.userdata is not None or message.continuation:
        form = PacketInFormat.NXT_PACKET_IN2
    return encode(message, version, xid, [PACKET_IN_FORMS[form or version == OF10]])


def encode_packet_in2(packet: PacketIn, version: int) -> bytes:
    """The properties of NXT_PACKET_IN2."""
    return _body(encode_packet_in(packet, version, 0, PacketInFormat.NXT_PACKET_IN2))


def decode_packet_in2(data: bytes) -> PacketIn:
    """Read the properties of NXT_PACKET_IN2 or NXT_RESUME."""
    packet: PacketIn = _decoded(vendor_frame(NXT_PACKET_IN2, OF15, 0, data))
    return packet


MULTIPART_REPLY = 19
PORT_DESC = 13


def encode_ports(ports: tuple[PortDesc, ...], version: int) -> bytes:
    """Encode port descriptions as in the body of a PORT_DESC reply."""
    return _body(encode(PortDescReply(ports), version, 0))


def encode_port(port: PortDesc, version: int) -> bytes:
    return encode_ports((port,), version)


def decode_ports(data: bytes, version: int) -> tuple[PortDesc, ...]:
    """The inverse of `encode_ports`."""
    reply: PortDescReply = _decoded(part_frame(MULTIPART_REPLY, PORT_DESC, version, 0, data))
    return reply.ports


def wide(port: int, version: int) -> bytes:
    """A port number in a request, padded to 8 bytes."""
    return (port.to_bytes(2) if version == OF10 else to_wide(port).to_bytes(4)).ljust(8, b"\0")
