"""A guest's addresses and routes, with route lookup and source address selection."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from ipaddress import IPv4Interface, IPv4Network, IPv6Address, IPv6Interface, IPv6Network, ip_network
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.lab.guest.packets import Address
from pyovn.packet.address import interface_id

type Interface = IPv4Interface | IPv6Interface
type Network = IPv4Network | IPv6Network

CONNECTED_METRIC = 256
"""The metric of directly connected IPv6 routes."""
EVERYWHERE = {4: ip_network("0.0.0.0/0"), 6: ip_network("::/0")}
FROM_LAB = "lab"
"""The origin of a default route that the lab has given to a VM. It yields to one that the user adds."""
LINK_LOCAL = IPv6Network("fe80::/64")


class Lifetime(NamedTuple):
    """The valid and preferred lifetimes of an assigned address, as absolute times."""

    valid: float
    preferred: float


class Route(NamedTuple):
    """A route; without `via`, the destinations are on the link."""

    network: Network
    via: Address | None = None
    origin: str = "boot"
    """The route's origin: `kernel` for an address's own network, `dhcp`, `ra`, `static`, `FROM_LAB`, or `boot` for an
    administrator.
    """
    metric: int = 0
    until: float = NEVER


class Way(NamedTuple):
    """The result of a route lookup."""

    hop: Address
    source: Address
    route: Route


@dataclass(slots=True)
class Routing:
    """The addresses and routes of one device."""

    addresses: list[Interface] = field(default_factory=list)
    lifetimes: dict[Interface, Lifetime] = field(default_factory=dict)
    """The lifetimes of addresses from DHCP or router advertisements."""
    added: list[Route] = field(default_factory=list)
    local: set[Address] = field(default_factory=set)
    """Addresses of the namespace's `lo`."""

    def assign(self, interface: Interface, lifetime: Lifetime | None = None) -> None:
        """Add an address, or renew its lifetime."""
        if interface not in self.addresses:
            self.addresses.append(interface)
        if lifetime is not None:
            self.lifetimes[interface] = lifetime

    def withdraw(self, interface: Interface) -> None:
        """Remove an address, and the routes whose next hop is then no longer on the link."""
        self.addresses.remove(interface)
        self.lifetimes.pop(interface, None)
        self.added = [route for route in self.added if route.via is None or self._on_link(route.via)]

    def clear(self) -> None:
        """Remove the device's addresses and routes."""
        self.addresses.clear()
        self.lifetimes.clear()
        self.added.clear()

    def expire(self, now: float) -> None:
        """Remove addresses and routes whose lifetime has ended."""
        for interface in [interface for interface, lifetime in self.lifetimes.items() if lifetime.valid <= now]:
            self.withdraw(interface)
        self.added = [route for route in self.added if route.until > now]

    def due(self) -> float:
        """When the next lifetime ends."""
        return min(
            [*(lifetime.valid for lifetime in self.lifetimes.values()), *(route.until for route in self.added)],
            default=NEVER,
        )

    def add(self, route: Route) -> None:
        """Add a route, or replace the one to the same network with the same metric."""
        self.added = [other for other in self.added if (other.network, other.metric) != (route.network, route.metric)]
        self.added.append(route)

    def routes(self, version: int) -> list[Route]:
        """All routes of a family, as `ip route` lists them."""
        found = {(route.network, route.metric): route for route in self._all() if route.network.version == version}
        return sorted(
            found.values(),
            key=lambda route: (int(route.network.network_address), route.network.prefixlen, route.metric),
        )

    def way(self, destination: Address, *, source: Address | None = None) -> Way | None:
        """The route to a destination, by the longest prefix, then the lowest metric; None if no route leads there."""
        if destination.version == 6 and destination.is_multicast:
            route = Route(IPv6Network("ff00::/8"))
        else:
            fitting = [route for route in self._all() if destination in route.network]
            if not fitting:
                return None
            route = max(fitting, key=lambda route: (route.network.prefixlen, -route.metric))
        hop = route.via or destination
        source = source or self._source(hop, destination)
        return Way(hop, source, route) if source is not None else None

    def is_own(self, address: Address) -> bool:
        return address in self.local or any(own.ip == address for own in self.addresses)

    def is_broadcast(self, address: Address) -> bool:
        """Whether an address is 255.255.255.255 or the broadcast address of one of the device's subnets."""
        if address.version != 4:
            return False
        return int(address) == 0xFFFFFFFF or any(
            own.network.prefixlen < 31 and own.network.broadcast_address == address
            for own in self.addresses
            if own.version == 4
        )

    def _all(self) -> Iterator[Route]:
        for interface in self.addresses:
            yield Route(interface.network, None, "kernel", CONNECTED_METRIC if interface.version == 6 else 0)
        yield from self.added

    def _on_link(self, address: Address) -> bool:
        return any(address in own.network for own in self.addresses)

    def _source(self, hop: Address, destination: Address) -> Address | None:
        """Select the source address.

        Prefer an address of the destination's scope, and then an address in the next hop's subnet (RFC 6724, 5).
        """
        own = [interface for interface in self.addresses if interface.version == destination.version]
        if not own:
            return None
        return max(own, key=lambda interface: (_same_scope(interface.ip, destination), hop in interface.network)).ip


def _same_scope(own: Address, destination: Address) -> bool:
    if isinstance(destination, IPv6Address) and destination.is_multicast:
        return own.is_link_local == (destination.packed[1] & 15 <= 2)
    return own.is_link_local == destination.is_link_local


def link_local(mac: int) -> IPv6Interface:
    """The IPv6 link-local address derived from a MAC address (RFC 4291, appendix A)."""
    return IPv6Interface((int(LINK_LOCAL.network_address) | interface_id(mac), 64))
