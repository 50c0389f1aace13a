"""Caches for printing and parsing.

A host can have hundreds of thousands of flows, but they share few distinct words and actions.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn

    from pyovn.openflow.ports import Names


MAX_KEPT = 1 << 14


class Memo(dict):  # type: ignore[type-arg]
    """A bounded cache of a function's results: `memo[x]` calls the function if `x` is missing."""

    def __init__(self, make: Callable[[Any], object]) -> None:
        super().__init__()
        self._make = make

    def __missing__(self, key: object) -> object:
        if len(self) >= MAX_KEPT:
            self.clear()
        found = self[key] = self._make(key)
        return found


class NeedsNames(Exception):
    """The text may have the name of a port or table, so its meaning depends on the switch."""


class _UnknownNames(dict[int, str]):
    def items(self) -> NoReturn:
        raise NeedsNames

    def __bool__(self) -> bool:
        return True


UNKNOWN_NAMES: Names = _UnknownNames()
"""Names that raise `NeedsNames` if a parser looks one up. A result that was parsed with these holds for
every switch.
"""


def cached_parser[Parsed](parse: Callable[[Any, Names], Parsed]) -> Callable[[Any, Names], Parsed]:
    """Cache the results of `parse(text, names)` that do not depend on the names."""
    memo = Memo(lambda text: parse(text, UNKNOWN_NAMES))

    def cached(text: Any, names: Names) -> Any:
        try:
            return memo[text]
        except NeedsNames:
            if names is UNKNOWN_NAMES:
                raise
        return parse(text, names)

    return cached
