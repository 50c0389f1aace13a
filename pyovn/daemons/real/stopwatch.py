"""Starts a daemon's stopwatches, and offers the commands `stopwatch/show` and `stopwatch/reset`."""

from __future__ import annotations

import time
from collections.abc import Sequence

from pyovn.core.loop import Task
from pyovn.core.management import CommandError, Commands
from pyovn.core.stopwatch import Stopwatch
from pyovn.core.value import Value


def offer_stopwatches(commands: Commands, stopwatches: Sequence[Stopwatch]) -> None:
    """Give the stopwatches a clock, and register `stopwatch/show` and `stopwatch/reset`."""

    def chosen(words: Sequence[str]) -> list[Stopwatch]:
        if not (found := [watch for watch in stopwatches if not words or watch.name == words[0]]):
            raise CommandError("No such stopwatch")
        return found

    def reset(words: Sequence[str]) -> str:
        for watch in chosen(words):
            watch.reset()
        return ""

    for watch in stopwatches:
        watch.clock = time.perf_counter
    commands.register(
        "stopwatch/show", lambda words: "".join(watch.shown() for watch in chosen(words)), max_args=1, usage="[NAME]"
    )
    commands.register("stopwatch/reset", reset, max_args=1, usage="[NAME]")


class TimedTask(Value, frozen=True):
    """Wraps a task, and measures each of its runs with a stopwatch."""

    task: Task
    stopwatch: Stopwatch

    def turn(self, now: float) -> bool:
        with self.stopwatch:
            return self.task.turn(now)

    def due(self) -> float:
        return self.task.due()
