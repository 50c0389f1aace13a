"""Support for commands that poll a daemon until they are interrupted."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from contextlib import suppress

now = time.time


def poll_until_ended(poll: Callable[[], None], interval_s: float) -> None:
    """Call `poll` at this interval until SIGINT or SIGTERM arrives, or the output pipe is closed."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt, BrokenPipeError):
        while True:
            poll()
            time.sleep(interval_s)


def time_of_day(seconds: float) -> str:
    """Format a time stamp as local time, such as `12:01:07`."""
    return time.strftime("%H:%M:%S", time.localtime(seconds))
