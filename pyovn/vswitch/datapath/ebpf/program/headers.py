"""Protocol headers as they are on the wire."""

from __future__ import annotations

from pyovn.ebpf.language import Struct, be16, be32, u8, u16
from pyovn.vswitch.datapath.ebpf.program.key import Address, Mac


class Ethernet(Struct):
    """An Ethernet header (IEEE 802.3)."""

    dst: Mac
    src: Mac
    type: be16


class Vlan(Struct):
    """The part of a VLAN tag after its Ethernet type (IEEE 802.1Q)."""

    tci: be16
    type: be16


class Snap(Struct):
    """LLC and SNAP (RFC 1042)."""

    first: be32
    rest: be16
    type: be16


class Number(Struct):
    """A 32-bit value, such as an MPLS label stack entry or an IPv4 address."""

    value: be32


class Arp(Struct):
    """An ARP packet for IPv4 over Ethernet (RFC 826)."""

    hardware: be16
    protocol: be16
    sizes: be16
    operation: be16
    sha: Mac
    spa_high: be16
    spa_low: be16
    tha: Mac
    tpa: be32


class Ipv4(Struct):
    """An IPv4 header without options (RFC 791)."""

    version: u8
    tos: u8
    length: be16
    identification: be16
    fragment: be16
    ttl: u8
    protocol: u8
    checksum: u16
    src: be32
    dst: be32


class Ipv6(Struct):
    """The fixed IPv6 header (RFC 8200)."""

    first: be32
    """Version, traffic class and flow label."""
    length: be16
    protocol: u8
    ttl: u8
    src: Address
    dst: Address


class Extension(Struct):
    """The start of an IPv6 extension header."""

    protocol: u8
    length: u8
    fragment: be16


class FragmentHeader(Struct):
    """The IPv6 fragment header (RFC 8200, 4.5)."""

    protocol: u8
    reserved: u8
    place: be16
    """The fragment offset, with the more-fragments flag in the lowest bit."""
    identification: be32


class Ports(Struct):
    """The source and destination ports that begin a TCP, UDP or SCTP header."""

    src: be16
    dst: be16


class Tcp(Struct):
    """A TCP header up to the window field (RFC 9293)."""

    ports: Ports
    sequence: be32
    acknowledgment: be32
    flags: be16
    """The flags, together with the header's length."""
    window: be16


class Udp(Struct):
    """A UDP header (RFC 768)."""

    ports: Ports
    length: be16
    checksum: u16


class Icmp(Struct):
    """An ICMP or ICMPv6 header (RFC 792, RFC 4443)."""

    type: u8
    code: u8
    checksum: u16
    rest: be32


class NdOption(Struct):
    """An option of neighbor discovery with a link-layer address (RFC 4861, 4.6.1)."""

    type: u8
    units: u8
    address: Mac


class Short(Struct):
    """A 16-bit word in network byte order, for checksum arithmetic."""

    value: u16
