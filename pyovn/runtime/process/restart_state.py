"""Files in memory that outlast a crash of a daemon with a monitor, such as the settings that the restarted daemon must
restore.
"""

from __future__ import annotations

import os

from pyovn.runtime.process.descriptors import memfd_create

_PREFIX = "PYOVN_MONITOR_FILE_"
_descriptors: dict[str, int] = {}


def lasting_file(name: str) -> int:
    """The descriptor of the file that the monitor process has kept under this name, or of a new one.

    Call this before daemonizing.
    """
    kept = os.environ.pop(_PREFIX + name, "")
    descriptor = _descriptors[name] = int(kept) if kept else memfd_create(name)
    os.set_inheritable(descriptor, False)
    return descriptor


def keep_files() -> None:
    """Pass all lasting files to the programs that the monitor process executes."""
    for name, descriptor in _descriptors.items():
        os.set_inheritable(descriptor, True)
        os.environ[_PREFIX + name] = str(descriptor)


class Memory:
    """A text in a `lasting_file`. It is freed when the daemon and its monitor have exited."""

    def __init__(self) -> None:
        self._descriptor = lasting_file("memory")

    def read(self) -> str:
        """The text written last, or ""."""
        return os.pread(self._descriptor, os.fstat(self._descriptor).st_size, 0).decode()

    def write(self, text: str) -> None:
        """Replace the text."""
        data = text.encode()
        os.pwrite(self._descriptor, data, 0)
        os.ftruncate(self._descriptor, len(data))
