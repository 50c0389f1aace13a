"""Writes copies of a cloud's data, which other users must not be able to read."""

from __future__ import annotations

import os
import stat

_OF_OTHERS = stat.S_IRWXG | stat.S_IRWXO


def open_private(path: str, flags: int) -> int:
    """An `opener` for `open`. Only the owner can read the file, even if it has existed with a wider mode."""
    descriptor = os.open(path, flags & ~os.O_TRUNC, 0o600)
    try:
        status = os.fstat(descriptor)
        if stat.S_ISREG(status.st_mode):
            if status.st_mode & _OF_OTHERS:
                os.fchmod(descriptor, stat.S_IMODE(status.st_mode) & ~_OF_OTHERS)
            if flags & os.O_TRUNC:
                os.ftruncate(descriptor, 0)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def write_copy(path: str, data: bytes, *, is_private: bool) -> None:
    with open(path, "wb", opener=open_private if is_private else None) as file:
        file.write(data)


def permissions_of(path: str) -> int:
    """The permission bits of a file, or all of them if there is no such file."""
    try:
        return os.stat(path).st_mode & 0o777
    except OSError:
        return 0o777
