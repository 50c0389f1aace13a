"""`pyovn replace`: puts pyovn's daemons in the place of upstream's."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.commands.call import Call
from pyovn.programs.replacing import syntax_with, take_steps
from pyovn.replacement.steps import ORDER

USAGE = """\
usage: pyovn replace [OPTIONS] [PROGRAM...]

Puts pyovn's daemon at the path of upstream's, and keeps the original. Upstream's packages, units and scripts stay.
"""
SYNTAX = syntax_with(USAGE)


def completions(call: Call) -> Iterable[str]:
    return ORDER


def run(call: Call) -> int:
    return take_steps(call, to_pyovn=True)
