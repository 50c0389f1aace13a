"""Checks that the remedy of a problem is a well-formed command."""

from __future__ import annotations

from shlex import split

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import line_of
from pyovn.cli.ctl.grammar import parse
from pyovn.cli.nbctl import PROGRAM


def can_be_typed(remedy: str) -> bool:
    """Whether a remedy is an ovn-nbctl command. Raises if its syntax is invalid."""
    program, *words = split(remedy, comments=True)
    parse(PROGRAM, words)
    return program == PROGRAM.name


def remedy_of(problem: Fault) -> str:
    """The printed fix of a problem; empty if it has none."""
    return line_of(problem.fix) if problem.fix else ""
