"""Checksum and segmentation offload (virtio 1.2, 5.1.6).

VMs on one host exchange frames of up to 64 KB with partial checksums, and ovs-vswitchd forwards such frames unchanged.
`whole_frames` completes the checksums and segments the payload when ordinary frames are needed, such as for a device
without offloads.
"""

from __future__ import annotations

from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from pyovn.packet.checksum import checksum, ones_sum, pseudo_header
from pyovn.packet.flow import ETH_MPLS, ETH_MPLS_MULTICAST, ETH_QINQ, ETH_VLAN, TCP, UDP
from pyovn.packet.sctp import crc32c

TCP_V4, TCP_V6, UDP_SEGMENTS = 1, 4, 5
"""The GSO types of the virtio-net header."""

_HEADER = Struct("=BBHHHH")
HEADER_SIZE = _HEADER.size
WHOLE = bytes(HEADER_SIZE)
"""The virtio-net header of a frame without offloads."""

MIN_PAYLOAD = 8
MAX_DATAGRAMS = 128

_NEEDS_CHECKSUM = 1
_ECN = 0x80
_GRE = 47
_GRE_CHECKSUM = 0x80
_FIN_PSH = 0x09
_CWR = 0x80
CHECKSUM_AT = {TCP: 16, UDP: 6}
_CRC_AT = 8
"""The offset of SCTP's checksum in its header. No other protocol uses this offset, so it identifies a pending CRC."""

_WORD = Struct(">H")
_TWO_WORDS = Struct(">HH")
_LONG = Struct(">I")


class Offload(NamedTuple):
    """The work still pending on a frame: compute the checksum from `start` on, and split the payload into segments of
    `size` bytes. Until then the checksum is partial: its field holds the sum of the pseudo-header, not complemented.
    """

    start: int
    """The offset of the transport header in the frame."""
    offset: int
    """The offset of the checksum in the transport header."""
    kind: int = 0
    """The GSO type, or 0 if the frame is not to be segmented."""
    size: int = 0


def read(header: bytes, frame: bytes) -> tuple[bytes, Offload | None]:
    """Interpret a frame's virtio-net header. Returns the frame and its offloads, or None if it has none."""
    offload, is_open = _parse_header(header)
    if offload is None or is_open:
        return frame, offload
    frame, start = _opened(frame, offload.kind)
    return frame, offload._replace(start=start)


@lru_cache(maxsize=4096)
def _parse_header(header: bytes) -> tuple[Offload | None, bool]:
    """The offloads in a virtio-net header, and whether the checksum is partial.

    Cached, because there are few distinct headers.
    """
    flags, kind, _, size, start, offset = _HEADER.unpack(header)
    kind = kind & ~_ECN
    is_open = bool(flags & _NEEDS_CHECKSUM)
    if not size or kind not in (TCP_V4, TCP_V6, UDP_SEGMENTS):
        return Offload(start, offset) if is_open else None, is_open
    return Offload(start, CHECKSUM_AT[UDP if kind == UDP_SEGMENTS else TCP], kind, size), is_open


@lru_cache(maxsize=4096)
def shortened(header: bytes, length: int) -> bytes:
    """Adjust a virtio-net header after `length` bytes of VLAN tag were removed from its frame."""
    *same, start, offset = _HEADER.unpack(header)
    return _HEADER.pack(*same, max(0, start - length), offset)


def write_header(frame: bytes, offload: Offload) -> bytes:
    """The virtio-net header that tells the kernel a frame's offloads."""
    return _written(offload, offload.kind in (TCP_V4, TCP_V6) and bool(frame[offload.start + 13] & _CWR))


@lru_cache(maxsize=4096)
def _written(offload: Offload, is_reduced: bool) -> bytes:
    """Build a virtio-net header. `is_reduced` means that the first segment has the TCP CWR flag."""
    start, offset, kind, size = offload
    return _HEADER.pack(_NEEDS_CHECKSUM, kind | _ECN * is_reduced, start + offset + 2, size, start, offset)


def is_of(offload: Offload, frame: bytes, protocol: int, l4: int) -> bool:
    """Whether `offload` applies to the frame's TCP or UDP header at offset `l4`, with a segmentation type that fits
    `protocol`.
    """
    if offload.start != l4 or offload.offset != CHECKSUM_AT.get(protocol) or l4 + offload.offset + 2 > len(frame):
        return False
    return not offload.kind or (offload.kind == UDP_SEGMENTS) == (protocol == UDP)


