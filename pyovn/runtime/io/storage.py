"""The real file system for database files (`pyovn.ovsdb.storage.log.Storage`).

Files are locked as Open vSwitch locks them, with a POSIX lock on `.NAME.~lock~` in the same directory. So pyovn and
Open vSwitch respect each other's locks.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import random
import time
import zlib
from collections.abc import Callable
from typing import BinaryIO

from pyovn.core.file_text import text_of
from pyovn.core.paths import lock_file_of
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC, MAX_SCHEMA_BYTES
from pyovn.ovsdb.storage.world import FindClasses, World
from pyovn.runtime.io.folders import sync_folder
from pyovn.runtime.io.private_files import permissions_of

MODE = 0o640
"""Readable by the owner and group only, because a database may contain secrets."""

LOCK_MODE = 0o600

HEAD_BYTES = 4096
"""The first bytes of a file, which show its format."""

_FIXED_BITS = 0xF000_C000_0000_0000_0000
_VERSION_4 = 0x4000_8000_0000_0000_0000
"""The fixed bits of a random uuid: version and variant."""

_held: set[tuple[int, int]] = set()
"""The (device, inode) of each lock file that this process holds. They are tracked here because a POSIX lock does not
exclude the process that holds it.
"""


def _identity(status: os.stat_result) -> tuple[int, int]:
    return status.st_dev, status.st_ino


def _unpacked(head: bytes) -> bytes:
    """The beginning of the content if these are the first bytes of a gzipped file, and otherwise the same bytes."""
    try:
        return zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(head, HEAD_BYTES)
    except zlib.error:
        return head


class DiskFile:
    """An open file; see `pyovn.ovsdb.storage.log.File`."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def append(self, data: bytes) -> None:
        written = os.write(self._descriptor, data)
        if written < len(data):
            left = memoryview(data)[written:]
            while left:
                left = left[os.write(self._descriptor, left) :]

    def sync(self) -> None:
        os.fsync(self._descriptor)

    def truncate(self, length: int) -> None:
        os.ftruncate(self._descriptor, length)

    def close(self) -> None:
        os.close(self._descriptor)


class Disk:
    """The machine's file system; see `pyovn.ovsdb.storage.log.Storage`."""

    def real_path(self, path: str) -> str:
        """The absolute path with symbolic links resolved."""
        return os.path.realpath(path)

    def lock(self, path: str) -> Callable[[], None]:
        """Lock a file against other writers; returns a function that unlocks it."""
        lock_path = lock_file_of(path)
        # Do not open a lock file that this process already holds: closing any descriptor of a file releases all of the
        # process's POSIX locks on it.
        if os.path.exists(lock_path) and _identity(os.stat(lock_path)) in _held:
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        descriptor = os.open(lock_path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, LOCK_MODE)
        try:
            fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            os.close(descriptor)
            raise
        identity = _identity(os.fstat(descriptor))
        _held.add(identity)

        def unlock() -> None:
            _held.discard(identity)
            os.close(descriptor)

        return unlock

    def read(self, path: str) -> bytes:
        """The bytes of a database, which may be gzipped, or of a schema.

        Any other file or pipe may be huge, so only its beginning is returned, by which the caller refuses it.
        """
        with open(path, "rb") as file:
            head = file.read(HEAD_BYTES)
            if len(head) < HEAD_BYTES:
                return head
            if text_of(head).lstrip().startswith("{"):
                return head + file.read(MAX_SCHEMA_BYTES)
            content = _unpacked(head)
            if content and not content.startswith((MAGIC, CLUSTER_MAGIC)):
                return content
            if not file.seekable():
                return head + file.read()
            file.seek(-len(head), os.SEEK_CUR)
            return file.read()

    def stream(self, path: str) -> BinaryIO:
        """Open a file for reading it piece by piece."""
        return open(path, "rb")

    def open(self, path: str) -> DiskFile:
        """Open an existing file for appending."""
        return DiskFile(os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC))

    def create(self, path: str) -> DiskFile:
        """Create a file, which must not exist; for a dangling symbolic link, its target is created."""
        target = self.real_path(path)
        return DiskFile(os.open(target, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, MODE))

    def replace(self, path: str, by: str) -> None:
        """Atomically replace `path` by the file `by`, which gets no permissions for others that `path` lacks."""
        mode = permissions_of(by)
        if excess := (mode & 0o077 & ~permissions_of(path)):
            os.chmod(by, mode & ~excess)
        os.replace(by, path)

    def sync_folder(self, path: str) -> None:
        """Sync the directory that contains `path`."""
        sync_folder(path)

    def remove(self, path: str) -> None:
        """Delete a file if it exists."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)


def disk_world(classes: FindClasses) -> World:
    """The files, clock and random numbers for databases on this machine."""
    return World(Disk(), new_uuid, lambda: int(time.time() * 1000), classes)


def new_uuid() -> str:
    """A random uuid (RFC 4122, version 4)."""
    text = (_random_bits(128) & ~_FIXED_BITS | _VERSION_4).to_bytes(16, "big").hex()
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"


def seed_uuids(seed: int) -> None:
    """Generate the same uuids in every run with this seed."""
    _random.seed(seed)


_random = random.Random(os.urandom(32))
"""The generator of uuids, seeded by the system. Calling `os.urandom` for every uuid would take longer than storing the
row.
"""
_random_bits = _random.getrandbits

# Reseed after a fork, so that a process restarted by its monitor does not repeat the uuids of the previous one.
os.register_at_fork(after_in_child=lambda: _random.seed(os.urandom(32)))
