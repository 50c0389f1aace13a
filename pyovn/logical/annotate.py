"""Expands predicates into their expressions and subfields into bits of their field, and adds prerequisites."""

from __future__ import annotations

from functools import cache

from pyovn.core.caches import clearable_cache
from pyovn.logical.expression import JOINTS, And, Compare, Expression, Or, conjoin, disjoin, negate
from pyovn.logical.lexer import LogicalError
from pyovn.logical.parser import NO_SCOPE, Scope, parse
from pyovn.logical.symbols import Symbol


def _parse_definition(text: str, scope: Scope, stack: tuple[str, ...]) -> Expression:
    """Parse and annotate a prerequisite or predicate."""
    try:
        return _annotate(parse(text, scope), scope, stack)
    except LogicalError as error:
        raise LogicalError(
            f"Error parsing expression `{text}' encountered as prerequisite or predicate of initial expression: {error}"
        ) from None


@cache
def _standard_definition(text: str) -> Expression:
    """Like `_parse_definition`, for the standard symbols; cached, because they never change."""
    return _parse_definition(text, NO_SCOPE, ())


def _definition(text: str, scope: Scope, stack: tuple[str, ...]) -> Expression:
    if scope.symbols is NO_SCOPE.symbols:
        return _standard_definition(text)
    return _parse_definition(text, scope, stack)


def _push(symbol: Symbol, stack: tuple[str, ...]) -> tuple[str, ...]:
    """Add `symbol` to the stack of symbols being expanded. Raises LogicalError if the expansion is recursive."""
    if symbol.name in stack:
        raise LogicalError(f"Recursive expansion of symbol `{symbol.name}'.")
    return (*stack, symbol.name)


def _to_base(expression: Expression) -> Expression:
    """Rewrite comparisons of a subfield as comparisons of the same bits of its base field."""
    if isinstance(expression, Compare):
        symbol, operator, value, mask = expression
        if symbol.parent is None or isinstance(value, str):
            return expression
        return Compare(symbol.base, operator, value << symbol.offset, mask << symbol.offset)
    if isinstance(expression, And):
        return And(tuple(_to_base(part) for part in expression.parts))
    assert isinstance(expression, Or)
    return Or(tuple(_to_base(part) for part in expression.parts))


def _expand(symbol: Symbol, expression: Expression, scope: Scope, stack: tuple[str, ...]) -> Expression:
    """Expand an expression whose comparisons are all of one symbol."""
    if symbol.predicate and isinstance(expression, Compare):
        meaning = _definition(symbol.predicate, scope, _push(symbol, stack))
        positive = (expression.value != 0) == (expression.operator == "==")
        return meaning if positive else negate(meaning)
    if not symbol.needs:
        return _to_base(expression)
    prerequisites = _definition(symbol.needs, scope, _push(symbol, stack))
    return conjoin((_to_base(expression), prerequisites))


def _only_symbol(expression: Expression) -> Symbol | None:
    """The symbol that all comparisons test; None if there are several, or if several comparisons test a predicate."""
    if type(expression) is Compare:
        return expression.symbol
    if not isinstance(expression, JOINTS):
        return None
    symbol = _only_symbol(expression.parts[0])
    if symbol is None or symbol.predicate:
        return None
    return symbol if all(_only_symbol(part) is symbol for part in expression.parts) else None


@clearable_cache(1 << 15)
def _expand_common(compare: Compare) -> Expression:
    """Expand a comparison of a standard symbol, cached because many flows contain it."""
    return _expand(compare.symbol, compare, NO_SCOPE, ())


def _annotate(expression: Expression, scope: Scope, stack: tuple[str, ...]) -> Expression:
    if type(expression) is Compare:
        if scope.symbols is NO_SCOPE.symbols:
            return _expand_common(expression)
        return _expand(expression.symbol, expression, scope, stack)
    if not isinstance(expression, JOINTS):
        return expression
    symbol = _only_symbol(expression)
    if symbol is not None:
        return _expand(symbol, expression, scope, stack)
    join = conjoin if isinstance(expression, And) else disjoin
    return join([_annotate(part, scope, stack) for part in expression.parts])


def annotate(expression: Expression, scope: Scope = NO_SCOPE) -> Expression:
    """Expand all predicates and subfields, and add prerequisites.

    Several comparisons of one symbol get its prerequisites once.
    """
    return _annotate(expression, scope, ())


def field_needs(symbol: Symbol, scope: Scope = NO_SCOPE) -> Expression | None:
    """The annotated prerequisites of a symbol; None if it has none."""
    return _definition(symbol.needs, scope, ()) if symbol.needs else None
