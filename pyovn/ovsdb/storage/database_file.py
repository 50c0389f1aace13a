"""A database backed by a file: loading replays the file's records, and each commit appends a record.

The files are interchangeable with Open vSwitch's. Changed sets and maps are written as differences (`_is_diff`), as
Open vSwitch has done since 2.15.
"""

from __future__ import annotations

import contextlib
import io
from collections.abc import Callable, Generator, Iterable, Iterator
from functools import partial
from typing import Any, BinaryIO, NamedTuple

import msgspec

from pyovn.ovsdb.bulk import gc_paused
from pyovn.ovsdb.data.atom import UUID
from pyovn.ovsdb.data.batch import UNUSUAL
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Committed, Database
from pyovn.ovsdb.engine.insertions import checking_reader
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import Table, make, tables_for
from pyovn.ovsdb.storage.group_commit import GroupCommit, Stage
from pyovn.ovsdb.storage.log import Contents, File, Log, Reader, Storage, Total, decode, encode
from pyovn.ovsdb.storage.record import pieces_of_file, record_of, row_from_json, snapshot, snapshot_pieces
from pyovn.ovsdb.storage.sync_rules import SyncRule, never
from pyovn.ovsdb.storage.world import FindClasses, World, io_error, read_bytes

LATE_RECORDS = 100
"""How many of the records that were committed during a compaction are copied to the new file in one step."""

BATCH = 100
"""If a record has more rows than this for one table, its inserted rows are decoded in batches."""


class DatabaseFile:
    """A database and its locked file: commits are appended, `compact` rewrites the file."""

    def __init__(self, world: World, path: str, unlock: Callable[[], None]) -> None:
        """Read the file.

        The caller must hold its lock; see `open_file`. The path is made absolute, so that a daemon may change its
        working directory.
        """
        self.path = world.storage.real_path(path)
        self._world = world
        self._unlock = unlock
        try:
            with _stream_of(world.storage, path) as stream:
                loaded = _load(world, stream, path)
            self.log = Log(world.storage.open(path), path, loaded.end)
        except OSError as error:
            raise io_error(path, "open failed", error) from None
        self.database = loaded.database
        self.warning = loaded.warning
        if loaded.warning:
            self.log.cut()
        self.compacted_size = loaded.snapshot_end
        """The size of the file after its last compaction, even if another process did that."""
        self._late: list[bytes] = []
        """The records that were committed during the compaction in progress."""
        self._compaction: Generator[None] | None = None
        self._is_closed = False
        self.must_sync: SyncRule = never
        """Chooses the commits that are synced although they do not ask for it."""
        self._before_group = (0, 0)
        """The end of the log, and the number of late records, before the commits that wait for a sync."""
        self._attach(self.database)

    def _attach(self, database: Database) -> None:
        self.database = database
        database.journal = self._append
        self.group = GroupCommit(database, self.log.sync, self._discard_group)

    def _append(self, committed: Committed) -> None:
        if self.group.stage is Stage.IDLE:
            self._before_group = (self.log.end, len(self._late))
        record = record_of(self.database, committed, encoded=True)
        written = b""
        if record:
            # Put `_date` first, because scripts that strip the time stamps with text tools expect them before the
            # tables.
            stamped = {"_date": self._world.now_ms(), "_is_diff": True, **record}
            written = self.log.append(stamped)
        # A durable transaction is synced even if nothing has changed, because it may depend on earlier commits.
        if committed.durable or (written and self.must_sync(committed)):
            self.group.require_sync()
        if written and self._compaction is not None:
            self._late.append(written)

    def _discard_group(self) -> None:
        end, late_records = self._before_group
        self.log.go_back_to(end)
        del self._late[late_records:]

    def compact(self, comment: str) -> None:
        """Run a whole `compaction` without pausing: replace the file by the schema and one record with all rows."""
        for _ in self.compaction(comment):
            pass

    def compaction(self, comment: str) -> Iterator[None]:
        """Compact the file in short steps, one for each `next`.

        Transactions may run between the steps: they are written to the old file and, at the end, appended to the new
        file. No step may run while `group` has commits. The old file is in use until the last step, and stays in use if
        compaction fails with `OvsdbError`.
        """
        self._check_idle()
        self._compaction = steps = self._compact(self._world.storage, comment, self._late)
        try:
            yield from steps
        finally:
            self._compaction = None
            self._late = []
        self._check_idle()

    def _check_idle(self) -> None:
        if self._is_closed or self._compaction is not None:
            raise OvsdbError("ovsdb error", f"{self.path}: {'was closed' if self._is_closed else 'is being compacted'}")

    def _compact(self, storage: Storage, comment: str, late: list[bytes]) -> Generator[None]:
        pieces = []
        total = Total()
        for piece in snapshot_pieces(self.database, self._world.now_ms(), comment):
            pieces.append(piece)
            total.add(piece)
            yield
        on_disk = self.group.run_between_groups
        with contextlib.ExitStack() as replacing:
            file = replacing.enter_context(_replacement(storage, self.path))
            end = 0
            for data in pieces_of_file(self.database, pieces, total):
                yield from on_disk(partial(_write, file, data))
                end += len(data)
                yield
            while len(late) > LATE_RECORDS:
                data = b"".join(late[:LATE_RECORDS])
                del late[:LATE_RECORDS]
                yield from on_disk(partial(_write, file, data))
                end += len(data)
                yield

            def change_files() -> None:
                last = b"".join(late)
                with replacing.pop_all():
                    _write(file, last)
                self._use(file, end + len(last))

            # No commit may come between the last write and the change of files.
            yield from on_disk(change_files)

    def convert(self, schema: DatabaseSchema) -> Database:
        """Convert the database to another schema: a new database with the same rows replaces this one.

        If the rows violate the new schema, `OvsdbError` is raised and nothing has changed.
        """
        self._check_idle()
        self.group.finish()
        database = converted(self.database, schema, self._world)
        data = snapshot(database, self._world.now_ms(), "converted")
        with _replacement(self._world.storage, self.path) as file:
            _write(file, data)
        self.database.journal = None
        self._attach(database)
        self._use(file, len(data))
        return database

    def _use(self, file: File, end: int) -> None:
        """Continue appending to `file`, which has `end` bytes and has just been renamed to the database's path."""
        self.log.continue_in(file, end)
        self.compacted_size = end
        try:
            self._world.storage.sync_folder(self.path)
        except OSError as error:
            # Stop writing. Without a synced directory, a crash could undo the rename, and the old file would lack all
            # later commits.
            self.log.distrust(error)
            raise io_error(self.path, "fsync of its directory failed", error) from None

    def close(self) -> None:
        """Close and unlock the file; later commits are not stored, and a compaction in progress fails."""
        self.group.finish()
        self._is_closed = True
        if self._compaction is not None:
            self._compaction.close()
        self.database.journal = None
        self.log.close()
        self._unlock()


