"""The entry point of `pyovn doctor`."""

from __future__ import annotations

import os
import sys

from pyovn.cli.doctor import run
from pyovn.command_io.lab_shell import is_directed_to_lab, refusal_in_lab
from pyovn.command_io.local_system import LocalSystem


def main(words: list[str]) -> int:
    """Run the command; returns the exit status."""
    if is_directed_to_lab() and not {"-h", "--help"} & set(words):
        sys.stderr.write(refusal_in_lab(["doctor", *words]))
        return 2
    return run(words, os.environ, LocalSystem, sys.stdout, sys.stderr)
