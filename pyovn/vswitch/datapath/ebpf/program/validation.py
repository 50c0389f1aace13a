"""Checks the transport header of a packet before its first `ct`: checksum, UDP's length and TCP's flags. A packet that
fails is invalid.

As in Linux, a checksum is not verified if a network card has done so, or if the sender has left it to one.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import PerCpu, Struct, be32, below, separate, sizeof, u8, u16, view
from pyovn.packet.flow import ICMP, TCP, UDP
from pyovn.vswitch.datapath.ebpf.program import fragments, stages, tcp
from pyovn.vswitch.datapath.ebpf.program.counters import Reason, count
from pyovn.vswitch.datapath.ebpf.program.headers import Tcp, Udp
from pyovn.vswitch.datapath.ebpf.program.key import Packet, Segment
from pyovn.vswitch.datapath.ebpf.program.offloads import is_unfinished
from pyovn.vswitch.datapath.ebpf.program.parse import l3_of
from pyovn.vswitch.datapath.ebpf.program.rewrite import checksum_at, fold, sum_of_pseudo_header
from pyovn.vswitch.datapath.ebpf.program.skb import MAX_SUMMED, QUERY_LEVEL, Skb, csum_diff
from pyovn.vswitch.datapath.ebpf.program.stages import FIN, SYN

# Values of `Packet.validity`.
VALID = 1
_INVALID = 2

_CHUNK = MAX_SUMMED
_CHUNKS = 128


class _Bytes(Struct):
    at: Annotated[list[u8], _CHUNK + 8]


class _Shorts(Struct):
    at: Annotated[list[u16], tcp.LONGEST_HEADER // 2]


class _Start(Struct):
    """A TCP header with the first bytes of its options."""

    fixed: Tcp
    checksum_and_pointer: Annotated[list[u16], 2]
    options: be32


_SCRATCH = PerCpu("ct_bytes", _Bytes, 1)


@separate
def validate(skb: Skb, packet: Packet) -> None:
    """Set `validity`, and for TCP `segment`."""
    layers = packet.layers
    protocol = packet.wire.ends.protocol
    packet.validity = VALID
    if not layers.payload or not checksum_at(protocol):
        return
    header = _SCRATCH[0]
    size = layers.payload - layers.l4
    skb.load_bytes(l3_of(layers) + layers.l4, header, below(size - 1, tcp.LONGEST_HEADER) + 1)
    checksum = view(header, _Shorts).at[checksum_at(protocol) >> 1]
    if protocol == TCP:
        _read_segment(packet.segment, header, size, layers.end - layers.payload)
        if packet.segment.kind == stages.INVALID:
            packet.validity = _INVALID
    # Skip the checksum of a fragment, which covers the whole datagram, and of a GSO buffer, which has none yet.
    if packet.current.key.frag or skb.gso_size:
        return
    if protocol == UDP:
        length = view(header, Udp).length
        if length < sizeof(Udp) or length > layers.end - layers.l4:
            packet.validity = _INVALID
        if not checksum:
            return
    if not _has_right_checksum(skb, packet, checksum):
        count(Reason.CONNTRACK_BAD_CHECKSUM)
        packet.validity = _INVALID


def _read_segment(segment: Segment, header: _Bytes, size: int, payload: int) -> None:
    fixed = view(header, Tcp)
    flags = fixed.flags & 0xFF
    segment.kind = stages.kind_of(flags)
    segment.flags = flags
    segment.window = fixed.window
    segment.sequence = fixed.sequence
    segment.end = fixed.sequence + payload + (flags & (SYN | FIN) != 0)
    segment.acknowledgment = fixed.acknowledgment
    segment.highest = segment.acknowledgment
    segment.options = tcp.HAS_OPTIONS if size > tcp.HEADER else 0
    if size != tcp.WITH_TIMESTAMPS or view(header, _Start).options != tcp.TIMESTAMPS:
        _read_options(segment, header, size)


def _read_options(segment: Segment, header: _Bytes, size: int) -> None:
    at = tcp.HEADER
    for _ in range(tcp.LONGEST_HEADER - tcp.HEADER):
        if at >= size:
            break
        at = _read_option(segment, header, at, size)


@separate
def _read_option(segment: Segment, header: _Bytes, at: int, size: int) -> int:
    return tcp.read_option(segment, header.at, at, size)


def _has_right_checksum(skb: Skb, packet: Packet, checksum: int) -> bool:
    ends = packet.wire.ends
    total = 0
    if ends.protocol != ICMP:
        total = sum_of_pseudo_header(packet)
        # Accept the sum of the pseudo-header alone, which a sender with checksum offload writes into the checksum
        # field.
        if total == checksum:
            return True
    # Trust a checksum that the network card has verified. In a tunnel packet, the first verified checksum is the outer
    # one, so require two.
    if not packet.current.mru and skb.csum_level(QUERY_LEVEL) >= (packet.layers.l2 != 0):
        return True
    # The open checksum of an unfinished frame may be another one, such as that inside a VM's own tunnel.
    return _is_sum_right(skb, packet, total) or is_unfinished(skb)


@separate
def _is_sum_right(skb: Skb, packet: Packet, total: int) -> bool:
    """Whether the L4 checksum is right. The end of a reassembled packet is read from its reassembly buffer."""
    layers = packet.layers
    start = l3_of(layers) + layers.l4
    total += _sum_of_frame(skb, start, l3_of(layers) + layers.end - layers.rest)
    if layers.rest:
        total += _sum_of_slot(packet.datagram, fragments.HEAD, fragments.HEAD + layers.rest)
    return fold(total) == 0xFFFF


@separate
def _sum_of_frame(skb: Skb, start: int, end: int) -> int:
    total = 0
    for chunk in range(_CHUNKS):
        if start + chunk * _CHUNK >= end:
            break
        total += _sum_of_chunk(skb, start + chunk * _CHUNK, end)
    return total


@separate
def _sum_of_chunk(skb: Skb, at: int, end: int) -> int:
    scratch = _SCRATCH[0]
    size = below(min(end - at, _CHUNK) - 1, _CHUNK) + 1
    skb.load_bytes(at, scratch, size)
    for padding in range(3):
        scratch.at[size + padding] = 0
    return csum_diff(0, 0, scratch, size + 3 & ~3, 0)


@separate
def _sum_of_slot(number: int, start: int, end: int) -> int:
    total = 0
    for chunk in range(_CHUNKS):
        if start + chunk * _CHUNK >= end:
            break
        total += _sum_of_stored_chunk(number, start + chunk * _CHUNK, end)
    return total


@separate
def _sum_of_stored_chunk(number: int, at: int, end: int) -> int:
    stored = view(fragments.unit_at(number, at), _Bytes)
    size = below(min(end - at, _CHUNK) - 1, _CHUNK) + 1
    if size & 3:
        for padding in range(3):
            stored.at[size + padding] = 0
    return csum_diff(0, 0, stored, size + 3 & ~3, 0)
