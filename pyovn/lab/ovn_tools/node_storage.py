"""Database storage on a simulated node's file system.

The files of running database servers can be read at their default paths.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass
from posixpath import basename

from pyovn.lab.disk import DiskFile
from pyovn.lab.files import Files
from pyovn.lab.node import Node


@dataclass(frozen=True, slots=True)
class NodeFile:
    """A database file in a node's `Files`. Implements `pyovn.ovsdb.storage.log.File`."""

    files: Files
    path: str

    def append(self, data: bytes) -> None:
        self.files.write_bytes(self.path, data, append=True)

    def truncate(self, length: int) -> None:
        self.files.write_bytes(self.path, self.files.read_bytes(self.path)[:length])

    def sync(self) -> None:
        """Does nothing, because the file is in memory."""

    def close(self) -> None:
        """Does nothing, because no descriptor is open."""


class NodeStorage:
    """Implements `pyovn.ovsdb.storage.log.Storage` on a node's `Files`. The files of running servers are read-only."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._files = node.shell.files

    def real_path(self, path: str) -> str:
        return self._files.path(path)

    def lock(self, path: str) -> Callable[[], None]:
        """No lock is needed, because commands run one after the other."""
        return lambda: None

    def read(self, path: str) -> bytes:
        if self.real_path(path) in self._files.texts:
            return self._files.read_bytes(path)
        return bytes(self._running(path).data)

    def open(self, path: str) -> NodeFile:
        if self.real_path(path) not in self._files.texts:
            self._running(path)
            raise OSError(errno.EBUSY, "Device or resource busy")
        return NodeFile(self._files, path)

    def create(self, path: str) -> NodeFile:
        if self.real_path(path) in self._files.texts:
            raise OSError(errno.EEXIST, "File exists")
        self._files.write(path, "")
        return NodeFile(self._files, path)

    def replace(self, path: str, by: str) -> None:
        self._files.write(path, self._files.texts.pop(self.real_path(by)))

    def sync_folder(self, path: str) -> None:
        """Does nothing, because the directory is in memory."""

    def remove(self, path: str) -> None:
        self._files.texts.pop(self.real_path(path), None)

    def _running(self, path: str) -> DiskFile:
        for server in self._node.servers:
            for name, file in server.host.disk.files.items():
                if basename(name) == basename(path) and name in server.words:
                    return file
        raise OSError(errno.ENOENT, "No such file or directory")
