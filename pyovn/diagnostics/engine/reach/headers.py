"""All IP packets that a sender can produce, with one dimension for each field that a flow can test.

As in `space.py`, a narrow dimension holds a bit set. So `1 << TCP` is the set with only TCP, `ONLY_ZERO` the set with
only the value 0, and -1 the set of all values. Addresses, VLAN tags and flow labels are `RangeSet`s.

ICMP type and code use the dimensions of the L4 ports. Two further dimensions cover behavior that differs between Open
vSwitch datapaths or depends on bytes that no flow sees: whether conntrack reassembles fragments, and whether it
considers a packet valid. A packet is certain to arrive only if it arrives in both cases.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pyovn.diagnostics.engine.reach.connections import ANSWERS
from pyovn.diagnostics.engine.reach.origins import BitSource, Tabulated, WideSource
from pyovn.diagnostics.engine.reach.space import (
    LAST,
    PORT,
    PROTOCOL,
    SENDER,
    SOURCE_PORT,
    TARGET,
    Box,
    divide,
    intersect,
    numbers,
)
from pyovn.diagnostics.engine.reach.values import Bits, bits_of
from pyovn.diagnostics.model.network.prefixes import ANY_ADDRESS
from pyovn.diagnostics.model.network.ranges import exactly, matching
from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, ICMP, ICMPV6, SCTP, TCP, UDP

ETH_SRC, ETH_DST, VLAN, IP_SRC, IP_DST, LABEL, TOS, TTL, TCP_FLAGS, FRAGMENT, VALIDITY = range(PORT + 1, PORT + 12)
DIMENSIONS = VALIDITY + 1

FIRST, LATER, REASSEMBLES = slot.FRAG_ANY, slot.FRAG_ANY | slot.FRAG_LATER, 4
"""Elements of `FRAGMENT`. `REASSEMBLES` is added for a datapath whose conntrack reassembles, as Linux's does."""
_FRAGMENTS = (0, FIRST, LATER, FIRST | REASSEMBLES, LATER | REASSEMBLES)
AS_SENT = bits_of(Tabulated(FRAGMENT, 2, {each: each & ~REASSEMBLES for each in _FRAGMENTS}))
AS_TRACKED = bits_of(Tabulated(FRAGMENT, 2, {each: 0 if each & REASSEMBLES else each for each in _FRAGMENTS}))
"""The value of `ip.frag` on the wire (`AS_SENT`), and after conntrack (`AS_TRACKED`)."""
VALID, INVALID = 1, 2
"""The one-element sets of the `VALIDITY` dimension."""

SYN = 0x02
USUAL_TTL = 64
ONLY_ZERO = 1
ALL_VALUES = -1
_UNPRIVILEGED_PORTS = numbers([(1024, LAST)])
BYTES = numbers([(0, 255)])
_OPENING = BitSource(TCP_FLAGS, 12).having(SYN, 0x3F)
"""The TCP flags of a first segment: SYN without FIN, RST, PSH, ACK or URG."""
ND_AND_MLD_TYPES = numbers([(130, 136), (143, 143)])
"""The ICMPv6 types of neighbor discovery and MLD. Like ARP, they bypass all ACLs and do not count as traffic."""
_EXTENSIONS = sum(1 << number for number in (0, 43, 44, 51, 60))
"""The protocol numbers of IPv6 extension headers. Flows match on the protocol that follows them, so they never see
these numbers.
"""

ANY_MAC = matching(0, 0, 48)
UNICAST = matching(0, 1 << 40, 48)
"""The MAC addresses without the group bit, which is the lowest bit of the first byte."""
_ZERO = exactly([0])
_TAGS = _ZERO | matching(slot.VLAN_PRESENT, slot.VLAN_PRESENT, 16)

SOURCE = {False: bits_of(WideSource(IP_SRC, 32)), True: bits_of(WideSource(IP_SRC, 128))}
DESTINATION = {False: bits_of(WideSource(IP_DST, 32)), True: bits_of(WideSource(IP_DST, 128))}
"""The symbolic IP addresses as they were sent, by whether they are IPv6."""
_CHOSEN = {
    slot.ETH_SRC: WideSource(ETH_SRC, 48), slot.ETH_DST: WideSource(ETH_DST, 48), slot.VLAN_TCI: WideSource(VLAN, 16),
    slot.IPV6_LABEL: WideSource(LABEL, 20), slot.NW_PROTO: BitSource(PROTOCOL, 8), slot.NW_TOS: BitSource(TOS, 8),
    slot.NW_TTL: BitSource(TTL, 8), slot.TP_SRC: BitSource(SOURCE_PORT, 16), slot.TP_DST: BitSource(PORT, 16),
    slot.TCP_FLAGS: BitSource(TCP_FLAGS, 12),
}  # fmt: skip
REWRITTEN = {
    ipv6: {
        slot.ETH_SRC: (bits_of(WideSource(DIMENSIONS, 48)), ANY_MAC),
        slot.IPV6_SRC if ipv6 else slot.NW_SRC: (
            bits_of(WideSource(DIMENSIONS + 1, 128 if ipv6 else 32)),
            ANY_ADDRESS[ipv6],
        ),
    }
    for ipv6 in (False, True)
}
"""Packets that return from a physical network have two more dimensions, for the source addresses that routers have
given them. This maps each of the two fields to the symbolic value and the full set of its dimension.
"""


def choose_freely(fields: list[Bits], *, ipv6: bool) -> None:
    """Set each header field to the symbolic value of its dimension."""
    for at, origin in _CHOSEN.items():
        fields[at] = bits_of(origin)
    fields[slot.ETH_TYPE] = ETH_IPV6 if ipv6 else ETH_IPV4
    fields[slot.NW_FRAG] = AS_SENT
    fields[slot.IPV6_SRC if ipv6 else slot.NW_SRC] = SOURCE[ipv6]
    fields[slot.IPV6_DST if ipv6 else slot.NW_DST] = DESTINATION[ipv6]


