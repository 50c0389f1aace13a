"""Converts the IP and MAC addresses in database rows from text to numbers."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_address

from pyovn.packet.address_list import parse_address_list


def ip_number(text: str) -> tuple[int, int] | None:
    """Version and number of an IP address; None if it is invalid."""
    try:
        address = ip_address(text)
    except ValueError:
        return None
    return address.version, int(address)


def first_mac(addresses: Sequence[str]) -> int | None:
    """The Ethernet address in the first of `addresses`, each of which has the form `MAC [IP…]`; None if there is no
    valid one.
    """
    parsed = parse_address_list(addresses[0]) if addresses else None
    return None if parsed is None else parsed.mac
