"""A guest's TCP connections, and its servers by port."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.lab.guest.errors import Failure
from pyovn.lab.guest.packets import HEADER, Address, is_bound
from pyovn.lab.guest.tcp import Ends, State, TcpSocket
from pyovn.packet.tcp import ACK, FIN, RST, SYN, Tcp

EPHEMERAL = range(32768, 61000)
HEADERS = 20
"""Bytes of a TCP header without options."""
_WRAP = 1 << 32

Server = Callable[[TcpSocket, float], None]
"""A TCP server: a callback that runs whenever one of its connections receives a segment."""


@dataclass(frozen=True, slots=True)
class BoundServer:
    """A TCP server that is bound to one local address."""

    address: Address | None
    serve: Server

    def __call__(self, connection: TcpSocket, now: float) -> None:
        self.serve(connection, now)


def answering(answer: Callable[[bytes], bytes | None]) -> Server:
    """A TCP server that sends one reply and closes the connection.

    `answer` gets the bytes received so far, and returns the reply, or None while the request is incomplete.
    """

    def serve(connection: TcpSocket, now: float) -> None:
        reply = None if connection.done else answer(bytes(connection.received))
        if reply is not None:
            connection.send(reply, now)
            connection.close(now)

    return serve


@dataclass(slots=True)
class Connections:
    """All connections of a guest, keyed by addresses and ports."""

    servers: dict[int, Server] = field(default_factory=dict)
    by_ends: dict[Ends, TcpSocket] = field(default_factory=dict)
    opened: int = 0

    def open(self, ends: tuple[Address, Address, int], mtu: int, now: float, *, port: int = 0) -> TcpSocket:
        """Open a connection.

        `ends` is (local address, remote address, remote port), and `port` the local port (0: ephemeral).
        """
        local, remote, remote_port = ends
        own = Ends(local, port or EPHEMERAL[self.opened % len(EPHEMERAL)], remote, remote_port)
        self.opened += 1
        connection = self.by_ends[own] = TcpSocket(own, State.SYN_SENT, segment_size(remote, mtu))
        connection.push(now)
        return connection

    def receive(self, ends: Ends, segment: Tcp, mtu: int, now: float) -> Tcp | None:
        """Receive a segment. Returns the RST to send if no connection or server accepts it."""
        connection = self.by_ends.get(ends)
        begins = segment.flags & (SYN | ACK | RST) == SYN
        if connection is None or (connection.over and begins):
            if segment.flags & RST:
                return None
            if (
                not begins
                or ends.local_port not in self.servers
                or not is_bound(self.address_of(ends.local_port), ends.local)
            ):
                return refusal(segment)
            connection = self.by_ends[ends] = TcpSocket(ends, State.SYN_RECEIVED, segment_size(ends.remote, mtu))
            connection.open(segment)
            connection.push(now)
            return None
        connection.receive(segment, now)
        serve = self.servers.get(ends.local_port)
        if serve is not None and (connection.state is State.ESTABLISHED or connection.peer_done):
            serve(connection, now)
        return None

    def forget(self) -> None:
        """Lose all connections. The next segment of a peer is answered by a reset."""
        for connection in self.by_ends.values():
            connection.vanish()
        self.by_ends.clear()

    def address_of(self, port: int) -> Address | None:
        """The address that the server on a port is bound to."""
        server = self.servers[port]
        return server.address if isinstance(server, BoundServer) else None

    def failed(self, failure: Failure, mtu: int, now: float) -> None:
        """Pass an ICMP error to the connection whose segment caused it."""
        ports = int.from_bytes(failure.about.payload[:2], "big"), int.from_bytes(failure.about.payload[2:4], "big")
        connection = self.by_ends.get(Ends(failure.about.src, ports[0], failure.about.dst, ports[1]))
        if connection is None:
            return
        if failure.too_big:
            connection.fit(segment_size(failure.about.dst, mtu), now)
        else:
            connection.fail(failure.system)

    def tick(self, now: float) -> None:
        """Run each connection's timers, and remove the connections that have ended."""
        for ends, connection in list(self.by_ends.items()):
            connection.tick(now)
            if connection.over and not connection.segments:
                del self.by_ends[ends]

    def due(self) -> float:
        """When the next timer expires."""
        return min((connection.due for connection in self.by_ends.values()), default=NEVER)

    def take(self) -> list[tuple[Ends, Tcp]]:
        """The segments to send."""
        taken = [(ends, segment) for ends, connection in self.by_ends.items() for segment in connection.segments]
        for connection in self.by_ends.values():
            connection.segments.clear()
        return taken


def segment_size(remote: Address, mtu: int) -> int:
    """The TCP maximum segment size for an MTU."""
    return mtu - HEADER[remote.version] - HEADERS


def refusal(segment: Tcp) -> Tcp:
    """The reset that answers a segment without a connection (RFC 9293, 3.10.7.1)."""
    if segment.flags & ACK:
        return Tcp(segment.dst, segment.src, segment.ack, 0, RST, 0)
    length = len(segment.payload) + bool(segment.flags & SYN) + bool(segment.flags & FIN)
    return Tcp(segment.dst, segment.src, 0, (segment.seq + length) % _WRAP, RST | ACK, 0)
