"""`pyovn restore`: puts upstream's daemons back."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.cli.options import Option
from pyovn.commands.call import Call
from pyovn.programs.replacing import syntax_with, take_steps
from pyovn.replacement.steps import ORDER

USAGE = """\
usage: pyovn restore [OPTIONS] [PROGRAM...]

Undoes `pyovn replace`, and puts upstream's daemon back at its path.
"""
KEEP_CHANGES = Option(
    "keep-changes", help="with ovn-northd: convert the stopped databases to the older schemas, so no backup is needed"
)
SYNTAX = syntax_with(USAGE, KEEP_CHANGES)


def completions(call: Call) -> Iterable[str]:
    return ORDER


def run(call: Call) -> int:
    return take_steps(call, to_pyovn=False)
