"""Infers the pending checksum and segmentation offloads of frames that come out of a tunnel.

Virtual links between hosts (veth, virtio) carry encapsulated frames with partial checksums and without segmenting them,
and a UDP socket does not report that. Such a frame is recognized by the pseudo-header's sum in its checksum field. If a
complete checksum happens to have that value, computing it again gives the same value, so a false positive is harmless.
"""

from __future__ import annotations

from struct import Struct

from pyovn.packet.checksum import pseudo_header
from pyovn.packet.flow import UDP
from pyovn.packet.offload import CHECKSUM_AT, TCP_V4, TCP_V6, UDP_SEGMENTS, Offload, network_at
from pyovn.packet.tcp import SYN

SAFE_MTU = 1280
"""The sender's TCP segment size is unknown, so segments are sized for IPv6's minimum MTU."""
MAX_OPTIONS = 256
"""The most bytes of IPv6 options that are examined. A segment thus always has room for data."""

_IPV6_OPTIONS = 0, 60
_IP_IN_IP = {4: b"\x08\x00", 41: b"\x86\xdd"}
_VXLAN = b"\x08\0\0\0"
_GENEVE_ETHERNET = b"\x65\x58"
_IPV4 = Struct(">BxH2xHxB2x8s").unpack_from
_IPV6 = Struct(">4xHBx32s").unpack_from


def left_open(frame: bytes, datagram_size: int = 0) -> Offload | None:
    """The pending offloads of a frame whose TCP or UDP checksum is partial (only the pseudo-header's sum), otherwise
    None. `datagram_size` is the UDP segment size that the socket reported.
    """
    l3, l4, end, protocol, addresses = _layout(frame)
    offset = CHECKSUM_AT.get(protocol)
    if protocol in _IP_IN_IP:
        return _open_within(bytes(12) + _IP_IN_IP[protocol] + frame[l4:end], end)
    if offset is None or not l4 + offset + 2 <= end <= len(frame) or any(frame[end:]):
        return None
    if not _is_open(frame, l4, end, protocol, addresses):
        return _open_within(_carried(frame[l4 + 8 : end]), end) if protocol == UDP else None
    if protocol == UDP:
        return Offload(l4, offset, UDP_SEGMENTS if datagram_size else 0, datagram_size)
    if end - l3 <= SAFE_MTU or end < len(frame) or frame[l4 + 13] & SYN:
        return Offload(l4, offset)
    return Offload(
        l4, offset, TCP_V4 if len(addresses) == 8 else TCP_V6, SAFE_MTU - (l4 - l3) - 4 * (frame[l4 + 12] >> 4)
    )


def _carried(payload: bytes) -> bytes:
    """The inner frame of a UDP payload that looks like VXLAN or Geneve, otherwise b""."""
    if payload[:4] == _VXLAN:
        return payload[8:]
    return payload[8 + 4 * payload[0] :] if payload[2:4] == _GENEVE_ETHERNET else b""


def _open_within(inner: bytes, end: int) -> Offload | None:
    """The pending checksum offload of `inner`, or None.

    `inner` is a frame that the sending VM encapsulated in its own tunnel; it ends at offset `end` of the outer frame.
    Linux has already segmented such frames.
    """
    _, l4, last, protocol, addresses = _layout(inner)
    offset = CHECKSUM_AT.get(protocol)
    if (
        offset is None
        or not l4 + offset + 2 <= last == len(inner)
        or not _is_open(inner, l4, last, protocol, addresses)
    ):
        return None
    return Offload(end - last + l4, offset)


def _is_open(frame: bytes, l4: int, end: int, protocol: int, addresses: bytes) -> bool:
    at = l4 + CHECKSUM_AT[protocol]
    return int.from_bytes(frame[at : at + 2]) == (
        pseudo_header(int.from_bytes(addresses), 0, protocol, end - l4) or 0xFFFF
    )


def is_one_packet(frame: bytes) -> bool:
    """Whether the length in the IP header covers the whole frame."""
    return _layout(frame)[2] == len(frame)


def _layout(frame: bytes) -> tuple[int, int, int, int, bytes]:
    """Return (IP header offset, transport header offset, end offset, protocol, addresses).

    All are zero for IPv4 fragments and non-IP frames.
    """
    l3 = network_at(frame)
    eth_type = frame[l3 - 2 : l3]
    if eth_type == b"\x08\x00" and len(frame) >= l3 + 20:
        first, total, fragment, protocol, addresses = _IPV4(frame, l3)
        if 0x45 <= first <= 0x4F and not fragment & 0x3FFF:
            return l3, l3 + 4 * (first & 0xF), l3 + total, protocol, addresses
    elif eth_type == b"\x86\xdd" and len(frame) >= l3 + 40:
        length, protocol, addresses = _IPV6(frame, l3)
        l4, protocol = _after_options(frame, l3 + 40, protocol)
        return l3, l4, l3 + 40 + length, protocol, addresses
    return 0, 0, 0, 0, b""


def _after_options(frame: bytes, at: int, protocol: int) -> tuple[int, int]:
    """Skip IPv6's hop-by-hop and destination options, up to `MAX_OPTIONS`. Returns the next offset and protocol."""
    limit = at + MAX_OPTIONS
    while protocol in _IPV6_OPTIONS and at + 8 <= len(frame):
        end = at + 8 + 8 * frame[at + 1]
        if end > limit:
            break
        protocol = frame[at]
        at = end
    return at, protocol
