"""Checksum and segmentation offload (virtio 1.2, 5.1.6).

VMs on one host exchange frames of up to 64 KB with partial checksums, and ovs-vswitchd forwards such frames unchanged.
`whole_frames` completes the checksums and segments the payload when ordinary frames are needed, such as for a device
without offloads.
"""

from __future__ import annotations

from functools import lru_cache
from struct import Struct
from typing import NamedTuple

from pyovn.packet import slot
from pyovn.packet.checksum import checksum, ones_sum, pseudo_header
from pyovn.packet.flow import ETH_MPLS, ETH_MPLS_MULTICAST, ETH_QINQ, ETH_VLAN, TCP, UDP, Layers, PacketFields
from pyovn.packet.sctp import crc32c
from pyovn.packet.tcp import ACK, RST, SYN

# The GSO types of the virtio-net header.
TCP_V4 = 1
TCP_V6 = 4
UDP_SEGMENTS = 5

_HEADER = Struct("=BBHHHH")
HEADER_SIZE = _HEADER.size
WHOLE = bytes(HEADER_SIZE)
"""The virtio-net header of a frame without offloads."""

MIN_PAYLOAD = 8
MAX_DATAGRAMS = 128
USUAL_SEGMENTS = 64
"""The long frames of ordinary traffic have at most this many segments."""
MAX_SEGMENTS = 2048
"""ovs-vswitchd cuts no frame into more segments. Linux's smallest usual ones, of 36 bytes, stay below that."""

_NEEDS_CHECKSUM = 1
_ECN = 0x80
_GRE = 47
_GRE_CHECKSUM = 0x80
_FIN_PSH = 0x09
_CWR = 0x80
UNREPEATED_FLAGS = _FIN_PSH | _CWR
"""The TCP flags of a long frame that only one of its segments gets."""
CHECKSUM_AT = {TCP: 16, UDP: 6}
CRC_AT = 8
"""The offset of SCTP's checksum in its header. No other protocol uses this offset, so it identifies a pending CRC."""

_WORD = Struct(">H")
_TWO_WORDS = Struct(">HH")
_LONG = Struct(">I")


class Offload(NamedTuple):
    """The checksum and segmentation that are still pending on a frame.

    The checksum must be computed from `start` on, and the payload split into segments of `size` bytes. Until then the
    checksum is partial: its field holds the sum of the pseudo-header, not complemented.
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
    offload, is_partial = _parse_header(header)
    if offload is None or is_partial:
        return frame, offload
    frame, start = _with_partial_checksum(frame, offload.kind)
    return frame, offload._replace(start=start)


@lru_cache(maxsize=4096)
def _parse_header(header: bytes) -> tuple[Offload | None, bool]:
    """The offloads in a virtio-net header, and whether the checksum is partial.

    Cached, because there are few distinct headers.
    """
    flags, kind, _, size, start, offset = _HEADER.unpack(header)
    kind &= ~_ECN
    is_partial = bool(flags & _NEEDS_CHECKSUM)
    if size and kind in (TCP_V4, TCP_V6, UDP_SEGMENTS):
        protocol = UDP if kind == UDP_SEGMENTS else TCP
        return Offload(start, CHECKSUM_AT[protocol], kind, size), is_partial
    if is_partial:
        return Offload(start, offset), True
    return None, False


@lru_cache(maxsize=4096)
def shortened(header: bytes, length: int) -> bytes:
    """Adjust a virtio-net header after `length` bytes of VLAN tag were removed from its frame."""
    *same, start, offset = _HEADER.unpack(header)
    return _HEADER.pack(*same, max(0, start - length), offset)


def write_header(frame: bytes, offload: Offload) -> bytes:
    """The virtio-net header that tells the kernel a frame's offloads."""
    has_cwr = offload.kind in (TCP_V4, TCP_V6) and bool(frame[offload.start + 13] & _CWR)
    return _build_header(offload, has_cwr)


