"""Finds OVN's databases in directories and archives, by their content.

An archive is not trusted. Its databases are copied into one temporary file that has no name, so no path in the archive
is ever used. Links and special files are skipped, and `Limits` bounds the work.
"""

from __future__ import annotations

import bz2
import gzip
import lzma
import os
import re
import stat
import tarfile
import tempfile
import zipfile
import zlib
from collections.abc import Callable
from compression import zstd
from functools import partial
from typing import IO, Any, NamedTuple, cast

from pyovn.command_io.xz import MAGIC as _XZ
from pyovn.command_io.xz import Stream, XzStream
from pyovn.core.listing import counted, some_of
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC

HEAD = 1024
CHUNK = 1 << 20
MAX_HEADER = 1 << 20
"""The limit for a long name or other extended header of a tar file, which is read into memory."""
MAX_GAP = 4 << 20
"""The limit for the headers and the padding between two members of a tar file, which are slow to skip."""
MAX_ZIP_DIRECTORY = 128 << 20
"""The limit for a zip file's list of members, which is read into memory."""
_COMPRESSIONS: dict[bytes, Callable[[Any], Any]] = {
    b"\x1f\x8b": gzip.open,
    _XZ: XzStream,
    b"BZh": bz2.open,
    b"\x28\xb5\x2f\xfd": zstd.open,
    b"\x50\x2a\x4d\x18": zstd.open,  # The skippable frame with which `pzstd` begins.
}
_ZIP = b"PK\x03\x04"
_SCHEMA = re.compile(rb'"name" *: *"(OVN_(?:North|South)bound)"')
_DATABASE_FILE = re.compile(r"(ovn[ns]b_db\.(db|db\.tailed|\d+\.backup)|_[ns]bdb)(\.gz|\.zst)?$")
"""The names that collectors give to databases. They only serve to report a file that is no database."""
_ARCHIVE_FILE = re.compile(r"\.(tar(\.\w+)?|t[gx]z|tbz2?|tzst|zip)$")
_LISTING = re.compile(r"ovn-[ns]bctl_")
_DAMAGE = (
    OSError,
    EOFError,
    ValueError,
    RuntimeError,
    OverflowError,
    zlib.error,
    lzma.LZMAError,
    zstd.ZstdError,
    tarfile.TarError,
    zipfile.BadZipFile,
)
COLLECT = "`ovsdb-client backup` on the database's server makes a whole copy"


class Limits(NamedTuple):
    unpacked: int = 64 << 30
    """The bytes that may be decompressed in all."""
    database: int = 2 << 30
    kept: int = 16 << 30
    """The size of the temporary files."""
    members: int = 1_000_000
    depth: int = 8
    """The number of nested archives and compressions."""


LIMITS = Limits()


class ArchiveError(Exception):
    """A directory or archive is refused; the text gives the reason."""


class DatabaseFile(NamedTuple):
    name: str
    database: str
    read: Callable[[], bytes]


def is_bundle(name: str) -> bool:
    """Whether a name is that of a directory or an archive, and not of a single database, which may be gzipped."""
    path = _split(name)[0]
    if not os.path.isfile(path):
        return os.path.isdir(path)
    try:
        with open(path, "rb") as file:
            head = file.read(HEAD)
            if head.startswith(b"\x1f\x8b"):
                file.seek(0)
                return _is_tar(gzip.open(file).read(HEAD))
    except _DAMAGE:
        return False
    return _is_tar(head) or head.startswith((_ZIP, *_COMPRESSIONS))


def _split(name: str) -> tuple[str, str]:
    """The parts of PATH#TEXT."""
    path, _, text = name.rpartition("#")
    return (path, text) if path and not os.path.lexists(name) else (name, "")


def _is_tar(head: bytes) -> bool:
    return head[257:262] == b"ustar"


def _is_named_like_database(name: str) -> bool:
    """macOS keeps the attributes of a file in another one, whose name has the prefix `._`."""
    return bool(_DATABASE_FILE.search(name)) and not os.path.basename(name).startswith("._")


class _Rest:
    """A stream whose first bytes have already been read. It calls `count` with the size of each further read."""

    def __init__(self, head: bytes, stream: Stream, count: Callable[[int], None] = lambda size: None) -> None:
        self._head = head
        self._stream = stream
        self._count = count

    def read(self, size: int, /) -> bytes:
        data = self._head[:size]
        self._head = self._head[size:]
        if len(data) < size:
            more = self._stream.read(size - len(data))
            self._count(len(more))
            return data + more
        return data


class _ZipSource:
    """A zip file on the disk. The module reads its list of members in one call, and all else in small pieces."""

    def __init__(self, file: IO[bytes]) -> None:
        self.seek = file.seek
        self.seekable = file.seekable
        self.tell = file.tell
        self._file = file

    def read(self, size: int = -1, /) -> bytes:
        if size > MAX_ZIP_DIRECTORY:
            raise ValueError("its list of members is too large")
        return self._file.read(size)


