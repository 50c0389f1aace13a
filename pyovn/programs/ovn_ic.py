"""`ovn-ic`: the interconnection daemon of an availability zone, between the zone's two databases and the two that all
zones share (ovn-ic(8)).
"""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.daemons import ovn_ic
from pyovn.daemons.real.program import Program, run_program

PROGRAM = Program(
    "ovn-ic",
    "joins availability zones by switches, routers and routes that they share",
    ovn_ic.setup,
    ovn_ic.OPTIONS,
    ignores_operands=True,
)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
