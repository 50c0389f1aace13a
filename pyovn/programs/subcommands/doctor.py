"""The entry point of `pyovn doctor`."""

from __future__ import annotations

import os
import sys

from pyovn.cli.doctor import run
from pyovn.command_io.local_system import LocalSystem


def main(words: list[str]) -> int:
    """Run the command; returns the exit status."""
    return run(words, os.environ, LocalSystem, sys.stdout, sys.stderr)
