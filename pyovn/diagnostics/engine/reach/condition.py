"""Turns parsed matches into predicates that split a set of packets.

No cross product is built: each operand of `&&` and `||` splits only the packets that are still undecided.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pyovn.diagnostics.engine.reach.packets import PacketSet
from pyovn.diagnostics.engine.reach.space import Box, Divided
from pyovn.diagnostics.engine.reach.values import HOST, WIDTHS, having, read, within
from pyovn.diagnostics.model.network.view import ANY_HOST, ReadNetwork
from pyovn.logical.compile import terms_of
from pyovn.logical.expression import And, Compare, Expression, Resident, Truth
from pyovn.logical.sets import Range, merge, top_of
from pyovn.logical.simplify import simplify
from pyovn.logical.symbols import Symbol
from pyovn.openflow.fields import Subfield

type Predicate = Callable[[ReadNetwork, PacketSet, list[Box]], Divided]
"""A function that splits the given packets (a list of `Box`) of a packet set into those that match and those that do
not.
"""


def term(at: int, wanted: int, mask: int) -> Predicate:
    """The predicate `field & mask == wanted`, for the packet field with index `at`."""

    def split(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        value = packets.fields[at]
        if isinstance(value, int):
            return (boxes, []) if value & mask == wanted else ([], boxes)
        return having(value, wanted, mask, boxes)

    return split


def among(at: int, ranges: Sequence[Range]) -> Predicate:
    """The predicate that the packet field with index `at` is in one of these sorted, disjoint ranges."""
    return lambda network, packets, boxes: within(packets.fields[at], ranges, boxes)


def every(parts: Sequence[Predicate]) -> Predicate:
    """The conjunction of predicates."""

    def split(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        inside = boxes
        outside: list[Box] = []
        for part in parts:
            inside, others = part(network, packets, inside)
            if not inside:
                return inside, boxes
            outside += others
        return inside, outside

    return parts[0] if len(parts) == 1 else split


def some(parts: Sequence[Predicate]) -> Predicate:
    """The disjunction of predicates."""

    def split(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        outside = boxes
        inside: list[Box] = []
        for part in parts:
            found, outside = part(network, packets, outside)
            if not outside:
                return boxes, outside
            inside += found
        return inside, outside

    return parts[0] if len(parts) == 1 else split


ALWAYS = every(())
NEVER = some(())


def negated(part: Predicate) -> Predicate:
    return lambda network, packets, boxes: part(network, packets, boxes)[::-1]


def _resident(name: str) -> Predicate:
    """`is_chassis_resident(PORT)`. It holds for packets from a physical network, because they reach every chassis."""

    def split(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        port = network.port(name)
        host = packets.fields[HOST]
        if port is None or port.kind in ("patch", "localnet"):
            return [], boxes
        return (boxes, []) if host == ANY_HOST else having(host, network.host_number(port.chassis), -1, boxes)

    return split


def predicate_of(expression: Expression) -> Predicate:
    """The predicate for an annotated expression."""
    if isinstance(expression, Compare):
        return _compare(expression)
    if isinstance(expression, Resident):
        return negated(_resident(expression.port)) if expression.negated else _resident(expression.port)
    if isinstance(expression, Truth):
        return ALWAYS if expression.value else NEVER
    if isinstance(expression, And):
        # Prerequisites come last in an expression. Test them first, so that L4 ports are tested only in packets that
        # have ports.
        wanted, parts = _gathered(expression.parts, "!=")
        return every([*map(predicate_of, reversed(parts)), *map(negated, wanted)])
    wanted, parts = _gathered(expression.parts, "==")
    return some([*wanted, *map(predicate_of, parts)])


def _whole_slot(symbol: Symbol) -> int | None:
    """The index of the packet field that a symbol covers completely; None if the symbol is only part of a field, or
    spans several.
    """
    source = symbol.source
    return source.slot if source is not None and source.parts == 1 and symbol.bits == WIDTHS[source.slot] else None


def _gathered(parts: tuple[Expression, ...], operator: str) -> tuple[list[Predicate], list[Expression]]:
    """Combine the prefix comparisons of each field into one range predicate.

    Returns these predicates and the remaining parts.
    """
    ranges: dict[int, list[Range]] = {}
    others = []
    for part in parts:
        is_prefix = isinstance(part, Compare) and part.operator == operator and top_of(part.mask) == part.symbol.bits
        if isinstance(part, Compare) and is_prefix and (at := _whole_slot(part.symbol)) is not None:
            ranges.setdefault(at, []).append((int(part.value), int(part.value) | part.symbol.full & ~part.mask))
        else:
            others.append(part)
    return [among(at, merge(field_ranges)) for at, field_ranges in ranges.items()], others


def _compare(compare: Compare) -> Predicate:
    symbol, operator, value, mask = compare
    if operator not in ("==", "!="):
        return predicate_of(simplify(compare, lambda port: False))
    if isinstance(value, str):
        same = _port_is(symbol.subfield().field.slot, value)
    elif symbol.source is not None and symbol.source.parts > 1 and len(terms_of(symbol, (value, mask))) > 1:
        # Compare an address in a wide register as a whole, because a condition on its low 32 bits alone is not a short
        # list of ranges.
        same = _bits_are(symbol.subfield(), value, mask)
    else:
        same = every([term(*each) for each in terms_of(symbol, (value, mask))] if mask else [])
    return same if operator == "==" else negated(same)


def _bits_are(source: Subfield, value: int, mask: int) -> Predicate:
    return lambda network, packets, boxes: having(read(packets.fields, source), value & mask, mask, boxes)


def _port_is(at: int, name: str) -> Predicate:
    return lambda network, packets, boxes: having(packets.fields[at], network.port_number(name), -1, boxes)
