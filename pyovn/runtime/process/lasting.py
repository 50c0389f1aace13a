"""Turns a short command into a daemon, once its options show that it will run for long."""

from __future__ import annotations

import os
import sys

from pyovn.core.role import LEAN_OPTION


def restart_if_lean() -> None:
    """If the process was started lean, run its command line again in a new interpreter that is not lean.

    It has already imported modules in their lean form. Call this before the command has any effect.
    """
    if LEAN_OPTION[1] not in sys._xoptions:
        return
    words = sys.orig_argv[1:]
    at = words.index(LEAN_OPTION[1])
    del words[at - 1 : at + 1]
    os.execv(sys.executable, [sys.executable, *words])
