"""Runs a daemon as if it were much older: `python -m tests.growth.daemon PROGRAM ARGUMENT…`.

Its bounds are a hundredth of the usual ones, and it freezes its objects after every iteration of the event loop, so
that every cycle which outlives an iteration would stay for ever. The management command `memory/census` counts its
objects.
"""

import gc
import sys
from functools import partial
from importlib import import_module
from pkgutil import resolve_name

from pyovn.core.machine import NEVER
from pyovn.daemons.real import program
from tests.growth.census import take_census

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


def shrink_bounds():
    for module_name, names in BOUNDS.items():
        module = import_module(module_name)
        for name in names:
            bound = getattr(module, name)
            setattr(module, name, type(bound)(bound / DIVISOR))


def equip(process):
    def census(bounded_classes):
        return process.fork("census", partial(take_census, process, bounded_classes))

    process.commands.register("memory/census", census, usage="[CLASS]...", max_args=program.MANY)
    process.loop.post(lambda: process.loop.add(Freezer()))


def main(name, *arguments):
    serve_commands = program._serve_commands

    def serve_more_commands(process):
        serve_commands(process)
        equip(process)

    program._serve_commands = serve_more_commands
    shrink_bounds()
    sys.argv[:] = [name, *arguments]
    return resolve_name(f"pyovn.programs.{name.replace('-', '_')}:main")()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
