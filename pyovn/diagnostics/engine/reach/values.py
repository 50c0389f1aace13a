"""Symbolic field values: each is a number, or refers to bits of the original packet.

A packet's fields are a list, indexed by the constants in `pyovn.packet.slot`. Actions move bits between fields, so a
condition on a register is always a condition on the original packet.

For example, a set with every destination port has `(Piece(16, BitSource(PORT, 16), 0),)` in its field `tcp.dst`. After
`reg2[0..15] = tcp.dst;`, the register holds that piece and 16 constant bits. A later match `reg2[0..15] == 80` calls
`having`, which finds the piece's origin, and divides the boxes in the dimension `PORT`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from pyovn.diagnostics.engine.reach.origins import BitSource
from pyovn.diagnostics.engine.reach.space import TARGET, Box, Divided, divide, members, spread
from pyovn.logical.sets import Range, contains, merge, to_cubes
from pyovn.openflow.fields import FIELDS, Subfield
from pyovn.packet import slot

INPORT = slot.REG0 + 14
OUTPORT = slot.REG0 + 15
FLAGS = slot.REG0 + 10
HOST = slot.REG0 + 16
"""The index of an extra field after the registers, which holds the number of the chassis that the packets are on."""


class Piece(NamedTuple):
    """Adjacent bits of a field."""

    bits: int
    origin: BitSource | None
    """The source of the bits; None for constant bits."""
    at: int
    """The offset of the bits in their origin, or the value of constant bits."""


type Bits = int | tuple[Piece, ...]
"""A number, or a tuple of pieces, least significant first, of which at least one is symbolic."""


def _widths() -> list[int]:
    widths = [0] * slot.SLOTS
    for field in FIELDS.values():
        for at in range(field.slot, field.slot + field.parts):
            widths[at] = max(widths[at], 32 if field.parts > 1 else field.shift + field.bits)
    widths[slot.TP_SRC] = widths[slot.TP_DST] = widths[slot.VLAN_TCI] = 16
    return widths


WIDTHS = _widths()
"""The width in bits of each packet field, by its index."""


def _pieces(value: Bits, bits: int) -> tuple[Piece, ...]:
    return (Piece(bits, None, value),) if isinstance(value, int) else value


def join(parts: Iterable[tuple[Bits, int]]) -> Bits:
    """Concatenate values, each given with its width, least significant first."""
    joined: list[Piece] = []
    for value, width in parts:
        if width:
            for piece in _pieces(value, width):
                last = joined[-1] if joined else None
                if last is None or last.origin != piece.origin:
                    joined.append(piece)
                elif piece.origin is None:
                    joined[-1] = Piece(last.bits + piece.bits, None, last.at | piece.at << last.bits)
                elif last.at + last.bits == piece.at:
                    joined[-1] = Piece(last.bits + piece.bits, piece.origin, last.at)
                else:
                    joined.append(piece)
    if len(joined) == 1 and joined[0].origin is None:
        return joined[0].at
    return tuple(joined)


def cut(value: Bits, offset: int, bits: int) -> Bits:
    """Extract a range of bits from a value."""
    if isinstance(value, int):
        return (value >> offset) & ((1 << bits) - 1)
    if not offset and len(value) == 1 and value[0].bits == bits:
        return value
    parts: list[tuple[Bits, int]] = []
    start = 0
    for piece in value:
        first = max(start, offset)
        last = min(start + piece.bits, offset + bits)
        if first < last:
            inner = first - start
            width = last - first
            if piece.origin is None:
                parts.append(((piece.at >> inner) & ((1 << width) - 1), width))
            else:
                parts.append(((Piece(width, piece.origin, piece.at + inner),), width))
        start += piece.bits
    if start < offset + bits:
        parts.append((0, offset + bits - max(start, offset)))
    return join(parts)


def _put(value: Bits, width: int, offset: int, bits: int, new: Bits) -> Bits:
    """Replace a range of bits in a value."""
    if bits == width:
        return new
    if isinstance(value, int) and isinstance(new, int):
        replaced = ((1 << bits) - 1) << offset
        return (value & ~replaced) | (new << offset)
    high_bits = width - offset - bits
    low = cut(value, 0, offset)
    high = cut(value, offset + bits, high_bits)
    return join(((low, offset), (new, bits), (high, high_bits)))


def read(fields: list[Bits], source: Subfield) -> Bits:
    """The value of some bits of a field."""
    field = source.field
    if field.parts == 1:
        return cut(fields[field.slot], field.shift + source.offset, source.bits)
    # A wide register, such as xxreg0, consists of several 32-bit fields, the most significant first.
    number, offset = divmod(source.offset, 32)
    if offset + source.bits <= 32:
        return cut(fields[field.slot + field.parts - 1 - number], offset, source.bits)
    slots = range(field.slot + field.parts - 1, field.slot - 1, -1)
    return cut(join((fields[at], 32) for at in slots), source.offset, source.bits)


def write(fields: list[Bits], target: Subfield, value: Bits) -> None:
    """Set some bits of a field."""
    field = target.field
    if field.parts == 1:
        at = field.slot
        fields[at] = _put(fields[at], WIDTHS[at], field.shift + target.offset, target.bits, value)
        if at == slot.VLAN_TCI and field.bits < 16:
            # Setting the VLAN's ID or priority also sets bit 12, which says that the frame has a tag.
            fields[at] = _put(fields[at], WIDTHS[at], 12, 1, 1)
        return
    number, offset = divmod(target.offset, 32)
    if offset + target.bits <= 32:
        at = field.slot + field.parts - 1 - number
        fields[at] = _put(fields[at], 32, offset, target.bits, value)
        return
    whole = _put(read(fields, Subfield(field, 0, field.bits)), field.bits, target.offset, target.bits, value)
    for number, at in enumerate(range(field.slot + field.parts - 1, field.slot - 1, -1)):
        fields[at] = cut(whole, 32 * number, 32)


def bits_of(origin: BitSource) -> Bits:
    """The symbolic value that consists of all bits of `origin`."""
    return (Piece(origin.bits, origin, 0),)


def whole_origin(value: Bits) -> BitSource | None:
    """The `BitSource` of a value that consists of exactly all bits of that source; otherwise None."""
    origin = None if isinstance(value, int) or len(value) > 1 else value[0].origin
    return origin if origin is not None and value == ((origin.bits, origin, 0),) else None


def dimension_of(value: Bits) -> int | None:
    """The dimension that a symbolic value depends on; None for a constant, or if it depends on several."""
    found = set() if isinstance(value, int) else {piece.origin.dimension for piece in value if piece.origin}
    return found.pop() if len(found) == 1 else None


def number_at(value: Bits, element: int) -> int:
    """Evaluate a value for one element of its dimension."""
    if isinstance(value, int):
        return value
    number = 0
    for bits, origin, at in reversed(value):
        part = at if origin is None else (origin.at(element) >> at) & ((1 << bits) - 1)
        number = (number << bits) | part
    return number


def number_in(value: Bits, packet: Sequence[int]) -> int:
    """Evaluate a value for one packet, which is given as an element of each dimension."""
    if isinstance(value, int):
        return value
    number = 0
    for bits, origin, at in reversed(value):
        part = at if origin is None else (origin.at(packet[origin.dimension]) >> at) & ((1 << bits) - 1)
        number = (number << bits) | part
    return number


def within(value: Bits, ranges: Sequence[Range], boxes: list[Box]) -> Divided:
    """Divide packets by whether a value is in one of the merged ranges."""
    if isinstance(value, int):
        return (boxes, []) if contains(ranges, value) else ([], boxes)
    origin = whole_origin(value)
    if origin is not None:
        return divide(boxes, origin.dimension, origin.within(ranges))
    inside: list[Box] = []
    for wanted, mask in to_cubes(ranges, sum(piece.bits for piece in value)):
        more, boxes = having(value, wanted, mask, boxes)
        inside += more
    return inside, boxes


def having(value: Bits, wanted: int, mask: int, boxes: list[Box]) -> Divided:
    """Split packets by whether `value & mask == wanted`. The mask -1 selects all bits."""
    if isinstance(value, int):
        return (boxes, []) if value & mask == wanted else ([], boxes)
    inside = boxes
    outside: list[Box] = []
    for bits, origin, at in value:
        ones = (1 << bits) - 1
        if origin is None:
            inside = inside if at & mask == wanted & ones else []
        elif mask & ones:
            inside, others = divide(inside, origin.dimension, origin.having((wanted & ones) << at, (mask & ones) << at))
            outside += others
        if not inside:
            return [], boxes
        wanted = wanted >> bits
        mask = mask >> bits
    return inside, outside


def cases(value: Bits, boxes: list[Box]) -> Iterator[tuple[int, list[Box]]]:
    """Split packets by the number that a value evaluates to.

    The value may depend only on the sender or only on the target.
    """
    if isinstance(value, int):
        if boxes:
            yield (value, boxes)
        return
    dimension = dimension_of(value)
    assert dimension is not None and dimension <= TARGET, (
        "the value must depend only on the sender or only on the target"
    )
    alike: dict[int, int] = {}
    for element in members(spread(boxes, dimension)):
        number = number_at(value, element)
        alike[number] = alike.get(number, 0) | 1 << element
    for number, elements in alike.items():
        yield number, divide(boxes, dimension, elements)[0]


def few_numbers(value: Bits, boxes: list[Box], limit: int) -> list[int] | None:
    """The numbers that a value evaluates to in these packets. None if there may be more than `limit`."""
    if isinstance(value, int):
        return [value]
    dimension = dimension_of(value)
    if dimension is None or dimension > TARGET:
        return None
    elements = spread(boxes, dimension)
    return None if elements.bit_count() > limit else [number_at(value, element) for element in members(elements)]


def is_chosen(value: Bits) -> bool:
    """Whether a value depends on something other than the sender and the target, such as a header that a spoofing
    sender chooses. Its possible numbers are then too many to enumerate.
    """
    return not isinstance(value, int) and any(piece.origin and piece.origin.dimension > TARGET for piece in value)


def looked_up(value: Bits, keys: Collection[int], boxes: list[Box]) -> tuple[list[tuple[int, list[Box]]], list[Box]]:
    """Split packets by the key that a value equals. Also returns the packets for which it equals no key."""
    hits: list[tuple[int, list[Box]]] = []
    misses: list[Box] = []
    if is_chosen(value):
        # The value has too many numbers to list, so try each key.
        known, misses = within(value, merge((key, key) for key in keys), boxes)
        if not known:
            return hits, misses
        for key in keys:
            with_key, _ = having(value, key, -1, known)
            if with_key:
                hits.append((key, with_key))
        return hits, misses
    if not keys:
        return hits, boxes
    for number, with_number in cases(value, boxes):
        if number in keys:
            hits.append((number, with_number))
        else:
            misses += with_number
    return hits, misses


def equal(one: Bits, other: Bits, boxes: list[Box]) -> Divided:
    """Split packets by whether two addresses or ports are equal.

    Two different symbolic values, such as the sender's and the target's address, are assumed to differ.
    """
    if one == other:
        return boxes, []
    if isinstance(other, int):
        return having(one, other, -1, boxes)
    return having(other, one, -1, boxes) if isinstance(one, int) else ([], boxes)


def same_host(one: Bits, other: Bits, boxes: list[Box]) -> Divided:
    """Like `equal`, for chassis numbers. A sender and its target can be on the same chassis."""
    if one == other or isinstance(one, int) or isinstance(other, int):
        return equal(one, other, boxes)
    same: list[Box] = []
    different: list[Box] = []
    for host, on_host in cases(one, boxes):
        inside, outside = having(other, host, -1, on_host)
        same += inside
        different += outside
    return same, different
