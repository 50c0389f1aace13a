"""The rows of one table in memory, with their indexes, strong reference counts and weak references.

`put` replaces one row and `add` inserts many; both update the indexes and counts. Putting the old row back undoes a
change exactly.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import chain
from operator import attrgetter
from typing import Any, NamedTuple

from pyovn.ovsdb.data.condition import EVERYWHERE, test_of
from pyovn.ovsdb.data.difference import diff_type, set_changes
from pyovn.ovsdb.data.schema import TableSchema, Type
from pyovn.ovsdb.data.value import AS_IS, PYTHON_TYPES, Reader, is_free, settler, sharing, writer
from pyovn.ovsdb.engine.index import Index, Keys, hashable, keys_of_columns
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Condition
from pyovn.ovsdb.row import Table, default_of, fetcher, table_schema

WORTH_AN_INDEX = 32
"""The number of rows from which a table gets an index on a column at its first lookup. Smaller tables are scanned."""


@dataclass(slots=True, eq=False)
class TableData:
    """The rows and indexes of one table.

    `references` counts the strong references to each uuid, except a row's references to itself. `kept` lists the
    columns that are stored on disk, and `fetch_kept` gets their values from a row. `plain` has the Python type of each
    column for which a type check is the only validation needed. `loosened`, shared by all tables, collects the rows of
    non-root tables that lost their last strong reference, as candidates for garbage collection.
    """

    table: type[Table]
    schema: TableSchema
    rows: dict[str, Table] = field(default_factory=dict)
    unique: dict[tuple[str, ...], Index] = field(default_factory=dict)
    extra: dict[tuple[str, str], Index] = field(default_factory=dict)
    indexes: list[Index] = field(default_factory=list)
    links: list[Link] = field(default_factory=list)
    weak_links: list[Link] = field(default_factory=list)
    weak_sources: list[Link] = field(default_factory=list)
    references: dict[str, int] = field(default_factory=dict)
    loosened: list[tuple[TableData, str]] = field(default_factory=list)
    readers: dict[str, Reader] = field(default_factory=dict)
    settlers: dict[str, Reader] = field(default_factory=dict)
    writers: dict[str, Callable[[Any], Any]] = field(default_factory=dict)
    defaults: dict[str, Any] = field(default_factory=dict)
    plain: dict[str, type] = field(default_factory=dict)
    immutable: set[str] = field(default_factory=lambda: set(EVERYWHERE))
    kept: list[KeptColumn] = field(default_factory=list)
    fetch_kept: Callable[[Table], tuple[Any, ...]] = field(default=lambda row: ())
    unfit_defaults: dict[str, OvsdbError] = field(default_factory=dict)
    _version: Any = None

    def version(self) -> object:
        """A token that stays the same object until a row changes."""
        if self._version is None:
            self._version = object()
        return self._version

    def put(self, uuid: str, new: Table | None) -> Table | None:
        """Replace the row with that uuid by `new` (None: delete it) and return the old one."""
        old = self.rows.get(uuid)
        self._version = None
        if new is None:
            del self.rows[uuid]
        else:
            self.rows[uuid] = new
        for index in self.indexes:
            index.replace(old, new)
        for link in self.links:
            link.adjust(old, new)
        return old

    def add(self, made: dict[str, Table]) -> None:
        """Insert new rows, keyed by uuids."""
        self._version = None
        self.rows.update(made)
        for index in self.indexes:
            index.add_all(made.values())
        for link in self.links:
            link.count(made.values())

    def find(self, column: str, value: Any) -> tuple[str, ...]:
        """The uuids of the rows whose column equals the value; the index is created at the first call."""
        if (column,) in self.unique:
            return self.unique[column,].find(hashable(value))
        return self._extra(column, "equals", keys_of_columns((column,))).find(hashable(value))

    def find_holding(self, column: str, atom: Any) -> tuple[str, ...]:
        """The uuids of the rows whose column, a set or map, contains this element or key."""
        return self._extra(column, "holds", elements_of(column, self.schema.columns[column].type)).find(atom)

    def _extra(self, column: str, how: str, keys: Keys) -> Index:
        index = self.extra.get((column, how))
        if index is None:
            index = self.extra[column, how] = self._index(keys)
        return index

    def _index(self, keys: Keys) -> Index:
        index = Index(keys)
        index.add_all(self.rows.values())
        self.indexes.append(index)
        return index

    def matching(self, where: Sequence[Condition]) -> list[Table]:
        """The rows that meet every condition; by uuid or index if possible, else by a scan."""
        if len(where) == 1 and where[0].column == "_uuid" and where[0].function == "==":
            row = self.rows.get(where[0].value)
            return [] if row is None else [row]
        tests = [test_of(self.table, condition) for condition in where]
        return [row for row in self._candidates(where) if all(test(row) for test in tests)]

    def _candidates(self, where: Sequence[Condition]) -> Iterable[Table]:
        equal = {condition.column: condition.value for condition in where if condition.function == "=="}
        if "_uuid" in equal:
            row = self.rows.get(equal["_uuid"])
            return () if row is None else (row,)
        if len(self.rows) < WORTH_AN_INDEX:
            return tuple(self.rows.values())
        for columns, index in self.unique.items():
            if equal.keys() >= set(columns):
                values = tuple(hashable(equal[column]) for column in columns)
                return self._rows(index.find(values[0] if len(values) == 1 else values))
        for column in equal:
            if column in self.schema.columns and self.schema.columns[column].type.max == 1:
                return self._rows(self.find(column, equal[column]))
        for condition in where:
            if condition.function == "includes" and (atoms := tuple(elements(condition.value))):
                return self._rows(self.find_holding(condition.column, atoms[0]))
        return tuple(self.rows.values())

    def _rows(self, uuids: Iterable[str]) -> tuple[Table, ...]:
        return tuple(self.rows[uuid] for uuid in uuids)


class KeptColumn(NamedTuple):
    """A column that is stored on disk.

    `write` and `write_difference` convert a value or a difference to JSON, and are None if no conversion is needed.
    """

    name: str
    default: Any
    write: Callable[[Any], Any] | None
    type: Type
    write_difference: Callable[[Any], Any] | None


@dataclass(slots=True, eq=False)
class Link:
    """A column of `source` whose keys or values refer to rows of `target`.

    For a weak reference, `index` finds the rows that refer to a uuid; for a strong reference it is None. `is_single`
    means that the column holds at most one reference.
    """

    column: str
    part: str
    source: TableData
    target: TableData
    refs: Keys
    index: Index | None
    is_single: bool

    def count(self, made: Collection[Table]) -> None:
        """Count the strong references of new rows of `source`."""
        if self.source is self.target:
            for row in made:
                self.adjust(None, row)
            return
        counts = self.target.references
        for uuid, times in Counter(self.targets(made)).items():
            counts[uuid] = counts.get(uuid, 0) + times

    def targets(self, rows: Iterable[Table]) -> Iterable[str]:
        """All uuids that rows of `source` refer to, with repetitions."""
        return (
            filter(None, map(attrgetter(self.column), rows))
            if self.is_single
            else chain.from_iterable(map(self.refs, rows))
        )

    def changes(self, old: Table | None, new: Table | None) -> tuple[Collection[str], Collection[str]]:
        """The references that a row of `source` has lost, and those that it has gained."""
        before = () if old is None else self.refs(old)
        after = () if new is None else self.refs(new)
        if not before or not after:
            return before, after
        if before is after:
            return (), ()
        return set_changes(tuple(before), tuple(after))

    def adjust(self, old: Table | None, new: Table | None) -> None:
        """Update the strong reference counts after a row of `source` was replaced."""
        if old is not None and new is not None and getattr(old, self.column) is getattr(new, self.column):
            return
        counts = self.target.references
        itself = (new or old).uuid if self.source is self.target else None  # type: ignore[union-attr]
        removed, added = self.changes(old, new)
        for uuid in added:
            if uuid != itself:
                counts[uuid] = counts.get(uuid, 0) + 1
        for uuid in sorted(removed):
            if uuid != itself:
                self._release(uuid)

    def _release(self, uuid: str) -> None:
        counts = self.target.references
        left = counts[uuid] - 1
        if left:
            counts[uuid] = left
        else:
            del counts[uuid]
            if not self.target.schema.is_root:
                self.target.loosened.append((self.target, uuid))


def tables_data(tables: Mapping[str, type[Table]]) -> dict[str, TableData]:
    """Empty tables, linked by their references."""
    loosened: list[tuple[TableData, str]] = []
    result = {name: _from_prototype(_prototype(table), loosened) for name, table in tables.items()}
    for data in result.values():
        for columns in data.schema.indexes:
            data.unique[columns] = data._index(keys_of_columns(columns))
        for name, column in data.schema.columns.items():
            _link(result, data, name, column.type)
    return result


def _kept(data: TableData, name: str, type_: Type) -> KeptColumn:
    as_is = type_.is_scalar and type_.key.kind in AS_IS
    write = None if as_is else data.writers[name]
    return KeptColumn(name, data.defaults[name], write, type_, write if type_.max == 1 else writer(diff_type(type_)))


@lru_cache(maxsize=512)
def _prototype(table: type[Table]) -> TableData:
    """An empty `TableData` with the readers, writers and defaults that depend only on the schema.

    It is cached, so that all databases and replicas in the process share those objects.
    """
    data = TableData(table, table_schema(table))
    for name, column in data.schema.columns.items():
        data.readers[name] = sharing(column.type)
        data.settlers[name] = settler(column.type)
        data.writers[name] = writer(column.type)
        _note_default(data, name, column.type)
        if column.type.is_scalar and is_free(column.type.key):
            data.plain[name] = PYTHON_TYPES[column.type.key.kind]
        if not column.mutable:
            data.immutable.add(name)
        if not column.ephemeral:
            data.kept.append(_kept(data, name, column.type))
    data.fetch_kept = fetcher([each.name for each in data.kept])
    return data


def _from_prototype(other: TableData, loosened: list[tuple[TableData, str]]) -> TableData:
    return TableData(
        other.table,
        other.schema,
        loosened=loosened,
        readers=other.readers,
        settlers=other.settlers,
        writers=other.writers,
        defaults=other.defaults,
        plain=other.plain,
        immutable=other.immutable,
        kept=other.kept,
        fetch_kept=other.fetch_kept,
        unfit_defaults=other.unfit_defaults,
    )


def _note_default(data: TableData, name: str, type_: Type) -> None:
    """Record the default that an insertion stores for a column, and the error if the column's type does not
    allow it.
    """
    default = data.defaults[name] = default_of(type_)
    try:
        data.settlers[name](default, None)
    except OvsdbError as error:
        data.unfit_defaults[name] = error


def _link(tables: dict[str, TableData], data: TableData, name: str, type_: Type) -> None:
    for part, base in (("key", type_.key), ("value", type_.value)):
        if base is None or base.ref_table is None:
            continue
        target = tables[base.ref_table]
        refs = elements_of(name, type_, part)
        link = Link(
            name,
            part,
            data,
            target,
            refs,
            data._index(refs) if base.weak else None,
            type_.max == 1 and not type_.is_map,
        )
        (target.weak_sources if base.weak else data.links).append(link)
        if base.weak:
            data.weak_links.append(link)
        if link.index is not None and part == "key":
            data.extra[name, "holds"] = link.index


def elements_of(column: str, type_: Type, part: str = "key") -> Keys:
    """Return a function that gets the distinct keys (or, with `part="value"`, values) in a row's column."""
    get = attrgetter(column)
    if part == "value":
        return lambda row: set(get(row).values())
    if type_.is_map or type_.is_set:
        return get
    if type_.is_optional:
        return lambda row: () if (held := get(row)) is None else (held,)
    return lambda row: (get(row),)


def elements(value: Any) -> Iterable[Any]:
    """The atoms of a condition's value."""
    if value is None:
        return ()
    return value if isinstance(value, tuple | dict) else (value,)
