"""Reads the answers of `memory/census`."""

from collections import Counter
from typing import NamedTuple

from pyovn.runtime.process.census import CACHES

BOUNDED_CLASSES = ("History", "LogRate", "Past", "PortNumbers", "SharedValues", "Stopwatch", "Upcalls")
"""The classes whose instances fill up over time. Like the caches, each has a bound."""
BOUNDED_VARIABLES = ("pyovn.openflow.wire.oxm._satisfied",)
"""A cache that clears itself when it has 4,096 entries."""
BOUNDED = (CACHES, *BOUNDED_CLASSES, *BOUNDED_VARIABLES)


class Census(NamedTuple):
    resident: int
    in_use: int
    in_use_without_caches: int
    blocks: int
    bytes: Counter
    """The bytes of each owner."""
    entries: Counter


def parse_census(text):
    totals, table = text.split("\n\n", 1)
    numbers = [int(line.rpartition(" ")[2]) for line in totals.splitlines()]
    census = Census(*numbers, Counter(), Counter())
    for line in table.splitlines()[1:]:
        size, entries, owner = line.split(maxsplit=2)
        census.bytes[owner] = int(size)
        census.entries[owner] = int(entries)
    return census
