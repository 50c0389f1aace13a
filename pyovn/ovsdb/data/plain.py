"""Reads the values in a server's reply without a schema, for command-line tools that must start quickly."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def plain(value: Any) -> Any:
    """Convert a JSON <value> to plain lists, dicts and strings by removing the tags `uuid`, `set` and `map`."""
    if isinstance(value, list) and len(value) == 2:
        kind, inner = value
        if kind == "uuid":
            return inner
        if kind == "set":
            return [plain(element) if type(element) is list else element for element in inner]
        if kind == "map":
            return {plain(key): plain(element) for key, element in inner}
    return value


def elements(value: Any) -> list[Any]:
    """The atoms of a JSON set as a list. Servers send a set with one element as that element alone."""
    found = plain(value)
    return found if isinstance(found, list) else [found]
