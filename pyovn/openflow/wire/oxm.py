"""Encodes and decodes matches as NXM and OXM entries (OpenFlow 1.5.1, 7.2.3).

Most matches of a network have the same fields and masks and differ only in values. For each combination of fields and
masks, the encoding with all values zero is computed once and cached as one big integer (`_Plan`). Encoding a match then
only shifts its values into that integer. A "term" is one (slot, value, mask) of `Match.terms`.
"""

from __future__ import annotations

from struct import Struct

from pyovn.core.caches import clearable_dict
from pyovn.openflow import ports
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.fields import BY_HEADER, FIELDS, Field, Header, Need
from pyovn.openflow.match import PREREQUISITE_SLOTS, Match, from_slots, meets
from pyovn.openflow.versions import OF10, OF12, OF15
from pyovn.packet import slot

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Final

    Term = tuple[int, int, int]

_HEAD: Final = Struct(">HH")
_WORD: Final = Struct(">I")
_OXM_MATCH: Final = 1
_PORTS: Final = (slot.IN_PORT, slot.ACTSET_OUTPUT)
_MAX_PLANS: Final = 4096
_ORDER = (
    " packet_type dp_hash recirc_id conj_id in_port actset_output eth_src eth_dst eth_type vlan_tci mpls_tc mpls_bos "
    "mpls_ttl mpls_label ip_src ip_dst ipv6_src ipv6_dst ip_frag ip_dscp nw_ecn nw_ttl ipv6_label nw_proto ports "
    "tcp_flags nd_reserved nd_target nd_options_type nd_sll nd_tll arp_op arp_spa arp_tpa arp_sha arp_tha tun_id "
    "tun_flags tun_src tun_dst tun_ipv6_src tun_ipv6_dst tun_gbp_id tun_gbp_flags tun_metadata reg pkt_mark ct_state "
    "ct_zone ct_mark ct_label ct_nw_src ct_ipv6_src ct_nw_dst ct_ipv6_dst ct_nw_proto ct_tp_src ct_tp_dst metadata "
)
"""The order of entries, which is Open vSwitch's: prerequisites come before the fields that need them."""


class _Move:
    """How to move the bits `bits` of a term's value into the encoded entries: shift them right, and then left."""

    def __init__(self, term: int, right: int, bits: int, left: int, *, is_wide_port: bool) -> None:
        self.term = term
        self.right = right
        self.bits = bits
        self.left = left
        self.is_wide_port = is_wide_port
        """Whether the value is a port that is encoded in 32 bits, so that reserved numbers must be translated."""


class _Plan:
    """The layout of matches with the same fields and masks."""

    def __init__(self, constant: int, moves: list[_Move], size: int) -> None:
        self.constant = constant
        """The encoded entries as one big integer, with headers and masks filled in and all values zero."""
        self.moves = moves
        self.size = size
        """The size of the encoded entries in bytes."""


_METADATA: Final = FIELDS["metadata"]
_but_metadata: Final[dict[tuple[object, ...], tuple[bytes, bytes]]] = clearable_dict()
"""A cache for matches with `metadata`: the encoded bytes before and after its value, keyed by the other terms and the
version.
"""
_read: Final[dict[bytes, tuple[str | None, tuple[Term, ...]] | None]] = clearable_dict()
"""A cache of decoded match entries, keyed by their bytes. Most addresses never recur, so the first occurrence stores
only None and the second stores the result.
"""
_METADATA_HEADER: Final = bytes.fromhex("80000408")
_before_metadata: Final[dict[bytes, tuple[Term, ...]]] = clearable_dict()
"""A cache for decoding matches that end with `metadata`: the terms of the other entries, keyed by their bytes."""
_satisfied: Final[set[tuple[object, ...]]] = set()
"""A cache of successful prerequisite checks."""
_plans: Final[dict[tuple[int, ...], _Plan]] = {}


def encode_fields(match: Match, version: int = OF15, *, oxm: bool = True) -> bytes:
    """Encode a match's entries, without header and padding. NXM headers are preferred, unless `oxm` is set."""
    plan = _plan_for(match, version if oxm else OF10)
    return _filled(plan, match.terms).to_bytes(plan.size)


def _filled(plan: _Plan, terms: tuple[Term, ...]) -> int:
    number = plan.constant
    for move in plan.moves:
        value = terms[move.term][1]
        if move.is_wide_port:
            value = ports.to_wide(value)
        number |= (value >> move.right & move.bits) << move.left
    return number


