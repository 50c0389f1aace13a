"""GRO merges segments only if segmenting the merged frame gives back exactly the same frames."""

from __future__ import annotations

from random import Random
from struct import pack

import pytest

from pyovn.packet.checksum import pseudo_header
from pyovn.packet.gro import coalesce
from pyovn.packet.offload import TCP_V4, TCP_V6, Offload, whole_frames
from tests.vswitch.board import ipv4, ipv6

ACK = 0x10
PSH = 0x08
FIN = 0x01


def long_frame(is_ipv6: bool, payload: bytes, *, flags: int = ACK | PSH, size: int = 1000) -> list[bytes]:
    """Build a large TCP frame and return its segments."""
    body = pack(">HHIIBBHHH", 1000, 80, 0xFFFFF000, 7, 0x80, flags, 500, 0, 0) + b"\1\1\x08\x0a" + bytes(8) + payload
    frame = ipv6("fd00::1", "fd00::2", 6, body) if is_ipv6 else ipv4("10.0.0.1", "10.0.0.2", 6, body)
    at = 54 if is_ipv6 else 34
    frame = frame if is_ipv6 else frame[:20] + b"\x40\0" + frame[22:]
    addresses = int.from_bytes(frame[22:54] if is_ipv6 else frame[26:34], "big")
    partial = pseudo_header(addresses, 0, 6, len(body)).to_bytes(2, "big")
    frame = frame[: at + 16] + partial + frame[at + 18 :]
    return whole_frames(frame, Offload(at, 16, TCP_V6 if is_ipv6 else TCP_V4, size))


@pytest.mark.parametrize("is_ipv6", [False, True])
@pytest.mark.parametrize("flags", [ACK, ACK | PSH])
def test_segments_coalesce_into_the_original_frame(is_ipv6, flags):
    segments = long_frame(is_ipv6, Random(1).randbytes(10_500), flags=flags)
    ((frame, offload),) = coalesce(segments)
    assert offload is not None and len(segments) == 11
    assert whole_frames(frame, offload) == segments


@pytest.mark.parametrize("seed", range(100))
def test_resegmenting_coalesced_frames_gives_the_original_segments_in_order(seed):
    random = Random(seed)
    segments = []
    for _ in range(random.randrange(1, 4)):
        flags = random.choice((ACK, ACK | PSH, ACK | FIN))
        payload = random.randbytes(random.randrange(1, 5000))
        segments += long_frame(random.random() < 0.3, payload, flags=flags)
    for _ in range(random.randrange(4)):
        place = random.randrange(len(segments))
        damaged = bytearray(segments[place])
        damaged[random.randrange(len(damaged))] ^= 1 << random.randrange(8)
        segments[place] = bytes(damaged) if random.random() < 0.7 else segments[random.randrange(len(segments))]
    given = [
        whole
        for frame, offload in coalesce(segments)
        for whole in ([frame] if offload is None else whole_frames(frame, offload))
    ]
    assert given == segments
