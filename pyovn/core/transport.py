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
    """The number of bytes that are buffered for sending."""
    read_size: int
    """The maximum number of bytes read in one loop iteration."""
    certified_name: str
    """The common name on the peer's verified certificate, "" without one."""
    on_progress: Callable[[], None] | None
    """Called when the peer has read some of the buffered output."""
    expects_output: Callable[[], bool] | None
    """If set, a stream whose peer has stopped sending stays open until this returns false and the buffered output is
    sent. A client may close its half of the connection after its request, and still read the reply.
    """

    def begin(self) -> None:
        """Start using an accepted connection, and notify `user`."""

    def send(self, data: bytes) -> None:
        """Buffer `data`; `flush` sends it."""

    def flush(self) -> None:
        """Send as much as possible without waiting."""

    def is_slow(self, *, was_slow: bool) -> bool:
        """Whether the peer has fallen behind in reading."""

    def want_reading(self, wanted: bool) -> None:
        """Stop or resume reading."""

    def close(self) -> None:
        """Flush and close the stream, without notifying `user`."""


class StreamUser(Protocol):
    """Receives the events of a stream; never called from within `ByteStream.send`."""

    def opened(self, stream: ByteStream) -> None:
        """The connection is established."""

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        """Handle received bytes; `data` is never empty."""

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
        """The directory against which relative socket names are resolved."""

    @property
    def default_port(self) -> int:
        """The TCP port used when a remote does not specify one."""

    @property
    def tls(self) -> Identity:
        """The identity for `ssl:` and `pssl:`."""

    def open_stream(self, remote: Remote, name: str, user: StreamUser) -> ByteStream:
        """Begin to connect; `RemoteError` if that fails immediately."""

    def listen(self, remote: Remote, accept: Callable[[ByteStream], object]) -> StreamListener:
        """Pass each new connection to `accept`; `RemoteError` if listening fails."""
