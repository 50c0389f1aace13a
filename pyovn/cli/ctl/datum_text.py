"""Parses and formats column values for commands.

Wraps `ovsdb/data/text.py` to return sets as lists, resolve @NAME symbols, and raise `CommandError`.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.datum import OWN_UUID
from pyovn.cli.table import Cell
from pyovn.ovsdb.data import atom_text
from pyovn.ovsdb.data.text import format_bare, format_text, next_token, parse_text
from pyovn.ovsdb.errors import OvsdbError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    from pyovn.ovsdb.data.types import BaseType, Column, Type


def text(column: Column, value: Any) -> str:
    """The value as text that can be parsed again: `[a, b]`, `{k=v}`, an atom."""
    return format_text(column.type, _sorted(value))


def cell(column: Column, value: Any, json: Any) -> Cell:
    """A value and its JSON as a cell of a table."""
    return Cell(text(column, value), lambda: format_bare(column.type, _sorted(value)), json)


def _sorted(value: Any) -> Any:
    return dict(sorted(value.items())) if isinstance(value, dict) else value


def uuid_of(name: str, symbols: dict[str, str]) -> str:
    """The uuid of a symbol such as @port; a temporary one for a row that this command line creates."""
    return symbols.setdefault(name, f"{OWN_UUID}9000-{len(symbols) + 1:012x}")


def parse(type_: Type, given: str, symbols: dict[str, str]) -> Any:
    """Parse a value of this type."""
    value = _checked(parse_text, type_, given, lambda name: uuid_of(f"@{name}", symbols))
    return list(value) if type_.is_set else value


def parse_atom(base: BaseType, given: str, symbols: dict[str, str]) -> Any:
    """Parse an atom of this type."""
    return _checked(atom_text.parse_atom, base, given, lambda name: uuid_of(f"@{name}", symbols))


def token(given: str, start: int) -> tuple[str, int]:
    """The token that begins at index `start`, and the index of its end."""
    found: tuple[str, int] = _checked(next_token, given, start)
    return found


def _checked(function: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return function(*arguments)
    except OvsdbError as error:
        raise CommandError(str(error)) from None
