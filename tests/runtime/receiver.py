"""A user of a stream that records what happens to it."""

from __future__ import annotations

from pyovn.runtime.io.stream import Stream


class Receiver:
    """A `StreamUser` that records the connection's state, the received data and the reason for closing."""

    def __init__(self) -> None:
        self.up = False
        self.data = b""
        self.reason: str | None = None

    def opened(self, stream: Stream) -> None:
        self.up = True

    def arrived(self, stream: Stream, data: bytes) -> None:
        self.data += data

    def closed(self, stream: Stream, reason: str) -> None:
        self.reason = reason
