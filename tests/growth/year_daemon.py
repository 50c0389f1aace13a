"""Runs a daemon of the simulated year. A launcher calls `main` in the place of the daemon's own.

Its clocks are ahead by the seconds in the file `clock`, and the bounds that only a long history reaches are divided by
the number in the file `divisor`. The management commands `work/begin` and `work/end` count its function calls, which
unlike CPU time do not depend on the machine's load.
"""

import mmap
import struct
import sys
import time
from pathlib import Path

from tests.growth.daemon import run, shrink_bounds

OFFSET = struct.Struct("d")
BOUNDS = {"pyovn.core.caches": ("MIN_REMOVED", "MAX_LONG_TEXT")}
NORTHD_BOUNDS = {"pyovn.northd.keys": ("MAX_VXLAN_DATAPATH_KEY", "REST", "SPARE")}


def shift_clocks():
    with open("clock", "rb") as file:
        offset = mmap.mmap(file.fileno(), OFFSET.size, prot=mmap.PROT_READ)

    def shifted(clock, unit):
        return lambda: clock() + type(unit)(OFFSET.unpack_from(offset)[0] * unit)

    for name in ("monotonic", "time"):
        setattr(time, name, shifted(getattr(time, name), 1.0))
        setattr(time, f"{name}_ns", shifted(getattr(time, f"{name}_ns"), 10**9))


class CallCounter:
    def __init__(self):
        self._calls = 0

    def begin(self, words):
        self._calls = 0
        sys.setprofile(self._count)
        return ""

    def _count(self, frame, event, argument):
        self._calls += event in ("call", "c_call")

    def end(self, words):
        sys.setprofile(None)
        return str(self._calls)


def equip(process):
    # A jump of the clock would count as a long iteration.
    process.loop.on_long_iteration = None
    counter = CallCounter()
    process.commands.register("work/begin", counter.begin)
    process.commands.register("work/end", counter.end)


def main():
    shift_clocks()
    is_northd = sys.argv[0].endswith("ovn-northd")
    shrink_bounds(BOUNDS | NORTHD_BOUNDS if is_northd else BOUNDS, int(Path("divisor").read_text()))
    return run(equip)