def _plan_for(match: Match, version: int) -> _Plan:
    shape = [version]
    for at, value, mask in match.terms:
        shape.append(at)
        shape.append(mask)
        if at == slot.ETH_TYPE or at == slot.NW_PROTO:
            # The protocol decides which fields the later slots are.
            shape.append(value)
        elif at == slot.VLAN_TCI:
            shape.append(value & slot.VLAN_PRESENT)
        elif at >= slot.TUN_METADATA0:
            # The length of an unmasked tunnel option depends on its value.
            shape.append(value.bit_length())
    key = tuple(shape)
    plan = _plans.get(key)
    if plan is None:
        if len(_plans) >= _MAX_PLANS:
            _plans.clear()
        plan = _plans[key] = _plan(match, version)
    return plan


class _Entry:
    """One NXM or OXM entry to encode: its header, the index of its term in `Match.terms`, its bit position within that
    term, and its masks.
    """

    def __init__(self, header: Header, term: int, shift: int, full: int, mask: int) -> None:
        self.header = header
        self.term = term
        self.shift = shift
        self.full = full
        self.mask = mask


def _plan(match: Match, version: int) -> _Plan:
    constant = 0
    ends: list[tuple[_Entry, int]] = []
    size = 0
    for entry in _entries(match, version):
        header = entry.header
        width = header.size
        full = entry.full
        if width == 124:
            # Leave out the leading zero bytes of a tunnel option, because Open vSwitch truncates a value that is longer
            # than the option's TLV mapping.
            width = ((match.terms[entry.term][1] if entry.mask == full else entry.mask).bit_length() + 7) // 8 or 1
            masked = _option_header(header, width, True)
            exact = _option_header(header, width, False)
        else:
            masked = header.masked
            exact = header.exact
        whole = entry.mask == full
        piece = (exact if whole else masked) + bytes(width)
        piece += b"" if whole else entry.mask.to_bytes(width, "big")
        constant = constant << 8 * len(piece) | int.from_bytes(piece, "big")
        size += len(piece)
        ends.append((entry, size - (0 if whole else width)))
    wide = _PORTS[version < OF12 :]
    moves = [
        _Move(entry.term, entry.shift, entry.mask, 8 * (size - end), is_wide_port=match.terms[entry.term][0] in wide)
        for entry, end in ends
    ]
    return _Plan(constant, moves, size)


def _option_header(header: Header, size: int, masked: bool) -> bytes:
    return _WORD.pack(header.value & ~0xFF | masked << 8 | size << masked)


def _entries(match: Match, version: int) -> Iterator[_Entry]:
    """The entries of a match, prerequisites first."""
    oxm = version >= OF12
    numbers = {at: term for term, (at, _, _) in enumerate(match.terms)}
    for field, (_, mask) in sorted(match.items(), key=lambda item: _rank(item[0])):
        if field.slot == slot.VLAN_TCI:
            yield from _vlan_entries(match, numbers[field.slot], version)
            continue
        if field.slot == slot.NW_TOS and not oxm and field.name == "ip_dscp":
            header = FIELDS["nw_tos"].nxm
            assert header is not None
            yield _Entry(header, numbers[field.slot], 0, 0xFC, 0xFC)
            continue
        chosen = _header(field, version)
        if field.slot in _PORTS:
            full = (1 << 8 * chosen.size) - 1
            yield _Entry(chosen, numbers[field.slot], 0, full, full)
            continue
        yield _Entry(
            chosen, numbers[field.slot], field.shift, 0xFFFFFFFF if field.slot == slot.CT_STATE else field.full, mask
        )


def _rank(field: Field) -> int:
    """The sort key for a field's entry.

    Numbered fields such as registers share a key, as do transport ports, so they stay in the order of `Match.terms`.
    """
    name = "ports" if field.slot in (slot.TP_SRC, slot.TP_DST) else field.name.rstrip("0123456789")
    return _ORDER.find(f" {name} ")


def _header(field: Field, version: int) -> Header:
    if field.slot == slot.IN_PORT:
        field = FIELDS["in_port_oxm" if version >= OF12 else "in_port"]
    header = field.header_in(version)
    if header is None:
        raise OpenFlowError(Fault.OFPBMC_BAD_FIELD, f"{field.name} has no NXM or OXM encoding")
    return header


def _vlan_entries(match: Match, term: int, version: int) -> Iterator[_Entry]:
    """NXM has one entry for the TCI; OXM has one for id and presence, and one for priority."""
    _, value, mask = match.terms[term]
    if version < OF12:
        yield _Entry(_header(FIELDS["vlan_tci"], version), term, 0, 0xFFFF, mask)
        return
    if mask & 0x1FFF:
        yield _Entry(_header(FIELDS["vlan_vid"], version), term, 0, 0x1FFF, mask & 0x1FFF)
    if mask & 0xE000 and value & slot.VLAN_PRESENT:
        yield _Entry(_header(FIELDS["vlan_pcp"], version), term, 13, 7, 7)


