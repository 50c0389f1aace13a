"""A simulated host's disk (`pyovn.ovsdb.storage.log.Storage`).

It can be full, and a power cut can lose unsynced data.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(slots=True, eq=False)
class DiskFile:
    """A file's contents. The first `synced` bytes survive a power cut. Implements `pyovn.ovsdb.storage.log.File`."""

    disk: Disk
    data: bytearray = field(default_factory=bytearray)
    synced: int = 0

    def append(self, data: bytes) -> None:
        """Append data. On a full disk, write half of it and raise ENOSPC."""
        self.data += data[: len(data) // 2] if self.disk.is_full else data
        if self.disk.is_full:
            raise OSError(errno.ENOSPC, "No space left on device")

    def sync(self) -> None:
        """Mark all bytes as durable."""
        self.synced = len(self.data)

    def truncate(self, length: int) -> None:
        del self.data[length:]
        self.synced = min(self.synced, length)

    def close(self) -> None: ...


class Disk:
    """A disk with files by path. It has no symbolic links, and its locks do nothing."""

    def __init__(self) -> None:
        self.files: dict[str, DiskFile] = {}
        self.is_full = False
        self._synced_names: dict[str, DiskFile] = {}

    def real_path(self, path: str) -> str:
        return path

    def lock(self, path: str) -> Callable[[], None]:
        return lambda: None

    def read(self, path: str) -> bytes:
        return bytes(self.open(path).data)

    def open(self, path: str) -> DiskFile:
        if path not in self.files:
            raise FileNotFoundError(errno.ENOENT, "No such file or directory")
        return self.files[path]

    def create(self, path: str) -> DiskFile:
        if path in self.files:
            raise FileExistsError(errno.EEXIST, "File exists")
        self.files[path] = DiskFile(self)
        return self.files[path]

    def replace(self, path: str, by: str) -> None:
        self.files[path] = self.files.pop(by)

    def sync_folder(self, path: str) -> None:
        self._synced_names = dict(self.files)

    def remove(self, path: str) -> None:
        self.files.pop(path, None)

    def cut_power(self, choose: Callable[[int, int], int]) -> None:
        """Simulate a power cut.

        The directory keeps either its last synced entries or its current ones. Each file keeps a prefix of its unsynced
        data, and may be padded with zeros to its length. `choose` returns a number in an inclusive range.
        """
        files = {}
        directory = self.files if choose(0, 1) else self._synced_names
        for path, file in directory.items():
            data = file.data[: choose(file.synced, len(file.data))]
            if choose(0, 1):
                data += bytes(len(file.data) - len(data))
            files[path] = DiskFile(self, data, len(data))
        self.files = files
        self._synced_names = dict(files)
