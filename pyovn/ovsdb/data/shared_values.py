"""Lets rows share equal values, which saves memory because most rows of a table repeat the values of other rows."""

from __future__ import annotations

from typing import Any, Final

BYTES_AN_ENTRY: Final = 256
"""The average size for which a `SharedValues` has room. It holds fewer values if they are larger."""


class SharedValues:
    """The values that were decoded recently.

    All are dropped when their number or their total size reaches its limit.
    """

    def __init__(self, max_entries: int) -> None:
        self._max_entries = max_entries
        self._max_bytes = max_entries * BYTES_AN_ENTRY
        self._bytes = 0
        self.known: dict[Any, Any] = {}

    def remember(self, key: Any, value: Any, size: int) -> Any:
        """Keep a value of about `size` bytes, and return it."""
        if size > self._max_bytes:
            return value
        if len(self.known) >= self._max_entries or self._bytes + size > self._max_bytes:
            self.known.clear()
            self._bytes = 0
        self.known[key] = value
        self._bytes += size
        return value
