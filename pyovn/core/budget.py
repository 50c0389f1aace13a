"""Bounds long work by the clock, so that an event loop iteration stays short.

Long work is a generator whose steps each take at most a few milliseconds, however large the whole is. In each
iteration, every such job runs for one *share* of time.

State machines read no clock of their own, so a real daemon sets `Budget.clock`. The default clock advances by a fixed
time at each reading, which keeps the lab, tests and replays deterministic.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import count

type Steps = Iterator[None]
"""A generator that may be paused at each yield."""

SHARE_NS = 4_000_000
READING_NS = 10_000
"""How far the default clock advances at each reading."""


class Budget:
    """The time that each long job may use in one event loop iteration. A job always makes at least one step."""

    def __init__(self) -> None:
        self.clock: Callable[[], int] = count(0, READING_NS).__next__
        """Returns a monotonic time in nanoseconds."""
        self.share_ns = SHARE_NS

    def deadline(self) -> int:
        """The end of a share that begins now."""
        return self.clock() + self.share_ns

    def has_passed(self, deadline: int) -> bool:
        return self.clock() >= deadline

    def run(self, steps: Iterator[object]) -> bool:
        """Run steps for one share. Returns whether they have ended."""
        clock = self.clock
        end = self.deadline()
        for _ in steps:  # noqa: SIM110  (A generator expression would make each step slower.)
            if clock() >= end:
                return False
        return True

    def some[T](self, items: Iterable[T]) -> Iterator[T]:
        """Yield items until the caller has spent one share on them."""
        end = self.deadline()
        for item in items:
            yield item
            if self.has_passed(end):
                return


def run_step(steps: Steps) -> bool:
    """Run a job up to its next pause. Returns False if it has ended instead."""
    for _ in steps:
        return True
    return False


def finish(steps: Iterable[object]) -> None:
    """Run all steps without pausing."""
    deque(steps, 0)