def is_cut_fine(frame: bytes, offload: Offload) -> bool:
    """Whether the segment size is unreasonably small: below 8 bytes for TCP (Linux's minimum since 5.2), or giving more
    than `MAX_DATAGRAMS` for UDP.
    """
    if offload.kind == UDP_SEGMENTS:
        return len(frame) - offload.start - 8 > MAX_DATAGRAMS * offload.size
    return offload.kind != 0 and offload.size < MIN_PAYLOAD


def longest(frame: bytes, offload: Offload) -> int:
    """The length of the longest frame after segmentation."""
    return min(len(frame), _payload_at(frame, offload) + offload.size) if offload.kind else len(frame)


def whole_frames(frame: bytes, offload: Offload, limit: int | None = None) -> list[bytes]:
    """Complete the checksum and segment the frame.

    Returns the frames to put on the wire; with `limit`, at most that many.
    """
    if (
        offload.kind
        and len(frame) > _payload_at(frame, offload) + offload.size
        and network_at(frame) + 20 <= offload.start
    ):
        outer = network_at(frame)
        inner = _inner_network_at(frame, outer, offload.start)
        segments = _segments(frame, offload, inner, limit)
        return (
            segments
            if inner == outer
            else [_with_outer_headers(each, outer, number) for number, each in enumerate(segments)]
        )
    return [completed(frame, offload)]


def _inner_network_at(frame: bytes, outer: int, l4: int) -> int:
    """The offset of the IP header that precedes offset `l4`.

    It differs from `outer` if the sending VM has encapsulated the packet in its own tunnel.
    """
    earliest = _transport_at(frame, outer)
    for at in range(l4 - 20, max(earliest, l4 - 60) - 1, -4):
        if frame[at] == 0x40 | (l4 - at) // 4 and _WORD.unpack_from(frame, at + 2)[0] == len(frame) - at:
            return at
    at = l4 - 40
    return (
        at
        if at >= earliest and frame[at] >> 4 == 6 and _WORD.unpack_from(frame, at + 4)[0] == len(frame) - l4
        else outer
    )


def _transport_at(frame: bytes, l3: int) -> int:
    return l3 + (40 if frame[l3] >> 4 == 6 else max(20, (frame[l3] & 0xF) * 4))


def _with_outer_headers(segment: bytes, l3: int, number: int) -> bytes:
    """Set lengths and checksums in the outer headers (IP, and UDP or GRE) of the segment with this number."""
    frame = bytearray(segment)
    l4 = _transport_at(segment, l3)
    length = len(frame) - l4
    if frame[l3] >> 4 == 6:
        protocol = frame[l3 + 6]
        addresses = frame[l3 + 8 : l4]
        _WORD.pack_into(frame, l3 + 4, length & 0xFFFF)
    else:
        protocol = frame[l3 + 9]
        addresses = frame[l3 + 12 : l3 + 20]
        _TWO_WORDS.pack_into(
            frame, l3 + 2, (len(frame) - l3) & 0xFFFF, (_WORD.unpack_from(frame, l3 + 4)[0] + number) & 0xFFFF
        )
        _WORD.pack_into(frame, l3 + 10, checksum(bytes(frame[l3 : l3 + 10] + frame[l3 + 12 : l4])))
    if protocol == UDP:
        _TWO_WORDS.pack_into(frame, l4 + 4, length & 0xFFFF, 0)
        if any(segment[l4 + 6 : l4 + 8]):
            _WORD.pack_into(
                frame,
                l4 + 6,
                checksum(bytes(frame[l4:]), pseudo_header(int.from_bytes(addresses), 0, UDP, length)) or 0xFFFF,
            )
    elif protocol == _GRE and frame[l4] & _GRE_CHECKSUM:
        _LONG.pack_into(frame, l4 + 4, checksum(segment[l4 : l4 + 4] + segment[l4 + 8 :]) << 16)
    return bytes(frame)


def _payload_at(frame: bytes, offload: Offload) -> int:
    """The offset of the payload to be segmented."""
    if offload.kind == UDP_SEGMENTS:
        return offload.start + 8
    return offload.start + max(20, (frame[offload.start + 12] >> 4) * 4 if len(frame) > offload.start + 12 else 0)


def _opened(frame: bytes, kind: int) -> tuple[bytes, int]:
    """Replace the checksum of a frame that a NIC coalesced (GRO) by a partial checksum, as a sender with offloads would
    leave it. Returns the frame and the offset of its transport header.
    """
    l3 = network_at(frame)
    is_ipv6 = frame[l3 : l3 + 1] >= b"\x60"
    l4 = l3 + (40 if is_ipv6 else (frame[l3] & 0xF) * 4 if len(frame) > l3 else 0)
    protocol = UDP if kind == UDP_SEGMENTS else TCP
    at = l4 + CHECKSUM_AT[protocol]
    addresses = frame[l3 + 8 : l3 + 40] if is_ipv6 else frame[l3 + 12 : l3 + 20]
    partial = pseudo_header(int.from_bytes(addresses, "big"), 0, protocol, len(frame) - l4) or 0xFFFF
    return frame[:at] + partial.to_bytes(2, "big") + frame[at + 2 :], l4


