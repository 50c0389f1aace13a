"""Parses Ethernet and IP addresses and normalises them to the database's form."""

from __future__ import annotations

from ipaddress import (
    IPv4Address,
    IPv4Interface,
    IPv4Network,
    IPv6Address,
    IPv6Interface,
    IPv6Network,
    ip_address,
    ip_interface,
)

from pyovn.packet.address import parse_mac

TYPE_CHECKING = False
if TYPE_CHECKING:
    Address = IPv4Address | IPv6Address
    Interface = IPv4Interface | IPv6Interface


def is_mac(text: str) -> bool:
    """Whether this is an Ethernet address: six groups of one or two hexadecimal digits."""
    return parse_mac(text) is not None


def parse_address(text: str) -> Address | None:
    """An address without a prefix length, or None."""
    try:
        return None if "%" in text else ip_address(text)
    except ValueError:
        return None


def parse_interface(text: str) -> Interface | None:
    """An address with or without a prefix length (or a netmask), or None."""
    try:
        return None if "%" in text else ip_interface(text)
    except ValueError:
        return None


def normal_address(text: str) -> str | None:
    """An address in its canonical form, or None."""
    found = parse_address(text)
    return None if found is None else str(found)


def normal_prefix(text: str) -> str | None:
    """The canonical form of a prefix, without host bits, and without a length for a single address. None if the text is
    invalid.
    """
    found = parse_interface(text)
    if found is None:
        return None
    return prefix_text(found.network)


def prefix_text(network: IPv4Network | IPv6Network) -> str:
    """Format a prefix; a single address is written without a length."""
    return str(network.network_address) if network.prefixlen == network.max_prefixlen else str(network)


def is_version_4(text: str) -> bool:
    """Whether a valid address or prefix is IPv4."""
    return ":" not in text
