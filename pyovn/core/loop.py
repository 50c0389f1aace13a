"""The interface of an event loop, which provides a clock and calls each task's `turn` method after every event."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol


class Task(Protocol):
    """A unit of work that the loop runs after every event."""

    def turn(self, now: float) -> bool:
        """Do all work that is possible at `now` without waiting; returns True if other tasks may have new work."""

    def due(self) -> float:
        """The time, in seconds on the loop's clock, at which `turn` must be called even if no event arrives."""


class TaskLoop(Protocol):
    """Runs tasks in the order in which they were added."""

    def now(self) -> float:
        """The time in seconds, monotonic."""

    def add(self, task: Task) -> None:
        """Call `task.turn` in every loop iteration from now on."""

    def remove(self, task: Task) -> None:
        """Remove a task, if it was added."""

    def post(self, call: Callable[[], None]) -> None:
        """Schedule `call` to be run by the loop."""
