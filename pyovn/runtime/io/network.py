"""The `Transport` of a real process: streams on sockets."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from pyovn.core.remote import OVSDB_PORT, Remote
from pyovn.core.transport import StreamUser
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.stream import Listener, Stream, listen, open_stream
from pyovn.runtime.io.tls import Tls


@dataclass(frozen=True, slots=True)
class Network:
    """The `Transport` on real sockets.

    It holds the loop, the directory for relative socket names, the TLS identity and the default port.
    """

    loop: Loop
    rundir: str
    tls: Tls = field(default_factory=Tls)
    default_port: int = OVSDB_PORT

    def open_stream(self, remote: Remote, name: str, user: StreamUser) -> Stream:
        """Connect by a socket; a simulated network overrides this."""
        return open_stream(self.loop, remote, name, user, tls=self.tls)

    def listen(self, remote: Remote, accept: Callable[[Stream], object]) -> Listener:
        """Listen on a socket; a simulated network overrides this."""
        return listen(self.loop, remote, accept, tls=self.tls)
