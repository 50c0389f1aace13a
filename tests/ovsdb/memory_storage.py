"""An in-memory `pyovn.ovsdb.storage.log.Storage` with injectable errors."""

from __future__ import annotations

from collections.abc import Callable


class MemoryFile:
    """A file of a `MemoryStorage`, open for appending. It keeps referring to the same bytes after a rename."""

    def __init__(self, storage: MemoryStorage, path: str, data: bytearray) -> None:
        self.storage = storage
        self.path = path
        self.data = data

    def append(self, data: bytes) -> None:
        """Append `data` or, if `fail_append` is set, append a prefix of it and raise the error."""
        if self.storage.fail_append is not None:
            kept, error = self.storage.fail_append
            self.data += data[:kept]
            raise error
        self.data += data

    def sync(self) -> None:
        """Record the synced length in `storage.synced`."""
        if self.storage.fail_sync is not None:
            raise self.storage.fail_sync
        for path, data in self.storage.files.items():
            if data is self.data:
                self.storage.synced[path] = len(data)

    def truncate(self, length: int) -> None:
        if self.storage.fail_truncate is not None:
            raise self.storage.fail_truncate
        del self.data[length:]

    def close(self) -> None:
        self.storage.closed += 1


class MemoryStorage:
    """Files keyed by path. Setting a `fail_…` attribute makes that operation raise the given error."""

    def __init__(self) -> None:
        self.files: dict[str, bytearray] = {}
        self.locked: set[str] = set()
        self.synced: dict[str, int] = {}
        self.closed = 0
        self.fail_append: tuple[int, OSError] | None = None
        self.fail_sync: OSError | None = None
        self.fail_truncate: OSError | None = None
        self.fail_replace: OSError | None = None

    def real_path(self, path: str) -> str:
        return path

    def lock(self, path: str) -> Callable[[], None]:
        if path in self.locked:
            raise BlockingIOError(11, "Resource temporarily unavailable")
        self.locked.add(path)
        return lambda: self.locked.discard(path)

    def read(self, path: str) -> bytes:
        return bytes(self._existing(path))

    def open(self, path: str) -> MemoryFile:
        self.synced.setdefault(path, 0)
        return MemoryFile(self, path, self._existing(path))

    def create(self, path: str) -> MemoryFile:
        if path in self.files:
            raise FileExistsError(17, "File exists")
        self.files[path] = bytearray()
        return self.open(path)

    def replace(self, path: str, by: str) -> None:
        if self.fail_replace is not None:
            raise self.fail_replace
        self.files[path] = self.files.pop(by)
        self.synced[path] = self.synced.pop(by)

    def sync_folder(self, path: str) -> None:
        """Does nothing, because this storage does not simulate crashes."""

    def remove(self, path: str) -> None:
        self.files.pop(path, None)

    def _existing(self, path: str) -> bytearray:
        if path not in self.files:
            raise FileNotFoundError(2, "No such file or directory")
        return self.files[path]
