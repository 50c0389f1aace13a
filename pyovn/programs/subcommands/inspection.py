"""The entry points of `pyovn problems` and `pyovn preview`."""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Callable
from functools import partial

from pyovn.cli import inspection
from pyovn.command_io.ctl import run_here
from pyovn.programs.subcommands.why import question_run

INTERRUPTED = 130


def problems(words: list[str]) -> int:
    """Run `pyovn problems`; returns the exit status."""
    return _run(partial(inspection.problems, call=question_run()), words)


def preview(words: list[str]) -> int:
    """Run `pyovn preview`; returns the exit status."""
    return _run(partial(inspection.preview, call=question_run()), words)


def _run(command: Callable[..., int], words: list[str]) -> int:
    # Objects live as long as the command, so garbage collection would only cost time.
    gc.disable()
    try:
        return command(words, os.environ, sys.stdout, sys.stderr, run_here)
    except KeyboardInterrupt:
        return INTERRUPTED
