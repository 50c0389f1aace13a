"""Lets only one ovs-vswitchd at a time use a host's devices and sockets.

The OVSDB lock is not enough: after a database restart, a second ovs-vswitchd can acquire it before the first notices
the loss.
"""

from __future__ import annotations

import fcntl
import os

from pyovn.core.paths import switch_lock_file

RETRY_S = 0.1


class HostClaim:
    """A lock on a file in the run directory."""

    def __init__(self, rundir: str) -> None:
        self._rundir = rundir
        self._descriptor: int | None = None
        self.is_held = False

    def take(self, database: str) -> bool:
        """Try to lock the host for the ovs-vswitchd of this database.

        Returns False if another process holds the lock.
        """
        try:
            if self._descriptor is None:
                self._descriptor = os.open(switch_lock_file(self._rundir, database), os.O_RDWR | os.O_CREAT, 0o600)
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            # If the lock file cannot be used at all, rely on the OVSDB lock alone.
            self.is_held = not isinstance(error, BlockingIOError)
        else:
            self.is_held = True
        return self.is_held

    def release(self) -> None:
        """Release the claim, so that another process can use the host."""
        if self._descriptor is not None:
            os.close(self._descriptor)
        self._descriptor = None
        self.is_held = False