def open_file(world: World, path: str) -> DatabaseFile:
    """Open a database for reading and writing; `OvsdbError` if it is damaged or locked by another process."""
    unlock = lock_file(world.storage, path)
    try:
        return DatabaseFile(world, path, unlock)
    except BaseException:
        unlock()
        raise


def create_file(world: World, path: str, schema: DatabaseSchema) -> None:
    """Create an empty database; `OvsdbError` if the file exists."""
    write_new(world.storage, path, encode(msgspec.Raw(schema.text)))


def load(world: World, path: str) -> tuple[Database, Contents]:
    """Load the database in a file read-only: the file is not locked, and commits are not written to it."""
    found: list[dict[str, Any]] = []
    loaded = _load(world, io.BytesIO(read_bytes(world.storage, path)), path, found.append)
    return loaded.database, Contents(found, loaded.end, loaded.last, loaded.warning)


class _Loaded(NamedTuple):
    """A database, and the facts of `Contents` about its file."""

    database: Database
    end: int
    last: int
    warning: str | None
    snapshot_end: int
    """The end of the second record. In a file that has been compacted, that is the snapshot."""


def _stream_of(storage: Storage, path: str) -> BinaryIO:
    """Open a file for reading, with the storage's method `stream` if it has one."""
    stream: Callable[[str], BinaryIO] | None = getattr(storage, "stream", None)
    return stream(path) if stream else io.BytesIO(storage.read(path))