def completed(frame: bytes, offload: Offload) -> bytes:
    """Complete the checksum: the field already holds the pseudo-header's sum."""
    start, offset, _, _ = offload
    at = start + offset
    if at + (4 if offset == _CRC_AT else 2) > len(frame):
        return frame
    if offset == _CRC_AT:
        return frame[:at] + crc32c(frame[start:at] + bytes(4) + frame[at + 4 :]).to_bytes(4, "little") + frame[at + 4 :]
    return frame[:at] + (checksum(frame[start:]) or 0xFFFF).to_bytes(2, "big") + frame[at + 2 :]


def _segments(frame: bytes, offload: Offload, l3: int, limit: int | None) -> list[bytes]:
    """The segments of a long frame, each with `size` bytes of payload; `l3` is the offset of their IP header."""
    l4, offset, kind, size = offload
    payload_at = _payload_at(frame, offload)
    start = bytearray(frame[:payload_at])
    transport = payload_at - l4
    _WORD.pack_into(start, l4 + offset, 0)
    is_ipv4 = start[l3] >> 4 != 6
    if is_ipv4:
        _LONG.pack_into(start, l3 + 2, 0)
        _WORD.pack_into(start, l3 + 10, 0)
    # Sum the header bytes that all segments share only once; the loop below adds the fields that differ.
    network_sum = ones_sum(bytes(start[l3 : l3 + (start[l3] & 0xF) * 4]))
    addresses = int.from_bytes(start[l3 + 12 : l3 + 20] if is_ipv4 else start[l3 + 8 : l3 + 40], "big")
    pseudo_sum = pseudo_header(addresses, 0, UDP if kind == UDP_SEGMENTS else TCP, 0)
    identification = int.from_bytes(frame[l3 + 4 : l3 + 6], "big")
    (sequence,), flags = ((0,), 0) if kind == UDP_SEGMENTS else (_LONG.unpack_from(frame, l4 + 4), frame[l4 + 13])
    # Zero the fields that differ between segments, so that they are not part of the shared sum.
    if kind == UDP_SEGMENTS:
        _WORD.pack_into(start, l4 + 4, 0)
    else:
        start[l4 + 4 : l4 + 8] = bytes(4)
        start[l4 + 13] = 0
    common_sum = pseudo_sum + ones_sum(bytes(start[l4:]))
    segments = []
    for number, begin in enumerate(range(payload_at, len(frame), size)[:limit]):
        part = frame[begin : begin + size]
        length = transport + len(part)
        if is_ipv4:
            total = l4 - l3 + length
            counted = (identification + number) & 0xFFFF
            _TWO_WORDS.pack_into(start, l3 + 2, total, counted)
            _WORD.pack_into(start, l3 + 10, -(network_sum + total + counted) % 0xFFFF)
        else:
            _WORD.pack_into(start, l3 + 4, l4 - l3 - 40 + length)
        if kind == UDP_SEGMENTS:
            _WORD.pack_into(start, l4 + 4, own := length)
        else:
            _LONG.pack_into(start, l4 + 4, own := (sequence + begin - payload_at) & 0xFFFFFFFF)
            # Only the first segment has CWR, and only the last one FIN and PSH.
            start[l4 + 13] = flags & ~((_CWR if number else 0) | (_FIN_PSH if begin + size < len(frame) else 0))
            own += start[l4 + 13]
        _WORD.pack_into(start, l4 + offset, 0xFFFF - (common_sum + length + own + ones_sum(part)) % 0xFFFF)
        segments.append(b"".join((start, part)))
    return segments


def network_at(frame: bytes) -> int:
    """The offset of the IP header, after VLAN tags and MPLS labels."""
    at = 14
    eth_type = int.from_bytes(frame[12:14], "big")
    while eth_type in (ETH_VLAN, ETH_QINQ):
        at, eth_type = at + 4, int.from_bytes(frame[at + 2 : at + 4], "big")
    if eth_type in (ETH_MPLS, ETH_MPLS_MULTICAST):
        while len(frame) > at + 2 and not frame[at + 2] & 1:
            at += 4
        at += 4
    return at
