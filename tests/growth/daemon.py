"""Runs a daemon as if it were much older. A launcher calls `main` in the place of the daemon's own.

Its bounds are a hundredth of the usual ones, and it freezes its objects after every iteration of the event loop, so
that every cycle which outlives an iteration would stay for ever.
"""

import gc
import os
import sys
from importlib import import_module
from pkgutil import resolve_name

from pyovn.core.machine import NEVER
from pyovn.daemons.real import program

DIVISOR = 100
BOUNDS = {
    "pyovn.core.caches": ("MIN_REMOVED", "MAX_LONG_TEXT"),
    "pyovn.core.stopwatch": ("WINDOW",),
    "pyovn.ovsdb.engine.history": ("MIN_BYTES",),
    "pyovn.ovsdb.data.value": ("REMEMBERED", "REMEMBERED_MEMBERS"),
    "pyovn.vswitch.datapath.rounds": ("FEW_IDS", "UNUSED_ID_S"),
}


class Freezer:
    """A task that collects the new garbage, and freezes all that is left."""

    def turn(self, now):
        gc.collect()
        gc.freeze()
        return False

    def due(self):
        return NEVER


def shrink_bounds(bounds, divisor):
    for module_name, names in bounds.items():
        module = import_module(module_name)
        for name in names:
            bound = getattr(module, name)
            setattr(module, name, type(bound)(bound / divisor))


def run(equip):
    """Run the program that the launcher names. `equip` gets its process, before the daemon's own setup does."""
    serve_commands = program._serve_commands

    def serve_and_equip(process):
        serve_commands(process)
        equip(process)

    program._serve_commands = serve_and_equip
    name = os.path.basename(sys.argv[0])
    return resolve_name(f"pyovn.programs.{name.replace('-', '_')}:main")()


def main():
    shrink_bounds(BOUNDS, DIVISOR)
    return run(lambda process: process.loop.post(lambda: process.loop.add(Freezer())))
