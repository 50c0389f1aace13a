"""A simulated file system that fails or crashes at a chosen step, and enumerates the states that a crash can leave."""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from enum import Enum


class Killed(BaseException):
    """The simulated process was killed."""


class Fault(Enum):
    """The fault to inject at the chosen step."""

    ERROR = "the step fails, half done if it is a write, and later ones work"
    KILL_BEFORE = "the process is killed before it"
    KILL_WITHIN = "the process is killed when it is half done"


@dataclass(eq=False)
class Inode:
    """A file's bytes, and the length of the prefix that has been synced."""

    data: bytearray = field(default_factory=bytearray)
    synced: int = 0


@dataclass(eq=False)
class CrashStorage:
    """A `Storage` in memory.

    `files` is the directory's current contents, and `kept` its contents at the last sync. `steps` logs the operations,
    and `fault` is injected at step number `fault_at`.
    """

    files: dict[str, Inode] = field(default_factory=dict)
    kept: dict[str, Inode] = field(default_factory=dict)
    fault: Fault | None = None
    fault_at: int = -1
    steps: list[str] = field(default_factory=list)

    def step(self, what: str, half: Callable[[], None] = lambda: None) -> None:
        """Log an operation and inject the fault if it is due. `half` performs the first half of the operation."""
        self.steps.append(what)
        if len(self.steps) - 1 != self.fault_at or self.fault is None:
            return
        if self.fault is not Fault.KILL_BEFORE:
            half()
        if self.fault is Fault.ERROR:
            raise OSError(errno.EIO, "Input/output error")
        raise Killed

    def real_path(self, path: str) -> str:
        return path

    def lock(self, path: str) -> Callable[[], None]:
        """Always succeeds: locking is not simulated."""
        return lambda: None

    def read(self, path: str) -> bytes:
        return bytes(self.files[path].data)

    def open(self, path: str) -> CrashFile:
        self.step("open")
        return CrashFile(self, self.files[path])

    def create(self, path: str) -> CrashFile:
        self.step("create")
        assert path not in self.files
        self.files[path] = Inode()
        return CrashFile(self, self.files[path])

    def replace(self, path: str, by: str) -> None:
        self.step("replace")
        self.files[path] = self.files.pop(by)

    def sync_folder(self, path: str) -> None:
        self.step("sync_folder")
        self.kept = dict(self.files)

    def remove(self, path: str) -> None:
        self.step("remove")
        self.files.pop(path, None)

    def after_kill(self) -> CrashStorage:
        """The files after the process was killed but the machine kept running: every write has survived."""
        return CrashStorage({path: Inode(bytearray(inode.data)) for path, inode in self.files.items()})

    def after_power_cut(self) -> Iterator[CrashStorage]:
        """The possible files after a power cut: the synced or the current directory, with none, half or all of the
        unsynced bytes.
        """
        for names in (self.kept, self.files):
            for part in (0.0, 0.5, 1.0):
                yield CrashStorage({path: Inode(_survivor(inode, part)) for path, inode in names.items()})


def _survivor(inode: Inode, part: float) -> bytearray:
    return inode.data[: inode.synced + int((len(inode.data) - inode.synced) * part)]


@dataclass(eq=False)
class CrashFile:
    """An open file. It keeps referring to the same inode after a rename."""

    storage: CrashStorage
    inode: Inode

    def append(self, data: bytes) -> None:
        self.storage.step("append", lambda: self.inode.data.extend(data[: len(data) // 2]))
        self.inode.data += data

    def sync(self) -> None:
        self.storage.step("sync")
        self.inode.synced = len(self.inode.data)

    def truncate(self, length: int) -> None:
        self.storage.step("truncate")
        del self.inode.data[length:]
        self.inode.synced = min(self.inode.synced, length)

    def close(self) -> None:
        self.storage.step("close")