def encode_match(match: Match, version: int = OF15) -> bytes:
    """Encode a match as OpenFlow 1.2's `ofp_match`: type, length, entries, and padding to a multiple of 8 bytes."""
    terms = match.terms
    if not terms or terms[0][0] != slot.METADATA or terms[0][2] != _METADATA.full:
        return _framed(encode_fields(match, version))
    # Cache the encoding without the value of `metadata`, because OVN uses the same match on many logical datapaths.
    key = terms[1:], version
    known = _but_metadata.get(key)
    if known is not None:
        return known[0] + terms[0][1].to_bytes(8) + known[1]
    if len(_but_metadata) >= _MAX_PLANS:
        _but_metadata.clear()
    entries = encode_fields(match, version)
    encoded = _framed(entries)
    end = 4 + len(entries)
    _but_metadata[key] = encoded[: end - 8], encoded[end:]
    return encoded


def _framed(entries: bytes) -> bytes:
    size = 4 + len(entries)
    return _HEAD.pack(_OXM_MATCH, size) + entries + bytes(-size % 8)


def decode_match(data: bytes, at: int = 0, *, loose: bool = False) -> tuple[Match, int]:
    """Decode a match structure; returns the match and its end, with padding."""
    if len(data) < at + 4:
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, "the message ends before its match")
    kind, size = _HEAD.unpack_from(data, at)
    end = at + size + -size % 8
    if kind != _OXM_MATCH:
        raise OpenFlowError(Fault.OFPBMC_BAD_TYPE, f"unsupported match type {kind}")
    if size < 4 or end > len(data):
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, f"bad match length {size}, with {len(data) - at} bytes left")
    entries = data[at + 4 : at + size]
    if entries[-12:-8] == _METADATA_HEADER and (others := _terms_before_metadata(entries[:-12])) is not None:
        return Match(((slot.METADATA, int.from_bytes(entries[-8:]), _METADATA.full), *others)), end
    return decode_fields(entries, loose=loose), end


def _terms_before_metadata(entries: bytes) -> tuple[Term, ...] | None:
    """Decode entries once for all logical datapaths that use them.

    Returns None if they are invalid, or `metadata` cannot go first.
    """
    terms = _before_metadata.get(entries)
    if terms is None:
        try:
            terms = decode_fields(entries).terms
        except OpenFlowError:
            return None
        if terms and terms[0][0] <= slot.METADATA:
            return None
        if len(_before_metadata) >= _MAX_PLANS:
            _before_metadata.clear()
        _before_metadata[entries] = terms
    return terms


def decode_fields(data: bytes, *, loose: bool = False) -> Match:
    """Decode match entries. With `loose`, unknown or duplicate fields and missing prerequisites are not errors."""
    terms: list[Term] = []
    needs: list[str] = []
    at = 0
    size = len(data)
    while at < size and not (loose and at + 4 == size and not any(data[at:])):
        end = at + 4 + data[at + 3] if at + 3 < size else size
        raw = data[at:end]
        at = end
        name, own = _read.get(raw) or _read_terms(raw)
        terms += own
        if name:
            needs.append(name)
        elif name is None and not loose:
            raise OpenFlowError(Fault.OFPBMC_BAD_FIELD, "unknown field")
    terms.sort()
    match = _merged(terms, loose) if _repeats_slot(terms) else Match(tuple(terms))
    if needs and not loose:
        _check_prerequisites(match, needs)
    return match


def _repeats_slot(terms: list[Term]) -> bool:
    previous = -1
    for at, _, _ in terms:
        if at == previous:
            return True
        previous = at
    return False


def _read_terms(raw: bytes) -> tuple[str | None, tuple[Term, ...]]:
    """The name of an entry's field ("" if it has no prerequisite, None if it is unknown), and the entry's terms."""
    entry = read_entry(raw, 0)
    if entry.field is None:
        return None, ()
    if len(_read) >= _MAX_PLANS:
        _read.clear()
    found = "" if entry.field.need is Need.NONE else entry.field.name, _terms(entry.field, entry.value, entry.mask)
    _read[raw] = found if raw in _read else None
    return found


def _terms(field: Field, value: int, mask: int) -> tuple[Term, ...]:
    if not field.maskable and mask not in (field.full, 0xFFFF, 0):
        raise OpenFlowError(Fault.OFPBMC_BAD_MASK, f"{field.name} cannot be masked")
    if field.parts > 1:
        return Match.of({field: (value, mask)}).terms
    if field.slot in (slot.TP_SRC, slot.TP_DST) and mask == field.full:
        mask = 0xFFFF
    return ((field.slot, value << field.shift, mask << field.shift),) if mask else ()


