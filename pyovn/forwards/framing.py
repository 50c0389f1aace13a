"""Lets a library user register custom OpenFlow encoders and decoders.

Message types use OpenFlow 1.3's numbers, even for 1.0.
"""

from __future__ import annotations

from collections.abc import Callable
from struct import error, pack
from typing import Any, TypeVar

from pyovn.openflow import message_codec
from pyovn.openflow.error import NICIRA, Fault, OpenFlowError
from pyovn.openflow.message_registry import HEAD, MAX_SIZE, Message, WireForm, _by_header, _encoders
from pyovn.openflow.versions import OF10, VERSIONS

F = TypeVar("F", bound=Callable[..., Any])

FAMILIES = (message_codec.action_codec, message_codec.message)
"""The modules that declare actions and messages."""
EXPERIMENTER = 4
MULTIPART_REPLY = 19
MULTIPART_EXPERIMENTER = 0xFFFF
_TYPES10 = {16: 15, 18: 16, 19: 17, 20: 18, 21: 19}


def frame(kind: int, version: int, xid: int, body: bytes) -> bytes:
    """Prepend the OpenFlow header to the body of a standard message."""
    size = HEAD.size + len(body)
    if size > MAX_SIZE:
        raise OpenFlowError(Fault.OFPBRC_BAD_LEN, f"the message has {size} bytes, more than the maximum of {MAX_SIZE}")
    return HEAD.pack(version, _TYPES10.get(kind, kind) if version == OF10 else kind, size, xid) + body


def vendor_frame(subtype: int, version: int, xid: int, body: bytes, experimenter: int = NICIRA) -> bytes:
    """Prepend the OpenFlow and experimenter headers to a body."""
    return frame(EXPERIMENTER, version, xid, pack(">II", experimenter, subtype) + body)


def part_frame(direction: int, kind: int, version: int, xid: int, body: bytes, *, more: bool = False) -> bytes:
    """Prepend the headers of a multipart request or reply to a body."""
    return frame(direction, version, xid, pack(">HH" if version == OF10 else ">HH4x", kind, more) + body)


def vendor_part_frame(direction: int, subtype: int, xid: int, body: bytes, *, more: bool = False) -> bytes:
    """Prepend the headers of an OpenFlow 1.0 Nicira statistics message to a body."""
    return part_frame(direction, MULTIPART_EXPERIMENTER, OF10, xid, pack(">II4x", NICIRA, subtype) + body, more=more)


def unsupported(what: str, version: int) -> OpenFlowError:
    """The error for a message type that does not exist in an OpenFlow version."""
    return OpenFlowError(Fault.OFPBRC_BAD_TYPE, f"OpenFlow version {version} has no {what}")


def encodes(*kinds: type) -> Callable[[F], F]:
    """Register `encoder(message, version, xid)` for classes of messages."""

    def register(encoder: F) -> F:
        _encoders.update({(kind, version): encoder for kind in kinds for version in VERSIONS})
        return encoder

    return register


class _Decoder(WireForm):
    """A `WireForm` that decodes with a function registered by the library user."""

    def __init__(self, decoder: Callable[..., Message], versions: str, direction: str) -> None:
        super().__init__(f"OFPT_{decoder.__name__} {direction}".strip(), versions, 0)
        self.text = None
        self._decoder = decoder

    def read(self, data: bytes, start: int) -> Message:
        try:
            return self._decoder(data[start:], data[0], *([self.has_more(data)] if self.direction else []))
        except (error, IndexError, UnicodeDecodeError) as problem:
            raise OpenFlowError(
                Fault.OFPBRC_BAD_LEN, f"malformed message of type {data[1]}, {len(data)} bytes: {problem}"
            ) from None


def _decodes(direction: str, vendor: int, numbers: dict[str, int]) -> Callable[[F], F]:
    def register(decoder: F) -> F:
        for versions, number in numbers.items():
            _by_header.setdefault((direction, vendor, number), []).insert(0, _Decoder(decoder, versions, direction))
        return decoder

    return register


def decodes(number: int) -> Callable[[F], F]:
    """Register `decoder(body, version)` for a standard message."""
    return _decodes("", 0, {"1.0": _TYPES10.get(number, number), "1.1+": number})


def decodes_vendor(subtype: int, experimenter: int = NICIRA) -> Callable[[F], F]:
    """Register `decoder(body, version)` for an experimenter's message."""
    return _decodes("", experimenter, {"1.0+": subtype})


def decodes_part(direction: int, kind: int, *, nicira: bool = False) -> Callable[[F], F]:
    """Register `decoder(body, version, more)` for a multipart request or reply."""
    return _decodes("reply" if direction == MULTIPART_REPLY else "request", NICIRA if nicira else 0, {"1.0+": kind})


class Experimenter(Message, frozen=True):
    """An experimenter's message that has no class; it can only be sent."""

    experimenter: int
    kind: int
    data: bytes = b""


@encodes(Experimenter)
def _encode_experimenter(message: Experimenter, version: int, xid: int) -> bytes:
    return vendor_frame(message.kind, version, xid, message.data, message.experimenter)
