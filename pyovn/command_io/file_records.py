"""Reads the committed records of a database's file, which may be gzipped or clustered, and tells its position."""

from __future__ import annotations

import re
import zlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from io import BytesIO
from typing import Any

import msgspec

from pyovn.cli.client import CommandError
from pyovn.core.listing import counted
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import tables_for
from pyovn.ovsdb.storage.cluster_file import file_of_entries
from pyovn.ovsdb.storage.cluster_log import ClusterLog
from pyovn.ovsdb.storage.file_head import CLUSTER_MAGIC, MAGIC
from pyovn.ovsdb.storage.log import Contents, decode, records
from pyovn.ovsdb.storage.position import Position, position_in_cluster
from pyovn.runtime.io.storage import disk_world

GZIP_MAGIC = b"\x1f\x8b"
GZIP_WINDOW = 16 + zlib.MAX_WBITS
GZIP_STEP = 1 << 12
"""The compressed bytes of one step. They unpack to at most about 4 MiB."""
MAX_UNPACKED = 2 << 30
OTHER_FORMATS = {
    (rb"\xfd7zXZ|BZh|\x28\xb5\x2f\xfd|PK\x03\x04|.{257}ustar"): (
        "an archive, or compressed by something other than gzip: unpack it first"
    ),
    rb"\w+ table\r?\n|_uuid +:|\{.{0,200}\"caption\"": (
        "a listing without the schema: `ovsdb-client backup` makes a file to read"
    ),
    rb"\s*\{": "JSON, such as a schema, and no database",
    rb"\Z": "empty",
}
"""Patterns for the first bytes of files that are not databases, each with the description that the error
message gives.
"""


class CopyError(CommandError):
    """A database cannot be read from its file; the text gives the reason."""


@contextmanager
def as_copy_error(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise CopyError(f"{path}: {error.strerror}") from None
    except OvsdbError as error:
        raise CopyError(error.details or str(error)) from None
    except MemoryError:
        raise CopyError(f"{path}: there is not enough memory to read it") from None


class FileRecords:
    """The records of one file. The constructor, properties and methods raise `CopyError`."""

    def __init__(self, path: str, data: bytes | None = None, committed: int = 0) -> None:
        """`data` is the file's content, if it has already been read.

        `committed` is an index of this log that another member of the cluster knows to be committed.
        """
        self.path = path
        self._world = disk_world(tables_for)
        self._warning = None
        self._log = None
        with as_copy_error(path):
            self._data = self._world.storage.read(path) if data is None else data
            if self._data.startswith(GZIP_MAGIC):
                self._data, self._warning = _unpacked(self._data, path)
            if self._data.startswith(CLUSTER_MAGIC):
                self._log = self._cluster_log()
            elif not self._data.startswith(MAGIC):
                kinds = (kind for start, kind in OTHER_FORMATS.items() if re.match(start, self._data, re.DOTALL))
                raise CopyError(self._warning or f"{path} is {next(kinds, 'no database: unexpected file format')}")
        self._committed = max(committed, self._log.commit_index) if self._log else 0

    def _cluster_log(self) -> ClusterLog:
        ends = (end for _, end in records(self._data, self.path, msgspec.Raw, CLUSTER_MAGIC))
        end = max(ends, default=0)
        if not end:
            raise self._cut_off()
        if end < len(self._data):
            self._warning = f"{self.path}: the last record, at offset {end}, was cut short"
        return ClusterLog(self._data, self.path)

    def _cut_off(self) -> CopyError:
        return CopyError(f"{self.path}: the file is cut off in its first record of rows")

    @cached_property
    def contents(self) -> Contents:
        """The committed state, as the records of a standalone file."""
        return self._contents(self._committed)

    def contents_with_warning(self) -> Contents:
        """Like `contents`, with a warning also about the `tail`."""
        return replace(self.contents, warning=self.warning)

    def contents_with_tail(self) -> Contents:
        """The state if all entries of a cluster member's log have committed."""
        return self._contents(self._committed + len(self.position.terms))

    def _contents(self, last_index: int) -> Contents:
        data = self._data
        with as_copy_error(self.path):
            if self._log:
                entries = [entry for index, entry in self._log.entries.items() if index <= last_index]
                data = file_of_entries(self._world, entries, self.path)
            contents = decode(data, self.path, members=msgspec.Raw)
        warning = contents.warning or self._warning
        if warning and len(contents.records) < 2:
            raise self._cut_off()
        return replace(contents, warning=warning)

    @cached_property
    def position(self) -> Position:
        if self._log:
            return position_in_cluster(self._log, self._committed)
        dates = (bytes(record["_date"]) for record in reversed(self.contents.records[1:]) if "_date" in record)
        date = next(dates, b"")
        return Position(int(date) if date.isdigit() and len(date) < 20 else 0)

    @cached_property
    def tail(self) -> list[dict[str, Any]]:
        """The transactions after the last one that is known to be committed.

        A member learns of a commit later than of its entry, so they may have committed too.
        """
        if self._log is None:
            return []
        later = (entry for index, entry in self._log.entries.items() if index > self._committed)
        return [entry["data"][1] for entry in later if "data" in entry and entry["data"][1]]

    def mentions(self, texts: Iterable[str]) -> bool:
        return any(text.encode() in self._data for text in texts)

    def require_database(self, name: str) -> None:
        """Raise `CopyError` unless the file's schema has this name."""
        found = msgspec.json.decode(self.contents.records[0].get("name", b"null"))
        if found != name:
            raise CopyError(f"{self.path} is a database {found}; {name} is needed here")

    @property
    def warning(self) -> str | None:
        """A sentence about the part of the file that is not in `contents`."""
        if self.contents.warning or not self.tail:
            return self.contents.warning
        return f"{self.path} ends with {counted(len(self.tail), 'transaction')} that may not have committed"


def _unpacked(data: bytes, path: str) -> tuple[bytes, str | None]:
    """The decompressed gzip members, and a warning if the last one is truncated."""
    # A first pass keeps nothing, so that a file above the limit takes no memory.
    size = 0

    def count(piece: bytes) -> None:
        nonlocal size
        size += len(piece)
        if size > MAX_UNPACKED:
            raise CopyError(f"{path} unpacks to more than {MAX_UNPACKED >> 30} GiB")

    try:
        is_whole = _unpack(data, count)
    except zlib.error as error:
        raise CopyError(f"{path}: the compressed data is damaged ({error})") from None
    content = BytesIO()
    _unpack(data, content.write)
    return content.getvalue(), None if is_whole else f"{path}: the compressed data is cut short"


def _unpack(data: bytes, take: Callable[[bytes], object]) -> bool:
    """Pass the content of the gzip members to `take` in pieces. Returns whether the last member is whole."""
    offset = 0
    while data.startswith(GZIP_MAGIC, offset):
        unpacker = zlib.decompressobj(GZIP_WINDOW)
        while not unpacker.eof:
            packed = data[offset : offset + GZIP_STEP]
            if not packed:
                return False
            take(unpacker.decompress(packed))
            offset += len(packed) - len(unpacker.unused_data)
    return True
