"""Generic receive offload (GRO): merges consecutive segments of one TCP stream into one large frame.

Segmenting the large frame gives back the same segments. Segments with a wrong checksum are not merged, because the
large frame gets a new checksum, which would hide the error.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cache
from struct import Struct

from pyovn.packet.checksum import checksum, ones_sum, pseudo_header
from pyovn.packet.flow import TCP
from pyovn.packet.offload import TCP_V4, TCP_V6, Offload

MAX_PACKET_BYTES = 65_535
_DONT_FRAGMENT = 0x40
_ACK = 0x10
_PSH = 0x08
_CHECKSUM = 16


def coalesce(received: Iterable[bytes]) -> list[tuple[bytes, Offload | None]]:
    """Merge consecutive TCP segments, keeping the order of packets.

    Returns each frame with its offloads, which are None if it was not merged.
    """
    done: list[tuple[bytes, Offload | None]] = []
    frames = list(received)
    start = 0
    while start < len(frames):
        at, payload = _offsets(frames[start])
        count = _successive(frames[start:], at, payload) if at else 0
        done.append(_joined(frames[start : start + count], at, payload) if count > 1 else (frames[start], None))
        start += count or 1
    return done


def _offsets(frame: bytes) -> tuple[int, int]:
    """The offsets of the TCP header and of the payload, or (0, 0) if the frame cannot be merged."""
    if (
        len(frame) > 54
        and frame[12:15] == b"\x08\x00\x45"
        and frame[23] == TCP
        and frame[20] == _DONT_FRAGMENT
        and not frame[21]
    ):
        at = 34
    elif len(frame) > 74 and frame[12:14] == b"\x86\xdd" and frame[20] == TCP:
        at = 54
    else:
        return 0, 0
    payload = at + (frame[at + 12] >> 4) * 4
    return (at, payload) if at + 20 <= payload < len(frame) else (0, 0)


@cache
def _headers(at: int, payload: int) -> Struct:
    """Return a struct that splits a segment's headers into the fields that vary (length, sequence number, flags) and
    the byte ranges that must be equal in all merged segments.
    """
    return Struct(f">{'16sH2x4s2x12s' if at == 34 else '18sH2s36s'}I5sB2s2x{payload - at - 18}s")


def _successive(frames: list[bytes], at: int, payload: int) -> int:
    """Count the leading frames that are consecutive segments with valid checksums and no flags but ACK and PSH.

    A segment that has PSH, or is shorter than the first, ends the run.
    """
    read = _headers(at, payload).unpack_from
    full = len(frames[0])
    addresses, uncounted = (26, 14) if at == 34 else (22, 54)
    start, _, middle, ends, sequence, acknowledged, _, window, options = read(frames[0])
    count = 0
    for frame in frames[: (MAX_PACKET_BYTES - payload) // (full - payload)]:
        size = len(frame)
        if not payload < size <= full:
            break
        flags = _ACK | frame[at + 13] & _PSH
        if read(frame) != (start, size - uncounted, middle, ends, sequence, acknowledged, flags, window, options):
            break
        if (at == 34 and int.from_bytes(frame[14:34]) % 0xFFFF) or (
            ones_sum(frame[addresses:]) + TCP + size - at
        ) % 0xFFFF:
            break
        count += 1
        if flags != _ACK or size < full:
            break
        sequence = sequence + size - payload & 0xFFFFFFFF
    return count


def _joined(parts: list[bytes], at: int, payload: int) -> tuple[bytes, Offload | None]:
    """Merge segments into one frame with a partial checksum, as a sender with TCP segmentation offload would produce
    it.
    """
    head = bytearray(parts[0][:payload])
    is_ipv4 = at == 34
    length = sum(map(len, parts)) - (len(parts) - 1) * payload - at
    if is_ipv4:
        head[16:18] = (length + 20).to_bytes(2, "big")
        head[24:26] = bytes(2)
        head[24:26] = checksum(bytes(head[14:34])).to_bytes(2, "big")
    else:
        head[18:20] = length.to_bytes(2, "big")
    head[at + 13] = parts[-1][at + 13]
    addresses = int.from_bytes(head[26:34] if is_ipv4 else head[22:54], "big")
    head[at + _CHECKSUM : at + _CHECKSUM + 2] = (pseudo_header(addresses, 0, TCP, length) or 0xFFFF).to_bytes(2, "big")
    frame = b"".join((head, *[part[payload:] for part in parts]))
    return frame, Offload(at, _CHECKSUM, TCP_V4 if is_ipv4 else TCP_V6, len(parts[0]) - payload)
