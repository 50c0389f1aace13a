"""The entry point of `ovs-vsctl`."""

from __future__ import annotations

from pyovn.cli.vsctl import PROGRAM
from pyovn.programs.client.ctl import run_as_process


def main() -> None:
    run_as_process(PROGRAM)


if __name__ == "__main__":
    main()
