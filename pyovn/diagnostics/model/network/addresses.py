"""Addresses of ports and of their networks, as numbers."""

from __future__ import annotations

from functools import lru_cache

from pyovn.core.value import Value
from pyovn.logical.port_security import entries_in_effect
from pyovn.packet.address import format_ipv4, format_ipv6, link_local, parse_ipv4
from pyovn.packet.address_list import IpAddress, parse_address_lists, parse_prefix
from pyovn.packet.flow import SCTP, TCP, UDP

UNKNOWN_MAC = 0x7E93D1C5A6B7
"""A placeholder for a MAC address that no database row provides. It is random, because a port that had it would get
wrong answers.
"""


class PortAddress(Value, frozen=True):
    """An IP address with its netmask and its MAC address."""

    ip: int
    ipv6: bool
    mask: int
    mac: int = UNKNOWN_MAC

    def __str__(self) -> str:
        return text_of(self.ip, ipv6=self.ipv6)

    @property
    def with_length(self) -> str:
        return f"{self}/{self.mask.bit_count()}"

    @property
    def has_subnet(self) -> bool:
        """False for a /32 or /128.

        A router port with such an address serves all VMs of its switch, as on Incus's `l3only` networks.
        """
        return not self.mask & 1

    def covers(self, other: PortAddress) -> bool:
        """Whether another address is in this one's network."""
        return self.ipv6 == other.ipv6 and not (self.ip ^ other.ip) & self.mask


def text_of(ip: int, *, ipv6: bool) -> str:
    return format_ipv6(ip) if ipv6 else format_ipv4(ip)


def parse_address(text: str, mac: int = UNKNOWN_MAC) -> PortAddress | None:
    """Parse `IP` or `IP/LENGTH`. Returns None for anything else."""
    if (number := parse_ipv4(text)) is not None:
        return PortAddress(number, False, 0xFFFFFFFF, mac)
    ip = parse_prefix(text)
    return None if ip is None else _port_address(ip, mac)


def address_of(text: str) -> PortAddress:
    """Parse an address or prefix that is known to be valid."""
    address = parse_address(text)
    assert address is not None, text
    return address


def _port_address(ip: IpAddress, mac: int) -> PortAddress:
    return PortAddress(ip.number, ip.version == 6, ip.mask, mac)


@lru_cache(maxsize=1 << 14)
def addresses_in(entries: tuple[str, ...]) -> tuple[PortAddress, ...]:
    """The IP addresses in a port's `addresses`."""
    return tuple(_port_address(ip, parsed.mac) for parsed in parse_address_lists(entries) for ip in parsed.ips)


@lru_cache(maxsize=1 << 14)
def allowed_by(security: tuple[str, ...]) -> tuple[PortAddress, ...]:
    """The IP addresses that a port's `port_security` lists for the port's own MAC addresses, without those of invalid
    entries.
    """
    entries = [entry for entry in entries_in_effect(security) if not entry.is_virtual]
    return tuple(
        PortAddress(int(ip), ip.version == 6, int(ip.netmask), entry.mac) for entry in entries for ip in entry.ips
    )


@lru_cache(maxsize=1 << 14)
def mac_in(entries: tuple[str, ...]) -> int:
    """The first MAC address in a port's `addresses`."""
    return next((parsed.mac for parsed in parse_address_lists(entries) if parsed.mac), UNKNOWN_MAC)


@lru_cache(maxsize=1 << 14)
def macs_in(entries: tuple[str, ...]) -> tuple[int, ...]:
    """All MAC addresses in a port's `addresses`."""
    if len(entries) == 1 and (listed := addresses_in(entries)):
        return (listed[0].mac,)
    return tuple(parsed.mac for parsed in parse_address_lists(entries))


def address_towards(addresses: tuple[str, ...], neighbor: PortAddress) -> PortAddress | None:
    """The address from which a port with these `addresses` asks for a neighbor."""
    own = addresses_in(addresses)
    in_family = [each for each in own if each.ipv6 == neighbor.ipv6]
    if neighbor.ipv6 and own and not any(each.covers(neighbor) for each in in_family):
        return PortAddress(link_local(own[0].mac), True, -1, own[0].mac)
    return max(in_family, key=lambda each: each.covers(neighbor), default=None)


_PRIVATE = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/6")
PRIVATE = tuple(filter(None, map(parse_address, _PRIVATE)))
"""The networks to which the internet has no routes."""
NO_UNICAST = ("0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/4", "255.255.255.255", "::/127", "ff00::/8")
"""The prefixes that contain no unicast addresses."""


def is_within(address: str, network: str) -> bool:
    """Whether an address is in a network. False if either text is invalid."""
    inner = parse_address(address)
    outer = parse_address(network)
    return inner is not None and outer is not None and outer.covers(inner)


def is_private(address: str) -> bool:
    """Whether the internet has no route to an address."""
    return any(is_within(address, network) for network in _PRIVATE)


PROTOCOLS = {"tcp": TCP, "udp": UDP, "sctp": SCTP}
"""The protocols that have ports."""


MULTICAST_BIT = 40
