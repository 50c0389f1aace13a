"""Pid files.

A daemon keeps its pid file locked while it runs, so command lines can tell a live daemon from a stale file.
"""

from __future__ import annotations

import fcntl
import posix  # `ovs-appctl` reads pid files, and importing `os` would add an eighth to its run time.
import struct

_FLOCK = "hhqqi"
_SEEK_SET = 0


class DaemonError(Exception):
    """The program cannot become a daemon; the text goes to stderr after the program's name."""


def make_pidfile(name: str) -> int:
    """Write this process's id to the file `name`, which stays locked until the returned descriptor is closed."""
    temporary = f"{name}.tmp{posix.getpid()}"
    try:
        fd = posix.open(temporary, posix.O_CREAT | posix.O_TRUNC | posix.O_RDWR | posix.O_CLOEXEC, 0o644)
        fcntl.lockf(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        posix.write(fd, f"{posix.getpid()}\n".encode())
        posix.rename(temporary, name)
    except OSError as error:
        raise DaemonError(f"{name}.tmp: create failed ({error.strerror})") from None
    return fd


def read_pidfile(name: str, *, in_any_namespace: bool = False) -> int:
    """The id in the pid file `name`; raises `DaemonError` with the reason if no process has locked the file.

    With `in_any_namespace`, the process may be invisible here, as from a container. Its id is then only good for naming
    its files.
    """
    try:
        with open(name) as file:
            text, holder = file.read(), _holder(file.fileno())
            if holder is None or (holder == 0 and not in_any_namespace):
                raise DaemonError("No such process")
    except OSError as error:
        raise DaemonError(error.strerror or str(error)) from None
    if not text.strip().isdigit():
        raise DaemonError("Invalid argument")
    return int(text)


def holder_of(name: str) -> int:
    """The id that the process which has locked a pid file has in this pid namespace; 0 if there is none."""
    try:
        with open(name) as file:
            return _holder(file.fileno()) or 0
    except OSError:
        return 0


def check_free(name: str) -> None:
    """`DaemonError` if a process has locked the pid file."""
    if holder := holder_of(name):
        raise DaemonError(f"{name}: already running as pid {holder}, aborting")


def _holder(fd: int) -> int | None:
    """The process that has locked the file: None if none has, and 0 if it is outside this pid namespace."""
    # This query finds only a write lock. Every user can take a read lock, because every user can read the file.
    query = struct.pack(_FLOCK, fcntl.F_RDLCK, _SEEK_SET, 0, 0, 0)
    kind, _, _, _, pid = struct.unpack(_FLOCK, fcntl.fcntl(fd, fcntl.F_GETLK, query))
    return None if kind == fcntl.F_UNLCK else int(pid)
