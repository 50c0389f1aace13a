"""`time/warp` advances a stopped clock by exactly the requested time."""

from __future__ import annotations

from pyovn.daemons.real.timewarp import Timewarp
from pyovn.runtime.io.loop import Loop


def test_time_warp_across_a_power_of_two_has_no_rounding_error() -> None:
    """At a power of two the clock's floats lose a bit of precision, which could turn 200 s into 199.99… s."""
    loop = Loop()
    for step in range(40):
        loop.clock = lambda uptime=8100 + step / 7: uptime
        clock = Timewarp(loop)
        clock.stop([])
        before = clock.now()
        clock.warp(["200000", "100"])
        while clock.turn(0.0):
            pass
        assert clock.now() - before == 200
    loop.close()
