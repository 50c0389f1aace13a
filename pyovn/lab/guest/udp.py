"""A guest's UDP sockets."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.lab.guest.errors import Failure
from pyovn.lab.guest.packets import Address

EPHEMERAL = range(32768, 61000)


class Datagram(NamedTuple):
    """A received datagram with its sender, and the time."""

    source: Address
    port: int
    payload: bytes
    at: float = 0.0


Answer = Callable[[Datagram], bytes | None]
"""A UDP server: a function that returns the reply to a datagram, or None."""


@dataclass(slots=True, eq=False)
class Socket:
    """A bound UDP port, with the datagrams and ICMP errors that it has received."""

    port: int
    answer: Answer | None = None
    received: list[Datagram] = field(default_factory=list)
    failures: list[Failure] = field(default_factory=list)
    address: Address | None = None
    """The local address that the socket is bound to; None for any."""


@dataclass(slots=True)
class Sockets:
    """The sockets by port."""

    bound: dict[int, Socket] = field(default_factory=dict)
    _next: int = 0

    def open(self, port: int = 0, answer: Answer | None = None) -> Socket:
        """Bind a port (0: a free one); OSError if it is taken."""
        if port in self.bound:
            raise OSError("Address already in use")
        while not port:
            port = EPHEMERAL[self._next % len(EPHEMERAL)]
            self._next = self._next + 1
            port = 0 if port in self.bound else port
        socket = self.bound[port] = Socket(port, answer)
        return socket

    def close(self, socket: Socket) -> None:
        """Release the port."""
        if self.bound.get(socket.port) is socket:
            del self.bound[socket.port]
