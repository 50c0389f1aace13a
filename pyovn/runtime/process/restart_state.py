"""A small text shared by a process and its forks, so that a daemon restarted by its monitor can restore its settings."""

from __future__ import annotations

import os

from pyovn.runtime.process.descriptors import memfd_create


class Memory:
    """A text shared across forks. Create it before forking; it is freed when the last of the processes exits."""

    def __init__(self) -> None:
        self._descriptor = memfd_create("memory")

    def read(self) -> str:
        """The text written last, or ""."""
        return os.pread(self._descriptor, os.fstat(self._descriptor).st_size, 0).decode()

    def write(self, text: str) -> None:
        """Replace the text."""
        data = text.encode()
        os.pwrite(self._descriptor, data, 0)
        os.ftruncate(self._descriptor, len(data))
