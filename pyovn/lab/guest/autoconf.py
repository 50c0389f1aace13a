"""SLAAC (RFC 4862): sends router solicitations, and takes prefixes, routes, MTU and name servers from the
advertisements.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv6Address, IPv6Interface, IPv6Network
from struct import Struct
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.lab.guest.discovery import ALL_ROUTERS, message
from pyovn.lab.guest.packets import SMALLEST_MTU, Packet
from pyovn.lab.guest.routing import CONNECTED_METRIC, EVERYWHERE, Lifetime, Route, Routing
from pyovn.packet import icmp6
from pyovn.packet.address import interface_id
from pyovn.packet.icmp6 import Icmp6
from pyovn.packet.malformed import Malformed

MAX_REQUESTS = 3
INTERVAL_S = 4.0
METRIC = 1024
FOR_EVER = 0xFFFFFFFF
ON_LINK = 0x80
AUTONOMOUS = 0x40
MANAGED = 0x80
OTHER = 0x40
_ROUTER = Struct("!II")
_PREFIX = Struct("!BBIII16s")


class Prefix(NamedTuple):
    """A prefix option; lifetimes in seconds."""

    network: IPv6Network
    flags: int
    valid: int
    preferred: int


@dataclass(slots=True)
class Autoconf:
    """The state that a device has learned from router advertisements."""

    due: float = NEVER
    requests: int = 0
    managed: bool = False
    """Whether router advertisements have the "managed" flag, which asks for DHCPv6."""
    name_servers: tuple[IPv6Address, ...] = ()
    mtu: int = 0

    def start(self, now: float) -> None:
        """Begin to send router solicitations, when the device comes up."""
        self.due = now
        self.requests = 0

    def stop(self) -> None:
        """Stop sending router solicitations, when the device goes down."""
        self.due = NEVER

    def tick(self, now: float, mac: int, own: IPv6Address) -> Packet | None:
        """The next solicitation, if it is time for one."""
        if now < self.due:
            return None
        self.requests += 1
        self.due = now + INTERVAL_S if self.requests < MAX_REQUESTS else NEVER
        options = icmp6.build_options(((icmp6.SOURCE_LINK, mac.to_bytes(6, "big")),))
        return message(own, ALL_ROUTERS, Icmp6(icmp6.ROUTER_SOLICIT, 0, 0, options))

    def receive(self, router: IPv6Address, icmp: Icmp6, mac: int, routing: Routing, now: float) -> None:
        """Apply a router advertisement. Raises `Malformed` if it is invalid."""
        if len(icmp.payload) < _ROUTER.size:
            raise Malformed("nd", "the router advertisement is too short for its reachable time and retransmit timer")
        options = icmp6.parse_options(icmp.payload[_ROUTER.size :])
        self.due = NEVER
        self.managed = bool(icmp.rest >> 16 & MANAGED)
        lifetime = icmp.rest & 0xFFFF
        routing.add(Route(EVERYWHERE[6], router, "ra", METRIC, now + lifetime))
        for prefix in _prefixes(options):
            lasting = Lifetime(_until(prefix.valid, now), _until(prefix.preferred, now))
            if prefix.flags & ON_LINK:
                routing.add(Route(prefix.network, None, "kernel", CONNECTED_METRIC, lasting.valid))
            if prefix.flags & AUTONOMOUS and prefix.network.prefixlen == 64 and prefix.preferred <= prefix.valid:
                routing.assign(IPv6Interface((int(prefix.network.network_address) | interface_id(mac), 64)), lasting)
        for kind, value in options:
            if kind == icmp6.RDNSS:
                self.name_servers = tuple(IPv6Address(value[at : at + 16]) for at in range(6, len(value) - 15, 16))
            elif kind == icmp6.MTU:
                self.mtu = max(int.from_bytes(value[2:6], "big"), SMALLEST_MTU[6])
        routing.expire(now)


def _prefixes(options: tuple[tuple[int, bytes], ...]) -> Iterator[Prefix]:
    for kind, value in options:
        if kind == icmp6.PREFIX and len(value) >= _PREFIX.size and value[0] <= 128:
            length, flags, valid, preferred, _, prefix = _PREFIX.unpack_from(value)
            yield Prefix(IPv6Network((prefix, length), strict=False), flags, valid, preferred)


def _until(seconds: int, now: float) -> float:
    return NEVER if seconds == FOR_EVER else now + seconds
