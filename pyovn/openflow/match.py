"""Matches: immutable sets of (slot, value, mask), independent of how the fields were spelled.

A slot is an index into a `PacketFields` list.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.openflow.fields import ALL_FIELDS, FIELDS, Field, Need
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from pyovn.packet.flow import PacketFields

Asked = int | tuple[int, int]
"""A value, or a value with a mask."""

ETH_ARP = 0x0806
ETH_RARP = 0x8035
ETH_IPV4 = 0x0800
ETH_IPV6 = 0x86DD


class Match(Value, frozen=True, gc=False):
    """A match; equal matches compare and hash equal, however they were written."""

    terms: tuple[tuple[int, int, int], ...] = ()
    """The (slot, value, mask) terms, sorted by slot. Each slot occurs at most once, no mask is zero, and
    `value & ~mask == 0`.
    """

    @staticmethod
    def of(asked: Mapping[Field, Asked] | Mapping[str, Asked]) -> Match:
        """Build a match from field values. Where fields overlap, the later one wins. Prerequisites are not added."""
        slots: dict[int, tuple[int, int]] = {}
        for key, want in asked.items():
            field = FIELDS[key] if isinstance(key, str) else key
            value, mask = want if isinstance(want, tuple) else (want, field.full)
            ask_field(slots, field, value, mask)
        return from_slots(slots)

    def with_fields(self, asked: Mapping[Field, Asked] | Mapping[str, Asked]) -> Match:
        """Return this match with more fields. The new fields replace existing conditions on the same bits."""
        slots = {at: (value, mask) for at, value, mask in self.terms}
        for at, value, mask in Match.of(asked).terms:
            old_value, old_mask = slots.get(at, (0, 0))
            slots[at] = (old_value & ~mask | value, old_mask | mask)
        return from_slots(slots)

    def items(self) -> Iterator[tuple[Field, tuple[int, int]]]:
        """Yield each matched field with its value and mask.

        Where protocols share a slot, the matched protocol decides the field, such as `udp_src` or `tcp_src`.
        """
        names = _names(self)
        for at, value, mask in self.terms:
            for field in names.get(at) or _SPLIT.get(at, ()):
                part = mask >> field.shift & field.full
                if part:
                    yield field, (value >> field.shift & part, part)

    def get(self, field: Field) -> tuple[int, int]:
        """Value and mask of `field`; the mask is 0 if it is not matched."""
        if field.parts == 1:
            for at, value, mask in self.terms:
                if at == field.slot:
                    mask = mask >> field.shift & field.full
                    return value >> field.shift & mask, mask
            return 0, 0
        value = mask = 0
        by_slot = {at: (v, m) for at, v, m in self.terms}
        for at in range(field.slot, field.slot + field.parts):
            part_value, part_mask = by_slot.get(at, (0, 0))
            value = value << 32 | part_value
            mask = mask << 32 | part_mask
        return value, mask

    def at(self, slot_number: int) -> int:
        """The value of a slot, 0 if it is not matched."""
        for at, value, _ in self.terms:
            if at == slot_number:
                return value
        return 0

    def matches(self, flow: PacketFields) -> bool:
        """Whether the packet whose fields are `flow` matches."""
        return all(flow[at] & mask == value for at, value, mask in self.terms)

    def __len__(self) -> int:
        return len(self.terms)


ANY = Match()
"""The match of all packets."""


def ask_field(slots: dict[int, tuple[int, int]], field: Field, value: int, mask: int) -> None:
    """Add a condition on `field` to `slots`, which maps each slot to (value, mask).

    It replaces earlier conditions on the same bits.
    """
    mask &= field.full
    value &= mask
    if field.slot == slot.VLAN_TCI and field.bits < 16 and mask:
        value = value << field.shift | slot.VLAN_PRESENT
        mask = mask << field.shift | slot.VLAN_PRESENT
    elif field.slot in (slot.TP_SRC, slot.TP_DST):
        # ICMP type and code use the 16-bit slots of the transport ports, so widen an exact mask from 0xff to 0xffff.
        mask = 0xFFFF if mask == field.full else mask
    elif field.parts == 1:
        value = value << field.shift
        mask = mask << field.shift
    if field.parts == 1 and field.slot not in slots:
        slots[field.slot] = value, mask
        return
    for part in range(field.parts - 1, -1, -1):
        at = field.slot + part
        low = 0xFFFFFFFF if field.parts > 1 else mask
        old_value, old_mask = slots.get(at, (0, 0))
        slots[at] = (old_value & ~(mask & low) | value & low, old_mask | mask & low)
        value = value >> 32
        mask = mask >> 32


def from_slots(slots: Mapping[int, tuple[int, int]]) -> Match:
    """Build a match from a mapping of slots to (value, mask). The values must have no bits outside their masks."""
    return Match(tuple([(at, value, mask) for at, (value, mask) in sorted(slots.items()) if mask]))


def _fields(*names: str) -> tuple[Field, ...]:
    return tuple(FIELDS[name] for name in names)


def _split() -> dict[int, tuple[Field, ...]]:
    """For each slot, the fields that together cover its bits.

    They are the default when the match does not determine the protocol.
    """
    first: dict[int, tuple[Field, ...]] = {}
    for field in ALL_FIELDS:
        if field.parts == 1:
            first.setdefault(field.slot, (field,))
    first[slot.NW_TOS] = _fields("ip_dscp", "nw_ecn")
    first[slot.MPLS_LSE] = _fields("mpls_label", "mpls_tc", "mpls_bos", "mpls_ttl")
    return first


_SPLIT = _split()
_ARP = {
    slot.NW_PROTO: _fields("arp_op"),
    slot.NW_SRC: _fields("arp_spa"),
    slot.NW_DST: _fields("arp_tpa"),
    slot.ARP_SHA: _fields("arp_sha"),
    slot.ARP_THA: _fields("arp_tha"),
}
_NONE: dict[int, tuple[Field, ...]] = {}
_BY_PROTOCOL: dict[tuple[int, int], dict[int, tuple[Field, ...]]] = {
    (ETH_IPV4, 1): {slot.TP_SRC: _fields("icmp_type"), slot.TP_DST: _fields("icmp_code")},
    (ETH_IPV6, 58): {
        slot.TP_SRC: _fields("icmpv6_type"),
        slot.TP_DST: _fields("icmpv6_code"),
        slot.ARP_SHA: _fields("nd_sll"),
        slot.ARP_THA: _fields("nd_tll"),
    },
    **{(eth, 17): {slot.TP_SRC: _fields("udp_src"), slot.TP_DST: _fields("udp_dst")} for eth in (ETH_IPV4, ETH_IPV6)},
    **{
        (eth, 132): {slot.TP_SRC: _fields("sctp_src"), slot.TP_DST: _fields("sctp_dst")} for eth in (ETH_IPV4, ETH_IPV6)
    },
}


def _names(match: Match) -> Mapping[int, tuple[Field, ...]]:
    """The fields that name the shared slots for this match's protocol, such as `udp_src` for the transport
    source port.
    """
    eth_type = match.at(slot.ETH_TYPE)
    if eth_type in (ETH_ARP, ETH_RARP):
        return _ARP
    return _BY_PROTOCOL.get((eth_type, match.at(slot.NW_PROTO)), _NONE)


_IP = (ETH_IPV4, ETH_IPV6)
_PACKET_TYPES: dict[Need, tuple[tuple[int, ...], int | None]] = {
    Need.ARP: ((ETH_ARP, ETH_RARP), None), Need.MPLS: ((0x8847, 0x8848), None), Need.IP: (_IP, None),
    Need.IPV4: ((ETH_IPV4,), None), Need.IPV6: ((ETH_IPV6,), None), Need.ICMPV4: ((ETH_IPV4,), 1),
    Need.ICMPV6: ((ETH_IPV6,), 58), Need.TCP: (_IP, 6), Need.UDP: (_IP, 17), Need.SCTP: (_IP, 132),
}  # fmt: skip
"""For each prerequisite, the Ethernet types and the IP protocol that satisfy it."""
_ND_TYPES = {Need.ND: (135, 136), Need.ND_SOLICIT: (135,), Need.ND_ADVERT: (136,)}

PREREQUISITE_SLOTS = frozenset((slot.CT_STATE, slot.VLAN_TCI, slot.ETH_TYPE, slot.NW_PROTO, slot.TP_SRC, slot.TP_DST))
"""The slots that `meets` reads."""
CT_INVALID = 0x10
CT_TRACKED = 0x20


def is_tracked(state: int) -> bool:
    """Whether a `ct_state` belongs to a connection: it has a bit other than `inv` and `trk`, or it is exactly `trk`."""
    return bool(state & ~(CT_INVALID | CT_TRACKED)) or state == CT_TRACKED


def meets(match: Match, need: Need) -> bool:
    """Whether the match satisfies a field's prerequisite."""
    if packet_type := _PACKET_TYPES.get(need):
        eth_types, protocol = packet_type
        return match.at(slot.ETH_TYPE) in eth_types and (protocol is None or match.at(slot.NW_PROTO) == protocol)
    if need is Need.CT:
        state, mask = match.get(FIELDS["ct_state"])
        return is_tracked(state | ~mask & CT_INVALID)
    if need in _ND_TYPES:
        return meets(match, Need.ICMPV6) and match.at(slot.TP_SRC) in _ND_TYPES[need] and not match.at(slot.TP_DST)
    return need is not Need.VLAN or bool(match.at(slot.VLAN_TCI) & slot.VLAN_PRESENT)


