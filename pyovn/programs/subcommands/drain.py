"""The entry points of `pyovn drain` and `pyovn undrain`."""

from __future__ import annotations

import sys

from pyovn.cli.drain import DRAIN, FAILED, UNDRAIN, Command, run
from pyovn.command_io.lab_shell import is_directed_to_lab, refusal_in_lab
from pyovn.command_io.local_system import LocalSystem


def drain(words: list[str]) -> int:
    return _run(DRAIN, words)


def undrain(words: list[str]) -> int:
    return _run(UNDRAIN, words)


def _run(command: Command, words: list[str]) -> int:
    if is_directed_to_lab() and not {"-h", "--help"} & set(words):
        sys.stderr.write(refusal_in_lab([command.name, *words]))
        return FAILED
    return run(command, words, LocalSystem, sys.stdout, sys.stderr)
