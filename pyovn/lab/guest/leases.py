"""A guest's DHCPv4 and DHCPv6 clients, and the configuration from their leases."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address, IPv6Interface

from pyovn.core.machine import NEVER
from pyovn.lab.guest import dhcp6
from pyovn.lab.guest.dhcp4 import Dhcp4Client, Lease
from pyovn.lab.guest.dhcp6 import Dhcp6Client
from pyovn.lab.guest.packets import Address, Packet
from pyovn.lab.guest.routing import Lifetime, Route, Routing
from pyovn.lab.guest.udp import Datagram
from pyovn.packet import dhcp4, udp
from pyovn.packet.udp import Udp

NOWHERE = IPv4Address(0)
BROADCAST = IPv4Address(0xFFFFFFFF)


@dataclass(slots=True)
class Leases:
    """The running DHCP clients. The device's addresses are updated as their leases change."""

    routing: Routing
    v4: Dhcp4Client | None = None
    v6: Dhcp6Client | None = None
    _lease: Lease | None = None

    def tick(self, now: float) -> Iterator[Packet]:
        """The messages that are due."""
        if self.v4 is not None:
            yield from map(_broadcast, self.v4.tick(now))
            self._follow(self.v4.lease)
        if self.v6 is not None:
            yield from self._to_servers(self.v6.tick(now))

    def due(self) -> float:
        """When the next message is due."""
        return min(client.due() if client else NEVER for client in (self.v4, self.v6))

    def receive(self, port: int, datagram: Datagram, now: float) -> Iterator[Packet]:
        """Pass a datagram to the DHCP client that uses `port`, and yield the client's responses.

        Raises `Malformed` for an invalid message.
        """
        if self.v4 is not None and port == dhcp4.CLIENT_PORT:
            yield from map(_broadcast, self.v4.receive(dhcp4.parse(datagram.payload), now))
            self._follow(self.v4.lease)
        elif self.v6 is not None and port == dhcp6.CLIENT_PORT and isinstance(datagram.source, IPv6Address):
            yield from self._to_servers(self.v6.receive(datagram.payload, datagram.source, now))
            if self.v6.address is not None:
                self.routing.assign(self.v6.address, self.v6.lifetime)

    def resume(self, lease: Lease, renewal: float) -> None:
        """Give the DHCPv4 client a lease whose address and routes were applied earlier."""
        assert self.v4 is not None
        self.v4.resume(lease, renewal)
        self._lease = lease

    def release(self) -> None:
        """Stop the clients, and release their addresses."""
        self._follow(None)
        if self.v6 is not None and self.v6.address in self.routing.addresses:
            self.routing.withdraw(self.v6.address)
        self.v4 = self.v6 = None

    @property
    def name_servers(self) -> tuple[Address, ...]:
        """The DNS servers that the leases name."""
        return (*(self._lease.name_servers if self._lease else ()), *(self.v6.name_servers if self.v6 else ()))

    @property
    def mtu(self) -> int:
        """The MTU that the lease sets; 0 for none."""
        return self._lease.mtu if self._lease else 0

    def _follow(self, lease: Lease | None) -> None:
        """Apply a new or lost DHCPv4 lease: add or remove the device's address and routes."""
        before, self._lease = self._lease, lease
        if (
            before is not None
            and (lease is None or lease.interface != before.interface)
            and before.interface in self.routing.addresses
        ):
            self.routing.withdraw(before.interface)
        if lease is before:
            return
        if before is not None:
            self.routing.added = [route for route in self.routing.added if route.origin != "dhcp"]
        if lease is None:
            return
        until = lease.until if lease.seconds else NEVER
        self.routing.assign(lease.interface, Lifetime(until, until))
        for network, next_hop in lease.routes:
            self.routing.add(Route(network, next_hop, "dhcp"))

    def _to_servers(self, messages: list[bytes]) -> Iterator[Packet]:
        own = next(
            (each.ip for each in self.routing.addresses if isinstance(each, IPv6Interface) and each.ip.is_link_local),
            None,
        )
        if own is None:
            return
        for message in messages:
            datagram = Udp(dhcp6.CLIENT_PORT, dhcp6.SERVER_PORT, message)
            yield Packet(own, dhcp6.SERVERS, udp.PROTOCOL, udp.build(datagram, int(own), int(dhcp6.SERVERS)))


def _broadcast(message: dhcp4.Dhcp4) -> Packet:
    source = IPv4Address(message.ciaddr)
    datagram = Udp(dhcp4.CLIENT_PORT, dhcp4.SERVER_PORT, dhcp4.build(message))
    return Packet(source, BROADCAST, udp.PROTOCOL, udp.build(datagram, int(source), int(BROADCAST)))
