"""The messages by which guests find each other's MAC addresses: ARP for IPv4, neighbor discovery for IPv6."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address
from typing import NamedTuple

from pyovn.lab.guest.packets import ICMP6, Address, Packet
from pyovn.packet import arp, icmp6
from pyovn.packet.icmp6 import Icmp6, Neighbor

HOPS = 255
"""The hop limit of ND messages. A message with a lower hop limit has passed a router and is ignored (RFC
4861, 11.2).
"""
NOBODY = IPv4Address(0)
UNSPECIFIED = IPv6Address("::")
ALL_NODES = IPv6Address("ff02::1")
ALL_ROUTERS = IPv6Address("ff02::2")
_SOLICITED = int(IPv6Address("ff02::1:ff00:0"))


class NeighborMessage(NamedTuple):
    """The content of an ARP or ND message."""

    address: Address
    """The IP address that `mac` belongs to."""
    mac: int
    asked: Address | None = None
    """The target address of a request; None in a reply."""
    answered: bool = False
    overrides: bool = True
    """Whether `mac` replaces the MAC address in an existing neighbor cache entry (ND's Override flag)."""
    router: bool = False


def group_mac(address: Address) -> int:
    """The MAC address of a multicast group (RFC 1112, 6.4; RFC 2464, 7)."""
    return (
        0x01005E000000 | int(address) & 0x7FFFFF if address.version == 4 else 0x333300000000 | int(address) & 0xFFFFFFFF
    )


def solicited_group(address: IPv6Address) -> IPv6Address:
    """The solicited-node multicast address of an address."""
    return IPv6Address(_SOLICITED | int(address) & 0xFFFFFF)


def arp_request(mac: int, own: Address, asked: Address) -> bytes:
    """The payload of an ARP request."""
    return arp.build(arp.Arp(arp.REQUEST, mac, int(own), 0, int(asked)))


def arp_reply(mac: int, own: Address, to: NeighborMessage) -> bytes:
    """The payload of the ARP reply to a request."""
    return arp.build(arp.Arp(arp.REPLY, mac, int(own), to.mac, int(to.address)))


def parse_arp(payload: bytes) -> NeighborMessage:
    """Parse an ARP message. Raises `Malformed` if it is invalid."""
    message = arp.parse(payload)
    asked = IPv4Address(message.tpa) if message.op == arp.REQUEST else None
    return NeighborMessage(IPv4Address(message.spa), message.sha, asked, answered=message.op == arp.REPLY)


def solicitation(mac: int, own: IPv6Address, asked: IPv6Address, *, at_once: bool = False) -> Packet:
    """A neighbor solicitation for `asked`.

    It goes to the solicited-node multicast address, or, with `at_once`, to `asked` itself.
    """
    body = icmp6.build_neighbor(Neighbor(int(asked), () if own == UNSPECIFIED else ((icmp6.SOURCE_LINK, _bytes(mac)),)))
    return message(own, asked if at_once else solicited_group(asked), Icmp6(icmp6.NEIGHBOR_SOLICIT, 0, 0, body))


def advertisement(mac: int, own: IPv6Address, asker: Address) -> Packet:
    """The neighbor advertisement for a solicitation; it goes to all nodes if the solicitation's source is
    unspecified.
    """
    body = icmp6.build_neighbor(Neighbor(int(own), ((icmp6.TARGET_LINK, _bytes(mac)),)))
    to, flags = (ALL_NODES, icmp6.OVERRIDE) if asker == UNSPECIFIED else (asker, icmp6.OVERRIDE | icmp6.SOLICITED)
    return message(own, to, Icmp6(icmp6.NEIGHBOR_ADVERT, 0, flags, body))


def parse_neighbor(packet: Packet, icmp: Icmp6) -> NeighborMessage | None:
    """Parse a neighbor solicitation or advertisement.

    Returns None for an advertisement without a MAC address. Raises `Malformed` if the message is invalid.
    """
    neighbor = icmp6.parse_neighbor(icmp.payload)
    target = IPv6Address(neighbor.target)
    wanted = icmp6.SOURCE_LINK if icmp.type == icmp6.NEIGHBOR_SOLICIT else icmp6.TARGET_LINK
    link = next((int.from_bytes(value[:6], "big") for kind, value in neighbor.options if kind == wanted), 0)
    if icmp.type == icmp6.NEIGHBOR_SOLICIT:
        return NeighborMessage(packet.src, link, target)
    if not link:
        return None
    answered = bool(icmp.rest & icmp6.SOLICITED)
    overrides = bool(icmp.rest & icmp6.OVERRIDE)
    return NeighborMessage(target, link, None, answered, overrides, bool(icmp.rest & icmp6.ROUTER))


def message(src: Address, dst: Address, icmp: Icmp6) -> Packet:
    """An IPv6 packet with an ICMPv6 message and the hop limit 255, as neighbor discovery requires."""
    return Packet(src, dst, ICMP6, icmp6.build(icmp, int(src), int(dst)), HOPS)


def _bytes(mac: int) -> bytes:
    return mac.to_bytes(6, "big")
