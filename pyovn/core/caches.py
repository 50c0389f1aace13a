"""Caches for pure functions of addresses and names. A daemon clears the caches after many addresses or names have been removed."""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, TypeVar

    F = TypeVar("F", bound=Callable[..., Any])

MIN_REMOVED = 5000

_clearers: list[Callable[[], None]] = []


def clearable_cache(size: int) -> Callable[[F], F]:
    """Like `lru_cache`, but `clear_caches` also empties the cache."""

    def decorate(function: F) -> F:
        from functools import lru_cache

        cached: Any = lru_cache(size)(function)
        _clearers.append(cached.cache_clear)
        return cached  # type: ignore[no-any-return]

    return decorate


def text_cache(size: int) -> Callable[[F], F]:
    """Like `lru_cache`, for a function of one text that command-line tools use too. They run without `site`, and importing `functools`
    would add a quarter to their run time. So they get a dictionary, which lasts only as long as the command.
    """

    def decorate(function: F) -> F:
        if "site" not in sys.modules:
            return _Results(function).__getitem__  # type: ignore[return-value]
        from functools import lru_cache

        return lru_cache(size)(function)  # type: ignore[return-value]

    return decorate


class _Results(dict[str, object]):
    def __init__(self, function: Callable[[str], object]) -> None:
        self._function = function

    def __missing__(self, text: str) -> object:
        self[text] = result = self._function(text)
        return result


def clearable_dict() -> dict[Any, Any]:
    """A new dictionary that `clear_caches` empties."""
    made: dict[Any, Any] = {}
    _clearers.append(made.clear)
    return made


def clear_caches() -> None:
    """Empty every cache that was declared with `clearable_cache` or `clearable_dict`."""
    for clear in _clearers:
        clear()


class Turnover:
    """Clears the caches when the removed flows outnumber the current ones by `MIN_REMOVED`, so that their size follows the network's."""

    def __init__(self) -> None:
        self._removed = 0

    def note(self, removed: int, current: Callable[[], int]) -> None:
        self._removed += removed
        if removed and self._removed > MIN_REMOVED and self._removed > current() + MIN_REMOVED:
            self._removed = 0
            clear_caches()
