"""The file format of a standalone database: records of `OVSDB JSON <length> <sha1>` and a line of JSON (ovsdb(5)).

The first record is the schema, and each further one is a transaction. A crash can leave the beginning of a record,
possibly followed by zeros or stale blocks. Such a torn end is dropped with a warning. Any other damage is an error that
names the offset, and the file is left unchanged.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, BinaryIO, Protocol

import msgspec

from pyovn.core.coverage import counter
from pyovn.ovsdb.errors import ClusteredFileError, OvsdbError
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC, MAX_HEADER

WRITES = counter("ovsdb_log_write")
SYNCS = counter("ovsdb_log_sync")

HEADER = re.compile(rb"OVSDB (?:JSON|CLUSTER) (?P<length>[0-9]{1,19}) (?P<sha1>[0-9a-f]{40})\n")
SMALLEST_RECORD = len(MAGIC) + len("3 ") + 40 + len("\n{}\n")
"""The minimum length of a record in bytes. A shorter tail of a file cannot be a complete record."""

CUT_HEADER = re.compile(rb"OVSDB (?:JSON|CLUSTER) [0-9]{0,19}( [0-9a-f]{0,40})?\Z")
ZEROS = re.compile(rb"\0+")
SECTOR = 512
RECORD_END = re.compile(rb"[ -~]{3}\}\n")

SNAPSHOT = re.compile(
    HEADER.pattern + rb'\{"_date":[0-9]+,"_comment":"(?:compacting |compacted |converted|created from |produced by )'
)
"""The beginning of a snapshot record. Snapshots are never appended to a file in use, so a truncated one is damage, not
the result of a crash.
"""


class File(Protocol):
    """A file open for appending; every method may raise `OSError`."""

    def append(self, data: bytes) -> None:
        """Append all of `data` to the file."""

    def sync(self) -> None:
        """Sync the file to disk."""

    def truncate(self, length: int) -> None:
        """Truncate the file to `length` bytes."""

    def close(self) -> None:
        """Close the file."""


class Storage(Protocol):
    """The file system operations that a database needs; every method may raise `OSError`.

    A storage may also have `stream(path)`, which returns a seekable binary file. A server then opens a database without
    holding its whole file in memory.
    """

    def real_path(self, path: str) -> str:
        """The path with symbolic links resolved."""

    def lock(self, path: str) -> Callable[[], None]:
        """Lock a file against other writers; returns a function that unlocks it. `BlockingIOError` if it is locked."""

    def read(self, path: str) -> bytes: ...

    def open(self, path: str) -> File:
        """Open an existing file for appending."""

    def create(self, path: str) -> File:
        """Create a file that must not exist yet."""

    def replace(self, path: str, by: str) -> None:
        """Atomically replace `path` by the file `by`."""

    def sync_folder(self, path: str) -> None:
        """Sync the directory that contains `path`."""

    def remove(self, path: str) -> None:
        """Delete a file if it exists."""


@dataclass(frozen=True, slots=True)
class Contents:
    """The records of a file.

    `last` and `end` are the start and end offsets of the last complete record. `warning` describes a dropped tail.
    """

    records: list[dict[str, Any]]
    end: int
    last: int
    warning: str | None = None


def encode(record: dict[str, Any] | msgspec.Raw, magic: bytes = MAGIC) -> bytes:
    """A record in the file's format."""
    body = _encode_lines((record,))
    return b"%b%d %b\n%b" % (magic, len(body), hashlib.sha1(body).hexdigest().encode(), body)


_encode_lines = msgspec.json.Encoder().encode_lines


class Total:
    """Accumulates the length and SHA-1 hash of a record whose JSON is produced in pieces."""

    def __init__(self) -> None:
        self._length = 0
        self._sha1 = hashlib.sha1()

    def add(self, piece: bytes) -> None:
        self._length += len(piece)
        self._sha1.update(piece)

    def header(self, magic: bytes = MAGIC) -> bytes:
        """The record's header line, with the length and hash of all pieces."""
        return b"%b%d %s\n" % (magic, self._length, self._sha1.hexdigest().encode())


def decode(data: bytes, name: str, *, members: type = object) -> Contents:
    """The records in a file's bytes; `OvsdbError` for damage, naming the file and the offset.

    With `members=msgspec.Raw` the members of each record stay encoded, which needs a fraction of the memory.
    """
    reader = Reader(io.BytesIO(data), name, members)
    parsed = list(reader.read())
    return Contents(parsed, reader.end, reader.last, reader.warning)


