"""The model of conntrack entries: the tuples of a connection's first packet and of its reply."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.space import Box, Divided
from pyovn.diagnostics.engine.reach.values import Bits, equal
from pyovn.packet import slot
from pyovn.packet.flow import ICMP, ICMPV6

NEW, ESTABLISHED, REPLY, INVALID, TRACKED, SNAT, DNAT = 0x01, 0x02, 0x08, 0x10, 0x20, 0x40, 0x80
"""The flag bits of `ct_state`."""
ANSWERS = {ICMP: (8, 0), ICMPV6: (128, 129)}
"""The ICMP types of an echo request and its reply, by protocol."""

type Ends = tuple[Bits, ...]
"""A connection tuple: protocol, IPv4 source and destination, IPv6 source and destination, source and
destination port.
"""
_SLOTS = (slot.NW_PROTO, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.TP_SRC, slot.TP_DST)
ORIGINAL = (
    slot.CT_NW_PROTO,
    slot.CT_NW_SRC,
    slot.CT_NW_DST,
    slot.CT_IPV6_SRC,
    slot.CT_IPV6_DST,
    slot.CT_TP_SRC,
    slot.CT_TP_DST,
)
"""The indexes of the `ct_*` fields that hold the connection's original tuple, in the order of `Ends`."""
CT_SLOTS = (slot.CT_STATE, slot.CT_ZONE, slot.CT_MARK, slot.CT_LABEL, *ORIGINAL)
"""The indexes of the fields that `ct_clear` resets."""


class Zone(NamedTuple):
    """A conntrack zone."""

    datapath: str
    host: Bits
    owner: Bits
    """The number of a switch's port, or else `DNAT_OWNER` or `SNAT_OWNER`."""


DNAT_OWNER = -2
SNAT_OWNER = -1


class CommittedConnection(NamedTuple):
    """A committed connection in one zone."""

    zone: Zone
    sent: Ends
    """The connection tuple of the first packet, before NAT."""
    answer: Ends
    """The connection tuple that replies have when they arrive in this zone."""
    mark: Bits = 0
    label: Bits = 0
    is_answered: bool = False
    """Whether a reply has passed this zone."""

    @property
    def is_half_open(self) -> bool:
        """Whether this entry is in a port's zone, has no NAT, and has seen no reply.

        Linux then treats the TCP client's ACK as invalid.
        """
        is_of_port = not isinstance(self.zone.owner, int) or self.zone.owner > 0
        return is_of_port and not self.is_answered and self.answer == turned(self.sent)


def ends_of(fields: Sequence[Bits]) -> Ends:
    """The connection tuple of a packet."""
    return tuple([fields[at] for at in _SLOTS])


def source_of(ends: Ends) -> Ends:
    """The source addresses and the source port of a connection tuple."""
    return ends[1::2]


def destination_of(ends: Ends) -> Ends:
    """The destination addresses and the destination port of a connection tuple."""
    return ends[2::2]


def turned(ends: Ends) -> Ends:
    """The tuple of the reply to a packet with this tuple."""
    protocol, src, dst, src6, dst6, src_port, dst_port = ends
    if isinstance(protocol, int) and protocol in ANSWERS:
        asks, answers = ANSWERS[protocol]
        return protocol, dst, src, dst6, src6, answers if src_port == asks else asks, dst_port
    return protocol, dst, src, dst6, src6, dst_port, src_port


def put_ends(fields: list[Bits], ends: Ends) -> None:
    """Write a connection tuple to a packet's fields."""
    for at, value in zip(_SLOTS, ends):
        fields[at] = value


def same_ends(one: Ends, other: Ends, boxes: list[Box]) -> Divided:
    """Split packets by whether two connection tuples are equal."""
    inside = boxes
    outside: list[Box] = []
    if one != other:
        for left, right in zip(one, other):
            inside, others = equal(left, right, inside)
            if not inside:
                return [], boxes
            outside += others
    return inside, outside
