"""Stopwatches for `stopwatch/show`. Each is declared in the module whose work it measures.

A stopwatch measures nothing until the daemon's process sets its `clock`. State machines never read a stopwatch, so
their results do not depend on the measured times.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

WINDOW = 1000
"""How many of the latest samples the 95th percentile is computed from."""

SHORT, LONG = 0.5, 0.01
"""The weights of the newest sample in the short-term and long-term averages."""


class Stopwatch:
    """The durations of one activity, in milliseconds.

    Each `with` block is a sample; the blocks of one stopwatch must not nest.
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.clock: Callable[[], float] | None = None
        """Returns the time in seconds; None disables measuring."""
        self._began = 0.0
        self.reset()

    def reset(self) -> None:
        self.samples: deque[float] = deque(maxlen=WINDOW)
        self.total = 0
        self.maximum = self.minimum = self.short = self.long = 0.0

    def __enter__(self) -> None:
        if self.clock is not None:
            self._began = self.clock()

    def __exit__(self, *_: object) -> None:
        if self.clock is not None:
            self.sample(1000 * (self.clock() - self._began))

    def sample(self, ms: float) -> None:
        """Record a duration, in milliseconds."""
        if not self.total:
            self.maximum = self.minimum = self.short = self.long = ms
        elif ms > self.maximum:
            self.maximum = ms
        elif ms < self.minimum:
            self.minimum = ms
        self.total += 1
        self.samples.append(ms)
        self.short += SHORT * (ms - self.short)
        self.long += LONG * (ms - self.long)

    def shown(self) -> str:
        """The statistics in the format of `stopwatch/show`."""
        ranked = sorted(self.samples)
        percentile = ranked[min(len(ranked) - 1, int(0.95 * len(ranked)))] if ranked else 0.0
        lines = (
            f"Statistics for '{self.name}'",
            f"Total samples: {self.total}",
            f"Maximum: {self.maximum:.0f} msec",
            f"Minimum: {self.minimum:.0f} msec",
            f"95th percentile: {percentile:.6f} msec",
            f"Short term average: {self.short:.6f} msec",
            f"Long term average: {self.long:.6f} msec",
        )
        return "\n  ".join(lines) + "\n"