def _load(
    world: World, stream: BinaryIO, path: str, keep: Callable[[dict[str, Any]], object] = lambda record: None
) -> _Loaded:
    """Replay each record as soon as it is read, and pass it to `keep`."""
    reader = Reader(stream, path, msgspec.Raw)
    found = reader.read()
    schema = next(found, None)
    if schema is None:
        raise OvsdbError("ovsdb error", f"{path}: the file has no schema record")
    keep(schema)
    database = empty_database(Contents([schema], reader.end, 0), path, world.classes, world.new_uuid)
    snapshot_end = reader.end
    dropped = ""

    def transactions() -> Iterator[dict[str, Any]]:
        nonlocal snapshot_end, dropped
        for record in found:
            # Drop the last record if it names an unknown table. No server can have acknowledged such a commit.
            if reader.is_at_end and (problem := _unknown_table_in(record, database)):
                dropped = f"{path}: {problem}; dropping the last record, at offset {reader.last}"
                return
            if reader.count == 2:
                snapshot_end = reader.end
            keep(record)
            yield record

    with gc_paused():
        database.fill(replayed(database, transactions(), path))
    if dropped:
        return _Loaded(database, reader.last, reader.last, dropped, snapshot_end)
    return _Loaded(database, reader.end, reader.last, reader.warning, snapshot_end)


def _unknown_table_in(record: dict[str, Any], database: Database) -> OvsdbError | None:
    for name in record:
        if not name.startswith("_") and name not in database.tables:
            return OvsdbError("unknown table", f"No table named {name}.", syntax=msgspec.json.encode(record).decode())
    return None


def read_file(storage: Storage, path: str, *, members: type = object) -> Contents:
    """Read a file's records. Raises `OvsdbError` if it lacks even the schema. See `log.decode` for `members`."""
    contents = decode(read_bytes(storage, path), path, members=members)
    if not contents.records:
        raise OvsdbError("ovsdb error", f"{path}: the file has no schema record")
    return contents


def lock_file(storage: Storage, path: str) -> Callable[[], None]:
    """Lock a file against other writers, whatever name they use for it; returns a function that unlocks it."""
    try:
        return storage.lock(storage.real_path(path))
    except OSError as error:
        raise io_error(path, "failed to lock lockfile", error) from None


def write_new(storage: Storage, path: str, data: bytes) -> None:
    """Create a file, which must not exist, with this content, synced to disk."""
    unlock = lock_file(storage, path)
    try:
        with _new_file(storage, path) as file:
            _write(file, data)
        file.close()
        storage.sync_folder(path)
    except OSError as error:
        raise io_error(path, "create failed", error) from None
    finally:
        unlock()


def write_over(storage: Storage, path: str, data: bytes) -> None:
    """Replace `path` by a new file with this content, atomically even if the machine crashes."""
    with _replacement(storage, path) as file:
        _write(file, data)
    try:
        file.close()
        storage.sync_folder(path)
    except OSError as error:
        raise io_error(path, "write failed", error) from None


@contextlib.contextmanager
def _replacement(storage: Storage, path: str) -> Iterator[File]:
    """Yield a temporary file that is renamed to `path` when the block ends, and stays open.

    Raises `OvsdbError` if writing fails.
    """
    temporary = f"{path}.tmp"
    try:
        storage.remove(temporary)
        with _new_file(storage, temporary) as file:
            yield file
            storage.replace(path, temporary)
    except OSError as error:
        raise io_error(temporary, "write failed", error) from None


@contextlib.contextmanager
def _new_file(storage: Storage, path: str) -> Iterator[File]:
    """Yield a new file, and delete it if the block fails, because a partial file would waste disk space or be mistaken
    for a complete one.
    """
    file = storage.create(path)
    try:
        yield file
    except Exception, GeneratorExit:
        with contextlib.suppress(OSError):
            file.close()
        with contextlib.suppress(OSError):
            storage.remove(path)
        raise


def _write(file: File, data: bytes) -> None:
    """Write to a file and sync it."""
    file.append(data)
    file.sync()


# Replaying a file's records into rows


def _decoded(record: dict[str, msgspec.Raw], path: str) -> dict[str, Any]:
    """Decode the members of the schema record. Raises `OvsdbError` for invalid JSON or UTF-8."""
    try:
        return {name: msgspec.json.decode(member) for name, member in record.items()}
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise OvsdbError("syntax error", f"{path}: the schema: {error}") from None


