"""Applies the same header changes to all packets of a connection.

Checksums are updated by precomputed differences, so a wrong checksum stays wrong (RFC 1624).
"""

from __future__ import annotations

from dataclasses import dataclass
from struct import Struct

from pyovn.packet.flow import ETH_IPV4, ICMP, ICMPV6, UDP
from pyovn.vswitch.conntrack.prediction import TcpLayout, tcp_layout
from pyovn.vswitch.conntrack.validation import CHECKSUM_AT, addresses_at
from pyovn.vswitch.datapath.python.headers import Headers


@dataclass(slots=True)
class Rewriting:
    """The precomputed changes that turn a received frame into the frame to send."""

    skip: int
    """The number of bytes that `link` replaces."""
    link: bytes
    """The new MAC addresses, tag and Ethernet type."""
    network: int
    """The new offset of the IP header."""
    offloaded: tuple[int, int]
    """The values of `Offload.start` and `Offload.offset` that point at the L4 checksum of a received frame."""
    is_ipv4: bool
    tos: int
    ttl: int
    header_change: int
    """The change of the IPv4 header's sum."""
    endpoints: bytes
    """The new IP addresses, followed by the ports if those change; empty if neither changes."""
    checksum_at: int
    address_change: int
    """The change of the pseudo-header's sum."""
    port_change: int
    identifier: bytes
    """The new identifier of a ping, if it changes."""
    protocol: int
    tcp_at: int
    """The offset of the TCP header in a received frame; 0 for other protocols."""
    addresses: slice
    """The position of the addresses in a received frame."""
    layout: TcpLayout


def compare(before: Headers, after: Headers) -> Rewriting:
    """The change from headers `before` to headers `after`, of the same family and protocol."""
    is_ipv4 = before.eth_type == ETH_IPV4
    protocol = before.protocol
    tag = b"" if after.vlan is None else b"\x81\x00" + after.vlan.to_bytes(2, "big")
    link = after.macs + tag + after.eth_type.to_bytes(2, "big")
    is_ping = protocol in (ICMP, ICMPV6)
    moved = before.addresses != after.addresses or before.ports != after.ports
    addresses = _halves(after.addresses) - _halves(before.addresses)
    ports = _halves(after.ports) - _halves(before.ports)
    skip = 14 if before.vlan is None else 18
    header = 20 if is_ipv4 else 40
    endpoints = after.addresses if moved else b""
    if not is_ping and before.ports != after.ports:
        endpoints += after.ports
    return Rewriting(
        skip,
        link,
        len(link),
        (skip + header, CHECKSUM_AT[protocol]),
        is_ipv4,
        after.tos,
        after.ttl,
        addresses + (after.tos - before.tos) + ((after.ttl - before.ttl) << 8) if is_ipv4 else 0,
        endpoints,
        len(link) + header + CHECKSUM_AT[protocol],
        0 if protocol == ICMP else addresses,
        ports,
        after.ports[2:] if is_ping and before.ports != after.ports else b"",
        protocol,
        before.tcp_at,
        addresses_at(skip, is_ipv4=is_ipv4),
        tcp_layout(skip, is_ipv4),
    )


def _halves(both: bytes) -> int:
    """The sum of the two halves of a byte string, each read as a big-endian number."""
    middle = len(both) // 2
    return int.from_bytes(both[:middle], "big") + int.from_bytes(both[middle:], "big")


SHORT = 2048
"""Up to this frame length, an extra copy of the frame is faster than joining its headers with a view of its payload."""
_READ_IPV4, _WRITE_IPV4 = Struct(">2x6sxBH").unpack_from, Struct(">BB6sBBH").pack
"""Read and write an IPv4 header up to its addresses."""


def apply(how: Rewriting, frame: bytes, is_open: bool) -> bytes:
    """Return the rewritten frame.

    `is_open` means that its checksum awaits offload, and so holds only the pseudo-header's sum.
    """
    if how.is_ipv4 and not how.endpoints:
        same, protocol, total = _READ_IPV4(frame, how.skip)
        total = (total - how.header_change) % 0xFFFF if how.header_change else total
        head = how.link + _WRITE_IPV4(0x45, how.tos, same, how.ttl, protocol, total)
        return (
            head + frame[how.skip + 12 :]
            if len(frame) <= SHORT
            else b"".join((head, memoryview(frame)[how.skip + 12 :]))
        )
    out = bytearray(how.link + frame[how.skip : SHORT])
    at = how.network
    if how.is_ipv4:
        out[at + 1] = how.tos
        out[at + 8] = how.ttl
        if how.header_change:
            _adjust(out, at + 10, how.header_change)
        at += 12
    else:
        out[at], out[at + 1] = 0x60 | how.tos >> 4, (how.tos & 0xF) << 4 | out[at + 1] & 0xF
        out[at + 7] = how.ttl
        at += 8
    if how.endpoints:
        out[at : at + len(how.endpoints)] = how.endpoints
        if how.identifier:
            out[how.checksum_at + 2 : how.checksum_at + 4] = how.identifier
        _fix_transport(out, how, is_open)
    return b"".join((out, memoryview(frame)[SHORT:])) if len(frame) > SHORT else bytes(out)


def _fix_transport(out: bytearray, how: Rewriting, is_open: bool) -> None:
    at = how.checksum_at
    if is_open:
        total = (out[at] << 8 | out[at + 1]) + how.address_change
        out[at : at + 2] = (total % 0xFFFF or 0xFFFF).to_bytes(2, "big")
        return
    change = how.address_change + how.port_change
    is_optional = how.protocol == UDP
    if change and not (is_optional and not out[at] and not out[at + 1]):
        _adjust(out, at, change)
        if is_optional and not out[at] and not out[at + 1]:
            out[at : at + 2] = b"\xff\xff"


def _adjust(out: bytearray, at: int, change: int) -> None:
    """Update the checksum at offset `at` for data whose sum has changed by `change`."""
    total = ((out[at] << 8 | out[at + 1]) - change) % 0xFFFF
    out[at] = total >> 8
    out[at + 1] = total & 0xFF
