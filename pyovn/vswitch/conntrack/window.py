"""Checks the sequence numbers of TCP segments: what an end may send depends on the other end's acknowledgements and window.

The rules are those of G. van Rooij, "Real Stateful TCP Packet Filtering in IP Filter" (2001). They allow for packets that arrive late,
twice or never.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from struct import Struct
from typing import NamedTuple

from pyovn.kernel_datapath.stages import ACK, FIN, RST, SYN, Stage
from pyovn.packet.flow import Layers

SLACK = 0xFFFF + 1500
"""By how many bytes an acknowledgement may differ from the expected range."""

UNHEARD = 1
"""The `high` of an end that has not sent anything yet."""

_HEADER = Struct(">4xIIBBH")
_MAX_SCALE = 14
_CLOSED = frozenset((Stage.TCP_CLOSE_WAIT, Stage.TCP_LAST_ACK, Stage.TCP_TIME_WAIT, Stage.TCP_CLOSE))
"""The stages in which at least one end has closed."""


class Segment(NamedTuple):
    """The fields of a segment; `size` counts SYN and FIN, `scale` is None without that option."""

    seq: int
    ack: int
    flags: int
    window: int
    size: int
    scale: int | None


@dataclass(slots=True)
class End:
    """One end: `low` is its next sequence number, `high` the last one that it may use, `window` its largest window so far."""

    low: int = 0
    high: int = UNHEARD
    window: int = 1
    scale: int | None = None
    is_heard: bool = False


@dataclass(slots=True)
class Windows:
    """The end that began the connection, and the other one."""

    first: End = field(default_factory=End)
    second: End = field(default_factory=End)
    is_picked_up: bool = False
    """The connection was picked up, so the window scale is unknown and taken as the largest."""


def read(frame: bytes, layers: Layers) -> Segment:
    """Read the segment of a frame with a complete TCP header."""
    seq, ack, offset, flags, window = _HEADER.unpack_from(frame, layers.l4)
    payload = layers.l4 + (offset >> 4) * 4
    size = layers.end - payload + bool(flags & SYN) + bool(flags & FIN)
    return Segment(seq, ack, flags, window, size, _scale(frame[layers.l4 + 20 : payload]) if flags & SYN else None)


def _scale(options: bytes) -> int | None:
    """The window scale option (RFC 7323, 2.2)."""
    at = 0
    while at < len(options) and options[at]:
        if options[at] == 1:
            at += 1
            continue
        size = options[at + 1] if at + 1 < len(options) else 0
        if size < 2 or at + size > len(options):
            return None
        if options[at] == 3 and size == 3:
            return min(options[at + 2], _MAX_SCALE)
        at += size
    return None


def begin(segment: Segment) -> Windows:
    """The state after the first segment of a connection."""
    low = segment.seq + segment.size & _LAST
    first = End(low, low + 1 & _LAST, max(segment.window, 1), segment.scale, is_heard=True)
    if segment.flags & SYN:
        return Windows(first)
    first.window, first.scale = first.window << _MAX_SCALE, _MAX_SCALE
    return Windows(first, End(window=1 << _MAX_SCALE, scale=_MAX_SCALE), is_picked_up=True)


def takes(windows: Windows, segment: Segment, stage: int, *, reply: bool) -> bool:
    """Whether a segment is valid; updates the state if so."""
    sender, receiver = (windows.second, windows.first) if reply else (windows.first, windows.second)
    end = segment.seq + segment.size & _LAST
    if not sender.is_heard:
        if not windows.is_picked_up:
            _agree_on_scale(sender, receiver, segment)
        sender.low = segment.seq
        room = end + receiver.window & _LAST
        if sender.high == UNHEARD or _ahead(room, sender.high) >= 0:
            sender.high = room
    window = segment.window if segment.flags & SYN else segment.window << (sender.scale or 0)
    answers = segment.flags & ACK and (segment.ack or not segment.flags & RST)
    ack = segment.ack if answers else receiver.low
    seq, end = (segment.seq, end) if segment.size else (sender.low, sender.low)
    is_reset_here = not segment.flags & RST or abs(_ahead(segment.seq, sender.low)) <= 1
    late = _ahead(receiver.low, ack)
    if (
        _ahead(sender.high, end) >= 0 and _ahead(seq, sender.low) >= -receiver.window and is_reset_here
        and -SLACK <= late <= SLACK << (sender.scale or 0)
    ):  # fmt: skip
        if _ahead(ack + window, receiver.high) >= 0:
            receiver.high = ack + max(window, 1) & _LAST
    elif not (
        # An end that has not sent anything, or has closed, does not limit the other end much.
        (not receiver.is_heard or stage in _CLOSED)
        and _ahead(sender.high, end) >= -SLACK and _ahead(seq, sender.low) >= -SLACK
    ):  # fmt: skip
        return False
    sender.window, sender.is_heard = max(sender.window, window), True
    if _ahead(end, sender.low) > 0:
        sender.low = end
    return True


def _agree_on_scale(sender: End, receiver: End, segment: Segment) -> None:
    """On the reply: windows are scaled only if both ends have the option."""
    sender.scale = segment.scale
    if sender.scale is None or receiver.scale is None:
        sender.scale = receiver.scale = None


_LAST = 0xFFFFFFFF


def _ahead(one: int, other: int) -> int:
    """The distance between two sequence numbers, modulo 2^32."""
    return (one - other + 0x80000000 & _LAST) - 0x80000000
