"""The entry point of `ovn-northd`, which compiles the northbound database into the southbound database
(ovn-northd(8)).
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.daemons import ovn_northd
from pyovn.daemons.real.program import Process, Program, run_program
from pyovn.runtime.process.collector import Collector


def setup(process: Process) -> None:
    """Set up the daemon, and add the task that schedules garbage collection."""
    ovn_northd.setup(process)
    process.loop.add(Collector())


PROGRAM = Program(
    "ovn-northd",
    "compiles the northbound database into the southbound database",
    setup,
    ovn_northd.OPTIONS,
    ignores_operands=True,
)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
