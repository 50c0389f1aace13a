"""memfd_create(2) and pidfd_open(2). Portable builds of Python, such as conda-forge's and uv's, lack both in `os`."""

from __future__ import annotations

import ctypes
import os

from pyovn.runtime.libc import libc

_MFD_CLOEXEC = 1
_SYS_PIDFD_OPEN = 434
"""The system call number, which is the same on all Debian architectures except MIPS. glibc has a wrapper only since
2.36.
"""


def memfd_create(name: str) -> int:
    """The descriptor of a new anonymous file in memory."""
    return _checked(libc().memfd_create(name.encode(), _MFD_CLOEXEC))


def pidfd_open(pid: int) -> int:
    """A descriptor that becomes readable when a process ends; `ProcessLookupError` if there is no such process."""
    return _checked(libc().syscall(*map(ctypes.c_long, (_SYS_PIDFD_OPEN, pid, 0))))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