def icmp_of(*, ipv6: bool) -> int:
    """The protocol number of a family's ICMP."""
    return ICMPV6 if ipv6 else ICMP


def all_packets(*, ipv6: bool) -> list[Box]:
    """Every packet of an address family, from any sender."""

    def box(protocols: int, source_ports: int, ports: int, tcp_flags: int = ONLY_ZERO) -> Box:
        by_dimension = {
            SENDER: ALL_VALUES,
            TARGET: ALL_VALUES,
            PROTOCOL: protocols,
            SOURCE_PORT: source_ports,
            PORT: ports,
            ETH_SRC: ANY_MAC,
            ETH_DST: ANY_MAC,
            VLAN: _TAGS,
            IP_SRC: ANY_ADDRESS[ipv6],
            IP_DST: ANY_ADDRESS[ipv6],
            LABEL: matching(0, 0, 20) if ipv6 else _ZERO,
            TOS: BYTES,
            TTL: BYTES,
            TCP_FLAGS: tcp_flags,
            FRAGMENT: sum(1 << kind for kind in _FRAGMENTS),
            VALIDITY: VALID | INVALID,
        }
        return tuple(by_dimension[dimension] for dimension in range(DIMENSIONS))

    tcp = 1 << TCP
    udp_and_sctp = 1 << UDP | 1 << SCTP
    icmp = 1 << icmp_of(ipv6=ipv6)
    icmp_types = BYTES
    other_protocols = BYTES & ~(tcp | udp_and_sctp | icmp)
    if ipv6:
        icmp_types &= ~ND_AND_MLD_TYPES
        other_protocols &= ~_EXTENSIONS
    return [
        box(tcp, ALL_VALUES, ALL_VALUES, tcp_flags=numbers([(0, 0xFFF)])),
        box(udp_and_sctp, ALL_VALUES, ALL_VALUES),
        box(icmp, icmp_types, BYTES),
        box(other_protocols, ONLY_ZERO, ONLY_ZERO),
    ]


def restricted(boxes: list[Box], allowed: dict[int, object]) -> list[Box]:
    """Restrict the packet sets `boxes` to the values that `allowed` gives for some dimensions."""
    for dimension, values in allowed.items():
        boxes = divide(boxes, dimension, values)[0]
    return boxes


def opening(boxes: list[Box], *, ipv6: bool) -> Iterator[Box]:
    """The packets that every conntrack implementation accepts as the start of a connection, if their checksums are
    right.
    """
    icmp = icmp_of(ipv6=ipv6)
    pings, boxes = divide(boxes, PROTOCOL, 1 << icmp)
    segments, boxes = divide(boxes, PROTOCOL, 1 << TCP)
    datagrams, others = divide(boxes, PROTOCOL, 1 << UDP | 1 << SCTP)
    echo_request, _ = ANSWERS[icmp]
    yield from restricted(pings, {SOURCE_PORT: 1 << echo_request, PORT: ONLY_ZERO})
    first_segments = restricted(segments, {TCP_FLAGS: _OPENING})
    yield from restricted(first_segments + datagrams, {SOURCE_PORT: ~ONLY_ZERO, PORT: ~ONLY_ZERO})
    yield from others


def well_behaved(boxes: list[Box], *, ipv6: bool) -> list[Box]:
    """The subset of the packets in `boxes` that an unprivileged process in a VM can send to open a connection."""
    usual = {
        VLAN: _ZERO,
        TOS: ONLY_ZERO,
        TTL: 1 << USUAL_TTL,
        FRAGMENT: ONLY_ZERO,
        VALIDITY: VALID,
        TCP_FLAGS: ONLY_ZERO | 1 << SYN,
    }
    found = restricted(list(opening(boxes, ipv6=ipv6)), usual | {ETH_DST: UNICAST})
    ported, others = divide(found, PROTOCOL, 1 << TCP | 1 << UDP | 1 << SCTP)
    return restricted(ported, {SOURCE_PORT: _UNPRIVILEGED_PORTS}) + others


def _with_fragments(box: Box, kinds: int) -> Box:
    return (*box[:FRAGMENT], kinds, *box[FRAGMENT + 1 :])


def certain(boxes: Sequence[Box], *, ipv6: bool) -> list[Box]:
    """Given packets with the same outcome, return those that have this outcome whether or not conntrack reassembles
    fragments, and however strictly it validates packets.
    """
    found = [box for box in boxes if box[VALIDITY] == VALID | INVALID]
    found += opening([box for box in boxes if box[VALIDITY] == VALID], ipv6=ipv6)
    both = list[Box]()
    as_sent = list[Box]()
    reassembled = list[Box]()
    for box in found:
        # The elements below `REASSEMBLES` are for a datapath that does not reassemble. Shift the others down onto them,
        # so that the two sets can be compared. The element 0, a whole packet, is the same on both datapaths.
        without_reassembly = box[FRAGMENT] & ((1 << REASSEMBLES) - 1)
        with_reassembly = ONLY_ZERO | (box[FRAGMENT] >> REASSEMBLES)
        if kinds := without_reassembly & with_reassembly:
            both.append(_with_fragments(box, kinds))
        if kinds := without_reassembly & ~with_reassembly:
            as_sent.append(_with_fragments(box, kinds))
        if kinds := with_reassembly & ~without_reassembly & ~ONLY_ZERO:
            reassembled.append(_with_fragments(box, kinds))
    # A flow that tests L4 ports puts the two cases of a fragment into different boxes.
    return both + (intersect(as_sent, reassembled) if reassembled else [])
