"""The headers by which an exact-match entry is found: those of plain TCP, UDP and ping packets.

All header fields are part of the key, because a megaflow may depend on any of them. Malformed packets, fragments, and
packets with IP options or extension headers get no entry.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from struct import Struct
from typing import NamedTuple

from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, TCP, UDP

_ECHOES = {ICMP: (8, 0), ICMPV6: (128, 129)}


class Headers(NamedTuple):
    """The header fields of one packet.

    `macs` holds destination and source; `addresses` and `ports` hold source and destination. For a ping, `ports` holds
    type, code and identifier. `vlan` is the tag's TCI, or None without a tag.
    """

    macs: bytes
    vlan: int | None
    eth_type: int
    tos: int
    ttl: int
    protocol: int
    addresses: bytes
    ports: bytes

    @property
    def tcp_at(self) -> int:
        """The offset of the TCP header in the frame; 0 for other protocols."""
        if self.protocol != TCP:
            return 0
        link_size = 14 if self.vlan is None else 18
        ip_size = 20 if self.eth_type == ETH_IPV4 else 40
        return link_size + ip_size


FIXED = frozenset(
    (
        slot.ETH_SRC,
        slot.ETH_DST,
        slot.ETH_TYPE,
        slot.VLAN_TCI,
        slot.NW_SRC,
        slot.NW_DST,
        slot.IPV6_SRC,
        slot.IPV6_DST,
        slot.NW_PROTO,
        slot.NW_TOS,
        slot.NW_TTL,
        slot.NW_FRAG,
        slot.TP_SRC,
        slot.TP_DST,
        slot.VLAN_TCI1,
        # These fields are 0 in such packets. A lookup can read them before it finds that the protocol does not match.
        slot.MPLS_LSE,
        slot.MPLS_LSE1,
        slot.MPLS_LSE2,
        slot.ARP_SHA,
        slot.ARP_THA,
        slot.ND_TARGET,
        slot.ND_RESERVED,
        slot.ND_OPTIONS_TYPE,
    )
)
"""The packet fields that `Headers` determines. A megaflow that depends on another header field does not apply to all
packets with these headers.
"""


def read_headers(frame: bytes) -> Headers | None:
    """Parse the headers of a frame with at most one VLAN tag.

    None if the frame is not eligible for the exact-match cache.
    """
    vlan = None
    at = 14
    if frame[12:14] == b"\x81\x00":
        vlan = int.from_bytes(frame[14:16], "big")
        at = 18
    eth_type = int.from_bytes(frame[at - 2 : at], "big")
    if eth_type == ETH_IPV4:
        return _ipv4(frame, at, vlan)
    if eth_type == ETH_IPV6:
        return _ipv6(frame, at, vlan)
    return None


def _ipv4(frame: bytes, at: int, vlan: int | None) -> Headers | None:
    if len(frame) < at + 28 or frame[at] != 0x45 or int.from_bytes(frame[at + 6 : at + 8], "big") & 0x3FFF:
        return None
    size = int.from_bytes(frame[at + 2 : at + 4], "big")
    protocol = frame[at + 9]
    ports = _ports(frame, at + 20, size - 20, protocol) if at + size <= len(frame) else None
    if ports is None or protocol == ICMPV6:
        return None
    return Headers(frame[:12], vlan, ETH_IPV4, frame[at + 1], frame[at + 8], protocol, frame[at + 12 : at + 20], ports)


def _ipv6(frame: bytes, at: int, vlan: int | None) -> Headers | None:
    if len(frame) < at + 48 or frame[at] >> 4 != 6:
        return None
    size = int.from_bytes(frame[at + 4 : at + 6], "big")
    protocol = frame[at + 6]
    ports = _ports(frame, at + 40, size, protocol) if at + 40 + size <= len(frame) else None
    if ports is None or protocol == ICMP:
        return None
    tos = int.from_bytes(frame[at : at + 2], "big") >> 4 & 0xFF
    return Headers(frame[:12], vlan, ETH_IPV6, tos, frame[at + 7], protocol, frame[at + 8 : at + 40], ports)


def _ports(frame: bytes, at: int, size: int, protocol: int) -> bytes | None:
    """The bytes of the L4 ports, or a ping's type, code and identifier.

    None if the transport header is incomplete or of another kind.
    """
    if size < 8:
        return None
    if protocol == UDP:
        return frame[at : at + 4]
    if protocol == TCP:
        good = size >= 20 and 20 <= (frame[at + 12] >> 4) * 4 <= size
        return frame[at : at + 4] if good else None
    if frame[at] in _ECHOES.get(protocol, ()) and not frame[at + 1]:
        return frame[at : at + 2] + frame[at + 4 : at + 6]
    return None


def exact_key(frame: bytes) -> bytes:
    """The key of a frame in the exact-match cache: two frames have the same key only if they have the same headers.

    The key ends with the addresses and ports, and is empty for frames that cannot be cached. Some checks are left to
    `read_headers`.
    """
    size = len(frame)
    if size < 42:
        return b""
    start, total, middle, ends = _READ_IPV4(frame)
    kind = start[12:15]
    if kind == b"\x08\x00\x45":
        protocol = middle[3]
        if total + 14 > size:
            return b""
        if protocol == TCP:
            if total < 40 or not 80 <= frame[46] & 0xF0 <= total - 20 << 2:
                return b""
        elif protocol != UDP or total < 28:
            return _unusual_key(frame)
        return start + middle + ends
    return _unusual_key(frame) if kind[:2] in _PLAIN else b""


_READ_IPV4: Callable[[bytes], tuple[bytes, int, bytes, bytes]] = Struct(">16sH2x4s2x12s").unpack_from
_PLAIN = (b"\x08\x00", b"\x86\xdd", b"\x81\x00")


def _unusual_key(frame: bytes) -> bytes:
    """Compute `exact_key` for pings, IPv6 and tagged frames, which is slower."""
    headers = read_headers(frame)
    if headers is None:
        return b""
    tag = b"" if headers.vlan is None else b"\x81\x00" + headers.vlan.to_bytes(2, "big")
    rest = bytes((headers.tos, headers.ttl, headers.protocol))
    return headers.macs + tag + headers.eth_type.to_bytes(2, "big") + rest + headers.addresses + headers.ports


@cache
def header_reader(network: int, is_ipv4: bool) -> Callable[[bytes], object]:
    """A function that returns all headers of a UDP frame, except for the checksums and IPv4's identification.

    `network` is the offset of the IP header.
    """
    return Struct(f"{network + 4}s2x4s2x14s" if is_ipv4 else f"{network + 46}s").unpack_from
