"""The entry point of `ovs-vsctl`."""

from __future__ import annotations

from pyovn.cli.vsctl import PROGRAM
from pyovn.command_io.ctl import run_as_process
from pyovn.command_io.ending import entry_point


@entry_point
def main() -> None:
    run_as_process(PROGRAM)


if __name__ == "__main__":
    main()
