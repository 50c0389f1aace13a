"""Atoms (RFC 7047 5.1 <atom>) to and from JSON. Their text and their constraints are in `atom_text.py`."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any

from pyovn.ovsdb.data.atom_text import check_atom, format_atom, parse_atom, violation
from pyovn.ovsdb.data.types import INTEGER_RANGE, BaseType
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Named

__all__ = [
    "atom_reader",
    "atom_to_json",
    "check_atom",
    "compact",
    "format_atom",
    "parse_atom",
    "syntax_error",
    "violation",
]

Resolve = Callable[[str], str] | None
"""A function that turns a `named-uuid` into the uuid of the row that the same transaction inserts. None where named
uuids are not allowed.
"""

UUID = re.compile(r"[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}\Z")
IDENTIFIER = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*\Z")


def syntax_error(syntax: Any, details: str, tag: str = "syntax error") -> OvsdbError:
    """A `syntax error` for a piece of JSON."""
    return OvsdbError(tag, details, syntax=compact(syntax))


def compact(value: Any) -> str:
    """JSON as errors quote it: sorted keys, no white space."""
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def atom_reader(base: BaseType) -> Callable[[Any, Resolve], Any]:
    """Return a function that decodes JSON into a checked atom of this type.

    It is built once per column, so that the work per value is minimal.
    """
    take = {"integer": _integer, "real": _real, "boolean": _boolean, "string": _string, "uuid": _uuid}[base.kind]
    if base.enum is None and base.low is None and base.high is None:
        return take

    def read(given: Any, resolve: Resolve) -> Any:
        atom = take(given, resolve)
        check_atom(base, atom)
        return atom

    return read


def _integer(given: Any, resolve: Resolve) -> int:
    if type(given) is float and given.is_integer():
        given = int(given)
    if type(given) is int and INTEGER_RANGE[0] <= given <= INTEGER_RANGE[1]:
        return given
    raise syntax_error(given, "expected integer")


def _real(given: Any, resolve: Resolve) -> float:
    if type(given) is float or type(given) is int:
        return float(given)
    raise syntax_error(given, "expected real")


def _boolean(given: Any, resolve: Resolve) -> bool:
    if type(given) is bool:
        return given
    raise syntax_error(given, "expected boolean")


def _string(given: Any, resolve: Resolve) -> str:
    if type(given) is str:
        return given
    raise syntax_error(given, "expected string")


def _uuid(given: Any, resolve: Resolve) -> str:
    if type(given) is list and len(given) == 2 and isinstance(given[1], str):
        word = given[0]
        text = given[1]
        if word == "uuid":
            if UUID.match(text):
                return text if text.islower() else text.lower()
            raise syntax_error(given, f'"{text}" is not a valid UUID')
        if word == "named-uuid" and resolve is not None:
            if not IDENTIFIER.match(text):
                raise syntax_error(given, "named-uuid string is not a valid <id>")
            return resolve(text)
    raise syntax_error(given, 'expected ["uuid", <string>]')


def atom_to_json(kind: str, atom: Any) -> Any:
    """The atom's JSON; a `Named` one becomes `named-uuid`."""
    if kind == "uuid":
        return ["named-uuid" if type(atom) is Named else "uuid", atom]
    if kind == "real" and atom.is_integer() and abs(atom) < 2**53:
        return int(atom)
    return atom
