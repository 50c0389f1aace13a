"""Creates and syncs the directories of databases, sockets and logs."""

from __future__ import annotations

import contextlib
import os


def make_folders(*folders: str) -> None:
    """Create missing directories, as needed when a program first runs.

    Errors are ignored here, and appear when the directory is used.
    """
    for directory in folders:
        with contextlib.suppress(OSError):
            os.makedirs(directory, exist_ok=True)


def sync_folder(path: str) -> None:
    """Sync the directory that contains `path`, so that the file's name survives a power failure."""
    directory = os.open(os.path.dirname(path) or ".", os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
