"""Lets one switch at a time use a host's devices and sockets.

The database's lock is not enough: after the database has restarted, a second switch can have it before the first one knows.
"""

from __future__ import annotations

import fcntl
import os

RETRY_S = 0.1


class HostClaim:
    """A lock on a file in the run directory."""

    def __init__(self, rundir: str) -> None:
        self._rundir = rundir
        self._descriptor: int | None = None
        self.is_held = False

    def take(self, database: str) -> bool:
        """Claim the host that a database describes; False if another process has it."""
        try:
            if self._descriptor is None:
                self._descriptor = os.open(f"{self._rundir}/.ovs-vswitchd.{database}.lock", os.O_RDWR | os.O_CREAT, 0o600)
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            # Without a usable run directory, the database's lock decides alone.
            self.is_held = not isinstance(error, BlockingIOError)
        else:
            self.is_held = True
        return self.is_held

    def release(self) -> None:
        """Leave the host to another process."""
        if self._descriptor is not None:
            os.close(self._descriptor)
        self._descriptor, self.is_held = None, False
