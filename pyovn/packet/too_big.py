"""Builds the ICMP errors "fragmentation needed" (RFC 1191) and "packet too big" (RFC 4443) as Linux's tunnels do.

A tunnel has no address in the overlay network, so the error's source address is the original packet's destination.
"""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address

from pyovn.packet import ethernet, icmp4, icmp6, ipv4, ipv6
from pyovn.packet.malformed import Malformed

_MIN_MTU_IPV4, _MIN_MTU_IPV6 = 576, 1280
"""The smallest MTU that is reported, which is also the maximum length of an error packet."""
_DONT_FRAGMENT = 0x4000
_FRAGMENTATION_NEEDED = 4
_ERRORS_IPV4 = (3, 4, 5, 11, 12)
_GROUP = 1 << 40
"""The bit of an Ethernet address that marks multicast."""


def too_big(frame: bytes, longest: int) -> bytes | None:
    """Build the ICMP error for a frame that is longer than `longest` bytes.

    Returns None if its sender must not get an error (RFC 1812, 4.3.2.7).
    """
    try:
        link = ethernet.parse(frame)
        answer = _ANSWERS.get(link.type)
        if answer is None or (link.src | link.dst) & _GROUP:
            return None
        error = answer(link.payload, longest - (len(frame) - len(link.payload)))
    except Malformed:
        return None
    return None if error is None else ethernet.build(link._replace(dst=link.src, src=link.dst, payload=error))


def _answer_ipv4(data: bytes, mtu: int) -> bytes | None:
    packet = ipv4.parse(data)
    is_error = packet.proto == ipv4.ICMP and int.from_bytes(packet.payload[:1]) in _ERRORS_IPV4
    if mtu < _MIN_MTU_IPV4 or packet.fragment != _DONT_FRAGMENT or is_error:
        return None
    if not all(_is_host(IPv4Address(end)) for end in (packet.src, packet.dst)):
        return None
    message = icmp4.build(icmp4.Icmp4(icmp4.UNREACHABLE, _FRAGMENTATION_NEEDED, mtu, data[: _MIN_MTU_IPV4 - 28]))
    return ipv4.build(ipv4.Ipv4(packet.dst, packet.src, ipv4.ICMP, message, fragment=_DONT_FRAGMENT))


def _answer_ipv6(data: bytes, mtu: int) -> bytes | None:
    packet = ipv6.parse(data)
    kind = int.from_bytes(packet.payload[:1])
    is_error = packet.proto == ipv6.ICMPV6 and (kind < icmp6.ECHO_REQUEST or kind == icmp6.REDIRECT)
    if mtu < _MIN_MTU_IPV6 or is_error or not all(_is_host(IPv6Address(end)) for end in (packet.src, packet.dst)):
        return None
    message = icmp6.build(icmp6.Icmp6(icmp6.TOO_BIG, 0, mtu, data[: _MIN_MTU_IPV6 - 48]), packet.dst, packet.src)
    return ipv6.build(ipv6.Ipv6(packet.dst, packet.src, ipv6.ICMPV6, message))


def _is_host(address: IPv4Address | IPv6Address) -> bool:
    is_broadcast = address == IPv4Address("255.255.255.255")
    return not (address.is_unspecified or address.is_loopback or address.is_multicast or is_broadcast)


_ANSWERS = {ethernet.TYPE_IPV4: _answer_ipv4, ethernet.TYPE_IPV6: _answer_ipv6}
