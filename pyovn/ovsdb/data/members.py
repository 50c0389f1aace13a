"""Checks the members of JSON objects in operations, schemas and requests.

The error messages match upstream's ovsdb-server.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from pyovn.ovsdb.data.atom import IDENTIFIER, syntax_error
from pyovn.ovsdb.errors import OvsdbError

FITS: dict[str, Callable[[Any], bool]] = {
    "id": lambda value: type(value) is str and bool(IDENTIFIER.match(value)),
    "object": lambda value: type(value) is dict,
    "array": lambda value: type(value) is list,
    "string": lambda value: type(value) is str,
    "boolean": lambda value: type(value) is bool,
    "integer": lambda value: type(value) is int,
    "number": lambda value: type(value) in (int, float),
    "type": lambda value: type(value) in (str, dict),
    "any": lambda value: True,
}
"""A predicate for each JSON type that a member can be declared with."""

Members = Mapping[str, str]


def check_members(given: Any, what: str, required: Members, optional: Members) -> None:
    """Raise unless `given` is an object with all `required` members, any of the `optional` ones, and no others."""
    if type(given) is not dict:
        raise OvsdbError("syntax error", f"Parsing {what} failed: Object expected.")
    for name, type_ in (*required.items(), *optional.items()):
        if name not in given:
            if name in required:
                raise refused(given, what, f"Required '{name}' member is missing.")
        elif not FITS[type_](given[name]):
            raise refused(given, what, f"Type mismatch for member '{name}'.")
    for name in given:
        if name not in required and name not in optional:
            raise refused(given, what, f"Member '{name}' is present but not allowed here.")


def refused(given: Any, what: str, details: str) -> OvsdbError:
    """The syntax error for a JSON object with invalid members."""
    return syntax_error(given, f"Parsing {what} failed: {details}")
