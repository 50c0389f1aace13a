"""Creates the directories of databases, sockets and logs."""

from __future__ import annotations

import contextlib
import os


def make_folders(*folders: str) -> None:
    """Create missing directories, as needed when a program first runs. Errors are ignored here, and appear when the directory is used."""
    for directory in folders:
        with contextlib.suppress(OSError):
            os.makedirs(directory, exist_ok=True)
