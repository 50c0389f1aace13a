"""Filters and formats the log lines that a command line prints on the console according to `-v` (ovs-vsctl(8), "Logging
Options"). Loaded only if there is a line to print.
"""

from __future__ import annotations

import os
import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

LEVELS = ("off", "emer", "err", "warn", "info", "dbg")
DESTINATIONS = ("console", "syslog", "file")
SEVERITIES = {"emer": 1, "err": 3, "warn": 4, "info": 5, "dbg": 7}
"""The syslog severity of each level."""
LOCAL0 = 16
USUAL_LEVEL = "warn"
USUAL_PATTERN = "%D{%Y-%m-%dT%H:%M:%SZ}|%05N|%c%T|%p|%m"
ESCAPE = re.compile(r"%(-?)(0?)(\d*)([ABcdDEmnNpPrtT%])(?:\{([^}]*)\})?")


class Console:
    """The console's levels by module, and its line pattern."""

    __slots__ = ("levels", "pattern")

    def __init__(self, specifications: Sequence[str]) -> None:
        self.levels = {"": USUAL_LEVEL}
        """The least important level shown, by module; "" is for all other modules."""
        self.pattern = USUAL_PATTERN
        for specification in specifications:
            self._apply(specification)

    def _apply(self, specification: str) -> None:
        kind, _, rest = specification.partition(":")
        if kind.upper() == "PATTERN":
            destination, _, pattern = rest.partition(":")
            if destination.lower() in ("console", "any"):
                self.pattern = pattern
            return
        words = [word for word in re.split("[ ,:]", specification) if word]
        level = next((word.lower() for word in words if word.lower() in LEVELS), "dbg")
        modules = [word.replace("-", "_") for word in words if word.lower() not in (*LEVELS, *DESTINATIONS, "any")]
        if "console" in words or not any(word.lower() in DESTINATIONS for word in words):
            if not modules:
                self.levels = {}
            self.levels |= dict.fromkeys(modules or [""], level)

    def shows(self, module: str, level: str) -> bool:
        """Whether a line of this module and level is shown."""
        threshold = self.levels.get(module, self.levels[""])
        return LEVELS.index(level.lower()) <= LEVELS.index(threshold)

    def line(self, program: str, entry: tuple[str, str, str], number: int, now: datetime) -> str:
        """A formatted line; `entry` is its module, level and text."""
        return written(self.pattern, program, entry, number, now) + "\n"


def written(
    pattern: str, program: str, entry: tuple[str, str, str], number: int, now: datetime, *, facility: int = LOCAL0
) -> str:
    """Format a log entry with a vlog pattern; `now` is the time in UTC, and `facility` a syslog facility number (RFC
    5424 6.2.1).
    """
    module, level, text = entry
    values = {
        "A": program,
        "B": str(facility * 8 + SEVERITIES[level.lower()]),
        "c": module,
        "E": os.uname().nodename,
        "m": text,
        "n": "\n",
        "N": str(number),
        "p": level,
        "P": str(os.getpid()),
        "r": "0",
        "t": "main",
        "T": "",
        "%": "%",
    }

    def value(found: re.Match[str]) -> str:
        left, zero, width, letter, argument = found.groups()
        if letter in "dD":
            form = (argument or "%Y-%m-%d %H:%M:%S.###").replace("###", f"{now.microsecond // 1000:03}")
            return now.strftime(form)
        known = values[letter]
        if left:
            return known.ljust(int(width or 0))
        return known.rjust(int(width or 0), "0" if zero else " ")

    return ESCAPE.sub(value, pattern)
