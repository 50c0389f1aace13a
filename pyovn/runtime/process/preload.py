"""Lets a daemon import its modules while its predecessor still runs, and start only when it is told to.

The starter passes one end of a socket pair, and names it in an environment variable. Each side sends one byte.
"""

from __future__ import annotations

import os
from collections.abc import Callable

VARIABLE = "PYOVN_PRELOAD_FD"
SIGNAL = b"\n"


def await_start(load: Callable[[], object]) -> bool:
    """If the starter has asked for it, call `load` and wait.

    Returns False if the starter has given up, or has ended.
    """
    if not (text := os.environ.pop(VARIABLE, "")):
        return True
    with open(int(text), "r+b", buffering=0) as starter:
        load()
        try:
            starter.write(SIGNAL)
            return starter.read(1) == SIGNAL
        except OSError:
            return False
