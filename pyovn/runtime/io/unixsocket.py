"""Unix sockets with long paths: the kernel limits paths to about a hundred bytes."""

from __future__ import annotations

import contextlib
import os
import socket
import stat
from collections.abc import Callable

MAX_NAME = 107


def connect_unix(sock: socket.socket, file: str) -> None:
    """Connect to the socket `file`."""
    _through_directory(file, sock.connect)


def bind_unix(sock: socket.socket, file: str) -> None:
    """Bind to `file`, replacing an existing socket; only the owner and group can connect.

    Any other file stays and makes this fail, because a database can name the path.
    """
    with contextlib.suppress(FileNotFoundError):
        if stat.S_ISSOCK(os.lstat(file).st_mode):
            os.unlink(file)
    _through_directory(file, sock.bind)
    os.chmod(file, 0o750)


def _through_directory(file: str, call: Callable[[str], None]) -> None:
    """Call `call` with the path or, if that is too long, with a short alias through the open directory in
    /proc/self/fd.
    """
    if len(os.fsencode(file)) <= MAX_NAME:
        call(file)
        return
    directory = os.open(os.path.dirname(file) or ".", os.O_PATH | os.O_DIRECTORY)
    try:
        call(f"/proc/self/fd/{directory}/{os.path.basename(file)}")
    finally:
        os.close(directory)
