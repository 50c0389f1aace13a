"""A reliable stream of payloads in both directions between two gateways, over frames that may be lost or repeated.

Each end has a session number, which is higher after each of its restarts. A frame counts only if it has the present
numbers of both ends. When the peer's number rises, the stream begins anew. The sender has at most `WINDOW` frames
without an acknowledgment, and repeats all of them after a time. So it never floods the receiver's slow path.
An end that has heard nothing for a while asks for a sign of life, so it notices if its peer no longer listens.
"""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Callable, Iterator
from typing import NamedTuple

from pyovn.controller.gateway.status import ADDRESSES

ETHERTYPE = 0x88B6
"""The second of the two types that IEEE 802 leaves to local protocols."""
VERSION = 1
MAX_PAYLOAD = 1200
WINDOW = 16
RETRY_S = 0.5
KEEPALIVE_S = 10.0
STALL_S = 30.0
"""A stream whose peer has acknowledged nothing, or has been silent, for this long is given up."""
_HEADER = struct.Struct("!12sHB?QQQQH")


class Frame(NamedTuple):
    wants_reply: bool
    sender: int
    receiver: int
    """The session numbers. The receiver's is 0 until it is known."""
    sequence: int
    """The number of this payload."""
    acknowledged: int
    """The number of payloads that the sender has received."""
    payload: bytes = b""


def build(frame: Frame) -> bytes:
    return _HEADER.pack(ADDRESSES, ETHERTYPE, VERSION, *frame[:-1], len(frame.payload)) + frame.payload


def parse(data: bytes) -> Frame | None:
    """None if the frame is invalid, or of another version."""
    if len(data) < _HEADER.size:
        return None
    _, ethertype, version, wants_reply, sender, receiver, sequence, acknowledged, length = _HEADER.unpack_from(data)
    payload = data[_HEADER.size : _HEADER.size + length]
    if ethertype != ETHERTYPE or version != VERSION or not sender or len(payload) != length or length > MAX_PAYLOAD:
        return None
    return Frame(wants_reply, sender, receiver, sequence, acknowledged, payload)


class Channel:
    """One end of the stream."""

    def __init__(self, session: int, now: float) -> None:
        self._session = session
        self._peer = 0
        self.generation = 0
        """The number of times that the stream has begun. The peer has forgotten everything before that."""
        self._begin(now)

    def _begin(self, now: float) -> None:
        self._is_known = False
        """Whether the peer has this end's session number."""
        self._unacknowledged: deque[bytes] = deque()
        self._acknowledged = 0
        self._received = 0
        self._reported = 0
        """The value of `_received` that the peer is told."""
        self._owes_reply = False
        self._retries_at = now
        self._progress_at = now
        self._heard_at = now

    def receive(self, frame: Frame, now: float) -> bytes:
        """Handle a frame; returns its payload if that is the next one."""
        if frame.sender < self._peer:
            return b""
        if frame.sender > self._peer:
            self._peer = frame.sender
            self.generation += 1
            self._begin(now)
        self._owes_reply |= frame.wants_reply
        if frame.receiver != self._session:
            self._owes_reply = True
            return b""

        self._heard_at = now
        if not self._is_known:
            self._is_known = True
            self._note_progress(now)
        while self._unacknowledged and self._acknowledged < frame.acknowledged:
            self._unacknowledged.popleft()
            self._acknowledged += 1
            self._note_progress(now)
        if not frame.payload or frame.sequence != self._received:
            return b""
        self._received += 1
        return frame.payload

    def _note_progress(self, now: float) -> None:
        self._progress_at = now
        self._retries_at = now + RETRY_S

    def frames(self, next_payload: Callable[[], bytes], now: float, *, can_take_more: bool) -> Iterator[Frame]:
        """The frames to send now. Unless `can_take_more`, the peer's latest payloads are not acknowledged yet."""
        if can_take_more and self._reported != self._received:
            self._reported = self._received
            self._owes_reply = True

        if now >= self.due():
            self._retries_at = now + RETRY_S
            if not self._unacknowledged:
                yield self._frame(wants_reply=True)
            for position, payload in enumerate(self._unacknowledged):
                yield self._frame(position, payload, wants_reply=True)

        while self._is_known and len(self._unacknowledged) < WINDOW and (payload := next_payload()):
            if not self._unacknowledged:
                self._note_progress(now)
            self._unacknowledged.append(payload)
            yield self._frame(len(self._unacknowledged) - 1, payload)

        if self._owes_reply:
            yield self._frame()

    def _frame(self, position: int = 0, payload: bytes = b"", *, wants_reply: bool = False) -> Frame:
        self._owes_reply = False
        return Frame(wants_reply, self._session, self._peer, self._acknowledged + position, self._reported, payload)

    @property
    def _is_waiting(self) -> bool:
        return not self._is_known or bool(self._unacknowledged)

    def has_stalled(self, now: float) -> bool:
        return now >= (self._progress_at if self._is_waiting else self._heard_at) + STALL_S

    def due(self) -> float:
        return self._retries_at if self._is_waiting else max(self._retries_at, self._heard_at + KEEPALIVE_S)