class Reader:
    """Reads a file's records one at a time, so that it needs memory only for the largest.

    `last`, `end` and `warning` are those of `Contents`, for the records that have been read.
    """

    def __init__(self, stream: BinaryIO, name: str, members: type) -> None:
        self._stream = stream
        self._name = name
        self._members = members
        self.count = 0
        self.last = 0
        self.end = 0
        self.warning: str | None = None
        self._size = stream.seek(0, io.SEEK_END)

    @property
    def is_at_end(self) -> bool:
        """Whether no byte follows the record that was read last."""
        return self.end == self._size

    def read(self) -> Iterator[dict[str, Any]]:
        """Yield the complete records. Raises `OvsdbError` for damage."""
        self._stream.seek(0)
        check_kind(self._stream.read(len(CLUSTER_MAGIC)), self._name)
        damage: OvsdbError | None = None
        try:
            for body, end in _bodies(self._stream, self._name):
                record = _json(body, end - len(body), self._name, self._members)
                self.count += 1
                self.last = self.end
                self.end = end
                yield record
        except OvsdbError as error:
            damage = error
        self._judge_tail(damage)

    def _judge_tail(self, damage: OvsdbError | None) -> None:
        """Raise an error for the bytes after the last complete record, or drop them with a warning."""
        self._stream.seek(self.end)
        tail = self._stream.read()
        # Tolerate a damaged tail that is stale blocks or is shorter than the shortest record: it cannot be a commit
        # that a client saw succeed.
        if damage is not None and (self.count == 0 or (len(tail) >= SMALLEST_RECORD and not _is_stale(tail))):
            raise damage
        if self.count == 1 and SNAPSHOT.match(tail):
            problem = f"the file is cut off: the snapshot record at offset {self.end} is incomplete"
            raise OvsdbError("ovsdb error", f"{self._name}: {problem}")
        if tail:
            reason = str(damage or f"{self._name}: the last record, at offset {self.end}, was cut short")
            self.warning = f"{reason}; dropping its {len(tail)} bytes"


def records(
    data: bytes, name: str, members: type = object, magic: bytes = MAGIC
) -> Iterator[tuple[dict[str, Any], int]]:
    """Yield each complete record with its end offset. Raises `OvsdbError` at a damaged record."""
    if magic == MAGIC:
        check_kind(data, name)
    for body, end in _bodies(io.BytesIO(data), name):
        yield _json(body, end - len(body), name, members), end


def check_kind(data: bytes, name: str) -> None:
    """Raise `OvsdbError` unless the bytes begin with a standalone database's magic string."""
    if data.startswith(CLUSTER_MAGIC):
        raise ClusteredFileError("ovsdb error", f"{name}: cannot apply this operation to clustered database file")
    if not data.startswith(MAGIC):
        raise OvsdbError("ovsdb error", f"{name}: unexpected file format")


def _bodies(stream: BinaryIO, name: str) -> Iterator[tuple[bytes, int]]:
    """The JSON of each whole record and its end; stops at a torn tail."""
    size = stream.seek(0, io.SEEK_END)
    offset = stream.seek(0)
    while offset < size:
        try:
            body, offset = _next_body(stream, offset, size, name)
        except OvsdbError:
            stream.seek(offset)
            if _is_torn(stream.read(), offset):
                return
            raise
        yield body, offset


def _next_body(stream: BinaryIO, offset: int, size: int, name: str) -> tuple[bytes, int]:
    """Read the record at `offset`, where the stream is. `size` is that of the whole file."""
    line = stream.readline(MAX_HEADER)
    header = HEADER.match(line)
    if header is None:
        shown = line.removesuffix(b"\n").replace(b"\0", b"\\0").decode("utf-8", "replace")
        raise OvsdbError("syntax error", f'{name}: parse error at offset {offset} in header line "{shown}"')
    start = offset + len(line)
    length = int(header["length"])
    body = stream.read(min(length, size - start))
    _check_body(body, length, header["sha1"].decode(), f"{name}: {length} bytes starting at offset {start}")
    return body, start + length


def _is_torn(tail: bytes, offset: int) -> bool:
    """Whether the rest of a file, which begins at `offset`, can be a torn write.

    That is the beginning of a record, perhaps zeros up to the end of the file or of a sector, and no whole record
    after them.
    """
    hole = ZEROS.search(tail)
    if hole is None:
        return _is_cut(tail)
    if not _is_cut(tail[: hole.start()]):
        return False
    if hole.end() < len(tail) and (offset + hole.end()) % SECTOR:
        return False

    for header in HEADER.finditer(tail, hole.end()):
        body = tail[header.end() : header.end() + int(header["length"])]
        if hashlib.sha1(body).hexdigest().encode() == header["sha1"]:
            return False
    return True


def _is_stale(tail: bytes) -> bool:
    """Whether the tail consists of stale blocks, which a file system without ordered data can leave after a crash.

    Nothing in them may look like the end or the header of a record. So a record that was written completely and damaged
    later is never mistaken for stale blocks.
    """
    if RECORD_END.search(tail) or HEADER.search(tail, 1):
        return False
    header = HEADER.match(tail)
    if header is None:
        return True
    body = tail[header.end() : header.end() + int(header["length"])]
    return not body.endswith(b"}\n") and not _is_whole(body[:-2] + b"}\n", header["sha1"])


