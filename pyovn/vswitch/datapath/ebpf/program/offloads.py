"""Makes sure that a frame's pending offloads cannot change the headers in its flow key.

The sender of a frame chooses where its checksum is written, and how it is cut into segments. The kernel does both only
on output, after the flows have judged the key. A checksum in the place of a port would turn an allowed frame into a
forbidden one. So would segmentation, which repairs a wrong IP length, clears TCP flags, or makes IP fragments.

`struct __sk_buff` shows neither the place of the checksum nor the type of segmentation, and only programs under the GPL
may read the kernel's own structure. So this module learns both from the way in which helpers treat the frame.

The place of the checksum shows when the frame is truncated after the last byte that must not change. If the checksum
lies beyond that byte, older kernels refuse, and those since September 2026 give up the offload. Otherwise the checksum
stays open. Truncation loses the payload, so the program either restores it, or truncates a copy. Once it has seen the
kernel refuse, it needs neither.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Array, PerCpu, Struct, below, i64, separate, sizeof, u8, u16, view
from pyovn.packet.flow import ETH_ARP, ETH_IPV4, ETH_IPV6, ETH_RARP, ICMP, ICMPV6, IGMP, SCTP, TCP, UDP
from pyovn.packet.offload import CRC_AT, MIN_PAYLOAD, is_data_segment
from pyovn.vswitch.datapath.ebpf.program import encap
from pyovn.vswitch.datapath.ebpf.program.headers import Short
from pyovn.vswitch.datapath.ebpf.program.key import Packet
from pyovn.vswitch.datapath.ebpf.program.parse import l3_of
from pyovn.vswitch.datapath.ebpf.program.rewrite import checksum_at, fold, sum_of_pseudo_header
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS
from pyovn.vswitch.datapath.ebpf.program.skb import (
    AFTER_MAC,
    KEEP_GSO_SIZE,
    LOWER_LEVEL,
    MAX_SUMMED,
    OUTER_IPV4,
    OUTER_IPV6,
    QUERY_LEVEL,
    RAISE_LEVEL,
    Skb,
    csum_diff,
)

HARMLESS, UNUSUAL, INVALID = range(3)
"""The results of `check`. An unusual frame may be judged only after ovs-vswitchd has finished its offloads."""
_TUNNELED = 3
"""The result of truncating a frame that is marked as a tunnel packet, which the kernel always refuses."""

_EINVAL = 22
_ENOTSUPP = 524
_LABELS_SIZE = 12
"""The size of the MPLS labels in a key. No other frame without IP or ARP has fields after its Ethernet type."""
_LONGEST_HEADERS = 1024
"""The kernel also refuses to truncate a frame to a great length, which must not be taken for an answer."""
_EARLIEST_INNER_CHECKSUM = 64
"""The kernel lets no guest put the checksum of a tunnel packet before this offset."""
_SAVED_PARTS = 3
_LONGEST_SAVED = _SAVED_PARTS * MAX_SUMMED


class _Part(Struct):
    at: Annotated[list[u8], MAX_SUMMED]


class _Parts(Struct):
    at: Annotated[list[_Part], _SAVED_PARTS]


class _Shorts(Struct):
    at: Annotated[list[u16], _LONGEST_SAVED // 2]


class _Saved(Struct):
    """The transport header and the payload of a frame, with room to pad them."""

    at: Annotated[list[u8], _LONGEST_SAVED + 8]


class _Trial(Struct):
    """The request to truncate a copy of the current frame, and its result."""

    judged: i64
    """The number of leading bytes that must not change; 0 while no copy is on its way."""
    result: i64


class _Kernel(Struct):
    """How this kernel has answered the truncation of frames whose checksum is in a harmless place."""

    has_refused: i64
    has_truncated: i64
    """This overrides `has_refused`, because a guest can make any kernel refuse."""


_KERNEL = Array("kernel", _Kernel, 1)
_SAVED = PerCpu("saved_bytes", _Saved, 1)
_TRIAL = PerCpu("trial", _Trial, 1)


@separate
def check(skb: Skb, packet: Packet) -> int:
    """Classify the offloads of a frame that has just been parsed. An invalid frame may be damaged afterwards."""
    if skb.gso_size:
        return _check_segmentation(skb, packet)
    if not is_unfinished(skb):
        return HARMLESS
    if encap.has_outer_checksum(skb, packet):
        # The open checksum may be the tunnel's. The kernel forgets that one together with the tunnel headers.
        if not encap.decapsulate(skb, packet):
            return INVALID
        if not is_unfinished(skb):
            return HARMLESS
    return _check_checksum(skb, packet)


def is_unfinished(skb: Skb) -> bool:
    """Whether the frame still awaits checksum offload.

    Helpers show the kernel's three other states: verified, summed by the network card, and unknown. Only an unknown
    checksum can be marked as verified.
    """
    if skb.csum_level(QUERY_LEVEL) >= 0 or skb.csum_update(0) >= 0:
        return False
    skb.csum_level(RAISE_LEVEL)
    if skb.csum_level(QUERY_LEVEL) < 0:
        return True
    skb.csum_level(LOWER_LEVEL)
    return False


def _judged_bytes(packet: Packet) -> int:
    """The number of leading bytes from which the key was read. 0 if no ordinary sender offloads such a frame.

    A sender with a tunnel of its own has its checksum further on, in the inner packet.
    """
    layers = packet.layers
    eth_type = packet.wire.eth_type
    if eth_type in (ETH_ARP, ETH_RARP):
        return 0
    if eth_type not in (ETH_IPV4, ETH_IPV6):
        return l3_of(layers) + _LABELS_SIZE

    protocol = packet.wire.ends.protocol
    if not layers.l4 or packet.current.key.frag or protocol in (ICMP, IGMP, ICMPV6):
        return 0
    transport = l3_of(layers) + layers.l4
    if protocol not in (TCP, UDP, SCTP):
        return transport
    if not layers.payload:
        return 0
    return transport + (CRC_AT if protocol == SCTP else checksum_at(protocol))


def _check_segmentation(skb: Skb, packet: Packet) -> int:
    """Like `may_stay_pending` and `is_cut_fine` of `pyovn.packet.offload`.

    The kernel itself drops a long frame whose checksum is out of place, and one with too many UDP datagrams.
    """
    if not _judged_bytes(packet):
        return UNUSUAL
    protocol = packet.wire.ends.protocol
    if protocol == TCP:
        if skb.gso_size < MIN_PAYLOAD:
            return INVALID
        if not is_data_segment(packet.wire.tcp_flags):
            return UNUSUAL
    elif protocol == UDP and _becomes_fragments(skb):
        return UNUSUAL
    return HARMLESS


def _becomes_fragments(skb: Skb) -> bool:
    """Whether a long UDP frame will be cut into IP fragments (UFO), and not into datagrams.

    The kernel refuses to add room to such a frame before it notices that the request names both IP versions.
    """
    return skb.adjust_room(0, AFTER_MAC, KEEP_GSO_SIZE | OUTER_IPV4 | OUTER_IPV6) != -_EINVAL


def _check_checksum(skb: Skb, packet: Packet) -> int:
    """Check the place of an open checksum. Ordinary short frames need no copy, which would take twice as long."""
    judged = _judged_bytes(packet)
    if not judged or judged > _LONGEST_HEADERS:
        return UNUSUAL
    if _KERNEL[0].has_refused and not _KERNEL[0].has_truncated:
        result = _expect_refusal(skb, judged)
    elif _save_ordinary_payload(skb, packet):
        result = _truncate_and_restore(skb, packet, judged)
    else:
        result = _truncate_copy(skb, judged)
    if result != _TUNNELED:
        return result
    # If the frame still has our own tunnel headers, the mark is that of a switch on this machine.
    return HARMLESS if packet.layers.l2 or judged <= _EARLIEST_INNER_CHECKSUM else UNUSUAL


def _expect_refusal(skb: Skb, judged: int) -> int:
    """Truncate the frame itself, without a way to restore it. A wrong expectation costs one frame."""
    length = skb.length
    result = _truncate(skb, judged)
    return result if skb.length == length else INVALID


def _save_ordinary_payload(skb: Skb, packet: Packet) -> bool:
    """Save a short TCP segment or UDP datagram. Returns False unless its own checksum field looks open."""
    protocol = packet.wire.ends.protocol
    transport = l3_of(packet.layers) + packet.layers.l4
    size = skb.length - transport
    if protocol not in (TCP, UDP) or size > _LONGEST_SAVED:
        return False
    saved = _SAVED[0]
    if skb.load_bytes(transport, saved, below(size - 1, _LONGEST_SAVED) + 1):
        return False
    return view(saved, _Shorts).at[checksum_at(protocol) >> 1] == sum_of_pseudo_header(packet)


def _truncate_and_restore(skb: Skb, packet: Packet, judged: int) -> int:
    """Truncate the frame itself. If the kernel gives up the offload, restore the frame with a finished checksum."""
    length = skb.length
    result = _truncate(skb, judged)
    if result != HARMLESS or skb.length == length:
        return result

    transport = l3_of(packet.layers) + packet.layers.l4
    size = below(length - transport - 1, _LONGEST_SAVED) + 1
    saved = _SAVED[0]
    checksum = _sum_of(saved, size) ^ 0xFFFF
    # In UDP, zero would mean that there is no checksum.
    view(saved, _Shorts).at[checksum_at(packet.wire.ends.protocol) >> 1] = checksum if checksum else 0xFFFF
    if skb.change_tail(length, 0) or skb.store_bytes(transport, saved, size, 0):
        return INVALID
    return HARMLESS


def _sum_of(saved: _Saved, size: int) -> int:
    for padding in range(3):
        saved.at[size + padding] = 0
    total = 0
    for number in range(_SAVED_PARTS):
        left = size - number * MAX_SUMMED
        if left <= 0:
            break
        part_size = below(min(left, MAX_SUMMED) - 1, MAX_SUMMED) + 4 & ~3
        total += csum_diff(0, 0, view(saved, _Parts).at[number], part_size, 0)
    return fold(total)


def _truncate_copy(skb: Skb, judged: int) -> int:
    """Send a copy of the frame to the upcall TAP device, at whose egress the program runs `answer_trial` at once."""
    trial = _TRIAL[0]
    trial.judged = judged
    trial.result = UNUSUAL
    skb.clone_redirect(SETTINGS[0].upcall_tap, 0)
    trial.judged = 0
    return trial.result


def answer_trial(skb: Skb) -> bool:
    """Examine the copy of `_truncate_copy`. Returns False if this frame is not such a copy."""
    trial = _TRIAL[0]
    if not trial.judged:
        return False
    trial.result = _truncate(skb, trial.judged)
    return True


def _truncate(skb: Skb, judged: int) -> int:
    """Truncate the frame so that only a checksum within the judged bytes would remain whole, and classify it."""
    error = skb.change_tail(judged + sizeof(Short) - 1, 0)
    if error == -_ENOTSUPP:
        return _TUNNELED
    if error == -_EINVAL:
        # Write only once, because all CPUs read this for each frame.
        if not _KERNEL[0].has_refused:
            _KERNEL[0].has_refused = True
        return HARMLESS
    if error:
        return INVALID
    # Only a frame without an open checksum can be marked as verified. The mark also spares its receiver some work.
    skb.csum_level(RAISE_LEVEL)
    if skb.csum_level(QUERY_LEVEL) < 0:
        return INVALID
    if not _KERNEL[0].has_truncated:
        _KERNEL[0].has_truncated = True
    return HARMLESS