def replayed(database: Database, found: Iterable[dict[str, msgspec.Raw]], path: str) -> dict[str, dict[str, Table]]:
    """The rows after replaying all records; members are decoded row by row."""
    rows: dict[str, dict[str, Table]] = {name: {} for name in database.tables}
    version = database.new_uuid()
    for number, record in enumerate(found, 1):
        try:
            _replay(database, rows, record, version)
        except (OvsdbError, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise OvsdbError("syntax error", f"{path}: record {number}: {error}") from None
    return rows


def _replay(
    database: Database, rows: dict[str, dict[str, Table]], record: dict[str, msgspec.Raw], version: str
) -> None:
    is_diff = bytes(record.get("_is_diff", b"")) == b"true"
    for name, changes in record.items():
        if name.startswith("_"):
            if name not in ("_date", "_comment", "_is_diff"):
                raise OvsdbError("syntax error", f"unknown member {name}")
            continue
        if name not in database.tables:
            raise OvsdbError("unknown table", f"No table named {name}.")
        data = database.tables[name]
        table = rows[name]
        texts = msgspec.json.decode(changes, type=dict[str, msgspec.Raw])
        inserted = (
            new_rows(data, {uuid: text for uuid, text in texts.items() if uuid not in table}, version)
            if len(texts) > BATCH
            else {}
        )
        table |= inserted
        for uuid, columns in texts.items():
            if uuid not in inserted:
                replay_row(data, table, uuid, msgspec.json.decode(columns), (is_diff, version))


def new_rows(data: TableData, texts: dict[str, msgspec.Raw], version: str) -> dict[str, Table]:
    """Decode inserted rows as a batch. Returns no rows if any needs the row-by-row decoder."""
    with contextlib.suppress(*UNUSUAL):
        if all(map(UUID.match, texts)):
            values = checking_reader(data).read(list(texts.values()))
            return {uuid: make(data.table, uuid, row, version) for uuid, row in zip(texts, values)}
    return {}


def replay_row(data: TableData, table: dict[str, Table], uuid: str, columns: Any, how: tuple[bool, str]) -> None:
    is_diff, version = how
    if not UUID.match(uuid):
        raise OvsdbError("syntax error", f'"{uuid}" is not a valid UUID')
    old = table.get(uuid)
    if columns is None:
        if old is None:
            raise OvsdbError("syntax error", f"row {uuid} of table {data.schema.name} is deleted but was not there")
        del table[uuid]
        return
    if type(columns) is not dict or not columns.keys() <= data.readers.keys():
        raise OvsdbError(
            "unknown column", f"row {uuid} of table {data.schema.name} has columns that are not in the schema"
        )
    table[uuid] = row_from_json(data, (uuid, old), columns, is_diff=is_diff, version=version)


def database_of(world: World, contents: Contents, path: str) -> Database:
    """The database after replaying records whose members are still encoded."""
    return database_of_records(contents, path, world.new_uuid, world.classes)


def database_of_records(
    contents: Contents, path: str, new_uuid: Callable[[], str], classes: FindClasses = tables_for
) -> Database:
    """Like `database_of`, for callers that have no `World` because they do not access files."""
    return _filled(empty_database(contents, path, classes, new_uuid), contents, path)


def empty_database(contents: Contents, path: str, classes: FindClasses, new_uuid: Callable[[], str]) -> Database:
    schema = schema_from_json(_decoded(contents.records[0], path))
    return Database(schema, classes(schema), new_uuid)


def _filled(database: Database, contents: Contents, path: str) -> Database:
    database.fill(replayed(database, contents.records[1:], path))
    return database


def converted(database: Database, schema: DatabaseSchema, world: World) -> Database:
    """Copy the rows into a new database with `schema`.

    Columns that it lacks are dropped, and new columns hold their defaults. Raises `OvsdbError` if a value does not fit
    its column's new type.
    """
    return copy_rows(database, Database(schema, world.classes(schema), world.new_uuid))


def copy_rows(database: Database, target: Database) -> Database:
    """Fill an empty database of another schema, and return it; see `converted`."""
    version = target.new_uuid()
    rows = []
    for name, data in target.tables.items():
        source = database.tables.get(name)
        if source is None:
            continue
        shared = [column for column in data.readers if column in source.writers]
        for uuid, row in source.rows.items():
            values = {
                column: data.readers[column](source.writers[column](getattr(row, column)), None) for column in shared
            }
            rows.append((data, uuid, make(data.table, uuid, (data.defaults | values).values(), version)))
    target.apply(rows)
    return target
