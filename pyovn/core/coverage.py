"""Event counters for `coverage/show` (ovs-appctl(8)). Each is declared in the module that increments it.

A counter has the name of an upstream counter only if it counts the same event. pyovn-counters(7) lists the counters
that metrics exporters read.

Translation runs once for each megaflow, so packets are counted in the datapaths, below `vswitch/datapath/`:

- For Python, in `python/forward.py`, and also in `forward` and `forward_alike` of `exact_match.py`, whose cache
  bypasses that file.
- For eBPF, by a `Reason` in `ebpf/program/counters.py`, whose counter is named `ebpf_REASON`.

The lab has no `coverage/show`. Tests use `counting()` of `tests/vswitch/test_coverage.py`, and
`board.switch.receive_alike` for a batch.
"""

from __future__ import annotations


class Counter:
    """The number of times that an event has occurred since the process started."""

    __slots__ = ("count", "name", "parts")

    def __init__(self, name: str) -> None:
        self.name = name
        self.count = 0
        self.parts: list[Counter] = []
        """Counters whose events also count toward this counter. Their totals are added on reading, so an event
        increments only one counter.
        """

    @property
    def total(self) -> int:
        """The count of this counter plus the totals of its `parts`."""
        return self.count + sum(part.total for part in self.parts)


ALL: dict[str, Counter] = {}
"""The counters of the modules that are loaded, by name."""


def counter(name: str, *part_of: str) -> Counter:
    """The counter with this name, created on first use. Its events also count for the counters named in `part_of`."""
    found = ALL.setdefault(name, Counter(name))
    for whole in map(counter, part_of):
        if found not in whole.parts:
            whole.parts.append(found)
    return found
