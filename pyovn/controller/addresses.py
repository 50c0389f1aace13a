"""Converts the IP and MAC addresses in database rows from text to numbers."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.packet.address_list import parse_address_list, parse_host


def ip_number(text: str) -> tuple[int, int] | None:
    """Version and number of an IP address; None if it is invalid."""
    address = parse_host(text)
    return None if address is None else (address.version, address.number)


def first_mac(addresses: Sequence[str]) -> int | None:
    """The Ethernet address in the first of `addresses`, each of which has the form `MAC [IP…]`; None if there is no
    valid one.
    """
    parsed = parse_address_list(addresses[0]) if addresses else None
    return None if parsed is None else parsed.mac