class _Header(tarfile.TarInfo):
    """A member of a tar file, whose extended headers have a limit. `MAX_GAP` limits the map of a sparse file."""

    def _proc_member(self, archive: tarfile.TarFile) -> Any:
        is_extension = self.type in (
            tarfile.GNUTYPE_LONGNAME,
            tarfile.GNUTYPE_LONGLINK,
            tarfile.XHDTYPE,
            tarfile.XGLTYPE,
            b"X",
        )
        if self.size < 0 or (is_extension and self.size > MAX_HEADER) or len(archive.pax_headers) > HEAD:
            raise ValueError("a header is too large")
        return super()._proc_member(archive)  # type: ignore[misc]

    def _proc_gnusparse_10(self, member: tarfile.TarInfo, *_: object) -> None:
        """Mark a file as sparse without reading the map in its data, because the file will be skipped."""
        member.sparse = []  # type: ignore[assignment]


class Search:
    """The databases in a directory or archive.

    `notes` describes the files that seem to be databases, but cannot be used.
    """

    def __init__(self, name: str, progress: Callable[[str], None], limits: Limits = LIMITS) -> None:
        """Raises `ArchiveError`. With PATH#TEXT, only the databases whose paths contain TEXT count."""
        self._path, self._wanted = _split(name)
        self._progress = progress
        self._limits = limits
        self.found: list[DatabaseFile] = []
        self.notes: list[str] = []
        self._members = self._unpacked = self._kept = self._listings = self._links = 0
        self._spool: IO[bytes] | None = None
        try:
            if os.path.isdir(self._path):
                self._directory()
            else:
                self._file(self._path, os.O_RDONLY)
        except MemoryError:
            raise self._refuse("needs more memory than there is") from None
        finally:
            progress("")
        if not self.found:
            listings = (
                [f"{self._listings} files have the output of ovn-nbctl or ovn-sbctl, which cannot be read"]
                if self._listings
                else []
            )
            links = (
                [f"it has {counted(self._links, 'symbolic link')}, and links are not followed"] if self._links else []
            )
            reasons = "; ".join([*self.notes[:3], *listings, *links] or [f"it has {self._members:,} other files"])
            raise ArchiveError(f"{name} has no usable database of OVN: {reasons}; {COLLECT}")
        self.notes = [f"{some_of(self.notes, 3)}; {COLLECT}"] if self.notes else []

    def _refuse(self, reason: str) -> ArchiveError:
        return ArchiveError(f"{self._path} {reason}; unpack the databases that you need, and name their directory")

    def _count_member(self) -> None:
        self._members += 1
        if self._members > self._limits.members:
            raise self._refuse(f"has more than {self._limits.members:,} members")
        if self._members % 256 == 0:
            self._report()

    def _count_bytes(self, size: int) -> None:
        before, self._unpacked = self._unpacked, self._unpacked + size
        self._require_room(0)
        if before >> 25 != self._unpacked >> 25:
            self._report()

    def _require_room(self, size: int) -> None:
        if self._unpacked + size > self._limits.unpacked:
            raise self._refuse(f"unpacks to more than {_amount(self._limits.unpacked)}")

    def _report(self) -> None:
        self._progress(
            f"searching: {self._members:,} files, {self._unpacked >> 20:,} MiB unpacked, {len(self.found)} databases"
        )

    def _directory(self) -> None:
        left = [self._path]
        while left:
            try:
                entries = sorted(os.scandir(folder := left.pop()), key=lambda entry: entry.name)
            except OSError as error:
                self.notes.append(f"{folder}: {error.strerror}")
                continue
            for entry in entries:
                self._count_member()
                self._links += entry.is_symlink()
                if entry.is_dir(follow_symlinks=False):
                    left.append(entry.path)
                elif entry.is_file(follow_symlinks=False):
                    self._file(entry.path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)

    def _file(self, path: str, flags: int) -> None:
        try:
            with open(os.open(path, flags), "rb") as file:
                self._examine(path, file, 0)
        except OSError as error:
            if self._may_have_database(path):
                self.notes.append(f"{path}: {error.strerror}")

    def _may_have_database(self, name: str) -> bool:
        """Whether a file that cannot be read deserves a note. Only its name can tell."""
        return name == self._path or _is_named_like_database(name) or bool(_ARCHIVE_FILE.search(name))

    def _examine(self, name: str, stream: Stream, depth: int) -> None:
        """Search a file. At depth 0 it is on the disk."""
        if depth > self._limits.depth:
            raise self._refuse(f"has archives that are nested more than {self._limits.depth} deep")
        head = b""
        try:
            head = stream.read(HEAD)
            whole = _Rest(head, stream)
            if head.startswith((MAGIC, CLUSTER_MAGIC)):
                self._database(name, whole, is_on_disk=not depth)
            elif _is_tar(head):
                self._tar(name, whole, depth)
            elif head.startswith(_ZIP):
                self._zip(name, stream, whole, depth)
            elif decompressed := next((each for magic, each in _COMPRESSIONS.items() if head.startswith(magic)), None):
                self._examine(name, _Rest(b"", decompressed(whole), self._count_bytes), depth + 1)
            else:
                self._other(name, head)
        except _DAMAGE as error:
            if head.startswith((MAGIC, CLUSTER_MAGIC, _ZIP)) or _is_tar(head) or self._may_have_database(name):
                self.notes.append(f"{name} is cut off or damaged ({error})")

    def _other(self, name: str, head: bytes) -> None:
        self._listings += bool(_LISTING.search(name))
        if _is_named_like_database(name) and self._wanted in name:
            self.notes.append(
                f"{name} {'lacks its beginning, as in a sosreport without --all-logs' if head else 'is empty'}"
            )

    def _tar(self, name: str, stream: Stream, depth: int) -> None:
        position = end = 0

        def advance(size: int) -> None:
            nonlocal position
            position += size
            if position > end + MAX_GAP:
                raise ValueError("it has a long stretch without a member")

        # OpenStack's must-gather puts two tar files into one, so go on after the zeros that end the first.
        blocks = cast("IO[bytes]", _Rest(b"", stream, advance))
        with tarfile.open(mode="r|", fileobj=blocks, ignore_zeros=True, tarinfo=_Header, bufsize=1 << 16) as archive:
            while member := archive.next():
                archive.members.clear()  # type: ignore[attr-defined]
                self._count_member()
                self._links += member.issym()
                # The size of a sparse file includes its holes, which the archive does not store.
                end = archive.offset
                self._require_room(end - member.offset_data)
                path = f"{name}/{member.name.removeprefix('./')}"
                if member.issparse() and self._may_have_database(path):
                    self.notes.append(f"{path} is a sparse file, and must be unpacked first")
                if member.isreg() and not member.issparse() and (file := archive.extractfile(member)):
                    self._examine(path, file, depth + 1)

    def _zip(self, name: str, stream: Stream, whole: Stream, depth: int) -> None:
        """A zip file has its directory at the end, so one in another archive is copied first."""
        with tempfile.TemporaryFile() as copy:
            size = self._copy(name, whole, copy, self._limits.kept) if depth else 0
            source = _ZipSource(copy if depth else cast("IO[bytes]", stream))
            with zipfile.ZipFile(cast("IO[bytes]", source)) as archive:
                self._require_room(sum(member.file_size for member in archive.infolist()))
                for member in archive.infolist():
                    self._zip_member(f"{name}/{member.filename}", archive, member, depth + 1)
            self._kept -= size

    def _zip_member(self, name: str, archive: zipfile.ZipFile, member: zipfile.ZipInfo, depth: int) -> None:
        self._count_member()
        if member.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
            # The module decompresses the other methods without a limit.
            if self._may_have_database(name):
                self.notes.append(f"{name} has an unusual compression, and must be unpacked first")
        elif stat.S_ISLNK(member.external_attr >> 16):
            self._links += 1
        elif not member.is_dir():
            with archive.open(member) as file:
                self._examine(name, _Rest(b"", file, self._count_bytes), depth)

    def _database(self, name: str, stream: Stream, *, is_on_disk: bool) -> None:
        # A schema has its name before or after its tables.
        start = stream.read(1 << 16)
        schema = _SCHEMA.search(start)
        if schema is None or self._wanted not in name:
            if schema is None and _DATABASE_FILE.search(name):
                self.notes.append(f"{name} is cut off in its schema")
            return
        if is_on_disk and os.path.getsize(name) > self._limits.database:
            raise ArchiveError(f"{name} is larger than {_amount(self._limits.database)}")
        if is_on_disk:
            self.found.append(DatabaseFile(name, schema[1].decode(), partial(_read_file, name)))
            return
        self._spool = spool = self._spool or tempfile.TemporaryFile()  # noqa: SIM115
        offset = spool.seek(0, os.SEEK_END)
        size = self._copy(name, _Rest(start, stream), spool, self._limits.database)
        self.found.append(DatabaseFile(name, schema[1].decode(), partial(_read_part, spool, offset, size)))

    def _copy(self, name: str, stream: Stream, target: IO[bytes], limit: int) -> int:
        size = 0
        while data := stream.read(CHUNK):
            size = size + len(data)
            self._kept = self._kept + len(data)
            if size > limit:
                raise ArchiveError(f"{name} is larger than {_amount(limit)}")
            if self._kept > self._limits.kept:
                raise self._refuse(f"needs more than {_amount(self._limits.kept)} of temporary files")
            try:
                target.write(data)
                target.flush()
            except OSError as error:
                raise ArchiveError(
                    f"cannot write to {tempfile.gettempdir()}: {error.strerror}; TMPDIR names another directory"
                ) from None
        return size


def _read_file(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def _read_part(file: IO[bytes], offset: int, size: int) -> bytes:
    file.seek(offset)
    return file.read(size)


def _amount(size: int) -> str:
    return f"{size >> 30} GiB" if size >> 30 else f"{size:,} bytes"
