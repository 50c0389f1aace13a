"""Northbound addresses as the canonical texts that flows use. `packet/address_list.py` defines their syntax.

MAC addresses are written in lower case with two digits per octet, and IPv6 addresses in their shortest form (RFC 5952).
"""

from __future__ import annotations

import re
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.packet import address as numbers
from pyovn.packet import ipv6 as ipv6_packet
from pyovn.packet.address_list import IpAddress, parse_address_list, parse_prefix

_PLAIN_MAC = re.compile(r"(?:[0-9a-f]{2}:){5}[0-9a-f]{2}")
"""A MAC address in the form that `parse_mac` returns."""


class Network(NamedTuple):
    """An address and the network it is in, as text."""

    address: str
    prefix: int
    """The prefix length, in bits."""
    network: str
    """The network address: `address` with its host bits cleared."""
    mask: str
    broadcast: str
    """IPv4: the directed broadcast address; empty for IPv6."""

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.address

    @property
    def is_host(self) -> bool:
        """Whether the prefix is /32 or /128."""
        return self.prefix == (128 if self.is_ipv6 else 32)

    @property
    def cidr(self) -> str:
        """The network as `ADDRESS/LENGTH`."""
        return f"{self.network}/{self.prefix}"

    @property
    def solicited_node(self) -> str:
        """The solicited-node multicast address of this IPv6 address (RFC 4291 2.7.1)."""
        return solicited_node(self.address)


class Addresses(NamedTuple):
    """The MAC and IP addresses of one interface."""

    mac: str
    ipv4: tuple[Network, ...] = ()
    ipv6: tuple[Network, ...] = ()

    def __str__(self) -> str:
        return " ".join([self.mac, *(network.address for network in self.ipv4 + self.ipv6)])


def parse_mac(text: str) -> str | None:
    """Normalize a MAC address to lower case with two digits per octet; None if the text is not a MAC address.

    As upstream, only the last two digits of a longer octet count.
    """
    if _PLAIN_MAC.fullmatch(text):
        return text
    number = numbers.parse_mac(text, long_groups=True)
    return None if number is None else numbers.format_mac(number)


@clearable_cache(65536)
def parse_network(text: str) -> Network | None:
    """Parse `IP`, `IP/LENGTH` or `IP/MASK`; None for any other text."""
    if numbers.parse_ipv4(text) is not None:
        # A shortcut for the most common case: the IPv4 address of a VM, which is canonical already.
        return _host(text)
    ip = parse_prefix(text)
    return None if ip is None else _network(ip)


def _network(ip: IpAddress) -> Network:
    mask = ip.mask
    if ip.version == 4:
        first = numbers.format_ipv4(ip.number & mask)
        last = numbers.format_ipv4(ip.number | ~mask)
        return Network(str(ip), ip.length, first, numbers.format_ipv4(mask), last)
    return Network(str(ip), ip.length, numbers.format_ipv6(ip.number & mask), numbers.format_ipv6(mask), "")


@clearable_cache(65536)
def number_of(address: str) -> int:
    """A canonical address of either family as a number."""
    number = numbers.parse_ipv6(address) if ":" in address else numbers.parse_ipv4(address)
    if number is None:
        raise ValueError(f"{address!r} is not an IP address")
    return number


def _host(address: str) -> Network:
    return Network(address, 32, address, "255.255.255.255", address)


def parse_networks(texts: tuple[str, ...]) -> tuple[tuple[Network, ...], tuple[Network, ...]]:
    """The IPv4 and the IPv6 networks among `texts`; other texts are left out."""
    return _by_family([network for network in map(parse_network, texts) if network is not None])


def _by_family(networks: list[Network]) -> tuple[tuple[Network, ...], tuple[Network, ...]]:
    ipv6 = tuple([network for network in networks if network.is_ipv6])
    return tuple(networks) if not ipv6 else tuple(network for network in networks if not network.is_ipv6), ipv6


@clearable_cache(4096)
def parse_addresses(text: str) -> Addresses | None:
    """Parse `MAC [IP…]` up to the first invalid IP address; None unless the text begins with a MAC address."""
    mac, _, rest = text.partition(" ")
    if _PLAIN_MAC.fullmatch(mac) and numbers.parse_ipv4(rest) is not None:
        # The same shortcut as in `parse_network`.
        return Addresses(mac, (_host(rest),))
    parsed = parse_address_list(text)
    if parsed is None:
        return None
    return Addresses(numbers.format_mac(parsed.mac), *_by_family([_network(ip) for ip in parsed.ips]))


def any_of(networks: tuple[Network, ...]) -> str:
    """Format addresses for a match: one address alone, or several as a set in braces."""
    addresses = ", ".join(network.address for network in networks)
    return addresses if len(networks) == 1 else f"{{{addresses}}}"


def link_local(mac: str) -> str:
    """The IPv6 link-local address of a MAC (RFC 4291, appendix A)."""
    return eui64("fe80::", mac)


def eui64(prefix: str, mac: str) -> str:
    """The address in `prefix` (64 bits) with the interface identifier of a MAC."""
    return numbers.format_ipv6(number_of(prefix) >> 64 << 64 | numbers.interface_id(int(mac.replace(":", ""), 16)))


def solicited_node(address: str) -> str:
    """The solicited-node multicast address of an IPv6 address."""
    return numbers.format_ipv6(ipv6_packet.solicited_node(number_of(address)))
