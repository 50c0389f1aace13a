"""The name and command line by which ps(1), pgrep(1) and pidof(8) know a process.

Without them, every daemon would be `python`.
"""

from __future__ import annotations

import os
import sys

_ARG_START = 45
"""The index of `arg_start`, which `arg_end` follows, among the fields after the name in /proc/PID/stat (proc(5))."""


def title() -> list[str]:
    """This process's command line as ps(1) shows it."""
    try:
        with open("/proc/self/cmdline", "rb") as file:
            return os.fsdecode(file.read().rstrip(b"\0")).split("\0")
    except OSError:
        return sys.orig_argv


def set_title(name: str, *arguments: str, command: str = "") -> None:
    """Overwrite the process's command line in memory, truncated to its original size; `sys.argv` is a separate copy.

    `command` is the kernel's process name (default: `name`).
    """
    try:  # `contextlib` would add a megabyte to each monitor process.
        with open("/proc/self/comm", "wb") as file:
            file.write(os.fsencode(command or os.path.basename(name)))
        with open("/proc/self/stat", "rb") as file:
            start, end = map(int, file.read().rpartition(b")")[2].split()[_ARG_START : _ARG_START + 2])
        with open("/proc/self/mem", "r+b", buffering=0) as memory:
            memory.seek(start)
            memory.write(os.fsencode("\0".join((name, *arguments)))[: end - start - 1].ljust(end - start, b"\0"))
    except OSError:
        pass
