"""Validates the transport header of a packet at the `ct` action: its checksum, UDP length and TCP flags."""

from __future__ import annotations

import re
from collections.abc import Callable
from struct import Struct

from pyovn.ebpf.language import as_dataclass
from pyovn.packet.checksum import ones_sum
from pyovn.packet.flow import ICMP, ICMPV6, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program import key, stages, tcp
from pyovn.vswitch.datapath.ebpf.program.stages import FIN, SYN
from pyovn.vswitch.datapath.ebpf.program.tcp import (
    HAS_OPTIONS,
    HEADER,
    MAX_SCALE,
    NUMBERS,
    SCALES,
    SELECTS,
    TIMESTAMPS,
    WITH_TIMESTAMPS,
)

Segment = key.Segment
new_segment = as_dataclass(Segment)
NO_SEGMENT = new_segment()
"""The placeholder segment for packets that are not TCP."""

CHECKSUM_AT = {TCP: 16, UDP: 6, ICMP: 2, ICMPV6: 2}
"""The offset of the checksum by protocol."""
_KINDS = tuple(map(stages.kind_of, range(256)))
_COUNTED = tuple(int(flags & (SYN | FIN) != 0) for flags in range(256))
"""For each value of the TCP flags, the sequence numbers that they consume: 1 with SYN or FIN, else 0."""
_TIMESTAMPS = (TIMESTAMPS,)
_read_first_options = Struct(f">{HEADER}xI").unpack_from
_SIZES = tuple(offset >> 4 << 2 for offset in range(256))
_match_usual_syn = re.compile(rb"\x02\x04..\x04\x02\x08\x0a.{8}\x01\x03\x03.", re.DOTALL).fullmatch
"""Matches the usual TCP options of a SYN from Linux: MSS, SACK permitted, timestamps and window scale."""
_USUAL_SYN = HAS_OPTIONS | SELECTS | SCALES
_read_header: Callable[[bytes, int], tuple[int, int, int, int, int]] = Struct(">4xIIBBH").unpack_from


def read_segment(segment: Segment, frame: bytes, l4: int, end: int) -> Segment | None:
    """Fill `segment` from a complete TCP header, and return it; None if the flags are invalid.

    `end` is the end offset of the IP packet.
    """
    sequence, acknowledgment, offset, flags, segment.window = _read_header(frame, l4)
    segment.flags = flags
    segment.sequence = sequence
    segment.acknowledgment = segment.highest = acknowledgment
    size = _SIZES[offset]
    length = end - l4 - size + _COUNTED[flags]
    segment.end = sequence + length & NUMBERS if length else sequence
    if size == HEADER:
        segment.options = 0
    elif size == WITH_TIMESTAMPS and _read_first_options(frame, l4) == _TIMESTAMPS:
        segment.options = HAS_OPTIONS
    elif _match_usual_syn(frame, l4 + HEADER, l4 + size):
        scale = frame[l4 + size - 1]
        segment.options = _USUAL_SYN | (scale if scale < MAX_SCALE else MAX_SCALE)
    else:
        _read_options(segment, frame[l4 : l4 + size], size)
    kind = segment.kind = _KINDS[flags]
    return segment if kind else None


def _read_options(segment: Segment, header: bytes, size: int) -> None:
    segment.options = HAS_OPTIONS
    at = HEADER
    while at < size:
        at = tcp.read_option(segment, header, at, size)


def is_intact(frame: bytes, addresses: slice, l4: int, end: int, protocol: int) -> bool:
    """Whether the L4 checksum, and for UDP the length, is correct.

    The packet must be unfragmented and have no pending offloads.
    """
    if protocol not in CHECKSUM_AT:
        return True
    at = l4 + CHECKSUM_AT[protocol]
    checksum = frame[at] << 8 | frame[at + 1]
    if protocol == UDP:
        if not 8 <= frame[l4 + 4] << 8 | frame[l4 + 5] <= end - l4:
            return False
        if not checksum:
            return True
    pseudo_header = 0 if protocol == ICMP else int.from_bytes(frame[addresses]) + protocol + end - l4
    # Also accept the sum of the pseudo-header alone, which a sender with checksum offload writes into the checksum
    # field.
    return (pseudo_header != 0 and not (pseudo_header - checksum) % 0xFFFF) or not (
        pseudo_header + ones_sum(frame[l4:end])
    ) % 0xFFFF


def addresses_at(l3: int, *, is_ipv4: bool) -> slice:
    """The slice of a frame that holds the source and destination IP addresses."""
    return slice(l3 + 12, l3 + 20) if is_ipv4 else slice(l3 + 8, l3 + 40)
