"""Values as command lines print and parse them (`[a, b]`, `{k=v}`; see ovs-vsctl(8), Database Values).

Unambiguous strings have no quotes, others are quoted as in JSON; elements are separated by commas or spaces.
"""

from __future__ import annotations

from pyovn.ovsdb.data.atom_text import check_atom, format_atom, parse_atom, violation
from pyovn.ovsdb.data.types import BaseType, atoms_of, describe
from pyovn.ovsdb.errors import OvsdbError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.ovsdb.data.atom_text import Resolve
    from pyovn.ovsdb.data.types import Type

SPACES = " \t\n\r\v\f"
DELIMITERS = ":=, []{}!<>"
"""The characters that end a token outside quotes."""
MAX_RANGE = 4096
"""The maximum number of integers in a `low-high` range."""


def format_text(type_: Type, value: Any) -> str:
    """The value as command lines print it."""
    kind = type_.key.kind
    if type_.value is not None:
        pairs = (f"{format_atom(kind, key)}={format_atom(type_.value.kind, item)}" for key, item in value.items())
        text = ", ".join(pairs)
        return text if value and type_.max == 1 else "{" + text + "}"
    if type_.is_optional:
        return "[]" if value is None else format_atom(kind, value)
    if type_.is_set:
        return "[" + ", ".join(format_atom(kind, atom) for atom in value) + "]"
    return format_atom(kind, value)


def format_bare(type_: Type, value: Any) -> str:
    """The value without quotes and brackets, for scripts."""
    if type_.value is not None:
        return " ".join(f"{_bare(type_.key, key)}={_bare(type_.value, item)}" for key, item in value.items())
    return " ".join(_bare(type_.key, atom) for atom in atoms_of(type_, value))


def _bare(base: BaseType, atom: Any) -> str:
    return str(atom) if base.kind == "string" else format_atom(base.kind, atom)


def parse_text(type_: Type, text: str, resolve: Resolve = None) -> Any:
    """Parse and check a value from a command line; `resolve` returns the uuids of `@name`.

    Errors are `OvsdbError`s without a tag.
    """
    kind, brackets = ("map", "{}") if type_.is_map else ("set", "[]")
    at = _skip_spaces(text, 0)
    if at == len(text):
        raise OvsdbError("", f'use "{brackets}" to specify the empty {kind}')
    opened = text[at] == brackets[0]
    at = _skip_spaces(text, at + opened)
    pairs: list[tuple[Any, Any]] = []
    while at < len(text) and not (opened and text[at] == brackets[1]):
        more, at = _member(type_, text, at, resolve)
        pairs += more
        at = _skip_separator(text, at)
    if opened:
        _check_end(text, at, brackets[1])
    _check_count(type_, len(pairs), text)
    found = dict(sorted(pairs, key=lambda pair: pair[0]))
    if len(found) != len(pairs):
        raise OvsdbError("", f"{text}: {kind} contains duplicate {'key' if type_.is_map else 'value'}")
    if type_.is_map:
        return found
    if type_.is_set:
        return tuple(found)
    return next(iter(found), None)


def next_token(text: str, start: int, whole: str = "") -> tuple[str, int]:
    """Return the token at `start`, which may be empty, and its end offset.

    Within quotes there are no delimiters, and escapes are kept for the JSON parser. Outside quotes, a backslash escapes
    the next character.
    """
    token = ""
    quoted = False
    at = start
    while at < len(text) and (quoted or text[at] not in DELIMITERS):
        if text[at] != "\\":
            quoted ^= text[at] == '"'
            token = token + text[at]
            at = at + 1
        elif at + 1 < len(text):
            token = token + text[at + (not quoted) : at + 2]
            at = at + 2
        else:
            raise OvsdbError("", f"{whole or text[start:]}: backslash at end of argument")
    if quoted:
        raise OvsdbError("", f"{whole or text[start:]}: quoted string extends past end of argument")
    return token, at


def _member(type_: Type, text: str, start: int, resolve: Resolve) -> tuple[list[tuple[Any, Any]], int]:
    """Parse one element of a set or map.

    Returns its (key, value) pairs, several for an integer range, and its end offset. A set's values are None.
    """
    if text[start] in DELIMITERS:
        raise OvsdbError("", f'{text}: unexpected "{text[start]}" parsing {describe(type_)}')
    token, at = next_token(text, start)
    keys = _atoms(type_.key, token, resolve)
    value = None
    if type_.value is not None:
        at = _skip_spaces(text, at)
        if text[at : at + 1] != "=":
            place = f'"{text[at]}" expecting "="' if at < len(text) else '"'
            raise OvsdbError("", f"{text[start:]}: syntax error at {place}")
        token, at = next_token(text, _skip_spaces(text, at + 1))
        value = parse_atom(type_.value, token, resolve)
    return [(key, value) for key in keys], at


def _skip_spaces(text: str, at: int) -> int:
    while at < len(text) and text[at] in SPACES:
        at += 1
    return at


def _skip_separator(text: str, at: int) -> int:
    """Skip spaces and at most one comma."""
    at = _skip_spaces(text, at)
    return _skip_spaces(text, at + 1) if at < len(text) and text[at] == "," else at


def _check_end(text: str, at: int, closing: str) -> None:
    if at >= len(text):
        raise OvsdbError("", f'{text}: missing "{closing}" at end of data')
    if _skip_spaces(text, at + 1) < len(text):
        raise OvsdbError("", f'{text}: trailing garbage after "{closing}"')


def _check_count(type_: Type, count: int, text: str) -> None:
    what = "pair(s)" if type_.is_map else "value(s)"
    if count < type_.min:
        raise OvsdbError("", f"{text}: {count} {what} specified but the minimum number is {type_.min}")
    if type_.max is not None and count > type_.max:
        raise OvsdbError("", f"{text}: {count} {what} specified but the maximum number is {type_.max}")


def _atoms(base: BaseType, token: str, resolve: Resolve) -> list[Any]:
    """The atom of a token, or the integers of a range."""
    dash = token.find("-", 1)
    if base.kind != "integer" or dash < 0:
        return [parse_atom(base, token, resolve)]
    any_integer = BaseType("integer")
    try:
        low, high = parse_atom(any_integer, token[:dash]), parse_atom(any_integer, token[dash + 1 :])
    except OvsdbError:
        raise OvsdbError("", f'"{token}" is not a valid integer or range') from None
    if high < low:
        raise OvsdbError("", f'"{token}" is not a valid range. Range end cannot be before start.')
    for end in (low, high):
        check_atom(base, end)
    if high - low >= MAX_RANGE:
        raise violation(f'Range "{token}" is too big. Maximum allowed size is {MAX_RANGE}.')
    return [parse_atom(base, str(number)) for number in range(low, high + 1)]
