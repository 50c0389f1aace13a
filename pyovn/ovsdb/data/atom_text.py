"""Prints and parses atoms in command-line syntax, and checks the constraints of their types.

JSON goes through the same checks (`atom.py`), so every stored atom satisfies its column's type.
"""

from __future__ import annotations

from pyovn.core.json_values import text_of, value_of
from pyovn.core.number import whole_number
from pyovn.ovsdb.data.types import INTEGER_RANGE, is_uuid
from pyovn.ovsdb.errors import OvsdbError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from pyovn.ovsdb.data.types import BaseType

    Resolve = Callable[[str], str] | None

LETTERS = "_abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
BARE = LETTERS + "0123456789.-"
"""The characters of strings that are printed without quotes. Such a string must also begin with a letter and not look
like a boolean or a uuid.
"""
CONTROLS = {code: f"\\u{code:04x}" for code in range(32)}
"""JSON escapes for control characters, which are allowed in a quoted command-line string but not in JSON."""


def violation(details: str) -> OvsdbError:
    """A `constraint violation` for a value."""
    return OvsdbError("constraint violation", details)


def check_atom(base: BaseType, atom: Any) -> None:
    """Raise `OvsdbError` unless the atom satisfies its type's enumeration, range or length.

    The caller has already checked its kind.
    """
    if base.enum is not None:
        if atom not in base.enum:
            allowed = ", ".join(format_atom(base.kind, value) for value in base.enum)
            raise violation(f"{format_atom(base.kind, atom)} is not one of the allowed values ([{allowed}])")
    elif base.low is not None or base.high is not None:
        _check_limits(base, atom)


def _check_limits(base: BaseType, atom: Any) -> None:
    is_text = base.kind == "string"
    size = len(atom) if is_text else atom
    if (base.low is None or size >= base.low) and (base.high is None or size <= base.high):
        return
    if is_text:
        less = base.low is not None and size < base.low
        word, limit = ("less than minimum", base.low) if less else ("greater than maximum", base.high)
        raise violation(f"{text_of(atom)} length {size} is {word} allowed length {limit}")
    shown, low, high = (
        format_atom(base.kind, value) if value is not None else "" for value in (atom, base.low, base.high)
    )
    if low and high:
        raise violation(f"{shown} is not in the valid range {low} to {high} (inclusive)")
    raise violation(
        f"{shown} is less than minimum allowed value {low}"
        if low
        else f"{shown} is greater than maximum allowed value {high}"
    )


def format_atom(kind: str, atom: Any) -> str:
    """The atom as command lines print it: strings without quotes where they are unambiguous."""
    if kind == "string":
        return str(atom) if _may_be_bare(atom) else text_of(atom)
    if kind == "boolean":
        return "true" if atom else "false"
    if kind == "real":
        return f"{atom + 0.0:.15g}"
    return str(atom)


def _may_be_bare(text: str) -> bool:
    return text not in ("", "true", "false") and text[0] in LETTERS and not text.strip(BARE) and not is_uuid(text)


def parse_atom(base: BaseType, text: str, resolve: Resolve = None) -> Any:
    """Parse and check an atom from a command line; `@name` is resolved by `resolve`. Errors have details but no tag."""
    atom = _parse(base.kind, text, resolve)
    check_atom(base, atom)
    return atom


def _parse(kind: str, text: str, resolve: Resolve) -> Any:
    if kind == "string":
        return _parse_string(text)
    if kind == "uuid":
        return _parse_uuid(text, resolve)
    if kind == "boolean":
        if text in ("true", "yes", "on", "1"):
            return True
        if text in ("false", "no", "off", "0"):
            return False
        raise OvsdbError("", f'"{text}" is not a valid boolean (use "true" or "false")')
    try:
        return _parse_integer(text) if kind == "integer" else _parse_real(text)
    except ValueError:
        wanted = "integer or range" if kind == "integer" else "real number"
        raise OvsdbError("", f'"{text}" is not a valid {wanted}') from None


def _parse_integer(text: str) -> int:
    if whole_number(text[1:] if text[:1] in "+-" else text, -1) < 0:
        raise ValueError
    number = int(text)
    if not INTEGER_RANGE[0] <= number <= INTEGER_RANGE[1]:
        raise ValueError
    return number


def _parse_real(text: str) -> float:
    number = float(text)
    if not abs(number) < float("inf"):
        raise ValueError
    return number


def _parse_string(text: str) -> str:
    if not text:
        raise OvsdbError("", 'An empty string is not valid as input; use "" to represent the empty string')
    if not text.startswith('"'):
        return text
    if len(text) < 2 or not text.endswith('"'):
        raise OvsdbError("", f"{text}: missing quote at end of quoted string")
    try:
        parsed = value_of(text.translate(CONTROLS))
    except ValueError:
        raise OvsdbError("", f"{text}: {_fault_in(text[1:-1])}") from None
    assert isinstance(parsed, str)
    if "\0" in parsed:
        raise OvsdbError("", f"{text}: null bytes not supported in quoted strings")
    if text.isprintable() and any("\ud800" <= char <= "\udfff" for char in parsed):
        raise OvsdbError("", f"{text}: malformed escaped surrogate pair")
    return parsed


def _fault_in(inside: str) -> str:
    """Explain why the text between the quotes is not a valid JSON string."""
    chars = iter(inside)
    for char in chars:
        if char == '"':
            return 'quoted string may not include unescaped "'
        if char == "\\" and (escaped := next(chars, "")) not in tuple('"\\/bfnrtu'):
            return f"bad escape \\{escaped}" if escaped else "quoted string may not end with backslash"
    return "malformed \\u escape"


def _parse_uuid(text: str, resolve: Resolve) -> str:
    if is_uuid(text):
        return text.lower()
    if resolve is not None and text.startswith("@"):
        return resolve(text[1:])
    raise OvsdbError("", f'"{text}" is not a valid UUID')
