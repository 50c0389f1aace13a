"""Byte streams between simulated processes.

Like TCP, a stream keeps its order, and buffers data while the path is down.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from pyovn.core.transport import ByteStream, StreamUser
from pyovn.lab.world import World

RETRANSMIT_S = 1.0
RESET = "Connection reset by peer"


@dataclass(frozen=True, slots=True)
class Way:
    """The network path of a connection.

    `is_open` returns whether the path works now, and `latency` the delay of the next segment in seconds.
    """

    world: World
    is_open: Callable[[], bool] = lambda: True
    latency: Callable[[], float] = lambda: 0.0


class Owner(Protocol):
    """The process that owns one end of a stream."""

    streams: dict[LabStream, None]
    """Its open streams, as an ordered set."""

    def post(self, call: Callable[[], None]) -> None:
        """Call `call` when the process runs next."""


@dataclass(slots=True, eq=False)
class LabListener:
    """A socket on which a process listens; see `StreamListener`."""

    owner: Owner
    port: int
    accept: Callable[[ByteStream], object]
    close: Callable[[], None]

    def connect(self, near: LabStream, peer: str, certified_name: str = "") -> None:
        """Create the server's end of a client's stream. `peer` is the client's name as the server sees it."""
        far = LabStream(self.owner, near.way, peer)
        near.peer = far
        far.peer = near
        far.certified_name = certified_name
        self.owner.post(lambda: far.call_if_open(partial(self.accept, far)))
        near.owner.post(lambda: near.call_if_open(near.begin))


class LabStream:
    """One end of a connection; see `ByteStream`. Its buffers have no limit, so no peer is ever slow."""

    def __init__(self, owner: Owner, way: Way, name: str, user: StreamUser | None = None) -> None:
        self.owner = owner
        self.way = way
        self.name = name
        self.user = user
        self.peer: LabStream | None = None
        self.backlog = self.read_size = 0
        self.certified_name = ""
        self.on_progress: Callable[[], None] | None = None
        self.expects_output: Callable[[], bool] | None = None
        """Unused, because the lab's clients never close only their half of a connection."""
        self._unsent: list[bytes] = []
        self._in_flight: deque[tuple[float, bytes | str]] = deque()
        """Segments with their arrival times. A string marks the end of the stream, and gives the reason."""
        self._unread: deque[bytes | str] = deque()
        self._is_reading = True
        self._is_delivering = False
        owner.streams[self] = None

    @property
    def is_busy(self) -> bool:
        """Whether data is on its way in either direction, on a path that works."""
        has_data = any(end._in_flight and end._is_delivering for end in filter(None, (self, self.peer)))
        return has_data and self.way.is_open()

    def call_if_open(self, call: Callable[[], object]) -> None:
        """Call `call` unless this end has been closed."""
        if self in self.owner.streams:
            call()

    def begin(self) -> None:
        if self.user is not None:
            self.user.opened(self)

    def send(self, data: bytes) -> None:
        self._unsent.append(data)

    def flush(self) -> None:
        if self._unsent and self.peer is not None:
            self._transmit(b"".join(self._unsent))
            self._unsent.clear()

    def is_slow(self, *, was_slow: bool) -> bool:
        return False

    def want_reading(self, wanted: bool) -> None:
        self._is_reading = wanted
        self.owner.post(self._read)

    def close(self) -> None:
        self.flush()
        self._end("")

    def abort(self) -> None:
        """Close the stream, and discard the data in flight."""
        self._in_flight.clear()
        self._end(RESET)

    def reset(self) -> None:
        """Reset the connection, like a firewall that has lost its state.

        Both ends are notified, and data in flight is lost.
        """
        for end in filter(None, (self, self.peer)):
            end._in_flight.clear()
            end.hear(RESET)

    def hear(self, segment: bytes | str) -> None:
        """Receive bytes, or the reason why the connection has ended."""
        self._unread.append(segment)
        self.owner.post(self._read)

    def _end(self, reason: str) -> None:
        if self in self.owner.streams:
            del self.owner.streams[self]
            self.user = self.on_progress = self.expects_output = None
            if self.peer is not None:
                self._transmit(reason)

    def _transmit(self, segment: bytes | str) -> None:
        world = self.way.world
        self._in_flight.append((world.now + self.way.latency(), segment))
        if not self._is_delivering:
            self._is_delivering = True
            world.at(self._in_flight[0][0], self._deliver)

    def _deliver(self) -> None:
        assert self.peer is not None
        world = self.way.world
        is_open = self.way.is_open()
        while is_open and self._in_flight and self._in_flight[0][0] <= world.now:
            self.peer.hear(self._in_flight.popleft()[1])
        self._is_delivering = bool(self._in_flight) and self.peer in self.peer.owner.streams
        if self._is_delivering:
            world.at(self._in_flight[0][0] if is_open else world.now + RETRANSMIT_S, self._deliver)

    def _read(self) -> None:
        while self._unread and self._is_reading and (user := self.user) is not None:
            segment = self._unread.popleft()
            if isinstance(segment, bytes):
                user.arrived(self, segment)
            else:
                self._end("")
                user.closed(self, segment)
