"""Checks that the remedy of a problem is a well-formed command."""

from __future__ import annotations

from shlex import split

from pyovn.cli.ctl.grammar import parse
from pyovn.cli.nbctl import PROGRAM


def can_be_typed(remedy: str) -> bool:
    """Whether a remedy is an ovn-nbctl command. Raises if its syntax is invalid."""
    program, *words = split(remedy, comments=True)
    parse(PROGRAM, words)
    return program == PROGRAM.name
