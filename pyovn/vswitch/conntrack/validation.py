"""Checks the transport header of a packet that meets `ct`: checksum, UDP's length and TCP's flags. A packet that fails is invalid."""

from __future__ import annotations

from collections.abc import Callable
from struct import Struct
from typing import TypeAlias

from pyovn.core.coverage import counter
from pyovn.ebpf.language import as_dataclass
from pyovn.kernel_datapath import key, stages, tcp
from pyovn.kernel_datapath.stages import FIN, SYN
from pyovn.kernel_datapath.tcp import HAS_OPTIONS, HEADER, NUMBERS, TIMESTAMPS, WITH_TIMESTAMPS
from pyovn.packet.checksum import ones_sum
from pyovn.packet.flow import ICMP, ICMPV6, TCP, UDP

BAD_CHECKSUM = counter("conntrack_bad_checksum")

Segment: TypeAlias = key.Segment
_make_segment = as_dataclass(Segment)
NO_SEGMENT = _make_segment()
"""For the other protocols."""

CHECKSUM_AT = {TCP: 16, UDP: 6, ICMP: 2, ICMPV6: 2}
"""The offset of the checksum by protocol."""
_KINDS = tuple(map(stages.kind_of, range(256)))
_COUNTED = tuple(int(flags & (SYN | FIN) != 0) for flags in range(256))
"""The sequence numbers that the flags take."""
_TIMESTAMPS = TIMESTAMPS.to_bytes(4)
_read_header: Callable[[bytes, int], tuple[int, int, int, int, int]] = Struct(">4xIIBBH").unpack_from


def read_segment(frame: bytes, l4: int, end: int) -> Segment:
    """From a complete TCP header; `end` is that of the IP packet. The segment's kind is `stages.INVALID` if its flags are."""
    sequence, acknowledgment, offset, flags, window = _read_header(frame, l4)
    size = offset >> 4 << 2
    after = sequence + (end - l4 - size + _COUNTED[flags]) & NUMBERS
    segment = _make_segment(
        _KINDS[flags], flags, window, sequence, after, acknowledgment, acknowledgment, HAS_OPTIONS if size > HEADER else 0
    )
    if size != WITH_TIMESTAMPS or not frame.startswith(_TIMESTAMPS, l4 + HEADER):
        header, at = frame[l4 : l4 + size], HEADER
        while at < size:
            at = tcp.read_option(segment, header, at, size)
    return segment


def is_intact(frame: bytes, addresses: slice, l4: int, end: int, protocol: int) -> bool:
    """Whether the checksum of a whole packet without offloads is right, and for UDP its length."""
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
    # A sender that leaves the checksum to a network card writes the sum of the pseudo-header in its place.
    if not (pseudo_header + ones_sum(frame[l4:end])) % 0xFFFF or (pseudo_header and not (pseudo_header - checksum) % 0xFFFF):
        return True
    BAD_CHECKSUM.count += 1
    return False


def addresses_at(l3: int, *, is_ipv4: bool) -> slice:
    """The place of both addresses in a frame."""
    return slice(l3 + 12, l3 + 20) if is_ipv4 else slice(l3 + 8, l3 + 40)