@lru_cache(maxsize=4096)
def _build_header(offload: Offload, has_cwr: bool) -> bytes:
    """Build a virtio-net header. `has_cwr` means that the first segment has the TCP CWR flag."""
    start, offset, kind, size = offload
    if has_cwr:
        kind |= _ECN
    checksum_end = start + offset + 2
    return _HEADER.pack(_NEEDS_CHECKSUM, kind, checksum_end, size, start, offset)


def is_of(offload: Offload, frame: bytes, protocol: int, l4: int) -> bool:
    """Whether `offload` fits the frame's TCP or UDP header at offset `l4`, in its offsets and its GSO type."""
    if offload.start != l4 or offload.offset != CHECKSUM_AT.get(protocol):
        return False
    if l4 + offload.offset + 2 > len(frame):
        return False
    if not offload.kind:
        return True
    return (offload.kind == UDP_SEGMENTS) == (protocol == UDP)


def may_stay_pending(offload: Offload, frame: bytes, flow: PacketFields, layers: Layers) -> bool:
    """Whether a switch may judge a frame before its offloads are finished, because they do not change its fields.

    Segments have the right IP length even if their frame has not, and only the last one keeps FIN and PSH. So a long
    frame must have a whole transport header, and ordinary flags.
    """
    protocol = flow[slot.NW_PROTO]
    if flow[slot.NW_FRAG] or not is_of(offload, frame, protocol, layers.l4):
        return False
    if not offload.kind:
        return True
    if protocol == UDP:
        return layers.l4 + 8 <= layers.end
    return is_data_segment(flow[slot.TCP_FLAGS])


def is_data_segment(tcp_flags: int) -> bool:
    """Whether these are the flags of a segment that neither opens nor resets a connection."""
    return tcp_flags & (SYN | RST | ACK) == ACK


def is_cut_fine(frame: bytes, offload: Offload) -> bool:
    """Whether the segment size is unreasonably small.

    For TCP, that is below 8 bytes (Linux's minimum since 5.2). For UDP, it gives more than `MAX_DATAGRAMS`.
    """
    if offload.kind == UDP_SEGMENTS:
        return len(frame) - offload.start - 8 > MAX_DATAGRAMS * offload.size
    return offload.kind != 0 and offload.size < MIN_PAYLOAD


def longest(frame: bytes, offload: Offload) -> int:
    """The length of the longest frame after segmentation."""
    if not offload.kind:
        return len(frame)
    return min(len(frame), _payload_at(frame, offload) + offload.size)


def count_segments(frame: bytes, offload: Offload) -> int:
    """The number of frames that `whole_frames` makes."""
    if not offload.kind:
        return 1
    if network_at(frame) + 20 > offload.start:
        # No IP header fits before the transport header, so the frame cannot be segmented.
        return 1
    starts = range(_payload_at(frame, offload), len(frame), offload.size)
    return max(len(starts), 1)


def whole_frames(frame: bytes, offload: Offload, limit: int | None = None, *, first: int = 0) -> list[bytes]:
    """Complete the checksum and segment the frame.

    Returns the frames to put on the wire, from the one with the index `first` on; with `limit`, at most that many.
    """
    count = count_segments(frame, offload)
    if count == 1:
        return [] if first else [completed(frame, offload)]

    numbers = range(first, count)[:limit]
    outer = network_at(frame)
    inner = _inner_network_at(frame, outer, offload.start)
    segments = _segments(frame, offload, inner, numbers)
    if inner == outer:
        return segments
    return [_with_outer_headers(segment, outer, number) for number, segment in zip(numbers, segments)]


