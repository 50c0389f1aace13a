"""The commands `coverage/show` and `coverage/read-counter`: the counters of `pyovn.core.coverage` with their recent
rates (ovs-appctl(8)).

Counters are sampled every five seconds if the program is awake; after a longer sleep, the increase is spread over the
time slept.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, field
from zlib import crc32

from pyovn.core.coverage import ALL, Counter
from pyovn.core.machine import NEVER
from pyovn.core.management import CommandError, Commands
from pyovn.runtime.io.loop import Loop

INTERVAL_S = 5.0
MINUTE = 12
"""The number of samples per minute."""
HOUR = 60
"""The number of minutes per hour."""


@dataclass(slots=True)
class Past:
    """The history of one counter: its increase in each of the last 12 samples and the last 60 minutes.

    `known` is its total at the last sample.
    """

    known: int = 0
    samples: deque[float] = field(default_factory=lambda: deque([0.0] * MINUTE, MINUTE))
    minutes: deque[float] = field(default_factory=lambda: deque([0.0] * HOUR, HOUR))


class Coverage:
    """A task that samples the counters when it runs; it never wakes the loop."""

    def __init__(self, now: float, counters: Mapping[str, Counter] = ALL) -> None:
        self._counters = counters
        self._past: dict[str, Past] = {}
        self._sampled = now
        self._samples = 0

    def turn(self, now: float) -> bool:
        if now >= self._sampled + INTERVAL_S:
            self._sample(now)
        return False

    def due(self) -> float:
        return NEVER

    def show(self, now: float) -> str:
        """The output of `coverage/show`: the nonzero counters with their rates, and the number of counters that are
        zero.
        """
        self.turn(now)
        nonzero = {name: each for name, each in self._counters.items() if each.total}
        ranked = sorted(nonzero.values(), key=lambda each: (-each.total, each.name))
        checksum = crc32(" ".join(each.name for each in ranked).encode())
        lines = [
            f"Event coverage, avg rate over last: {INTERVAL_S:g} seconds, last minute, last hour,  hash={checksum:08x}:"
        ]
        lines += [_line(each, self._past.get(name) or Past()) for name, each in nonzero.items()]
        return "\n".join([*lines, f"{len(self._counters) - len(nonzero)} events never hit"])

    def read(self, name: str) -> str:
        """The total of one counter."""
        if name not in self._counters:
            raise CommandError("No such counter")
        return f"{self._counters[name].total}\n"

    def _sample(self, now: float) -> None:
        passed = int((now - self._sampled) / INTERVAL_S)
        self._sampled += passed * INTERVAL_S
        shares = min(passed, MINUTE * HOUR)
        for name, each in self._counters.items():
            past = self._past.setdefault(name, Past())
            share = (each.total - past.known) / passed
            past.known = each.total
            for number in range(self._samples, self._samples + shares):
                past.samples.append(share)
                if (number + 1) % MINUTE == 0:
                    past.minutes.append(sum(past.samples))
        self._samples += shares


def _line(counter: Counter, past: Past) -> str:
    lately = past.samples[-1] / INTERVAL_S
    minute = sum(past.samples) / 60
    hour = sum(past.minutes) / 3600
    return f"{counter.name:<24} {lately:5.1f}/sec {minute:9.3f}/sec {hour:13.4f}/sec   total: {counter.total}"


def offer_coverage(commands: Commands, loop: Loop) -> None:
    """Register the commands and start sampling."""
    coverage = Coverage(loop.now())
    loop.add(coverage)
    commands.register("coverage/show", lambda _: coverage.show(loop.now()))
    commands.register(
        "coverage/read-counter", lambda words: coverage.read(words[0]), min_args=1, max_args=1, usage="COUNTER"
    )
