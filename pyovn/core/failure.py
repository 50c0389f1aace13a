"""Isolates exceptions: if processing a row or a packet fails, it is skipped and logged, and the rest is still
processed.

A bug or an unexpected value never ends a daemon. A test fails if this module logs an error during it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from traceback import walk_tb
from types import TracebackType

log = logging.getLogger("failure")

REMEMBERED = 1000
"""How many logged errors are remembered, to suppress duplicates."""

_logged: dict[str, None] = {}


def place_of(error: BaseException) -> str:
    """The source location where an exception was raised."""
    # Do not use `extract_tb`, which reads the source files from the disk.
    places = [
        f"{frame.f_code.co_filename.rpartition('pyovn/')[2]}:{line}" for frame, line in walk_tb(error.__traceback__)
    ]
    return places[-1] if places else "?"


def log_skipped(what: str, error: BaseException, place: str = "") -> None:
    """Log the skipped item and the exception, unless the same message was logged before."""
    text = f"{what} left out: {type(error).__name__}: {error} ({place or place_of(error)})"
    if text in _logged:
        return
    if len(_logged) >= REMEMBERED:
        del _logged[next(iter(_logged))]
    _logged[text] = None
    log.error("%s", text)


def forget_logged() -> None:
    """Forget the logged errors, so that they are logged again if they recur."""
    _logged.clear()


class LeftOut:
    """`with LeftOut(lambda: "the answer to …"):` suppresses an exception in the block, and logs it under that
    description.
    """

    __slots__ = ("_what",)

    def __init__(self, what: Callable[[], str]) -> None:
        self._what = what

    def __enter__(self) -> None:
        """Does nothing."""

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> bool:
        """Log and suppress any `Exception`; `SystemExit` and `KeyboardInterrupt` propagate."""
        if not isinstance(error, Exception):
            return False
        log_skipped(self._what(), error)
        return True
