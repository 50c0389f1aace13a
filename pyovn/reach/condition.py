"""Matches of logical flows as conditions that divide a set of packets. Nothing is multiplied out: `&&` and `||` divide what is left."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeAlias

from pyovn.logical.compile import terms_of
from pyovn.logical.expression import And, Compare, Expression, Resident, Truth
from pyovn.logical.sets import Range, merge, top_of
from pyovn.logical.simplify import simplify
from pyovn.logical.symbols import Symbol
from pyovn.openflow.fields import Subfield
from pyovn.reach.network import ANY_HOST, ReadNetwork
from pyovn.reach.packets import PacketSet
from pyovn.reach.space import Box, Divided
from pyovn.reach.values import HOST, WIDTHS, having, read, within

Sieve: TypeAlias = Callable[[ReadNetwork, PacketSet, list[Box]], Divided]
"""A condition: divides some of a set's packets into those that meet it and the others."""


def term(at: int, wanted: int, mask: int) -> Sieve:
    """Bits of a slot have a value."""

    def sift(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        value = packets.fields[at]
        if isinstance(value, int):
            return (boxes, []) if value & mask == wanted else ([], boxes)
        return having(value, wanted, mask, boxes)

    return sift


def among(at: int, ranges: Sequence[Range]) -> Sieve:
    """A slot is in one of the merged ranges."""
    return lambda network, packets, boxes: within(packets.fields[at], ranges, boxes)


def every(parts: Sequence[Sieve]) -> Sieve:
    """All of them hold."""

    def sift(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        inside = boxes
        outside: list[Box] = []
        for part in parts:
            inside, others = part(network, packets, inside)
            if not inside:
                return inside, boxes
            outside += others
        return inside, outside

    return parts[0] if len(parts) == 1 else sift


def some(parts: Sequence[Sieve]) -> Sieve:
    """At least one of them holds."""

    def sift(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        outside = boxes
        inside: list[Box] = []
        for part in parts:
            found, outside = part(network, packets, outside)
            if not outside:
                return boxes, outside
            inside += found
        return inside, outside

    return parts[0] if len(parts) == 1 else sift


ALWAYS, NEVER = every(()), some(())


def negated(part: Sieve) -> Sieve:
    """It does not hold."""
    return lambda network, packets, boxes: part(network, packets, boxes)[::-1]


def _resident(name: str) -> Sieve:
    """A port is bound to the chassis where the packets are. Packets from a physical network come to every chassis."""

    def sift(network: ReadNetwork, packets: PacketSet, boxes: list[Box]) -> Divided:
        port, host = network.port(name), packets.fields[HOST]
        if port is None or port.kind in ("patch", "localnet"):
            return [], boxes
        return (boxes, []) if host == ANY_HOST else having(host, network.host_number(port.chassis), -1, boxes)

    return sift


def sieve_of(expression: Expression) -> Sieve:
    """The condition for an annotated expression."""
    if isinstance(expression, Compare):
        return _compare(expression)
    if isinstance(expression, Resident):
        return negated(_resident(expression.port)) if expression.negated else _resident(expression.port)
    if isinstance(expression, Truth):
        return ALWAYS if expression.value else NEVER
    if isinstance(expression, And):
        # Prerequisites come last in an expression, and first here: ports are not looked at in packets that have none.
        wanted, parts = _gathered(expression.parts, "!=")
        return every([*map(sieve_of, reversed(parts)), *map(negated, wanted)])
    wanted, parts = _gathered(expression.parts, "==")
    return some([*wanted, *map(sieve_of, parts)])


def _whole_slot(symbol: Symbol) -> int | None:
    """The slot of which a symbol is all bits."""
    source = symbol.source
    return source.slot if source is not None and source.parts == 1 and symbol.bits == WIDTHS[source.slot] else None


def _gathered(parts: tuple[Expression, ...], operator: str) -> tuple[list[Sieve], list[Expression]]:
    """Comparisons of a field with many addresses become one condition; the other parts stay."""
    ranges: dict[int, list[Range]] = {}
    others = []
    for part in parts:
        is_prefix = isinstance(part, Compare) and part.operator == operator and top_of(part.mask) == part.symbol.bits
        if isinstance(part, Compare) and is_prefix and (at := _whole_slot(part.symbol)) is not None:
            ranges.setdefault(at, []).append((int(part.value), int(part.value) | part.symbol.full & ~part.mask))
        else:
            others.append(part)
    return [among(at, merge(found)) for at, found in ranges.items()], others


def _compare(compare: Compare) -> Sieve:
    symbol, operator, value, mask = compare
    if operator not in ("==", "!="):
        return sieve_of(simplify(compare, lambda port: False))
    if isinstance(value, str):
        same = _port_is(symbol.subfield().field.slot, value)
    elif symbol.source is not None and symbol.source.parts > 1 and len(terms_of(symbol, (value, mask))) > 1:
        # An address in a wide register is compared as a whole: its parts alone would be scattered sets.
        same = _bits_are(symbol.subfield(), value, mask)
    else:
        same = every([term(*each) for each in terms_of(symbol, (value, mask))] if mask else [])
    return same if operator == "==" else negated(same)


def _bits_are(source: Subfield, value: int, mask: int) -> Sieve:
    return lambda network, packets, boxes: having(read(packets.fields, source), value & mask, mask, boxes)


def _port_is(at: int, name: str) -> Sieve:
    return lambda network, packets, boxes: having(packets.fields[at], network.port_number(name), -1, boxes)
