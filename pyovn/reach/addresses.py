"""Addresses of ports and of their networks, as numbers."""

from __future__ import annotations

from functools import lru_cache

from pyovn.core.number import whole_number
from pyovn.core.value import Value
from pyovn.packet.address import format_ipv4, format_ipv6, parse_ipv4, parse_ipv6, parse_mac

SOMEBODY = 0x0A0000000001
"""The MAC address of a machine of which the network knows none."""


class PortAddress(Value, frozen=True):
    """An IP address with the mask of its network, and the MAC address that goes with it."""

    ip: int
    ipv6: bool
    mask: int
    mac: int = SOMEBODY

    def __str__(self) -> str:
        return text_of(self.ip, ipv6=self.ipv6)

    def covers(self, other: PortAddress) -> bool:
        """Whether another address is in this one's network."""
        return self.ipv6 == other.ipv6 and not (self.ip ^ other.ip) & self.mask


def text_of(ip: int, *, ipv6: bool) -> str:
    """An address as text."""
    return format_ipv6(ip) if ipv6 else format_ipv4(ip)


def parse_address(text: str, mac: int = SOMEBODY) -> PortAddress | None:
    """`IP` or `IP/LENGTH`; None for anything else."""
    word, slash, digits = text.partition("/")
    ip, bits = (parse_ipv6(word), 128) if ":" in word else (parse_ipv4(word), 32)
    length = whole_number(digits, bits + 1) if slash else bits
    return None if ip is None or length > bits else PortAddress(ip, bits == 128, (1 << bits) - (1 << bits - length), mac)


@lru_cache(maxsize=1 << 14)
def addresses_in(entries: tuple[str, ...]) -> tuple[PortAddress, ...]:
    """The IP addresses in a port's `addresses` or `port_security`: `MAC IP…`."""
    found: list[PortAddress | None] = []
    for first, *words in filter(None, map(str.split, entries)):
        mac = parse_mac(first)
        found += [] if mac is None else [parse_address(word, mac) for word in words]
    return tuple(filter(None, found))


@lru_cache(maxsize=1 << 14)
def mac_in(entries: tuple[str, ...]) -> int:
    """The first MAC address in a port's `addresses`."""
    return next(filter(None, (parse_mac(entry.partition(" ")[0]) for entry in entries)), SOMEBODY)


_PRIVATE = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/6")
PRIVATE = tuple(filter(None, map(parse_address, _PRIVATE)))
"""The networks to which the internet has no routes."""
NO_UNICAST = ("0.0.0.0/8", "127.0.0.0/8", "224.0.0.0/4", "255.255.255.255", "::/127", "ff00::/8")
"""The networks in which no machine has its address."""


def is_within(address: str, network: str) -> bool:
    """Whether an address is in a network; false if one of the texts is none."""
    inner, outer = parse_address(address), parse_address(network)
    return inner is not None and outer is not None and outer.covers(inner)


def is_private(address: str) -> bool:
    """Whether the internet has no route to an address."""
    return any(is_within(address, network) for network in _PRIVATE)
