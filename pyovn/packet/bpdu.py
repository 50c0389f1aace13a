"""Bridge protocol data units, of STP and RSTP (IEEE 802.1D-2004, 9.3)."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pyovn.packet import ethernet
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.malformed import Malformed

ADDRESS = 0x0180_C200_0000
CONFIGURATION, RST, TCN = 0x00, 0x02, 0x80
"""The BPDU types."""
TOPOLOGY_CHANGE = 0x01
PROPOSAL = 0x02
LEARNING = 0x10
FORWARDING = 0x20
AGREEMENT = 0x40
TOPOLOGY_CHANGE_ACK = 0x80
ROLE, ALTERNATE_OR_BACKUP, ROOT, DESIGNATED = 0x0C, 0x04, 0x08, 0x0C
"""BPDU flags. `ROLE` is the mask of the port role field, and the next three are its values."""
TIME_UNIT_S = 1 / 256

MAX_LENGTH = 1500
"""The largest 802.3 length. A greater value in that field is an EtherType."""

_LLC_AND_PROTOCOL = b"\x42\x42\3\0\0"
_BODY = Struct("!BQIQHHHHH")
_BODY_LENGTHS = {TCN: 0, CONFIGURATION: _BODY.size, RST: _BODY.size + 1}


class PriorityVector(NamedTuple):
    """The root bridge, root path cost, and designated bridge and port.

    A smaller tuple has higher priority (802.1D, 17.6).
    """

    root: int = 0
    cost: int = 0
    bridge: int = 0
    port: int = 0


class Times(NamedTuple):
    """Timer values in seconds."""

    message_age: float = 0
    max_age: float = 20
    hello_time: float = 2
    forward_delay: float = 15


class Bpdu(NamedTuple):
    """A BPDU; a topology change notification has only its type."""

    type: int
    flags: int = 0
    priority: PriorityVector = PriorityVector()
    times: Times = Times()


def parse(frame: bytes) -> Bpdu:
    """Parse a frame.

    Raises `Malformed` for a BPDU that 802.1D, 9.3.4 discards. An MSTP BPDU is read as an RSTP BPDU.
    """
    header = ethernet.parse(frame)
    data = header.payload[: header.type]
    if header.type > MAX_LENGTH or len(data) < 7 or not data.startswith(_LLC_AND_PROTOCOL):
        raise Malformed("bpdu", "the frame is not a spanning tree BPDU")
    kind = data[6]
    body = data[7:]
    if kind not in _BODY_LENGTHS or len(body) < _BODY_LENGTHS[kind]:
        raise Malformed("bpdu", f"unknown type or too short: type {kind} with {len(body)} bytes")
    if kind == TCN:
        return Bpdu(TCN)
    flags, root, cost, bridge, port, *units = _BODY.unpack_from(body)
    times = Times(*(each * TIME_UNIT_S for each in units))
    if kind == CONFIGURATION:
        flags &= TOPOLOGY_CHANGE | TOPOLOGY_CHANGE_ACK
        if times.message_age >= times.max_age:
            raise Malformed("bpdu", f"message age {times.message_age} s has reached max age {times.max_age} s")
    return Bpdu(kind, flags, PriorityVector(root, cost, bridge, port), times)


def build(bpdu: Bpdu, source: int) -> bytes:
    """Encode a BPDU as a frame. The cost and times are clamped to the maximum values of their fields."""
    priority = bpdu.priority._replace(cost=min(bpdu.priority.cost, 0xFFFF_FFFF))
    body = _BODY.pack(bpdu.flags, *priority, *(min(round(each / TIME_UNIT_S), 0xFFFF) for each in bpdu.times)) + b"\0"
    data = _LLC_AND_PROTOCOL + bytes((2 if bpdu.type == RST else 0, bpdu.type)) + body[: _BODY_LENGTHS[bpdu.type]]
    return ethernet.build(Ethernet(ADDRESS, source, len(data), data)).ljust(ethernet.MINIMUM, b"\0")
