"""The interface of a network for daemons: byte streams that they open or accept."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from pyovn.core.loop import TaskLoop
from pyovn.core.remote import Remote
from pyovn.core.tls_settings import Identity


class ByteStream(Protocol):
    """A connection, possibly not yet established."""

    name: str
    user: StreamUser | None
    backlog: int
    """The number of buffered bytes."""
    read_size: int
    """The most bytes that are read in one turn."""
    certified_name: str
    """The common name on the peer's verified certificate, "" without one."""
    on_progress: Callable[[], None] | None
    """Called when the peer has taken bytes that had to wait."""

    def begin(self) -> None:
        """Start on an accepted connection, and notify the user."""

    def send(self, data: bytes) -> None:
        """Buffer `data`; `flush` sends it."""

    def flush(self) -> None:
        """Send as much as possible without waiting."""

    def is_slow(self, *, was_slow: bool) -> bool:
        """Whether the peer has fallen behind in reading."""

    def want_reading(self, wanted: bool) -> None:
        """Stop or resume reading."""

    def close(self) -> None:
        """Flush and close, without notifying the user."""


class StreamUser(Protocol):
    """Receives the events of a stream; never called from within `ByteStream.send`."""

    def opened(self, stream: ByteStream) -> None:
        """The connection is established."""

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        """`data`, never empty, arrived."""

    def closed(self, stream: ByteStream, reason: str) -> None:
        """The connection ended; `reason` is "" if the peer closed it."""


class StreamListener(Protocol):
    port: int
    """The TCP port (0 for a unix socket)."""

    def close(self) -> None:
        """Stop listening."""


class Transport(Protocol):
    """Opens and accepts streams for the tasks of one loop."""

    @property
    def loop(self) -> TaskLoop:
        """The loop that delivers the streams' events."""

    @property
    def rundir(self) -> str:
        """The directory of relative socket names."""

    @property
    def default_port(self) -> int:
        """The port of remotes that name none."""

    @property
    def tls(self) -> Identity:
        """The identity for `ssl:` and `pssl:`."""

    def open_stream(self, remote: Remote, name: str, user: StreamUser) -> ByteStream:
        """Begin to connect; `RemoteError` if that fails immediately."""

    def listen(self, remote: Remote, accept: Callable[[ByteStream], object]) -> StreamListener:
        """Pass each new connection to `accept`; `RemoteError` if listening fails."""
