"""Parses northbound addresses, "MAC [IP[/LEN]…]", into the canonical texts that flows use.

MAC addresses are written in lower case with two digits per octet, and IPv6 addresses in their shortest form (RFC 5952).
"""

from __future__ import annotations

import re
from ipaddress import IPv4Interface, IPv6Address, ip_address, ip_interface
from typing import NamedTuple

from pyovn.core.caches import clearable_cache
from pyovn.packet import address as numbers
from pyovn.packet import ipv6 as ipv6_packet
from pyovn.packet.address_list import parse_address_list

_PLAIN_MAC = re.compile(r"(?:[0-9a-f]{2}:){5}[0-9a-f]{2}")
"""A MAC address in the form that `parse_mac` returns."""

_OCTET = r"(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"
_IPV4 = re.compile(rf"(?:{_OCTET}\.){{3}}{_OCTET}")
_MAC_AND_IPV4 = re.compile(f"({_PLAIN_MAC.pattern}) ({_IPV4.pattern})")
"""The addresses of most VMs, which are canonical already."""
_LENGTHS = frozenset(map(str, range(33)))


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
    """Parse `IP` or `IP/LEN`; None for any other text."""
    if _IPV4.fullmatch(text):
        # A shortcut for the most common case: the IPv4 address of a VM, without a prefix length.
        return _host(text)
    address, _, length = text.partition("/")
    if length in _LENGTHS and _IPV4.fullmatch(address):
        number = number_of(address)
        host = 0xFFFFFFFF >> int(length)
        return Network(
            address, int(length), _dotted(number & ~host), _dotted(0xFFFFFFFF ^ host), _dotted(number | host)
        )
    try:
        interface = ip_interface(text)
    except ValueError:
        return None
    network = interface.network
    broadcast = str(network.broadcast_address) if isinstance(interface, IPv4Interface) else ""
    return Network(str(interface.ip), network.prefixlen, str(network.network_address), str(network.netmask), broadcast)


@clearable_cache(65536)
def number_of(address: str) -> int:
    """An address of either family as a number."""
    return int.from_bytes(bytes(map(int, address.split(".")))) if _IPV4.fullmatch(address) else int(ip_address(address))


def _host(address: str) -> Network:
    return Network(address, 32, address, "255.255.255.255", address)


def _dotted(number: int) -> str:
    return ".".join(map(str, number.to_bytes(4)))


def parse_networks(texts: tuple[str, ...]) -> tuple[tuple[Network, ...], tuple[Network, ...]]:
    """The IPv4 and the IPv6 networks among `texts`; other texts are left out."""
    return _by_family([network for network in map(parse_network, texts) if network is not None])


def _by_family(networks: list[Network]) -> tuple[tuple[Network, ...], tuple[Network, ...]]:
    ipv6 = tuple([network for network in networks if network.is_ipv6])
    return tuple(networks) if not ipv6 else tuple(network for network in networks if not network.is_ipv6), ipv6


@clearable_cache(4096)
def parse_addresses(text: str) -> Addresses | None:
    """Parse `MAC [IP…]` up to the first invalid IP address; None unless the text begins with a MAC address."""
    if usual := _MAC_AND_IPV4.fullmatch(text):
        return Addresses(usual[1], (_host(usual[2]),))
    parsed = parse_address_list(text)
    if parsed is None:
        return None
    return Addresses(numbers.format_mac(parsed.mac), *parse_networks(tuple([f"{ip}/{ip.length}" for ip in parsed.ips])))


def any_of(networks: tuple[Network, ...]) -> str:
    """Format addresses for a match: one address alone, or several as a set in braces."""
    addresses = ", ".join(network.address for network in networks)
    return addresses if len(networks) == 1 else f"{{{addresses}}}"


def link_local(mac: str) -> str:
    """The IPv6 link-local address of a MAC (RFC 4291, appendix A)."""
    return eui64("fe80::", mac)


def eui64(prefix: str, mac: str) -> str:
    """The address in `prefix` (64 bits) with the interface identifier of a MAC."""
    return str(IPv6Address(int(IPv6Address(prefix)) >> 64 << 64 | numbers.interface_id(int(mac.replace(":", ""), 16))))


def solicited_node(address: str) -> str:
    """The solicited-node multicast address of an IPv6 address."""
    return str(IPv6Address(ipv6_packet.solicited_node(int(IPv6Address(address)))))
