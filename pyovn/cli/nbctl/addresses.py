"""Normalizes Ethernet and IP addresses to the database's form."""

from __future__ import annotations

from pyovn.core.caches import text_cache
from pyovn.packet.address import parse_mac
from pyovn.packet.address_list import parse_host, parse_prefix


def is_mac(text: str) -> bool:
    """Whether this is an Ethernet address: six groups of one or two hexadecimal digits."""
    return parse_mac(text) is not None


def normal_address(text: str) -> str | None:
    """An address in its canonical form, or None."""
    found = parse_host(text)
    return None if found is None else str(found)


@text_cache(4096)
def normal_prefix(text: str) -> str | None:
    """The canonical form of a prefix, without host bits, and without a length for a single address. None if the text is
    invalid.
    """
    found = parse_prefix(text)
    if found is None:
        return None
    return str(found) if found.length == found.bits else found.network.with_length


def is_on_any(address: str, networks: list[str]) -> bool:
    """Whether an address is on one of a router port's `networks`."""
    ip = parse_host(address)
    return ip is not None and any(network.holds(ip) for network in map(parse_prefix, networks) if network)


def is_version_4(text: str) -> bool:
    """Whether a valid address or prefix is IPv4."""
    return ":" not in text
