"""The status that gateways tell each other, and its format in a frame.

A frame has a header, and a `Message` in MessagePack. A later release may append fields to `Message` and `Status`. Any
other change needs a new version, whose frames this release ignores.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import Annotated, NamedTuple

import msgspec

from pyovn.controller.facts import Handover

ETHERTYPE = 0x88B5
"""The first of the two types that IEEE 802 leaves to local protocols."""
ADDRESSES = bytes.fromhex("0a0000000001 0a0000000002")
"""The destination and the source of each frame. They have no meaning in a tunnel."""
VERSION = 1
_HEADER = struct.Struct("!12sHBH")
"""The addresses, the Ethernet type, the version and the length of the message."""
MAX_UNREACHED = 24
MAX_HANDOVERS = 32
"""With these limits, a status fits into a tunnel with an MTU of 1280."""


class Health(IntEnum):
    UP = 0
    DOUBTFUL = 1
    """The uplink has only just failed, or only just returned."""
    DOWN = 2


class Uplink(NamedTuple):
    """The carrier of a physical network, or one of the next hops on it."""

    network: str
    next_hop: str = ""

    @property
    def carrier(self) -> Uplink:
        return Uplink(self.network)


class Stance(IntEnum):
    """As much of a gateway's stage as its partners need to know."""

    SERVES = 0
    INTENDS = 1
    """The gateway yields as soon as its successors have heard that."""
    YIELDS = 2


class Status(msgspec.Struct, frozen=True, array_like=True):
    stance: Stance = Stance.SERVES
    uplinks: tuple[tuple[Uplink, Health], ...] = ()
    """Each probed next hop, and each carrier that is not up."""
    lacks_database: bool = False
    """Whether the southbound database has been out of reach for a while."""
    unreached: tuple[int, ...] = ()
    """The checksums of the names of up to `MAX_UNREACHED` hosts to which BFD has been down for a while."""
    without_cards: tuple[str, ...] = ()
    """The physical networks whose bridges have no card. Their carriers count as up, because a host may route."""
    handovers: Annotated[tuple[Handover, ...], msgspec.Meta(max_length=MAX_HANDOVERS)] | None = None
    """None from 26.3.12, which follows no handovers."""

    def health(self, uplink: Uplink) -> Health | None:
        """None for a next hop that the gateway does not probe, and whose network has a carrier."""
        known = dict(self.uplinks)
        carrier = known.get(uplink.carrier, Health.UP)
        if carrier is Health.DOWN or not uplink.next_hop:
            return carrier
        return known.get(uplink)


Serial = Annotated[int, msgspec.Meta(ge=0)]


class Message(msgspec.Struct, frozen=True, array_like=True):
    serial: Serial
    """A number that rises with each change of the sender's status."""
    heard: Serial
    """The serial of the latest message that the sender has from the receiver."""
    is_question: bool
    """Whether the receiver should answer with its own status."""
    status: Status


def build(message: Message) -> bytes:
    body = msgspec.msgpack.encode(message)
    return _HEADER.pack(ADDRESSES, ETHERTYPE, VERSION, min(len(body), 0xFFFF)) + body


def parse(frame: bytes) -> Message | None:
    """None if the frame is invalid, or of another version."""
    if len(frame) < _HEADER.size:
        return None
    _, ethertype, version, length = _HEADER.unpack_from(frame)
    if ethertype != ETHERTYPE or version != VERSION:
        return None
    try:
        return msgspec.msgpack.decode(frame[_HEADER.size : _HEADER.size + length], type=Message)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return None
