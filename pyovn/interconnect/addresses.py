"""The prefixes and next hops that availability zones exchange.

A prefix keeps its host bits, because availability zones compare prefixes as text.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.packet.address import format_ipv6, link_local
from pyovn.packet.address_list import IpAddress, parse_address_list, parse_prefix, parse_socket_address

LINK_LOCAL = {4: IpAddress(4, 0xA9FE << 16, 16), 6: IpAddress(6, 0xFE80 << 112, 10)}
"""The link-local prefix, by IP version."""


def is_link_local(prefix: IpAddress) -> bool:
    return LINK_LOCAL[prefix.version].holds(prefix)


def parse_prefixes(text: str) -> tuple[IpAddress, ...]:
    """Parse a comma-separated list of prefixes, skipping invalid entries."""
    return tuple(prefix for word in text.split(",") if (prefix := parse_prefix(word.strip())) is not None)


def is_next_hop(prefix: IpAddress) -> bool:
    """Whether an address can be a next hop for other availability zones: any but an IPv6 link-local one."""
    return prefix.version == 4 or prefix.number >> 64 != 0xFE80 << 48


class PortAddresses(NamedTuple):
    """A port's first IPv4 and first IPv6 address; "" for a family that the port lacks."""

    ipv4: str
    ipv6: str


def parse_port_addresses(text: str) -> PortAddresses | None:
    """Parse `MAC [IP[/LENGTH]…]`; None unless the text begins with a MAC address.

    The IPv6 address defaults to the link-local one.
    """
    if (parsed := parse_address_list(text)) is None:
        return None
    first = {ip.version: str(ip) for ip in reversed(parsed.ips)}
    return PortAddresses(first.get(4, ""), first.get(6, "") or format_ipv6(link_local(parsed.mac)))


def parse_vip(text: str) -> IpAddress | None:
    """The address of a VIP (`IP`, `IP:PORT` or `[IP]:PORT`) as a prefix."""
    parsed = parse_socket_address(text)
    return None if parsed is None else parsed.ip
