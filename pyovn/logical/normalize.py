"""The normal form of a match: a disjunction of clauses, each with a set of allowed values per symbol.

OpenFlow's conjunctive matches can express each such clause.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pyovn.logical.expression import And, Compare, Expression, Or, Truth, conjoin, disjoin
from pyovn.logical.sets import Cube, absorb, intersect
from pyovn.logical.symbols import Symbol

type Values = tuple[Cube, ...] | tuple[str, ...]
type Clause = Mapping[Symbol, Values]


def _both(left: Values, right: Values) -> Values:
    """The intersection of two sets of port names, or of two sets of (value, mask) pairs."""
    if isinstance(left[0], str):
        return tuple(name for name in left if isinstance(name, str) and name in right)
    return intersect(left, right)  # type: ignore[arg-type]


def _narrow(clause: dict[Symbol, Values], symbol: Symbol, values: Values) -> bool:
    """Intersect a symbol's values with `values`; returns whether any are left."""
    known = clause.get(symbol)
    if known is not None and known != values:
        values = _both(known, values)
    clause[symbol] = values
    return bool(values)


def _merge(left: Clause, right: Clause) -> Clause | None:
    """The conjunction of two clauses, or None if they contradict each other."""
    if not left:
        return right
    merged = dict(left)
    return merged if all(_narrow(merged, symbol, values) for symbol, values in right.items()) else None


def _one_symbol(expression: Or) -> Symbol | None:
    """The symbol that every part of the disjunction compares; None if there is no such symbol."""
    first = expression.parts[0]
    if not isinstance(first, Compare):
        return None
    symbol = first.symbol
    return symbol if all(type(part) is Compare and part[0] is symbol for part in expression.parts) else None


def _factor(expression: Expression) -> tuple[Symbol, Values] | None:
    """For an expression that compares a single symbol, that symbol and its allowed values; otherwise None."""
    if isinstance(expression, Compare):
        value = expression.value
        return expression.symbol, (value,) if isinstance(value, str) else ((value, expression.mask),)
    symbol = _one_symbol(expression) if isinstance(expression, Or) else None
    if symbol is None:
        return None
    assert isinstance(expression, Or)
    compares = [part for part in expression.parts if isinstance(part, Compare)]
    if symbol.bits:
        return symbol, absorb((int(value), mask) for _, _, value, mask in compares)
    return symbol, tuple(dict.fromkeys(str(compare.value) for compare in compares))


def _of_and(expression: And) -> list[Clause]:
    """The clauses of a conjunction.

    Parts that test a single symbol are combined first, which keeps the product with the others small.
    """
    single: dict[Symbol, Values] = {}
    rest: list[Expression] = []
    for part in expression.parts:
        factor = _factor(part)
        if factor is None:
            rest.append(part)
        elif not _narrow(single, *factor):
            return []
    product: list[Clause] = [single]
    for part in rest:
        factors = _clauses(part)
        merged = (_merge(left, right) for left in product for right in factors)
        product = [clause for clause in merged if clause is not None]
    return product


def _clauses(expression: Expression) -> list[Clause]:
    factor = _factor(expression)
    if factor is not None:
        return [{factor[0]: factor[1]}]
    if isinstance(expression, And):
        return _of_and(expression)
    if isinstance(expression, Or):
        return [clause for part in expression.parts for clause in _clauses(part)]
    assert isinstance(expression, Truth), "residency is decided by simplify"
    return [{}] if expression.value else []


def _split(clause: Clause) -> Iterator[Clause]:
    """Split a clause so that each symbol with `Symbol.crossed`, such as `eth.type`, has one value in each resulting
    clause.
    """
    for symbol, values in clause.items():
        if symbol.crossed and len(values) > 1:
            for value in values:
                yield from _split({**clause, symbol: (value,)})  # type: ignore[dict-item]
            return
    yield clause


def normalize(expression: Expression) -> list[Clause]:
    """The clauses of a simplified expression.

    There are none if it never matches, and an empty clause matches every packet.
    """
    return [part for clause in _clauses(expression) for part in _split(clause)]


def clause_expression(clauses: list[Clause]) -> Expression:
    """The clauses as an expression, with the symbols of each clause sorted by name."""
    return disjoin(
        conjoin(
            disjoin([Compare(symbol, "==", *((v, 0) if isinstance(v, str) else v)) for v in values])
            for symbol, values in sorted(clause.items(), key=lambda item: item[0].name)
        )
        for clause in clauses
    )
