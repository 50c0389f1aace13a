"""A small schema for the database tests: strong and weak references, indexes, constraints, an immutable and an
ephemeral column.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import count
from typing import Annotated, Any

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.index import Index
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import EPHEMERAL, IMMUTABLE, WEAK, Length, OneOf, Range, Ref, Size, Table, table_schema

SCHEMA = "sample"
VERSION = "1.2.3"
CKSUM = "1 2"


class House(Table, table="House", indexes=(("name",),), root=True):
    """A root table with a column of almost every kind."""

    name: str
    rooms: tuple[Ref[Room], ...]
    best: Annotated[Ref[Room], WEAK] | None
    by_floor: dict[Annotated[int, Range(0, 99)], Ref[Room]]
    friends: tuple[Annotated[Ref[House], WEAK], ...]
    colour: Annotated[str, OneOf("red", "green", "blue")] | None
    options: dict[str, str]
    height: float
    seen: Annotated[int, EPHEMERAL]


class Room(Table, table="Room"):
    """A non-root table: a room is garbage-collected when no strong reference to it remains."""

    number: Annotated[int, IMMUTABLE]
    label: Annotated[str, Length(0, 8)] | None
    ports: Annotated[tuple[int, ...], Size(0, 3)]
    next: Ref[Room] | None


class Guest(Table, table="Guest", indexes=(("first", "last"),), root=True, max_rows=3):
    """A table with a row limit, a two-column index and a weak reference that must not become empty."""

    first: str
    last: str
    host: Annotated[Ref[House], WEAK] | None
    must: Annotated[tuple[Annotated[Ref[House], WEAK], ...], Size(1, None)]


TABLES: dict[str, type[Table]] = {"House": House, "Room": Room, "Guest": Guest}


def sample_schema() -> DatabaseSchema:
    """The schema of the classes above."""
    return DatabaseSchema(SCHEMA, VERSION, CKSUM, {name: table_schema(table) for name, table in TABLES.items()})


def counting_uuids() -> Callable[[], str]:
    """A generator of sequential uuids, so that results are predictable."""
    numbers = count(1)
    return lambda: f"00000000-0000-0000-0000-{next(numbers):012x}"


def sample_database() -> Database:
    """An empty database with the sample schema."""
    return Database(sample_schema(), TABLES, counting_uuids())


def run(database: Database, *operations: Any) -> list[Any]:
    """Run a transaction that must not block in a `wait`, and return its JSON results."""
    results = transact_json(database, operations, elapsed_ms=0)
    assert results is not None
    return results


def contents(database: Database) -> dict[str, dict[str, dict[str, Any]]]:
    """Every row's columns, by table and uuid."""
    return {
        name: {
            uuid: {column: getattr(row, column) for column in data.schema.columns} for uuid, row in data.rows.items()
        }
        for name, data in database.tables.items()
    }


def check_integrity(database: Database) -> None:
    """Check that all indexes and reference counts agree with the rows, and that every reference has a target."""
    for data in database.tables.values():
        assert data.references == _references_to(database, data)
        assert data.schema.is_root or all(uuid in data.references for uuid in data.rows)
        assert not data.loosened
        for link in (*data.links, *data.weak_links):
            assert all(ref in link.target.rows for row in data.rows.values() for ref in link.refs(row))
        for index in data.indexes:
            assert {key: set(index.find(key)) for key in index.buckets} == _found_by(index, data)
        assert all(len(index.find(key)) == 1 for index in data.unique.values() for key in index.buckets)


def _references_to(database: Database, target: TableData) -> dict[str, int]:
    """Count the strong references to each row of `target`, except a row's references to itself."""
    links = [link for data in database.tables.values() for link in data.links if link.target is target]
    refs = [(link, uuid, ref) for link in links for uuid, row in link.source.rows.items() for ref in link.refs(row)]
    return dict(Counter(ref for link, uuid, ref in refs if ref != uuid or link.source is not target))


def _found_by(index: Index, data: TableData) -> dict[Any, set[str]]:
    """The expected contents of an index, computed from the rows."""
    found: dict[Any, set[str]] = {}
    for key, uuid in ((key, uuid) for uuid, row in data.rows.items() for key in index.keys(row)):
        found.setdefault(key, set()).add(uuid)
    return found
