"""The shell of a simulated host."""

from __future__ import annotations

from pyovn.lab.unix.shell import Shell
from pyovn.lab.unix.text.programs import text_tools


def host_shell() -> Shell:
    shell = Shell()
    shell.programs |= text_tools(shell.files)
    return shell
