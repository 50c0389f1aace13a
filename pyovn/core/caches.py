"""Caches for pure functions of addresses and names.

Each cache holds a bounded number of entries. A daemon also clears all of them when the network has changed so much that
most entries are of no more use, or when they have taken in many long texts. So their size follows the network's.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


MIN_REMOVED = 5000
LONG_TEXT = 512
MAX_LONG_TEXT = 500_000
"""The caches are cleared once their new texts of `LONG_TEXT` or more characters have this total length. A parsed text
takes about fifty times its own size.
"""

_clearers: list[Callable[[], None]] = []


def clearable_cache[F: Callable[..., Any]](size: int) -> Callable[[F], F]:
    """Like `lru_cache`, but `clear_caches` also empties the cache."""

    def decorate(function: F) -> F:
        from functools import lru_cache, wraps

        @wraps(function)
        def on_miss(*arguments: Any, **keywords: Any) -> Any:
            for argument in arguments:
                if type(argument) is str and len(argument) >= LONG_TEXT:
                    TURNOVER.long_text += len(argument)
            return function(*arguments, **keywords)

        cached: Any = lru_cache(size)(on_miss)
        _clearers.append(cached.cache_clear)
        return cached  # type: ignore[no-any-return]

    return decorate


def text_cache[F: Callable[..., Any]](size: int) -> Callable[[F], F]:
    """Like `clearable_cache`, for a function of one text or tuple that command-line tools use too.

    Importing `functools` would add a quarter to their run time. So this cache is a dictionary, which is emptied when it
    is full.
    """

    def decorate(function: F) -> F:
        results = _Results(function, size)
        _clearers.append(results.clear)
        return results.__getitem__  # type: ignore[return-value]

    return decorate


class _Results(dict[str, object]):
    def __init__(self, function: Callable[[str], object], size: int) -> None:
        self._function = function
        self._size = size

    def __missing__(self, text: str) -> object:
        if len(text) >= LONG_TEXT:
            TURNOVER.long_text += len(text)
        if len(self) >= self._size:
            self.clear()
        result = self._function(text)
        self[text] = result
        return result


def clearable_dict() -> dict[Any, Any]:
    """A new dictionary that `clear_caches` empties."""
    made: dict[Any, Any] = {}
    _clearers.append(made.clear)
    return made


def all_caches() -> list[object]:
    """The objects that hold the caches' entries."""
    return [clear.__self__ for clear in _clearers]  # type: ignore[attr-defined]


def clear_caches() -> None:
    """Empty every cache that was made by this module."""
    TURNOVER.removed = 0
    TURNOVER.long_text = 0
    for clear in _clearers:
        clear()


class Turnover:
    """How much has changed since the caches were cleared.

    Like the caches, it belongs to the process, and outlives any connection.
    """

    def __init__(self) -> None:
        self.removed = 0
        self.long_text = 0

    def note(self, removed: int, current: Callable[[], int]) -> None:
        """Count removed flows.

        Clear the caches if these outnumber the current flows by `MIN_REMOVED`, or hold too much long text.
        """
        if not removed:
            return
        self.removed += removed
        if self.long_text > MAX_LONG_TEXT or (self.removed > MIN_REMOVED and self.removed > current() + MIN_REMOVED):
            clear_caches()


TURNOVER = Turnover()
