"""The Python interface to the network stack of a VM, container or host. Times are in simulated seconds."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from pyovn.lab.guest.connections import answering
from pyovn.lab.guest.device import Device
from pyovn.lab.guest.dhcp4 import Dhcp4Client, State
from pyovn.lab.guest.dhcp6 import Dhcp6Client
from pyovn.lab.guest.echo import LINGER_S, Ping
from pyovn.lab.guest.packets import Address, address
from pyovn.lab.guest.resolver import ADDRESSES, Lookup
from pyovn.lab.guest.routing import Interface
from pyovn.lab.guest.tcp import TcpSocket
from pyovn.lab.guest.udp import Datagram, Socket
from pyovn.packet import dns

CONNECT_S = 10.0
UDP_S = 1.0
FIRST_PORT, MAX_HOPS = 33434, 30
"""traceroute's first destination UDP port, which is assumed to be closed, and its hop limit."""


class NoRoute(Exception):
    """There is no route to the destination."""

    def __init__(self, destination: Address) -> None:
        super().__init__(f"{destination}: Network is unreachable")


class Hop(NamedTuple):
    """One hop of a traceroute."""

    router: Address | None
    """The address that answered; None if there was no answer."""
    seconds: float
    mark: str = ""
    """The annotation that traceroute prints, such as `!H`."""
    reached: bool = False
    """Whether the traceroute ends at this hop."""
    ttl: int = 0
    """The time to live of the answer."""


