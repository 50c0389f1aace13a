"""Makes objects of Python's `ipaddress` from the text in rows and command lines, for code that computes with subnets.

The syntax is that of `address_list.py`. Each function raises `ValueError` for an invalid text.
"""

from __future__ import annotations

from ipaddress import IPv4Address, IPv4Interface, IPv4Network, IPv6Address, IPv6Interface, IPv6Network

from pyovn.packet.address_list import parse_host, parse_prefix


def as_address(text: str) -> IPv4Address | IPv6Address:
    """A single address."""
    ip = parse_host(text)
    if ip is None:
        raise ValueError(f"{text!r} is not an IPv4 or IPv6 address")
    return IPv4Address(ip.number) if ip.version == 4 else IPv6Address(ip.number)


def as_interface(text: str) -> IPv4Interface | IPv6Interface:
    """An address with its network."""
    ip = parse_prefix(text)
    if ip is None:
        raise ValueError(f"{text!r} is not an IPv4 or IPv6 address or prefix")
    return IPv4Interface((ip.number, ip.length)) if ip.version == 4 else IPv6Interface((ip.number, ip.length))


def as_network(text: str, *, strict: bool = True) -> IPv4Network | IPv6Network:
    """The network of a prefix. Host bits are an error if `strict` is true, and are otherwise cleared."""
    interface = as_interface(text)
    if strict and interface.ip != interface.network.network_address:
        raise ValueError(f"{text} has host bits set")
    return interface.network
