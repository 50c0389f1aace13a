"""Values of a packet's fields while it is not known which packet it is: numbers, or bits of the packet that was sent.

The fields of a packet are a list with a value for each slot (see `pyovn.packet.slot`). Actions move bits from field to field, so that a
condition on a register is always a condition on the packet that was sent.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from pyovn.logical.sets import Range, contains, merge, to_cubes
from pyovn.openflow.fields import FIELDS, Subfield
from pyovn.packet import slot
from pyovn.reach.origins import BitSource
from pyovn.reach.space import TARGET, Box, Divided, divide, members, spread

INPORT, OUTPORT, FLAGS = slot.REG0 + 14, slot.REG0 + 15, slot.REG0 + 10
HOST = slot.REG0 + 16
"""The last slot, above those that logical flows know: the chassis where the packets are."""


class Piece(NamedTuple):
    """Adjacent bits of a field."""

    bits: int
    origin: BitSource | None
    """None for bits that are known."""
    at: int
    """The lowest of the bits in their origin; of a number, its value."""


Bits: TypeAlias = int | tuple[Piece, ...]
"""A number, or pieces with the lowest first, of which at least one is not known."""


def _widths() -> list[int]:
    widths = [0] * slot.SLOTS
    for field in FIELDS.values():
        for at in range(field.slot, field.slot + field.parts):
            widths[at] = max(widths[at], 32 if field.parts > 1 else field.shift + field.bits)
    widths[slot.TP_SRC] = widths[slot.TP_DST] = widths[slot.VLAN_TCI] = 16
    return widths


WIDTHS = _widths()
"""The number of bits of each slot."""


def _pieces(value: Bits, bits: int) -> tuple[Piece, ...]:
    return (Piece(bits, None, value),) if isinstance(value, int) else value


def join(parts: Iterable[tuple[Bits, int]]) -> Bits:
    """One value of several, each with its width, the lowest first."""
    joined: list[Piece] = []
    for value, width in parts:
        for piece in _pieces(value, width) if width else ():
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
    """Some bits of a value."""
    if isinstance(value, int):
        return value >> offset & (1 << bits) - 1
    if not offset and len(value) == 1 and value[0].bits == bits:
        return value
    found: list[tuple[Bits, int]] = []
    start = 0
    for piece in value:
        first, last = max(start, offset), min(start + piece.bits, offset + bits)
        if first < last:
            inner, width = first - start, last - first
            if piece.origin is None:
                found.append((piece.at >> inner & (1 << width) - 1, width))
            else:
                found.append(((Piece(width, piece.origin, piece.at + inner),), width))
        start += piece.bits
    if start < offset + bits:
        found.append((0, offset + bits - max(start, offset)))
    return join(found)


def _put(value: Bits, width: int, offset: int, bits: int, new: Bits) -> Bits:
    """The value with other bits at `offset`."""
    if bits == width:
        return new
    if isinstance(value, int) and isinstance(new, int):
        return value & ~((1 << bits) - 1 << offset) | new << offset
    return join(((cut(value, 0, offset), offset), (new, bits), (cut(value, offset + bits, width - offset - bits), width - offset - bits)))


def read(fields: list[Bits], source: Subfield) -> Bits:
    """The value of some bits of a field."""
    field = source.field
    if field.parts == 1:
        return cut(fields[field.slot], field.shift + source.offset, source.bits)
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
    """All bits of an origin."""
    return (Piece(origin.bits, origin, 0),)


def whole_origin(value: Bits) -> BitSource | None:
    """The origin of which a value has all bits and nothing else."""
    origin = None if isinstance(value, int) or len(value) > 1 else value[0].origin
    return origin if origin is not None and value == ((origin.bits, origin, 0),) else None


def dimension_of(value: Bits) -> int | None:
    """The only dimension that a value depends on."""
    found = set() if isinstance(value, int) else {piece.origin.dimension for piece in value if piece.origin}
    return found.pop() if len(found) == 1 else None


def number_at(value: Bits, element: int) -> int:
    """What a value is for one element of its dimension."""
    if isinstance(value, int):
        return value
    number = 0
    for bits, origin, at in reversed(value):
        number = number << bits | (at if origin is None else origin.at(element) >> at & (1 << bits) - 1)
    return number


def number_in(value: Bits, packet: Sequence[int]) -> int:
    """What a value is in one packet, which has an element of each dimension."""
    if isinstance(value, int):
        return value
    number = 0
    for bits, origin, at in reversed(value):
        number = number << bits | (at if origin is None else origin.at(packet[origin.dimension]) >> at & (1 << bits) - 1)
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
    """Divide packets by whether some bits of a value are as wanted; the mask -1 means all."""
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
        wanted, mask = wanted >> bits, mask >> bits
    return inside, outside


def cases(value: Bits, boxes: list[Box]) -> Iterator[tuple[int, list[Box]]]:
    """Each number that an address, a port or a chassis is, with the packets for which it is that."""
    if isinstance(value, int):
        yield from [(value, boxes)] if boxes else []
        return
    dimension = dimension_of(value)
    assert dimension is not None and dimension <= TARGET, "it belongs to the sender or to the target"
    alike: dict[int, int] = {}
    for element in members(spread(boxes, dimension)):
        number = number_at(value, element)
        alike[number] = alike.get(number, 0) | 1 << element
    for number, elements in alike.items():
        yield number, divide(boxes, dimension, elements)[0]


def few_numbers(value: Bits, boxes: list[Box], limit: int) -> list[int] | None:
    """The numbers that a value is in some packets; None if they may be more than `limit`."""
    if isinstance(value, int):
        return [value]
    dimension = dimension_of(value)
    if dimension is None or dimension > TARGET:
        return None
    elements = spread(boxes, dimension)
    return None if elements.bit_count() > limit else [number_at(value, element) for element in members(elements)]


def is_chosen(value: Bits) -> bool:
    """Whether a value is one that a sender chooses freely, so that it may be very many numbers."""
    return not isinstance(value, int) and any(piece.origin and piece.origin.dimension > TARGET for piece in value)


def looked_up(value: Bits, keys: Collection[int], boxes: list[Box]) -> tuple[list[tuple[int, list[Box]]], list[Box]]:
    """The packets for which a value is each of some keys, and those for which it is none."""
    if not is_chosen(value):
        found = list(cases(value, boxes)) if keys else []
        others = [box for number, some in found if number not in keys for box in some] if keys else boxes
        return [each for each in found if each[0] in keys], others
    known, others = within(value, merge((key, key) for key in keys), boxes)
    return [(key, some) for key in keys if known and (some := having(value, key, -1, known)[0])], others


def equal(one: Bits, other: Bits, boxes: list[Box]) -> Divided:
    """Divide packets by whether two addresses or ports are the same. The sender's are never the target's: nobody sends to itself."""
    if one == other:
        return boxes, []
    if isinstance(other, int):
        return having(one, other, -1, boxes)
    return having(other, one, -1, boxes) if isinstance(one, int) else ([], boxes)


def same_host(one: Bits, other: Bits, boxes: list[Box]) -> Divided:
    """The same for chassis, which a sender may share with its target."""
    if one == other or isinstance(one, int) or isinstance(other, int):
        return equal(one, other, boxes)
    pairs = [having(other, host, -1, some) for host, some in cases(one, boxes)]
    return [box for inside, _ in pairs for box in inside], [box for _, outside in pairs for box in outside]
