"""Keeps recently encoded rows, so that clients which download the same rows share the work and the bytes."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable

from pyovn.core.machine import NEVER

KEPT_S = 5.0
MAX_BYTES = 128 * 1024 * 1024
"""A generation of the cache ends after `KEPT_S`, or when it has this size."""

SHARED_BYTES = 16 * 1024
"""Smaller parts of a session's output are joined, because each part costs a system call and a TLS record."""


class Encodings:
    """A cache with two generations. An entry that was not used during a whole generation is dropped.

    The keys contain the rows, which are immutable and compared by identity. So no entry can be out of date.
    """

    def __init__(self) -> None:
        self.due = NEVER
        """The end of the young generation."""
        self._young: dict[Hashable, bytes] = {}
        self._old: dict[Hashable, bytes] = {}
        self._size = 0

    def get(self, key: Hashable, encode: Callable[[], bytes]) -> bytes:
        """The bytes for `key`, from `encode` if they are not cached."""
        known = self._young.get(key)
        if known is None:
            known = self._old.pop(key, None) or encode()
            if self._size > MAX_BYTES:
                self._begin_generation()
            self._young[key] = known
            self._size += len(known)
        return known

    def age(self, now: float) -> int:
        """Start or end a generation, if it is time.

        Returns the number of bytes that were freed by emptying the cache.
        """
        freed = 0
        if now >= self.due:
            freed = 0 if self._young else sum(map(len, self._old.values()))
            self._begin_generation()
            self.due = NEVER
        if self.due == NEVER and (self._young or self._old):
            self.due = now + KEPT_S
        return freed

    def _begin_generation(self) -> None:
        self._old, self._young, self._size = self._young, {}, 0


def joined(parts: Iterable[bytes]) -> list[bytes]:
    """Join consecutive small parts. Large ones stay the same objects, which other sessions may share."""
    result: list[bytes] = []
    small: list[bytes] = []
    for part in parts:
        if len(part) < SHARED_BYTES:
            small.append(part)
            continue
        if small:
            result.append(b"".join(small))
            small.clear()
        result.append(part)
    if small:
        result.append(b"".join(small))
    return result
