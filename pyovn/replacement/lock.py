"""Keeps a second `pyovn replace` or `pyovn restore` away from an installation."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager

from pyovn.replacement import ReplacementError


@contextmanager
def locked(prefix: str) -> Iterator[None]:
    """Lock a file that exists only meanwhile. Any user who can open a file can lock it, so only its owner can."""
    path = f"{prefix}/.pyovn-replace.lock"
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    try:
        if not _try_lock(descriptor):
            raise ReplacementError("another `pyovn replace` or `pyovn restore` is running")
        try:
            yield
        finally:
            os.unlink(path)
    finally:
        os.close(descriptor)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    # The previous holder may have removed the file after this process has opened it.
    return os.fstat(descriptor).st_nlink > 0