def _is_cut(tail: bytes) -> bool:
    """Whether these bytes could be the beginning of a record."""
    header = HEADER.match(tail)
    if header is None:
        return MAGIC.startswith(tail) or CLUSTER_MAGIC.startswith(tail) or CUT_HEADER.match(tail) is not None
    body = tail[header.end() :]
    return len(body) < int(header["length"]) and not _is_whole(body, header["sha1"])


def _is_whole(body: bytes, sha1: bytes) -> bool:
    """Whether `body`, which is shorter than its header claims, has the right hash or contains later records.

    The header's length is then damaged, and the file was not merely truncated.
    """
    return hashlib.sha1(body).hexdigest().encode() == sha1 or b"\nOVSDB " in body


def _check_body(body: bytes, length: int, sha1: str, subject: str) -> None:
    actual = hashlib.sha1(body).hexdigest()
    if len(body) < length:
        raise OvsdbError(
            "syntax error",
            f"{subject} would go {length - len(body)} bytes past the end of the file; the record's length is damaged",
        )
    if actual != sha1:
        raise OvsdbError("syntax error", f"{subject} have SHA-1 hash {actual} but should have hash {sha1}")


def _json(body: bytes, offset: int, name: str, members: type) -> dict[str, Any]:
    try:
        return msgspec.json.decode(body, type=dict[str, members])  # type: ignore[valid-type]
    except msgspec.ValidationError:
        raise OvsdbError(
            "syntax error", f"{name}: {len(body)} bytes starting at offset {offset} are not a JSON object"
        ) from None
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise OvsdbError(
            "syntax error", f"{name}: {len(body)} bytes starting at offset {offset} are not valid JSON ({error})"
        ) from None


class Log:
    """A file to which records are appended.

    A failed write leaves the file as it was; after a failed sync nothing more is written.
    """

    def __init__(self, file: File, name: str, end: int) -> None:
        self.name = name
        self.end = end
        self._file = file
        self._must_truncate = False
        """Whether the file may have bytes after `end`, which must go before the next record is written."""
        self._broken: OSError | None = None

    @property
    def problem(self) -> str:
        """The reason why appending is disabled, or "" if the log is writable."""
        if self._broken is None:
            return ""
        return str(_io_error(f"{self.name}: an earlier write may be lost", self._broken))

    def append(self, record: dict[str, Any]) -> bytes:
        """Append a record and return its encoded bytes. Raises `OvsdbError` on failure."""
        self._check_trusted()
        data = encode(record)
        try:
            if self._must_truncate:
                self._clear_tail()
            self._must_truncate = True
            self._file.append(data)
        except OSError as error:
            self._try_clear_tail()
            raise _io_error(f"{self.name}: write failed", error) from None
        self._must_truncate = False
        WRITES.count += 1
        self.end += len(data)
        return data

    def sync(self) -> None:
        """Sync all records to disk."""
        self._check_trusted()
        SYNCS.count += 1
        try:
            self._file.sync()
        except OSError as error:
            # Stop writing. The kernel may have dropped the unwritten pages, so a later sync could succeed without them.
            self._broken = error
            raise _io_error(f"{self.name}: fsync failed", error) from None

    def _check_trusted(self) -> None:
        if self._broken is not None:
            raise _io_error(f"{self.name}: an earlier write may be lost; restart the server", self._broken)

    def _clear_tail(self) -> None:
        """Remove the remains of a failed write from the end of the file."""
        if self._must_truncate:
            self._file.truncate(self.end)
            self._must_truncate = False

    def _try_clear_tail(self) -> None:
        try:
            self._clear_tail()
        except OSError:
            self._must_truncate = True

    def continue_in(self, file: File, end: int) -> None:
        """Append further records to this file instead, which has `end` bytes."""
        old = self._file
        self._file = file
        self.end = end
        self._must_truncate = False
        self._broken = None
        with contextlib.suppress(OSError):
            old.close()

    def distrust(self, error: OSError) -> None:
        """Stop writing: a commit written from now on could be lost in a crash."""
        self._broken = error

    def go_back_to(self, end: int) -> None:
        """Try to remove the records after an offset, which no client will hear of."""
        self.end = end
        self._must_truncate = True
        self._try_clear_tail()

    def cut(self) -> None:
        """Make the next `append` first truncate everything after the last complete record."""
        self._must_truncate = True

    def close(self) -> None:
        self._file.close()


def _io_error(details: str, error: OSError) -> OvsdbError:
    return OvsdbError("I/O error", details, io_error=error.strerror or str(error))
