"""Protects a command that starts or stops daemons from a second such command, and from the loss of its terminal."""

from __future__ import annotations

import fcntl
import os
import signal
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager

from pyovn.cli.services.daemon import Daemon
from pyovn.cli.services.settings import Settings
from pyovn.core.paths import lock_file_of
from pyovn.runtime.io.folders import make_folders
from pyovn.services.commands import TERMINAL_SIGNALS, ServiceError, warn
from pyovn.services.service import hand_over

PATIENCE_S = 300.0
STEP_S = 0.05


@contextmanager
def exclusive(daemons: Iterable[Daemon], settings: Settings) -> Iterator[None]:
    """Lock these daemons against other commands that start or stop them, waiting if necessary.

    The daemons must be listed in start order, so that two commands cannot deadlock. Commands run by systemd units
    (--supervised) take no locks: systemd already orders them, and a command that holds the locks may be waiting for the
    unit.
    """
    if settings["supervised"]:
        yield
        return

    with ExitStack() as locks:
        for daemon in daemons:
            make_folders(os.path.dirname(daemon.pidfile))
            try:
                lock = os.open(lock_file_of(daemon.pidfile), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
            except OSError:
                # Continue without this lock; the command itself will report that it cannot use the run directory.
                continue
            locks.callback(os.close, lock)
            hand_over(daemon.user, lock_file_of(daemon.pidfile))
            _acquire(lock, daemon)
        yield


def _acquire(lock: int, daemon: Daemon) -> None:
    if _try_lock(lock):
        return
    warn(f"Waiting for another command that starts or stops {daemon.name}.")
    ends = time.monotonic() + PATIENCE_S
    while not _try_lock(lock):
        if time.monotonic() >= ends:
            raise ServiceError(f"another command is still starting or stopping {daemon.name} after {PATIENCE_S:.0f} s")
        time.sleep(STEP_S)


def _try_lock(lock: int) -> bool:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Ignore SIGHUP and Ctrl-C, also in child processes, so that a restart completes even if the operator's SSH
    connection drops while the daemon is stopped.
    """
    before = {number: signal.signal(number, signal.SIG_IGN) for number in TERMINAL_SIGNALS}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