def _inner_network_at(frame: bytes, outer: int, l4: int) -> int:
    """The offset of the IP header that precedes offset `l4`.

    It differs from `outer` if the sending VM has encapsulated the packet in its own tunnel.
    """
    earliest = _transport_at(frame, outer)

    # Try each size of an IPv4 header. Its version, header length and total length must all fit.
    for at in range(l4 - 20, max(earliest, l4 - 60) - 1, -4):
        version_and_length = 0x40 | (l4 - at) // 4
        if frame[at] == version_and_length:
            (total_length,) = _WORD.unpack_from(frame, at + 2)
            if total_length == len(frame) - at:
                return at

    # Try an IPv6 header without extensions.
    at = l4 - 40
    if at >= earliest and frame[at] >> 4 == 6:
        (payload_length,) = _WORD.unpack_from(frame, at + 4)
        if payload_length == len(frame) - l4:
            return at
    return outer


def _transport_at(frame: bytes, l3: int) -> int:
    """The end of the IP header that starts at offset `l3`."""
    if frame[l3] >> 4 == 6:
        return l3 + 40
    return l3 + max(20, (frame[l3] & 0xF) * 4)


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
        total_length = len(frame) - l3
        (first_id,) = _WORD.unpack_from(frame, l3 + 4)
        _TWO_WORDS.pack_into(frame, l3 + 2, total_length & 0xFFFF, (first_id + number) & 0xFFFF)
        without_checksum = bytes(frame[l3 : l3 + 10] + frame[l3 + 12 : l4])
        _WORD.pack_into(frame, l3 + 10, checksum(without_checksum))

    if protocol == UDP:
        _TWO_WORDS.pack_into(frame, l4 + 4, length & 0xFFFF, 0)
        has_checksum = any(segment[l4 + 6 : l4 + 8])
        if has_checksum:
            pseudo_sum = pseudo_header(int.from_bytes(addresses), 0, UDP, length)
            udp_checksum = checksum(bytes(frame[l4:]), pseudo_sum) or 0xFFFF
            _WORD.pack_into(frame, l4 + 6, udp_checksum)
    elif protocol == _GRE and frame[l4] & _GRE_CHECKSUM:
        gre_checksum = checksum(segment[l4 : l4 + 4] + segment[l4 + 8 :])
        _TWO_WORDS.pack_into(frame, l4 + 4, gre_checksum, 0)
    return bytes(frame)


def _payload_at(frame: bytes, offload: Offload) -> int:
    """The offset of the payload to be segmented."""
    if offload.kind == UDP_SEGMENTS:
        return offload.start + 8
    if len(frame) <= offload.start + 12:
        return offload.start + 20
    header_size = (frame[offload.start + 12] >> 4) * 4
    return offload.start + max(20, header_size)


def _with_partial_checksum(frame: bytes, kind: int) -> tuple[bytes, int]:
    """Give a frame that a NIC coalesced (GRO) a partial checksum, as a sender with offloads would leave it.

    Returns the frame and the offset of its transport header.
    """
    l3 = network_at(frame)
    first_byte = frame[l3] if len(frame) > l3 else 0
    if first_byte >> 4 >= 6:
        l4 = l3 + 40
        addresses = frame[l3 + 8 : l3 + 40]
    else:
        l4 = l3 + (first_byte & 0xF) * 4
        addresses = frame[l3 + 12 : l3 + 20]

    protocol = UDP if kind == UDP_SEGMENTS else TCP
    at = l4 + CHECKSUM_AT[protocol]
    partial = pseudo_header(int.from_bytes(addresses, "big"), 0, protocol, len(frame) - l4) or 0xFFFF
    return frame[:at] + partial.to_bytes(2, "big") + frame[at + 2 :], l4


def completed(frame: bytes, offload: Offload) -> bytes:
    """Complete the checksum: the field already holds the pseudo-header's sum."""
    start, offset, _, _ = offload
    at = start + offset
    end = at + (4 if offset == CRC_AT else 2)
    if end > len(frame):
        return frame

    if offset == CRC_AT:
        with_zero_crc = frame[start:at] + bytes(4) + frame[end:]
        field = crc32c(with_zero_crc).to_bytes(4, "little")
    else:
        field = (checksum(frame[start:]) or 0xFFFF).to_bytes(2, "big")
    return frame[:at] + field + frame[end:]


