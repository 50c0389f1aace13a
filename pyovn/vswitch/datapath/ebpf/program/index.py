"""Lock-free hash indexes from a key's hash (digest) to slot numbers.

Hashes can collide, so the caller must compare the slot's key.
"""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Atomic, Struct, wrap

ENTRIES = 16
ENTRIES_IN_USE = 4
"""The mean number of entries in a bucket of a full table. At that load, five of a million buckets are full."""
NUMBER = 0xFFFFFFFF
MULTIPLIER = 0x2545F4914F6CDD1D


class Bucket(Struct):
    """One bucket of an index. An entry is 0 if empty, else the high 32 bits of a hash combined with a slot number."""

    entries: Annotated[list[Atomic], ENTRIES]


def mix(state: int, word: int) -> int:
    """Mix one word into a hash."""
    product = wrap((state ^ word) * MULTIPLIER)
    return product ^ (product >> 32 & NUMBER)


def scaled(digest: int, length: int) -> int:
    """Map a hash to `range(length)`, using the top bits of its low 32 bits.

    The lowest bits would be a poor choice: they do not depend on the last bytes of the last word, where fields in
    network byte order differ most.
    """
    return (digest & NUMBER) * length >> 32


def entry_of(digest: int, number: int) -> int:
    """The index entry for a digest and a slot; never 0."""
    return digest & ~NUMBER | NUMBER + 1 | number
