"""Event counters for `coverage/show` (ovs-appctl(8)). Each is declared in the module that increments it."""

from __future__ import annotations


class Counter:
    """How often something has happened since the program began."""

    __slots__ = ("count", "name")

    def __init__(self, name: str) -> None:
        self.name = name
        self.count = 0


ALL: dict[str, Counter] = {}
"""The counters of the modules that are loaded, by name."""


def counter(name: str) -> Counter:
    """The counter with this name, created on first use."""
    return ALL.setdefault(name, Counter(name))