def _segments(frame: bytes, offload: Offload, l3: int, numbers: range) -> list[bytes]:
    """Some segments of a long frame, each with `size` bytes of payload; `l3` is the offset of their IP header.

    One copy of the headers serves as the template for all segments. The bytes that they share are summed only once,
    and each segment adds its own fields and payload to these sums.
    """
    l4, offset, kind, size = offload
    payload_at = _payload_at(frame, offload)
    headers = bytearray(frame[:payload_at])
    is_ipv4 = headers[l3] >> 4 != 6
    is_udp = kind == UDP_SEGMENTS

    # Zero the fields that differ between segments, and sum the others.
    _WORD.pack_into(headers, l4 + offset, 0)
    if is_ipv4:
        _LONG.pack_into(headers, l3 + 2, 0)
        _WORD.pack_into(headers, l3 + 10, 0)
        addresses = headers[l3 + 12 : l3 + 20]
    else:
        addresses = headers[l3 + 8 : l3 + 40]
    ipv4_header_size = (headers[l3] & 0xF) * 4
    network_sum = ones_sum(bytes(headers[l3 : l3 + ipv4_header_size]))
    first_id = int.from_bytes(frame[l3 + 4 : l3 + 6], "big")

    first_sequence = all_flags = 0
    if is_udp:
        _WORD.pack_into(headers, l4 + 4, 0)
    else:
        (first_sequence,) = _LONG.unpack_from(frame, l4 + 4)
        all_flags = frame[l4 + 13]
        headers[l4 + 4 : l4 + 8] = bytes(4)
        headers[l4 + 13] = 0
    pseudo_sum = pseudo_header(int.from_bytes(addresses, "big"), 0, UDP if is_udp else TCP, 0)
    common_sum = pseudo_sum + ones_sum(bytes(headers[l4:]))

    segments = []
    l4_header_size = payload_at - l4
    for number in numbers:
        start = payload_at + number * size
        payload = frame[start : start + size]
        length = l4_header_size + len(payload)

        if is_ipv4:
            total_length = l4 - l3 + length
            identification = (first_id + number) & 0xFFFF
            _TWO_WORDS.pack_into(headers, l3 + 2, total_length, identification)
            _WORD.pack_into(headers, l3 + 10, -(network_sum + total_length + identification) % 0xFFFF)
        else:
            _WORD.pack_into(headers, l3 + 4, l4 - l3 - 40 + length)

        if is_udp:
            _WORD.pack_into(headers, l4 + 4, length)
            fields_sum = length
        else:
            sequence = (first_sequence + start - payload_at) & 0xFFFFFFFF
            # Only the first segment has CWR, and only the last one FIN and PSH.
            flags = all_flags
            if number:
                flags &= ~_CWR
            if start + size < len(frame):
                flags &= ~_FIN_PSH
            _LONG.pack_into(headers, l4 + 4, sequence)
            headers[l4 + 13] = flags
            fields_sum = sequence + flags

        transport_sum = common_sum + length + fields_sum + ones_sum(payload)
        _WORD.pack_into(headers, l4 + offset, 0xFFFF - transport_sum % 0xFFFF)
        segments.append(b"".join((headers, payload)))
    return segments


def network_at(frame: bytes) -> int:
    """The offset of the IP header, after VLAN tags and MPLS labels."""
    at = 14
    eth_type = int.from_bytes(frame[12:14], "big")
    while eth_type in (ETH_VLAN, ETH_QINQ):
        eth_type = int.from_bytes(frame[at + 2 : at + 4], "big")
        at += 4
    if eth_type in (ETH_MPLS, ETH_MPLS_MULTICAST):
        # Skip to the label with the bottom-of-stack bit, and then past it.
        while len(frame) > at + 2 and not frame[at + 2] & 1:
            at += 4
        at += 4
    return at
