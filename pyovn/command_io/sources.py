"""Opens the files, directories and archives that `--nb` and `--sb` name, and tells where each database came from.

All reading commands get their rows from `FileRecords`, so they all see the same committed state of a file.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import TYPE_CHECKING

from pyovn.command_io.database_copy import database_in_file, store_of
from pyovn.command_io.file_records import CopyError, FileRecords, as_copy_error
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.provenance import Copy
from pyovn.schemas import nb, sb

if TYPE_CHECKING:
    from pyovn.diagnostics.model.zones.outline import Outline
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.ovsdb.change import Change
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.storage.log import Contents
    from pyovn.ovsdb.storage.position import Position


def open_file(module: ModuleType, file: FileRecords) -> tuple[Local, Copy]:
    """The committed rows of a file, and their origin. Raises `CopyError`."""
    store = store_of(module, file)
    copy = Copy(file.path, file.position.time_ms)
    if not file.tail:
        return store, copy
    if module is nb:
        return store, copy._replace(tail=_northbound_tail(file))
    return store, copy._replace(moving_ports=_moving_ports(file))


def _northbound_tail(file: FileRecords) -> tuple[tuple[Change, ...], ...]:
    """The changes of each transaction that may not have committed."""
    from pyovn.diagnostics.tools.history.timeline import changes_between, state_in, timeline_of
    from pyovn.ovsdb.storage.undo import past_commits

    contents = file.contents_with_tail()
    database = database_in_file(nb.SCHEMA, file.path, contents)
    timeline = timeline_of(database, past_commits(database, contents)[-len(file.tail) :])
    # A conversion of the schema among these transactions merges the earlier ones into the timeline's first state.
    committed = state_in(database_in_file(nb.SCHEMA, file.path, file.contents))
    merged = tuple(changes_between(committed, timeline.rows(0)))
    transactions = [merged, *(commit.changes for commit in timeline.commits)]
    return tuple(changes for changes in transactions if changes)


def _moving_ports(file: FileRecords) -> frozenset[str]:
    moving = set()
    for transaction in file.tail:
        bindings = transaction.get(sb.PortBinding.__table__)
        if isinstance(bindings, dict):
            moving |= {uuid for uuid, columns in bindings.items() if isinstance(columns, dict) and "chassis" in columns}
    return frozenset(moving)


def sources_in(
    module: ModuleType, name: str, note: Callable[[str], None], progress: Callable[[str], None]
) -> list[Source]:
    """The databases in a directory or an archive, or the one in a file. Raises `CopyError`."""
    from pyovn.command_io.archives import ArchiveError, Search, is_bundle

    if not is_bundle(name):
        # The file may be a pipe, which can be read only once.
        with as_copy_error(name), open(name, "rb") as file:
            data = file.read()
        FileRecords(name, data).require_database(module.SCHEMA)
        return [FileSource(name, module.SCHEMA, lambda: data)]
    try:
        search = Search(name, progress)
    except ArchiveError as error:
        raise CopyError(str(error)) from None
    for text in search.notes:
        note(text)
    return [FileSource(*found) for found in search.found]


class FileSource:
    """A database's file, as a `Source` of a zone. It is read again for each use, so that it needs no memory."""

    def __init__(self, name: str, database: str, read: Callable[[], bytes], committed: int = 0) -> None:
        self.name = name
        self.database = database
        self._read = read
        self._committed = committed
        self._position: Position | None = None

    @contextmanager
    def _reading(self) -> Iterator[FileRecords]:
        try:
            with as_copy_error(self.name):
                yield FileRecords(self.name, self._read(), self._committed)
        except CopyError as error:
            raise Unclear(str(error)) from None

    def position(self) -> Position:
        if self._position is None:
            with self._reading() as file:
                self._position = file.position
        return self._position

    def committed_to(self, index: int) -> FileSource:
        return FileSource(self.name, self.database, self._read, index)

    def load(self) -> tuple[Local, Copy]:
        module = nb if self.database == nb.SCHEMA else sb
        with self._reading() as file:
            # The flows of a cut southbound file may be of any age, and the northbound file can replace them.
            if module is sb and file.contents.warning:
                raise CopyError(f"{self.name} is cut off, so it is not used")
            return open_file(module, file)

    def records(self) -> tuple[Database, Contents]:
        with self._reading() as file:
            return database_in_file(self.database, self.name, file.contents), file.contents_with_warning()

    def outline(self) -> Outline:
        from pyovn.diagnostics.model.zones.outline import outline_of_records

        with self._reading() as file:
            self._position = file.position
            try:
                return outline_of_records(file.contents.records[1:])
            except ValueError as error:
                raise CopyError(f"{self.name}: {error}") from None

    def refers_to(self, uuids: Collection[str]) -> bool:
        with self._reading() as file:
            return file.mentions(uuids)
