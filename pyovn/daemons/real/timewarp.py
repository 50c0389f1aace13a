"""Controlled time for tests: the commands `time/stop` and `time/warp`."""

from __future__ import annotations

from math import ceil

from pyovn.core.management import CommandError, Commands, Later
from pyovn.runtime.io.loop import Loop


class Timewarp:
    """The clock of an event loop under `time/stop` and `time/warp`: real time until it is stopped, plus the total of
    all warps. It is also a task, because a long warp takes one step per loop iteration.
    """

    def __init__(self, loop: Loop) -> None:
        self._real = loop.clock
        self._ahead_ms = 0
        self._stopped_at: float | None = None
        self._to_go = 0
        self._step = 0
        self._answer: Later | None = None
        loop.clock = self.now
        loop.add(self)

    def now(self) -> float:
        return (self._real() if self._stopped_at is None else self._stopped_at) + self._ahead_ms / 1000

    def stop(self, words: list[str]) -> str:
        """`time/stop`: stop the clock."""
        if self._stopped_at is None:
            # Round to a multiple of 1/1024, so that adding whole seconds is exact in floating point. Otherwise an age
            # of 200 s may come out as 199.99….
            self._stopped_at = ceil(self._real() * 1024) / 1024
        return ""

    def warp(self, words: list[str]) -> Later:
        """`time/warp [TOTAL] MS`: advance by MS milliseconds, or by TOTAL in steps of MS, running everything that is
        due after each step.
        """
        try:
            total, step = int(words[0]), int(words[-1])
        except ValueError:
            total = step = 0
        if step <= 0 or total < 0:
            raise CommandError("invalid MSECS")
        if self._answer is not None:
            raise CommandError("A previous warp in progress")
        self._to_go = total or step
        self._step = step
        self._answer = Later()
        return self._answer

    def turn(self, now: float) -> bool:
        if self._answer is None:
            return False
        if self._to_go > 0:
            step = min(self._step, self._to_go)
            self._ahead_ms += step
            self._to_go -= step
            return True
        self._answer.text = "warped"
        self._answer.finish()
        self._answer = None
        return True

    def due(self) -> float:
        return 0.0 if self._answer is not None else float("inf")


def offer_time(commands: Commands, loop: Loop) -> None:
    """Register `time/stop` and `time/warp`."""
    warp = Timewarp(loop)
    commands.register("time/stop", warp.stop)
    commands.register("time/warp", warp.warp, usage="[large_msecs] msecs", min_args=1, max_args=2)