class Guest(Device):
    """A network device with its stack: that of a VM, of a container or of the host itself."""

    name_servers: tuple[Address, ...] = ()
    """Static DNS servers, used before those from DHCP and router advertisements."""

    def ping(
        self,
        destination: str,
        *,
        count: int = 1,
        interval: float = 1.0,
        timeout: float = LINGER_S,
        size: int = 56,
        ttl: int = 64,
        fragments: bool = True,
    ) -> Ping:
        """Send echo requests and wait for the replies.

        In the result, `received` is the number of replies, and `why` gives the reason if there were none. Raises
        `NoRoute` if there is no route to the destination.
        """
        ping = Ping(address(destination), count, interval, timeout, ttl, size, fragments)
        self.begin_ping(ping)
        self.world.run_until(lambda: ping.finished is not None, self.world.now + count * interval + timeout)
        return ping

    def begin_ping(self, ping: Ping) -> None:
        """Start a ping in the background. Raises `NoRoute`."""
        self._source(ping.destination)
        ping.started = self.world.now
        self.stack.pings[len(self.stack.pings) + 1] = ping
        self.wake()

    def tcp_connect(self, destination: str, port: int, data: bytes = b"", *, timeout: float = CONNECT_S) -> TcpSocket:
        """Connect, send `data` if there is any, and wait for the peer to close.

        In the result, `connected` says whether the handshake succeeded, `state` is the final state, and `received` has
        the peer's data. Raises `NoRoute` if there is no route.
        """
        connection = self.open_tcp(address(destination), port)
        connection.send(data, self.world.now)

        def ended() -> bool:
            return connection.over or connection.peer_done or (connection.connected and not data)

        self.world.run_until(ended, self.world.now + timeout)
        self.close_tcp(connection)
        return connection

    def open_tcp(
        self, destination: Address, port: int, *, source: Address | None = None, source_port: int = 0
    ) -> TcpSocket:
        """Open a connection in the background."""
        now = self.world.now
        ends = (source or self._source(destination), destination, port)
        connection = self.stack.tcp.open(ends, self.stack.path_mtu(destination, now), now, port=source_port)
        self.wake()
        return connection

    def close_tcp(self, connection: TcpSocket) -> None:
        """Close a connection after its pending data is sent."""
        if not connection.over:
            connection.close(self.world.now)
            self.wake()

    def serve_tcp(self, port: int, answer: Callable[[bytes], bytes | None]) -> None:
        """Serve TCP connections.

        `answer` gets the data that the client has sent so far, and returns None until the request is complete.
        """
        self.stack.tcp.servers[port] = answering(answer)

    def ask_udp(self, destination: str, port: int, data: bytes, *, timeout: float = UDP_S) -> Datagram | None:
        """Send a UDP datagram and return the reply, or None if no reply arrives.

        Raises `NoRoute` if there is no route.
        """
        to = address(destination)
        self._source(to)
        socket = self.stack.udp.open()
        self.send_udp(socket, (to, port), data)
        self.world.run_until(lambda: bool(socket.received or socket.failures), self.world.now + timeout)
        self.stack.udp.close(socket)
        return socket.received[0] if socket.received else None

    def send_udp(self, socket: Socket, to: tuple[Address, int], data: bytes, *, ttl: int = 64) -> None:
        """Send a datagram from a socket of `stack.udp`."""
        self.stack.send_udp(socket, to, data, self.world.now, ttl=ttl)
        self.wake()

    def serve_udp(self, port: int, answer: Callable[[Datagram], bytes | None]) -> None:
        """Serve a UDP port. `answer` returns the reply to a datagram, or None to send no reply."""
        self.stack.udp.open(port, answer)

    def dhcp(self) -> Interface | None:
        """Obtain an IPv4 address by DHCP. Returns None after a minute without an answer."""
        return self.run_dhcp(self.start_dhcp()).address

    def dhcp6(self) -> Interface | None:
        """Obtain an IPv6 address by DHCPv6. Returns None if no server grants an address."""
        return self.run_dhcp(self.start_dhcp6()).address

    def start_dhcp(self) -> Dhcp4Client:
        """Set the device up, and start the DHCPv4 client."""
        self.up = True
        xid = int.from_bytes(self.name.encode()[-4:], "big")
        client = self.stack.leases.v4 = Dhcp4Client(self.stack.mac, xid, self.world.now)
        self.wake()
        return client

    def start_dhcp6(self) -> Dhcp6Client:
        """Set the device up, and start the DHCPv6 client."""
        self.up = True
        client = self.stack.leases.v6 = Dhcp6Client(self.stack.mac, self.stack.mac & 0xFFFFFF, self.world.now)
        return client

    def run_dhcp[Client: (Dhcp4Client, Dhcp6Client)](self, client: Client) -> Client:
        """Wait until a client has an address or has given up."""
        self.wake()
        self.world.run_until(lambda: client.state in (State.BOUND, State.GIVEN_UP), self.world.now + client.limit_s + 1)
        return client

    def resolve(self, name: str, version: int = 4) -> list[Address]:
        """Resolve a name to its IPv4 or IPv6 addresses through the guest's DNS servers."""
        return self.look_up(name, ADDRESSES[version]).addresses()

    def look_up(self, name: str, kind: int = dns.A, servers: Sequence[Address] = ()) -> Lookup:
        """Ask DNS servers, by default the guest's own, for the records of a name."""
        known = (*self.name_servers, *self.stack.leases.name_servers, *self.stack.autoconf.name_servers)
        lookup = Lookup(name, kind, servers or known, len(self.stack.udp.bound) + 1, self.world.now)
        socket = self.stack.udp.open()
        while not lookup.finished:
            query = lookup.tick(self.world.now)
            if query is not None:
                self.send_udp(socket, (query[0], dns.PORT), query[1])
            if not lookup.finished and self.world.run_until(lambda: bool(socket.received), lookup.due):
                datagram = socket.received.pop()
                lookup.receive(datagram.source, datagram.payload)
        self.stack.udp.close(socket)
        return lookup

    def trace(self, destination: str, *, timeout: float = 5.0) -> list[Hop]:
        """The hops to an address, as traceroute finds them."""
        hops: list[Hop] = []
        while len(hops) < MAX_HOPS and not (hops and hops[-1].reached):
            hops.append(self.probe(address(destination), len(hops) + 1, FIRST_PORT + len(hops), timeout=timeout))
        return hops

    def probe(self, destination: Address, ttl: int, port: int, *, size: int = 32, timeout: float = 5.0) -> Hop:
        """Send one datagram with a limited time to live to a closed port, and wait for the ICMP error."""
        self._source(destination)
        socket = self.stack.udp.open()
        started = self.world.now
        self.send_udp(socket, (destination, port), bytes(size), ttl=ttl)
        self.world.run_until(lambda: bool(socket.failures or socket.received), started + timeout)
        self.stack.udp.close(socket)
        seconds = self.world.now - started
        if not socket.failures:
            return Hop(destination if socket.received else None, seconds, reached=bool(socket.received))
        failure = socket.failures[0]
        return Hop(failure.reporter, seconds, failure.mark, not failure.expired, failure.ttl)

    def _source(self, destination: Address) -> Address:
        source = self.stack.source(destination)
        if source is None:
            raise NoRoute(destination)
        return source
