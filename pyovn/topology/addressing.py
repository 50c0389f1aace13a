"""Parses the addresses in topology files and in calls of the lab, and derives MAC addresses."""

from __future__ import annotations

import re
from collections.abc import Sequence
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from itertools import combinations

from pyovn.core.arguments import text_of
from pyovn.core.mistake import Mistake, Refused
from pyovn.packet.address import format_mac
from pyovn.packet.address_list import IpAddress

Address = IPv4Address | IPv6Address
Subnet = IPv4Network | IPv6Network

LOCAL = 0x0200 << 32
"""The first two bytes of locally administered MAC addresses."""


def parse_subnet(text: str, *, strict: bool = True) -> Subnet:
    """Parse a subnet. Raises `Mistake`, with an example of the expected form, if the text is invalid."""
    text = text_of(text, "a subnet")
    try:
        if "/" not in text:
            raise ValueError("it has no prefix length")
        return ip_network(text.replace("%", " "), strict=strict)
    except ValueError as error:
        raise Mistake(f'"{text}" is not a subnet such as 10.0.0.0/24: {error}') from None


def parse_address(text: str) -> Address:
    """Parse an IP address. Raises `Mistake`, with an example of the expected form, if the text is invalid."""
    text = text_of(text, "an address")
    try:
        return ip_address(text.replace("%", " "))
    except ValueError:
        raise Mistake(f'"{text}" is not an address such as 10.0.0.5') from None


def parse_interface(text: str) -> tuple[Address, Subnet]:
    """Parse the address of a machine with its prefix length. Raises `Mistake` unless a machine can have it."""
    if "/" not in text_of(text, "an address"):
        raise Mistake(f"{text} needs a prefix length, as in 172.24.4.1/24")
    subnet = parse_subnet(text, strict=False)
    address = parse_address(text.partition("/")[0])
    if address.is_multicast or address.is_loopback or address.is_unspecified:
        raise Mistake(f"no machine can have the address {address}; choose one such as 172.24.4.1/24")
    if address in (subnet[0], subnet[-1]) and subnet.num_addresses > 2:
        raise Mistake(f"{address} stands for all of {subnet}; choose an address from {subnet[1]} to {subnet[-2]}")
    return address, subnet


def parse_mac(text: str) -> str:
    """Parse and normalize a unicast MAC address.

    Raises `Mistake`, with an example of the expected form, if the text is invalid.
    """
    text = text_of(text, "a MAC address")
    if not re.fullmatch(r"[0-9a-f][02468ace](:[0-9a-f]{2}){5}", text.lower()):
        raise Mistake(f'"{text}" is not a unicast MAC address such as 02:00:00:00:00:05')
    return text.lower()


def mac_for(addresses: Sequence[Address], number: int = 0) -> str:
    """A locally administered MAC address that ends in the last four bytes of the first IP address, or in `number` if
    there is no IP address.
    """
    return format_mac(LOCAL | (int(addresses[0]) & 0xFFFFFFFF if addresses else 0xFF000000 | number))


def numbered(switch: str, subnets: Sequence[Subnet], number: int) -> tuple[Address, ...]:
    """The address with this number in each subnet of a switch."""
    for subnet in subnets:
        if subnet.num_addresses <= number + 1:
            raise Mistake(f"switch {switch}: {subnet} has no address left; choose a larger subnet")
    return tuple(subnet[number] for subnet in subnets)


def subnet_for_port(switch: str, subnets: Sequence[Subnet], address: Address) -> Subnet:
    """The subnet of a new port's address. Raises `Mistake` if no port of the switch can have that address."""
    containing = next((subnet for subnet in subnets if address in subnet), None)
    if containing is None:
        remedy = f"choose one in {' or '.join(map(str, subnets))}" if subnets else "give the switch a subnet"
        raise Mistake(f"{address} is not in a subnet of switch {switch}; {remedy}")
    if address in (containing.network_address, containing.broadcast_address) and containing.num_addresses > 2:
        raise Mistake(
            f"{address} stands for all of {containing}; choose an address from {containing[2]} to {containing[-2]}"
        )
    return containing


def check_apart(router: str, switches: Sequence[tuple[str, Sequence[Subnet]]]) -> None:
    """Raise `Mistake` if the subnets of two switches of a router overlap."""
    for (one, ours), (other, theirs) in combinations(switches, 2):
        if any(a.network_address in b or b.network_address in a for a in ours for b in theirs):
            raise Mistake(f"router {router} cannot tell {one} from {other}, whose subnets overlap; change one of them")


def conflict(address: Address | str, owner: str, other: str) -> Mistake:
    return Refused(f"{address} is needed by both {owner} and {other}; give one of them another address")


def address_of(ip: IpAddress) -> Address:
    return IPv4Address(ip.number) if ip.version == 4 else IPv6Address(ip.number)
