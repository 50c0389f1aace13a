"""No acknowledged commit is lost when a file is truncated or corrupted at any byte, any file system call fails, or the
process is killed.

`PYOVN_DURABILITY=N` makes the tests use N times as many commits.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import pytest

from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.database_file import DatabaseFile, create_file, load, open_file
from pyovn.ovsdb.storage.world import World
from tests.ovsdb.crash_storage import CrashStorage, Fault, Inode, Killed
from tests.ovsdb.memory_storage import MemoryStorage
from tests.ovsdb.sample import TABLES, counting_uuids, run, sample_schema

new_uuid = counting_uuids()
"""One generator for all databases, so that a new uuid never repeats one that was read from a file."""

LENGTH = int(os.environ.get("PYOVN_DURABILITY", "1"))


def new_world(storage: CrashStorage | MemoryStorage) -> World:
    return World(storage, new_uuid, lambda: 1_700_000_000_000, lambda schema: TABLES)


def names(database: Database) -> set[str]:
    """The names of the rows in the sample table House. Each commit in these tests inserts one such row."""
    return {row.name for row in database.tables["House"].rows.values()}  # type: ignore[attr-defined]


def build(file: DatabaseFile, name: str, *, durable: bool) -> bool:
    """Insert a House row, and return whether the commit was acknowledged."""
    row = {"name": name, "options": ["map", [["a", name]]]}
    results = run(file.database, {"op": "insert", "table": "House", "row": row}, {"op": "commit", "durable": durable})
    return len(results) == 2 and all("error" not in result for result in results)


# Truncated and corrupted files


def recorded() -> tuple[bytes, list[int]]:
    """A file with several commits, and the offsets of its record boundaries."""
    storage = MemoryStorage()
    world = new_world(storage)
    create_file(world, "db", sample_schema())
    file = open_file(world, "db")
    starts = [0]
    for number in range(3 * LENGTH):
        starts.append(file.log.end)
        assert build(file, f"h{number}", durable=True)
    return bytes(storage.files["db"]), [*starts, file.log.end]


def opened(data: bytes) -> tuple[DatabaseFile | None, OvsdbError | None, MemoryStorage]:
    """Try to open a file with these bytes. Returns (file or None, error or None, storage)."""
    storage = MemoryStorage()
    storage.files["db"] = bytearray(data)
    try:
        return open_file(new_world(storage), "db"), None, storage
    except OvsdbError as error:
        return None, error, storage


def test_truncated_file_keeps_its_complete_records_and_stays_writable() -> None:
    data, starts = recorded()
    for cut in range(len(data) + 1):
        file, error, storage = opened(data[:cut])
        if cut < starts[1]:
            assert file is None and error is not None and storage.files["db"] == data[:cut], cut
            continue
        whole = sum(start <= cut for start in starts) - 2
        assert file is not None and names(file.database) == {f"h{number}" for number in range(whole)}, cut
        assert storage.files["db"] == data[:cut]
        assert build(file, "more", durable=True)
        file.close()
        database, contents = load(new_world(storage), "db")
        assert contents.warning is None and names(database) == {f"h{number}" for number in range(whole)} | {"more"}, cut


def test_a_bit_flipped_anywhere_is_refused_and_the_file_left_alone() -> None:
    data, _ = recorded()
    for position in range(len(data)):
        for bit in range(8):
            damaged = bytearray(data)
            damaged[position] ^= 1 << bit
            file, error, storage = opened(bytes(damaged))
            assert file is None and error is not None, (position, bit)
            assert "offset" in str(error) or position < len(b"OVSDB JSON "), error
            assert storage.files["db"] == damaged


# Failing file system calls and crashes


@dataclass
class History:
    """The names of the House rows that were requested (`asked`), acknowledged, and acknowledged as durable (`sure`).

    The durable rows must survive a power cut.
    """

    asked: list[str] = field(default_factory=list)
    acknowledged: set[str] = field(default_factory=set)
    sure: set[str] = field(default_factory=set)

    def build(self, file: DatabaseFile, *, durable: bool) -> None:
        """Try to insert the next House row, and record the outcome."""
        name = f"h{len(self.asked)}"
        self.asked.append(name)
        if build(file, name, durable=durable):
            self.acknowledged.add(name)
            if durable:
                self.sure |= self.acknowledged


def live(storage: CrashStorage, history: History) -> None:
    """Commit before, during and after a compaction, continuing after errors as a server does."""
    try:
        file = open_file(new_world(storage), "db")
    except OvsdbError:
        file = open_file(new_world(storage), "db")
    for number in range(3 * LENGTH):
        history.build(file, durable=number % 2 == 1)
    try:
        for number, _ in enumerate(file.compaction("small")):
            if number % 2:
                history.build(file, durable=number % 4 == 1)
    except OvsdbError:
        pass
    else:
        history.sure |= history.acknowledged
    for number in range(3 * LENGTH):
        history.build(file, durable=number % 2 == 0)


def fresh() -> CrashStorage:
    """A storage with an empty, fully synced database file."""
    storage = CrashStorage()
    create_file(new_world(storage), "db", sample_schema())
    return CrashStorage(dict(storage.kept), dict(storage.kept))


def faults(fault: Fault) -> Iterator[tuple[CrashStorage, History]]:
    """Run `live` once for each of its file system steps, with the fault injected at that step.

    Yields the resulting storage and history.
    """
    storage = fresh()
    history = History()
    live(storage, history)
    assert history.acknowledged == set(history.asked)
    assert {"open", "append", "sync", "create", "replace", "sync_folder", "close"} <= set(storage.steps)
    for step in range(len(storage.steps)):
        storage = fresh()
        history = History()
        storage.fault = fault
        storage.fault_at = step
        try:
            live(storage, history)
        except Killed:
            assert fault is not Fault.ERROR
        yield storage, history


def survivors(storage: CrashStorage) -> set[str]:
    """The names of the House rows that a new process finds in the file.

    Also checks that the process can commit and compact.
    """
    found = names(load(new_world(storage), "db")[0])
    file = open_file(new_world(storage), "db")
    assert build(file, "more", durable=True)
    file.compact("again")
    assert names(load(new_world(storage), "db")[0]) == found | {"more"}
    return found


def test_no_acknowledged_commit_is_lost_when_any_file_system_call_fails() -> None:
    for storage, history in faults(Fault.ERROR):
        found = survivors(storage.after_kill())
        # A commit whose sync failed was not acknowledged, but may still be in the file.
        refused = set(history.asked) - history.acknowledged
        assert history.acknowledged <= found <= history.acknowledged | refused, storage.steps[storage.fault_at]
        for disk in storage.after_power_cut():
            assert history.sure <= survivors(disk), (storage.fault_at, storage.steps[storage.fault_at])


@pytest.mark.parametrize("fault", [Fault.KILL_BEFORE, Fault.KILL_WITHIN])
def test_no_acknowledged_commit_is_lost_when_the_process_is_killed_at_any_step(fault: Fault) -> None:
    for storage, history in faults(fault):
        where = (storage.fault_at, storage.steps[storage.fault_at])
        found = survivors(storage.after_kill())
        assert history.acknowledged <= found <= set(history.asked), where
        for disk in storage.after_power_cut():
            assert history.sure <= survivors(disk) <= set(history.asked), where


def test_commits_that_survive_a_power_cut_have_no_gaps() -> None:
    for storage, history in faults(Fault.KILL_WITHIN):
        for disk in storage.after_power_cut():
            found = survivors(disk)
            assert found == set(history.asked[: len(found)])


def test_database_file_stays_usable_after_an_abandoned_compaction() -> None:
    storage = fresh()
    history = History()
    file = open_file(new_world(storage), "db")
    history.build(file, durable=True)
    steps = file.compaction("small")
    next(steps)
    with pytest.raises(OvsdbError, match="is being compacted"):
        next(file.compaction("twice"))
    steps.close()  # type: ignore[attr-defined]
    history.build(file, durable=True)
    assert survivors(storage.after_kill()) == history.acknowledged


def steps_of(act: Callable[[CrashStorage], object]) -> list[str]:
    """The file system operations that `act` performs."""
    storage = CrashStorage({"db": Inode(bytearray(b"x"))})
    act(storage)
    return storage.steps


def test_new_database_file_and_its_directory_are_synced() -> None:
    assert steps_of(lambda storage: create_file(new_world(storage), "new", sample_schema())) == [
        "create",
        "append",
        "sync",
        "close",
        "sync_folder",
    ]
