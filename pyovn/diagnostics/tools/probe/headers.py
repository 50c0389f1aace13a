"""Reads the headers of captured frames.

Unlike the parsers of `pyovn.packet`, it accepts first fragments and the packets in ICMP errors.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.packet.ethernet import TYPE_VLAN
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, UDP
from pyovn.packet.ipv6 import FRAGMENT

ARP = -1
"""The `protocol` of an ARP message."""
GENEVE_PORT = 6081
VXLAN_PORT = 4789


class Headers(NamedTuple):
    """An IP packet or ARP message. ICMPv6 has the protocol `ICMP`."""

    ipv6: bool
    protocol: int
    source: int
    destination: int
    body: bytes
    """The bytes after the IP header, or the whole ARP message."""
    size: int = 0
    """The length of the IP packet."""
    source_mac: int = 0
    destination_mac: int = 0
    vlan: int = 0
    hops: int = 64

    @property
    def header_bytes(self) -> int:
        """The length of an IP header without options."""
        return 40 if self.ipv6 else 20

    @property
    def source_port(self) -> int:
        return self.number(0)

    @property
    def destination_port(self) -> int:
        return self.number(2)

    @property
    def icmp_type(self) -> int:
        return self.number(0, 1)

    @property
    def icmp_code(self) -> int:
        return self.number(1, 1)

    @property
    def neighbor_target(self) -> int:
        """The address that a neighbor solicitation or advertisement is about."""
        return self.number(8, 16)

    @property
    def tcp_sequence(self) -> int:
        return self.number(4, 4)

    @property
    def tcp_acknowledgment(self) -> int:
        return self.number(8, 4)

    @property
    def tcp_header_bytes(self) -> int:
        return (self.number(12, 1) >> 4) * 4

    @property
    def tcp_flags(self) -> int:
        return self.number(13, 1)

    def number(self, offset: int, length: int = 2) -> int:
        """A field of the body; -1 if it is cut off."""
        field = self.body[offset : offset + length]
        return int.from_bytes(field) if len(field) == length else -1


def headers_of(frame: bytes) -> Headers | None:
    """None for other protocols, later fragments and damaged frames."""
    vlan = 0
    start = 12
    if int.from_bytes(frame[12:14]) == TYPE_VLAN:
        vlan = int.from_bytes(frame[14:16]) & 0xFFF
        start = 16
    kind = int.from_bytes(frame[start : start + 2])
    parse = {ETH_IPV4: _ipv4, ETH_IPV6: _ipv6, ETH_ARP: _arp}.get(kind)
    headers = parse(frame[start + 2 :]) if parse else None
    if headers is None:
        return None
    return headers._replace(
        source_mac=int.from_bytes(frame[6:12]), destination_mac=int.from_bytes(frame[:6]), vlan=vlan
    )


def _arp(data: bytes) -> Headers | None:
    if len(data) < 28:
        return None
    return Headers(False, ARP, int.from_bytes(data[14:18]), int.from_bytes(data[24:28]), data)


def _ipv4(data: bytes) -> Headers | None:
    if len(data) < 20 or int.from_bytes(data[6:8]) & 0x1FFF:
        return None
    start = (data[0] & 15) * 4
    size = int.from_bytes(data[2:4])
    ends = int.from_bytes(data[12:16]), int.from_bytes(data[16:20])
    return Headers(False, data[9], *ends, data[start:size], size, hops=data[8])


def _ipv6(data: bytes) -> Headers | None:
    if len(data) < 48:
        return None
    protocol = data[6]
    start = 40
    if protocol == FRAGMENT:
        if int.from_bytes(data[42:44]) & 0xFFF8:
            return None
        protocol = data[40]
        start = 48
    if protocol == ICMPV6:
        protocol = ICMP
    size = 40 + int.from_bytes(data[4:6])
    ends = int.from_bytes(data[8:24]), int.from_bytes(data[24:40])
    return Headers(True, protocol, *ends, data[start:size], size, hops=data[7])


def tunneled(outer: Headers) -> Headers | None:
    """The packet inside a Geneve or VXLAN datagram."""
    port = outer.destination_port
    if outer.protocol != UDP or port not in (GENEVE_PORT, VXLAN_PORT) or len(outer.body) < 16:
        return None
    options = (outer.body[8] & 0x3F) * 4 if port == GENEVE_PORT else 0
    return headers_of(outer.body[16 + options :])


def quoted(error: Headers) -> Headers | None:
    """The beginning of the packet that an ICMP error is about."""
    parse = _ipv6 if error.ipv6 else _ipv4
    return parse(error.body[8:])