_TRANSPORT = (Need.TCP, Need.UDP, Need.SCTP, Need.ICMPV4, Need.ICMPV6)
_NEEDS = {
    **dict.fromkeys((slot.NW_SRC, slot.NW_DST), (Need.IPV4, Need.ARP)),
    slot.NW_PROTO: (Need.IP, Need.ARP),
    **dict.fromkeys((slot.NW_TOS, slot.NW_TTL, slot.NW_FRAG), (Need.IP,)),
    slot.TP_SRC: _TRANSPORT,
    slot.TP_DST: _TRANSPORT,
    **dict.fromkeys((slot.IPV6_SRC, slot.IPV6_DST, slot.IPV6_LABEL), (Need.IPV6,)),
    slot.TCP_FLAGS: (Need.TCP,),
    **dict.fromkeys((slot.ND_TARGET, slot.ND_RESERVED, slot.ND_OPTIONS_TYPE), (Need.ND,)),
    slot.MPLS_LSE: (Need.MPLS,),
    slot.ARP_SHA: (Need.ARP, Need.ND_SOLICIT),
    slot.ARP_THA: (Need.ARP, Need.ND_ADVERT),
}
"""The prerequisites of each slot that holds a protocol header field. A match may use the slot if it meets at least one
of them.
"""
_MAX_UNMET = 1 << 10
_unmet: dict[tuple[int, int, tuple[int, int] | None], frozenset[int]] = {}
"""A cache of the slots whose prerequisites are not met, keyed by Ethernet type, IP protocol, and the type and code of
ICMPv6.
"""


def normalized(match: Match) -> Match:
    """Remove the conditions whose prerequisites the match does not meet, such as a TCP port without an IP protocol."""
    needy = [term for term in match.terms if term[0] in _NEEDS]
    if not needy:
        return match
    protocol = match.at(slot.NW_PROTO)
    icmp = (match.at(slot.TP_SRC), match.at(slot.TP_DST)) if protocol == 58 else None
    key = match.at(slot.ETH_TYPE), protocol, icmp
    unmet = _unmet.get(key)
    if unmet is None:
        if len(_unmet) >= _MAX_UNMET:
            _unmet.clear()
        unmet = _unmet[key] = frozenset(
            at for at, needs in _NEEDS.items() if not any(meets(match, need) for need in needs)
        )
    for term in needy:
        if term[0] in unmet:
            return Match(tuple([kept for kept in match.terms if kept[0] not in unmet]))
    return match
