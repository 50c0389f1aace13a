"""Support for commands that poll a daemon until they are interrupted."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress

CLEAN_UP_S = 6
"""How long the process may continue after the first signal."""

sleep = time.sleep


def run_until_ended(work: Callable[[], None], clean_up: Callable[[], None]) -> None:
    """Run `work` until SIGINT or SIGTERM arrives or the output pipe is closed, and then `clean_up`, which no signal
    interrupts.

    The process must exit afterwards. It is ended `CLEAN_UP_S` after the first signal, in case a daemon or the output's
    reader hangs.
    """
    is_working = True
    is_signaled = False

    def on_signal(*_: object) -> None:
        nonlocal is_signaled
        if not is_signaled:
            is_signaled = True
            signal.alarm(CLEAN_UP_S)
            if is_working:
                raise KeyboardInterrupt

    signal.signal(signal.SIGALRM, lambda *_: os._exit(0))
    with ExitStack() as afterwards, suppress(KeyboardInterrupt, BrokenPipeError):
        afterwards.callback(clean_up)
        try:
            for number in (signal.SIGINT, signal.SIGTERM):
                signal.signal(number, on_signal)
            work()
        finally:
            is_working = False


def time_of_day(seconds: float) -> str:
    """Format a time stamp as local time, such as `12:01:07`."""
    return time.strftime("%H:%M:%S", time.localtime(seconds))
