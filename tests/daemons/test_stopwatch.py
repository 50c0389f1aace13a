"""Stopwatch statistics, and the commands `stopwatch/show` and `stopwatch/reset`."""

from __future__ import annotations

import pytest

from pyovn.core.management import CommandError, Commands
from pyovn.core.stopwatch import Stopwatch
from pyovn.daemons.real.stopwatch import offer_stopwatches


def test_stopwatch_prints_the_statistics_of_its_samples() -> None:
    watch = Stopwatch("loop")
    for ms in (2.0, 4.0, 1.0):
        watch.sample(ms)
    assert watch.shown().splitlines() == [
        "Statistics for 'loop'",
        "  Total samples: 3",
        "  Maximum: 4 msec",
        "  Minimum: 1 msec",
        "  95th percentile: 4.000000 msec",
        "  Short term average: 2.000000 msec",
        "  Long term average: 2.009800 msec",
    ]


def test_stopwatch_commands_show_and_reset_the_statistics() -> None:
    watch = Stopwatch("loop")
    commands = Commands()
    with watch:
        assert watch.clock is None
    offer_stopwatches(commands, [watch, Stopwatch("other")])
    with watch:
        pass
    assert "Total samples: 1" in str(commands.call("stopwatch/show", ["loop"]))
    commands.call("stopwatch/reset", [])
    assert "Total samples: 0" in str(commands.call("stopwatch/show", []))
    with pytest.raises(CommandError, match="No such stopwatch"):
        commands.call("stopwatch/show", ["nope"])