def _merged(terms: list[Term], loose: bool) -> Match:
    """Merge terms that belong to the same slot. Unless `loose` is set, matching the same bits twice is an error."""
    slots: dict[int, tuple[int, int]] = {}
    for at, value, mask in terms:
        old_value, old_mask = slots.get(at, (0, 0))
        if old_mask & mask and not loose:
            raise OpenFlowError(Fault.OFPBMC_DUP_FIELD, "a field is matched twice")
        slots[at] = (old_value | value, old_mask | mask)
    return from_slots(slots)


def _check_prerequisites(match: Match, needs: list[str]) -> None:
    key = (*needs, *[term for term in match.terms if term[0] in PREREQUISITE_SLOTS])
    if key in _satisfied:
        return
    for field in map(FIELDS.__getitem__, needs):
        if not meets(match, field.need):
            raise OpenFlowError(Fault.OFPBMC_BAD_PREREQ, f"{field.name} without a match for {field.need.value}")
    if len(_satisfied) >= _MAX_PLANS:
        _satisfied.clear()
    _satisfied.add(key)


def read_entries(data: bytes, *, loose: bool = False) -> Iterator[tuple[Field, int, int]]:
    """Decode entries as field, value and mask. With `loose`, unknown fields are skipped."""
    at = 0
    while at < len(data):
        entry = read_entry(data, at)
        if entry.field is not None:
            yield entry.field, entry.value, entry.mask
        elif not loose:
            raise OpenFlowError(Fault.OFPBMC_BAD_FIELD, "unknown field")
        at = entry.end


class ReadEntry:
    """A decoded match entry.

    `field` is None if it is unknown, `size` is the value's size in bytes, and `end` is the offset of the next entry.
    """

    def __init__(self, field: Field | None, size: int, end: int, value: int, mask: int) -> None:
        self.field = field
        self.size = size
        self.end = end
        self.value = value
        self.mask = mask


def read_header(data: bytes, at: int) -> tuple[Field | None, bool, int, int]:
    """Decode an entry's header.

    Returns the field (None if unknown), whether there is a mask, and the payload's size and offset.
    """
    if len(data) < at + 4:
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, f"field header is truncated: {len(data) - at} of 4 bytes")
    word = _WORD.unpack_from(data, at)[0]
    oxm_class = word >> 16
    number = word >> 9 & 0x7F
    size = word & 0xFF
    experimenter = 0
    at += 4
    if oxm_class == 0xFFFF:
        if size < 4 or len(data) < at + 4:
            raise OpenFlowError(Fault.OFPBMC_BAD_LEN, "experimenter field is too short for its experimenter id")
        experimenter = _WORD.unpack_from(data, at)[0]
        at = at + 4
        size = size - 4
    return BY_HEADER.get((oxm_class, number, experimenter)), bool(word & 0x100), size, at


def read_entry(data: bytes, at: int) -> ReadEntry:
    """Decode a header with its value and optional mask."""
    field, has_mask, size, start = read_header(data, at)
    end = start + size
    if end > len(data):
        raise OpenFlowError(
            Fault.OFPBMC_BAD_LEN, f"field is truncated: length {size}, with {len(data) - start} bytes left"
        )
    if field is None:
        return ReadEntry(None, size, end, 0, 0)
    width = size // 2 if has_mask else size
    if (width != field.size and field.size != 124) or (has_mask and size % 2) or width > 124:
        raise OpenFlowError(Fault.OFPBMC_BAD_LEN, f"bad length {size} for field {field.name}")
    value = int.from_bytes(data[start : start + width], "big")
    mask = int.from_bytes(data[start + width : end], "big") if has_mask else field.full
    if has_mask and value & ~mask:
        raise OpenFlowError(Fault.OFPBMC_BAD_WILDCARDS, f"{field.name} has bits outside its mask")
    if field.slot == slot.VLAN_TCI and field.bits == 12:
        mask = mask & 0x1FFF if has_mask else 0x1FFF
    elif field.format is FIELDS["in_port"].format and field.size == 4:
        value = _narrow(value)
        mask = 0xFFFF
    else:
        mask &= field.full
    if value & ~mask:
        raise OpenFlowError(Fault.OFPBMC_BAD_VALUE, f"value {value:#x} is out of range for {field.name}")
    return ReadEntry(field, width, end, value, mask)


def _narrow(port: int) -> int:
    try:
        return ports.from_wide(port)
    except ValueError as error:
        raise OpenFlowError(Fault.OFPBMC_BAD_VALUE, str(error)) from None
