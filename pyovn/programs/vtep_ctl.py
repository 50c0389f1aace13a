"""The entry point of `vtep-ctl`."""

from __future__ import annotations

from pyovn.cli.vtepctl import PROGRAM
from pyovn.command_io.ctl import run_as_process
from pyovn.command_io.ending import entry_point


@entry_point
def main() -> None:
    run_as_process(PROGRAM)


if __name__ == "__main__":
    main()
