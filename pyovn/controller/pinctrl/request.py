"""Parses a packet-in as a request for an ovn-controller action such as `put_dhcp_opts`, and builds the OpenFlow
messages that answer it.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.controller.rule import put, resubmit
from pyovn.controller.tables import FLAGS, LogicalFlag, OFTable
from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.logical.actions.nested import NESTED_VERSION
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.action import Action, Actions
from pyovn.openflow.actions.codec import decode_actions
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.fields import BY_HEADER, FIELDS, Field
from pyovn.openflow.match import Match
from pyovn.openflow.message import PacketIn, PacketOut
from pyovn.openflow.messages.packets import RECENT_SENDERS
from pyovn.openflow.ports import CONTROLLER
from pyovn.packet import slot
from pyovn.packet.address import format_ipv4, format_mac
from pyovn.packet.flow import ETH_IPV6, parse_flow

METADATA = FIELDS["metadata"]
REGISTERS = tuple(FIELDS[f"reg{n}"] for n in range(16))
INPORT = FIELDS["reg14"]
OUTPORT = FIELDS["reg15"]
HEADER = 8
"""The length of the header in userdata: 32 bits of opcode, 32 of padding."""
_OPCODES = {int(opcode): opcode for opcode in Opcode}


class Request(NamedTuple):
    opcode: Opcode
    frame: bytes
    payload: bytes
    packet: PacketIn

    def read(self, field: Field) -> int:
        """The value of a metadata field or register in the packet-in."""
        return self.packet.metadata.get(field)[0]


def opcode_of(packet: PacketIn) -> Opcode | None:
    """The opcode in a packet-in's userdata; None without userdata or for an unknown opcode."""
    userdata = packet.userdata or b""
    return _OPCODES.get(int.from_bytes(userdata[:4], "big")) if len(userdata) >= HEADER else None


def parse_request(packet: PacketIn) -> Request | None:
    """Parse a packet-in; None if it has no known opcode."""
    opcode = opcode_of(packet)
    return None if opcode is None else Request(opcode, packet.data, (packet.userdata or b"")[HEADER:], packet)


def nested_actions(request: Request) -> Actions | None:
    """The actions nested in the logical action, such as those in `arp { … }`, which apply to the new packet; None if
    they are invalid.
    """
    return _decode_nested(request.payload)


@clearable_cache(RECENT_SENDERS)
def _decode_nested(payload: bytes) -> Actions | None:
    try:
        return decode_actions(payload, NESTED_VERSION)
    except OpenFlowError:
        return None


def enter(frame: bytes, datapath: int, port: int, flags: int = 0) -> PacketOut:
    """A packet-out that injects a frame into a datapath's ingress pipeline as if it came from `port`, with these
    logical flags.
    """
    flagged = (put(FLAGS, flags, flags),) if flags else ()
    actions = (put("metadata", datapath), put("reg14", port), *flagged, resubmit(OFTable.INGRESS))
    return PacketOut(frame, actions, CONTROLLER)


def leave(frame: bytes, datapath: int, port: int) -> PacketOut:
    """A packet-out that delivers a frame to `port` of a datapath through the egress pipeline.

    The frame is not tunneled to other chassis.
    """
    local = int(LogicalFlag.LOCAL_ONLY)
    actions = (put("metadata", datapath), put("reg15", port), put(FLAGS, local, local), resubmit(OFTable.LOCAL_OUTPUT))
    return PacketOut(frame, actions, CONTROLLER)


def send_as(request: Request, frame: bytes) -> PacketOut | None:
    """A packet-out that applies the request's nested actions to `frame`, with the registers of the original packet.

    None if the actions are invalid.
    """
    actions = nested_actions(request)
    if actions is None:
        return None
    return PacketOut(frame, _restoring(request.packet.metadata) + actions, CONTROLLER)


@clearable_cache(RECENT_SENDERS)
def _restoring(metadata: Match) -> Actions:
    """The actions that give a new packet the datapath and the registers of a packet-in."""
    restore: list[Action] = []
    for field in (METADATA, *REGISTERS):
        value, _ = metadata.get(field)
        if value:
            restore.append(put(field.name, value))
    return tuple(restore)


class Answer(Value, frozen=True):
    """The field and bit in which the logical flow expects the result of an action such as `put_dhcp_opts`."""

    field: Field
    bit: int


def read_answer(payload: bytes) -> tuple[Answer, bytes] | None:
    """Parse the result's location at the start of `payload`: a field header and a 32-bit bit offset.

    Returns the location and the rest of the payload; None if it is invalid.
    """
    if len(payload) < 8:
        return None
    header = int.from_bytes(payload[:4], "big")
    bit = int.from_bytes(payload[4:8], "big")
    field = BY_HEADER.get((header >> 16, header >> 9 & 0x7F, 0))
    if field is None or bit >= field.bits:
        return None
    return Answer(field, bit), payload[8:]


def answered(packet: PacketIn, answer: Answer, yes: bool, frame: bytes, flags: int = 0) -> PacketIn:
    """The continuation of a paused packet, with the result bit and `flags` set, and `frame` as its data."""
    return PacketIn(
        frame,
        packet.reason,
        packet.table,
        packet.cookie,
        _with_answer(packet.metadata, answer, yes, flags),
        len(frame),
        None,
        packet.userdata,
        packet.continuation,
    )


@clearable_cache(RECENT_SENDERS)
def _with_answer(metadata: Match, answer: Answer, yes: bool, flags: int) -> Match:
    value, _ = metadata.get(answer.field)
    value = value & ~(1 << answer.bit) | yes << answer.bit
    metadata = metadata.with_fields({answer.field: value})
    if flags and yes:
        metadata = metadata.with_fields({FLAGS: metadata.get(FIELDS[FLAGS])[0] | flags})
    return metadata


def describe(request: Request) -> str:
    """The debug log line for a packet-in, in upstream's format: the flow, the service, and the packet's addresses."""
    packet = request.packet
    flow = parse_flow(request.frame)
    in_port = packet.metadata.get(FIELDS["in_port"])[0]
    parts = [f"pinctrl received  packet-in | opcode={request.opcode.name}", f"OF_Table_ID={packet.table}"]
    parts += [f"OF_Cookie_ID={packet.cookie:#x}", *([f"in-port={in_port}"] if in_port else [])]
    parts.append(f"src-mac={format_mac(flow[slot.ETH_SRC])}, dst-mac={format_mac(flow[slot.ETH_DST])}")
    if flow[slot.ETH_TYPE] != ETH_IPV6:
        parts.append(f"src-ip={format_ipv4(flow[slot.NW_SRC])}, dst-ip={format_ipv4(flow[slot.NW_DST])}")
    return "| ".join(parts)
