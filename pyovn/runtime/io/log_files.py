"""Opens log files so that only their owner and their group can read them. They name tenants' addresses and traffic."""

from __future__ import annotations

import os
import stat
from contextlib import suppress
from io import TextIOWrapper

MODE = 0o640


def open_log(path: str) -> TextIOWrapper:
    """Open a log for appending. A file that all users could read loses that permission."""
    descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, MODE)
    mode = os.fstat(descriptor).st_mode
    if stat.S_ISREG(mode) and mode & stat.S_IRWXO:
        # The file may belong to another user.
        with suppress(PermissionError):
            os.fchmod(descriptor, stat.S_IMODE(mode) & ~stat.S_IRWXO)
    return open(descriptor, "a", encoding="utf-8")
