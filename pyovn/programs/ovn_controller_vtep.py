"""`ovn-controller-vtep`: connects a hardware VTEP to the network (ovn-controller-vtep(8))."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.command_io.ending import entry_point
from pyovn.daemons import ovn_controller_vtep
from pyovn.daemons.real.program import Program, run_program

PROGRAM = Program(
    "ovn-controller-vtep",
    "connects a hardware VTEP to the network",
    ovn_controller_vtep.setup,
    ovn_controller_vtep.OPTIONS,
    ignores_operands=True,
)


@entry_point
def main(argv: Sequence[str] | None = None) -> int:
    return run_program(PROGRAM, argv)


if __name__ == "__main__":
    raise SystemExit(main())
