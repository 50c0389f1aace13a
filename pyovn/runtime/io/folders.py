"""Creates the directories of databases, sockets and logs."""

from __future__ import annotations

import contextlib
import os


def make_folders(*folders: str) -> None:
    """Create missing directories, as when the programs run for the first time. Errors show when a directory is used."""
    for directory in folders:
        with contextlib.suppress(OSError):
            os.makedirs(directory, exist_ok=True)
