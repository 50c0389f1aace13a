"""Widens a match that does not parse to one that does, and that selects every packet which it may have meant.

A rule that drops packets must not let them pass because of a typing error. So each invalid condition counts as met:

    >>> widen('outport == "web" && icmp4.tpye == 8', syntax_error).match
    'outport == "web"'
    >>> widen("ip4 && !(ip4.src == 10.0.0.1 || ip4.src == 10.0.0.300)", syntax_error).match
    'ip4 && !(ip4.src == 10.0.0.1)'

The parser stops at the first error, so this module splits the tokens at `&&`, `||` and parentheses by itself. It then
has each condition checked alone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from pyovn.logical.lexer import LogicalError, Token, spans
from pyovn.logical.parser import MAX_DEPTH, Scope, parse
from pyovn.logical.templates import template_names

Check = Callable[[str], str]
"""Returns the reason why a match is invalid, or an empty string."""

_TRUE = "1"
_FALSE = "0"
_ANY_SETS = Scope(keeps_names=True)
_MAX_NESTING = MAX_DEPTH // 2
"""Deeper parentheses count as one invalid condition. That leaves room for those which are added around the result."""


class Invalid(NamedTuple):
    """A part of a match that does not parse."""

    text: str
    error: str


class Widened(NamedTuple):
    match: str
    invalid: tuple[Invalid, ...]
    """The parts that were left out or regrouped. If there are none, `match` means the same as the original."""


class _Span(NamedTuple):
    token: Token
    start: int
    end: int


def parse_error(text: str, scope: Scope) -> str:
    """The reason why a match does not parse, or an empty string."""
    try:
        parse(text, scope)
    except LogicalError as error:
        return str(error)
    return ""


def syntax_error(text: str) -> str:
    """The reason why a match does not parse, whatever its address sets and port groups contain."""
    return parse_error(text, _ANY_SETS)


def error_without_templates(condition: str) -> str:
    """Like `syntax_error`, but a condition with a template variable counts as valid, because only a host can tell."""
    return "" if template_names(condition) else syntax_error(condition)


def widen(match: str, check: Check) -> Widened:
    """Leave out the conditions that `check` refuses, in such a way that no packet is lost from the selection."""
    widener = _Widener(match, check)
    tokens = [_Span(*span) for span in spans(match)]
    text = widener.expression(tokens, negated=False, depth=0)
    return Widened(text, tuple(widener.invalid))


class _Widener:
    """Each method returns the text of some tokens. Within a negation, that text must select less instead of more."""

    def __init__(self, match: str, check: Check) -> None:
        self._match = match
        self._check = check
        self.invalid: list[Invalid] = []

    def expression(self, tokens: Sequence[_Span], *, negated: bool, depth: int) -> str:
        # `a && b || c` is invalid, because it has several readings. The one in which `&&` binds more tightly selects
        # the most, and the other one the least.
        outer, inner = ("&&", "||") if negated else ("||", "&&")
        groups = [_split(group, inner) for group in _split(tokens, outer)]
        is_mixed = len(groups) > 1 and any(len(group) > 1 for group in groups)
        if is_mixed:
            self.invalid.append(Invalid(self._text(tokens), "&& and || must be parenthesized when used together."))

        texts = []
        for group in groups:
            operands = [self._operand(operand, negated=negated, depth=depth) for operand in group]
            text = _join(operands, inner)
            needs_parentheses = is_mixed and len(group) > 1
            texts.append(_in_parentheses(text) if needs_parentheses else text)
        return _join(texts, outer)

    def _operand(self, tokens: Sequence[_Span], *, negated: bool, depth: int) -> str:
        has_not = bool(tokens) and tokens[0].token.kind == "!"
        group = tokens[1:] if has_not else tokens
        if not _is_in_parentheses(group):
            return self._condition(tokens, negated=negated)
        if depth >= _MAX_NESTING:
            return self._left_out(self._text(tokens), "Parentheses nested too deeply.", negated=negated)

        inside = self.expression(group[1:-1], negated=negated != has_not, depth=depth + 1)
        return _negation(inside) if has_not else _in_parentheses(inside)

    def _condition(self, tokens: Sequence[_Span], *, negated: bool) -> str:
        text = self._text(tokens)
        # Some conditions, such as `tcp`, are valid only without a negation.
        error = self._check(f"!({text})" if negated else text)
        return self._left_out(text, error, negated=negated) if error else text

    def _left_out(self, text: str, error: str, *, negated: bool) -> str:
        self.invalid.append(Invalid(text, error))
        return _FALSE if negated else _TRUE

    def _text(self, tokens: Sequence[_Span]) -> str:
        return self._match[tokens[0].start : tokens[-1].end] if tokens else ""


def _split(tokens: Sequence[_Span], joint: str) -> list[Sequence[_Span]]:
    """Split at each `joint` outside parentheses. A surplus `)` spoils only its own part."""
    parts = []
    start = 0
    depth = 0
    for at, span in enumerate(tokens):
        kind = span.token.kind
        if kind == "(":
            depth += 1
        elif kind == ")" and depth:
            depth -= 1
        elif kind == joint and not depth:
            parts.append(tokens[start:at])
            start = at + 1
    parts.append(tokens[start:])
    return parts


def _is_in_parentheses(tokens: Sequence[_Span]) -> bool:
    """Whether the first token opens a parenthesis that the last one closes."""
    if not tokens or tokens[0].token.kind != "(":
        return False
    depth = 0
    for at, span in enumerate(tokens):
        depth += (span.token.kind == "(") - (span.token.kind == ")")
        if not depth:
            return at == len(tokens) - 1
    return False


def _join(operands: list[str], joint: str) -> str:
    neutral, decisive = (_TRUE, _FALSE) if joint == "&&" else (_FALSE, _TRUE)
    if decisive in operands:
        return decisive
    return f" {joint} ".join(operand for operand in operands if operand != neutral) or neutral


def _in_parentheses(text: str) -> str:
    return text if text in (_TRUE, _FALSE) else f"({text})"


def _negation(text: str) -> str:
    opposites = {_TRUE: _FALSE, _FALSE: _TRUE}
    return opposites.get(text, f"!({text})")
