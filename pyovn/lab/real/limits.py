"""CPU time and memory limits, for input whose processing may not terminate."""

from __future__ import annotations

import resource
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path


class Exhausted(BaseException):
    """A CPU time or memory limit was exceeded.

    This is not an `Exception`, so that `except Exception` in the limited code does not catch it.
    """


@contextmanager
def limited(seconds: float, megabytes: int) -> Iterator[None]:
    """Raise `Exhausted` if the block uses more than `seconds` of CPU time or `megabytes` of additional memory.

    Outside the main thread there are no limits, because only the main thread can be interrupted.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    def interrupt(number: int, frame: object) -> None:
        raise Exhausted(f"it did not end within {seconds:g} s of CPU time")

    before = resource.getrlimit(resource.RLIMIT_DATA)
    used = int(Path("/proc/self/statm").read_text().split()[5]) * resource.getpagesize()
    max_bytes = min(limit for limit in (used + (megabytes << 20), *before) if limit != resource.RLIM_INFINITY)
    handler = signal.signal(signal.SIGPROF, interrupt)
    resource.setrlimit(resource.RLIMIT_DATA, (max_bytes, before[1]))
    signal.setitimer(signal.ITIMER_PROF, seconds, 0.5)
    try:
        yield
    except MemoryError:
        raise Exhausted(f"it needs more than {megabytes} MB of memory") from None
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        resource.setrlimit(resource.RLIMIT_DATA, before)
        signal.signal(signal.SIGPROF, handler)
