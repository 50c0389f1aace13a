"""The result of a search for lost packets."""

from __future__ import annotations

from typing import NamedTuple


class Fault(NamedTuple):
    """A cause of lost packets."""

    problem: str
    evidence: str
    fix: str = ""
    """A command that repairs it; empty if none is known."""
    advice: str = ""
    """The way to repair it without such a command, or a command that shows more."""
    is_in_switch: bool = False
    """Whether this host's switch loses the packets, for a reason that the probes do not show."""
