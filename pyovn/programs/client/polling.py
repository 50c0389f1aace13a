"""Commands that ask a daemon again and again, until they are interrupted."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from contextlib import suppress

now = time.time


def poll_until_ended(poll: Callable[[], None], interval_s: float) -> None:
    """Returns at SIGINT or SIGTERM, or when the output is closed."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt, BrokenPipeError):
        while True:
            poll()
            time.sleep(interval_s)


def time_of_day(seconds: float) -> str:
    """`12:01:07`, in the local zone."""
    return time.strftime("%H:%M:%S", time.localtime(seconds))
