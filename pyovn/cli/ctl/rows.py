"""The rows that a command line reads and writes: the server's data with the changes of this transaction applied.

Only the rows and columns that are needed are fetched. The results of look-ups and the old values of replaced columns
must still hold at commit: `operations` adds RFC 7047 `wait` operations, and if one fails the command line runs again.

A column that the server's older schema lacks has its default value, and can be given no other.
"""

from __future__ import annotations

from _bisect import bisect_left, bisect_right

from pyovn.cli import operations as ops
from pyovn.cli.client import CommandError, ServerError
from pyovn.cli.ctl.datum import OWN_UUID, atom_to_wire, default, from_wire, keys, of_keys, symbol, to_wire

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
    from typing import Any

    from pyovn.cli.client import Client, Connect, OpenSwitch
    from pyovn.cli.ctl.schema import Schema, Table
    from pyovn.ovsdb.data.types import Column

    Key = tuple[str, str | None, str | None, str | None]
    """One way to name a row on the command line: (table, column, map key, reference column). The name is looked up in
    the column of that table, or under the map key in it. With a reference column, the result is the row that the
    matching row refers to. Without a column, "." names the table's only row.
    """

BATCH = 1000
"""When more rows than this are needed, the whole table is read instead of each row by uuid."""

MISSING: Any = object()


class Row:
    """A row: `row["name"]` reads a column, `row["name"] = value` replaces its value."""

    __slots__ = ("applied", "base", "gone", "inserted", "mutations", "rows", "table", "uuid", "written")

    def __init__(self, rows: Rows, table: Table, uuid: str, inserted: bool = False) -> None:
        self.rows = rows
        self.table = table
        self.uuid = uuid
        self.inserted = inserted
        self.gone = False
        self.base: dict[str, Any] = {"_uuid": uuid}
        """The server's values of the columns fetched so far."""
        self.written: dict[str, Any] = {}
        """The new values of columns that this transaction replaces."""
        self.mutations: dict[str, list[tuple[str, Any]]] = {}
        """Members added to or removed from columns that were not replaced."""
        self.applied: dict[str, tuple[int, Any]] = {}
        """A cache for each mutated column: how many of its mutations have been applied, and the resulting value."""

    def __getitem__(self, column: str) -> Any:
        if column in self.written:
            return self.written[column]
        if column not in self.base:
            if self.inserted or not self.table.has(column):
                self.base[column] = default(self.table.column(column))
            else:
                self.rows.fetch([self], (column,))
        if column not in self.mutations:
            return self.base[column]

        done, value = self.applied.get(column) or (0, self.base[column])
        for mutator, member in self.mutations[column][done:]:
            value = mutated(self.table.column(column), value, mutator, member)
        self.applied[column] = len(self.mutations[column]), value
        return value

    def __setitem__(self, column: str, value: Any) -> None:
        self.rows.touch(self)
        self.rows.member_indexes.pop((self, column), None)
        self.written[column] = value
        self.mutations.pop(column, None)

    def insert(self, column: str, members: Any) -> None:
        """Add members to a set, or keys to a map (replacing existing ones)."""
        self._mutate(column, "insert", members)

    def remove(self, column: str, members: Any) -> None:
        """Remove members from a set, or keys from a map."""
        self._mutate(column, "delete", members)

    def _mutate(self, column: str, mutator: str, members: Any) -> None:
        self.rows.touch(self, column, members if mutator == "insert" else ())
        for index in self.rows.member_indexes.get((self, column), {}).values():
            index.follow(mutator, members)
        column_schema = self.table.column(column)
        is_single = column_schema.type.max == 1 and not column_schema.type.is_map
        if column in self.written or self.inserted or is_single or not self.table.has(column):
            self.written[column] = mutated(column_schema, self[column], mutator, members)
        else:
            self.mutations.setdefault(column, []).append((mutator, members))

    def delete(self) -> None:
        self.rows.touch(self)
        self.gone = True

    def has_changed(self, column: str) -> bool:
        """Whether this transaction has given the column a value."""
        return self.inserted or column in self.written or column in self.mutations

    def has_fetched(self, columns: Iterable[str]) -> bool:
        return all(column in self.base for column in columns)

    def to_store(self) -> dict[str, Any]:
        """The replaced columns that the server has. Raises `CommandError` if any other has a value."""
        table = self.table
        for column, value in self.written.items():
            if not table.has(column) and value != default(table.column(column)):
                raise CommandError(f"the server's schema is too old: its table {table.name} has no column {column}")
        return {column: value for column, value in self.written.items() if table.has(column)}


def selected(table: Table, columns: Iterable[str]) -> list[str]:
    """The columns to ask the server for: `_uuid`, and those of `columns` that it has."""
    return list(dict.fromkeys(["_uuid", *filter(table.has, columns)]))


def mutated(column: Column, value: Any, mutator: str, members: Any) -> Any:
    """A set or map after a mutation; for a map, `delete` takes keys."""
    if column.type.value is not None:
        if mutator == "insert":
            return dict(sorted({**value, **members}.items()))
        return {key: val for key, val in value.items() if key not in members}
    if column.type.is_set and len(members) == 1:
        return with_one_changed(value, mutator, *members)
    if mutator == "insert":
        return of_keys(column, [*keys(column, value), *members])
    return of_keys(column, [atom for atom in keys(column, value) if atom not in members])


def with_one_changed(atoms: list[Any], mutator: str, atom: Any) -> list[Any]:
    """A sorted set with one atom inserted or deleted."""
    atoms = sorted(atoms)
    atoms[bisect_left(atoms, atom) : bisect_right(atoms, atom)] = [atom] if mutator == "insert" else []
    return atoms


class Children:
    """Declares how commands search the rows that a set of references holds, such as the routes of a router.

    `keys` returns the keys under which a row is found, and reads only the row's `columns`.
    """

    __slots__ = ("column", "columns", "keys", "table")

    def __init__(
        self, column: str, table: str, columns: Sequence[str], keys: Callable[[Row], Iterable[Hashable]]
    ) -> None:
        self.column = column
        self.table = table
        self.columns = columns
        self.keys = keys


class MemberIndex:
    """An index of the `Children` of one row. With it, a call with many commands reads each child only once."""

    __slots__ = ("by_key", "keys", "members", "stale")

    def __init__(self, members: Iterable[str]) -> None:
        self.stale = dict.fromkeys(members)
        """The uuids of the children that have come, gone or changed since the last look-up."""
        self.members = set(self.stale)
        self.keys: dict[str, tuple[Hashable, ...]] = {}
        self.by_key: dict[Hashable, set[str]] = {}

    def follow(self, mutator: str, uuids: Iterable[str]) -> None:
        """Note a mutation of the set."""
        for uuid in uuids:
            self.stale[uuid] = None
            if mutator == "insert":
                self.members.add(uuid)
            else:
                self.members.discard(uuid)

    def take_stale(self) -> list[str]:
        """Remove the stale rows from the index, and return the uuids of those that must be added again."""
        stale, self.stale = self.stale, {}
        for uuid in stale:
            for key in self.keys.pop(uuid, ()):
                self.by_key[key].discard(uuid)
        return [uuid for uuid in stale if uuid in self.members]

    def add(self, uuid: str, keys: Iterable[Hashable]) -> None:
        self.keys[uuid] = tuple(keys)
        for key in self.keys[uuid]:
            self.by_key.setdefault(key, set()).add(uuid)


class Changed:
    """An index of a table's changed rows, by the values or members of a column.

    A row also stays listed under its earlier values.
    """

    __slots__ = ("by_key", "column", "function", "listed", "stale")

    def __init__(self, column: str, function: str, rows: Iterable[Row]) -> None:
        self.column = column
        self.function = function
        self.by_key: dict[Any, dict[Row, None]] = {}
        self.stale = dict.fromkeys(rows)
        """Rows that have changed since the last look-up."""
        self.listed: set[Row] = set()
        """The rows that have been listed under all their members."""

    def note(self, row: Row, mutated_column: str, gained: Any) -> None:
        """Note a change of a row. A mutation of a listed set costs only as much as its own members."""
        if mutated_column != self.column or row not in self.listed or isinstance(gained, dict):
            self.stale[row] = None
            return
        for member in gained:
            self.by_key.setdefault(member, {})[row] = None

    def candidates(self, value: Any) -> Iterable[Row]:
        """The changed rows that may now have or contain `value`. The caller must check them."""
        for row in self.stale:
            if row.gone or not row.has_changed(self.column):
                continue
            current = row[self.column]
            if self.function == "==":
                self.by_key.setdefault(first_of(current), {})[row] = None
            else:
                self.listed.add(row)
                for member in members_of(row.table.column(self.column), current):
                    self.by_key.setdefault(member, {})[row] = None
        self.stale.clear()
        return self.by_key.get(first_of(value), ())


def members_of(column: Column, value: Any) -> Iterable[Any]:
    """The pairs of a map, or the elements of another value."""
    return value.items() if isinstance(value, dict) else keys(column, value)


def first_of(value: Any) -> Any:
    """An atom, or the first member of a set or map."""
    if isinstance(value, dict):
        return next(iter(value.items()), None)
    if isinstance(value, list):
        return next(iter(value), None)
    return value


class Rows:
    """A database as one transaction sees it."""

    def __init__(self, client: Client, schema: Schema, record_keys: Mapping[str, tuple[Key, ...]]) -> None:
        self.client = client
        self.schema = schema
        self.record_keys = record_keys
        """How the rows of each table can be named on the command line."""
        self.warnings: list[tuple[str, str]] = []
        """Warnings to log, as (module, text) pairs."""
        self.notes: list[str] = []
        """Sentences for stderr, whatever the log level is."""
        self.comments: list[str] = []
        self.env: Mapping[str, str] = {}
        self.tls: Mapping[str, str] = {}
        self.open_switch: OpenSwitch | None = None
        self.connect: Connect | None = None
        self.ask_compiler: Callable[[str], str | None] | None = None
        self.ask_controller: Callable[[str], str | None] | None = None
        """The environment, TLS options, and access to OpenFlow switches, other databases, ovn-northd and
        ovn-controller, for commands that need more than their own database.
        """
        self.find_shown: Callable[[str, str], Row | None] = lambda table, name: None
        """In a preview, finds the row of a table by the name that the diagnostics show for it."""
        self.own_names: dict[str, str] = {}
        """The `name` column of each row that `find_shown` has found, for commands that store a port's name."""
        self.hints: list[Callable[[], str]] = []
        """Functions that return hints to print after the output. They are called only if stderr is a terminal."""
        self.failure = ""
        """A message with which the program fails after it has printed the output. Nothing is committed then."""
        self.symbols: dict[str, str] = {}
        """Rows named with --id=@NAME: their uuids, temporary for rows that are still to be created."""
        self._known: dict[tuple[str, str], Row] = {}
        self._touched: dict[str, dict[str, Row]] = {}
        self._lookups: dict[tuple[str, str, str, Any], list[Row]] = {}
        self._prefetched: dict[tuple[str, str, str, Any], list[Row]] = {}
        """Prefetched results of look-ups that no command has made yet. A result gets a `wait` operation at commit only
        if a command uses it.
        """
        self.foresee: Callable[[Any], Sequence[str]] = lambda value: ()
        """Given a value that the running command looks up, returns the corresponding arguments of later commands, so
        that their look-ups can be prefetched.
        """
        self._changed: dict[str, dict[tuple[str, str], Changed]] = {}
        self.member_indexes: dict[tuple[Row, str], dict[Children, MemberIndex]] = {}
        """The indexes of each set of references, by its row and column."""
        self._indexed_in: dict[Row, set[MemberIndex]] = {}
        self._order: dict[Row, int] = {}
        """The changed rows in the order of their first changes."""
        self._scans: dict[str, list[Row]] = {}
        self._absent: set[str] = set()
        """Tables that were empty, and whose single row this transaction creates."""
        self.own: set[str] = set()
        """The uuids of the rows that this transaction inserts."""
        self._inserted = 0

    # Reading rows

    def find(self, table: str, column: str, value: Any, *fetch: str) -> list[Row]:
        """The rows whose column equals `value`."""
        return self._lookup(table, column, "==", value, fetch)

    def first(self, table: str, column: str, name: str) -> Row | None:
        """A row with this name in `column`, or None."""
        return next(iter(self.find(table, column, name)), None)

    def named(self, table: str, column: str, name: str, noun: str) -> Row:
        """A row with this name in `column`. If there is none, raises `CommandError`, which calls the row a `noun`."""
        row = self.first(table, column, name)
        if row is None:
            raise CommandError(f"no {noun} named {name}")
        return row

    def holding(self, table: str, column: str, member: Any, *fetch: str) -> list[Row]:
        """The rows whose set contains `member`, or whose map contains the pair `member`."""
        return self._lookup(table, column, "includes", member, fetch)

    def all(self, table: str, *fetch: str) -> list[Row]:
        """All rows of a table, with the columns `fetch` prefetched."""
        table_schema = self.schema.tables[table]
        known = self._scans.get(table)
        if known is None or (known and not known[0].has_fetched(selected(table_schema, fetch))):
            known = [self._store_fetched(table_schema, wire) for wire in self._select(table_schema, [], fetch)[0]]
            self._scans[table] = known
        new_rows = [row for row in self._touched.get(table, {}).values() if row.inserted]
        return [row for row in [*known, *new_rows] if not row.gone]

    def row(self, table: str, uuid: str, *fetch: str) -> Row | None:
        """The row with this uuid, or None."""
        row = self._known.get((table, uuid))
        if row is None:
            matches = self._lookup(table, "_uuid", "==", uuid, fetch)
            row = next(iter(matches), None)
        return None if row is None or row.gone else row

    def rows(self, table: str, uuids: Iterable[str], *fetch: str) -> list[Row]:
        """The rows with these uuids, in the same order, with the columns `fetch` prefetched."""
        table_schema = self.schema.tables[table]
        rows = [self._row_object(table_schema, uuid) for uuid in uuids]
        self.fetch(rows, fetch or ("_uuid",))
        return [row for row in rows if not row.gone]

    def children(self, parent: Row, kind: Children, *keys: Hashable) -> list[Row]:
        """The children of `parent` that have one of the `keys`, in the order of their uuids."""
        indexes = self.member_indexes.setdefault((parent, kind.column), {})
        if kind not in indexes:
            indexes[kind] = MemberIndex(parent[kind.column])
        index = indexes[kind]
        for row in self.rows(kind.table, index.take_stale(), *kind.columns):
            index.add(row.uuid, kind.keys(row))
            self._indexed_in.setdefault(row, set()).add(index)
        uuids = {uuid for key in keys for uuid in index.by_key.get(key, ())}
        rows = [self._known[kind.table, uuid] for uuid in sorted(uuids)]
        return [row for row in rows if not row.gone]

    def one(self, table: str, uuid: str | None, *fetch: str) -> Row | None:
        """The row that an optional column refers to, or None."""
        return self.rows(table, [uuid], *fetch)[0] if uuid else None

    def singleton(self, table: str) -> Row:
        """The only row of a table such as NB_Global, created if it is missing."""
        rows = self.all(table)
        if rows:
            return rows[0]
        self._absent.add(table)
        return self.new(table)

    def fetch(self, rows: Sequence[Row], columns: Sequence[str]) -> None:
        """Fetch these columns for the rows that lack them, and mark rows that no longer exist as gone."""
        if not rows:
            return
        columns = list(filter(rows[0].table.has, columns))
        incomplete = [row for row in rows if not row.inserted and not row.has_fetched(columns)]
        if not incomplete:
            return

        table = incomplete[0].table
        if len(incomplete) > BATCH:
            answers = self._select(table, [], columns)
        else:
            answers = self._select_each(table, [row.uuid for row in incomplete], columns)
        for answer in answers:
            for wire in answer:
                self._store_fetched(table, wire)
        for row in incomplete:
            if not row.has_fetched(columns):
                row.gone = True

    # Changing rows

    def new(self, table: str, /, uuid: str = "", **columns: Any) -> Row:
        """Insert a row; other columns hold their defaults. `uuid` is temporary until the commit."""
        self._inserted += 1
        uuid = uuid or f"{OWN_UUID}8000-{self._inserted:012x}"
        row = Row(self, self.schema.tables[table], uuid, inserted=True)
        self.own.add(uuid)
        row.written.update(columns)
        self._known[(table, uuid)] = row
        self.touch(row)
        return row

    def touch(self, row: Row, mutated_column: str = "", gained: Any = ()) -> None:
        """Mark a row as changed. For a mutation, `gained` has the members that it inserts."""
        self._touched.setdefault(row.table.name, {})[row.uuid] = row
        self._order.setdefault(row, len(self._order))
        for changed in self._changed.get(row.table.name, {}).values():
            changed.note(row, mutated_column, gained)
        for index in self._indexed_in.get(row, ()):
            index.stale[row.uuid] = None

    # Building the transaction

    def operations(self) -> list[Any]:
        """The operations of the transaction: first the `wait` guards, then the changes. Empty if nothing changes."""
        changes = [op for table in self._touched.values() for row in table.values() for op in self._changes(row)]
        if not changes:
            return []
        comments = [{"op": "comment", "comment": comment} for comment in self.comments]
        return [*self._guards(), *changes, *comments]

    def inserted(self) -> list[Row]:
        """The rows this transaction inserts, in the order of their operations."""
        return [row for row in self.changed() if row.inserted]

    def changed(self) -> list[Row]:
        """The rows with changes, except deleted ones."""
        return [row for table in self._touched.values() for row in table.values() if not row.gone]

    def is_named(self, uuid: str) -> bool:
        """Whether a uuid is that of a row inserted by this transaction."""
        return uuid.startswith(OWN_UUID)

    def _changes(self, row: Row) -> list[Any]:
        """The operations that insert, delete or change one row."""
        if row.inserted:
            return [] if row.gone else [self._insertion(row)]
        where = [["_uuid", "==", ["uuid", row.uuid]]]
        if row.gone and not row.table.is_root:
            # Send no operation: the server garbage-collects a non-root row when its last reference is removed.
            return []
        if row.gone:
            return [ops.delete(row.table.name, where)]

        operations: list[Any] = []
        changed = {name: value for name, value in row.to_store().items() if row.base.get(name, MISSING) != value}
        if changed:
            operations.append(ops.update(row.table.name, where, self._wire_columns(row.table, changed)))
        mutations = []
        for name, column_mutations in row.mutations.items():
            mutations += self._wire_mutations(row.table.column(name), column_mutations)
        if mutations:
            operations.append(ops.mutate(row.table.name, where, *mutations))
        return operations

    def _insertion(self, row: Row) -> Any:
        columns = self._wire_columns(row.table, row.to_store())
        name = symbol(row.uuid) if self.is_named(row.uuid) else ""
        return ops.insert(row.table.name, columns, name=name, uuid=row.uuid)

    def _wire_columns(self, table: Table, values: dict[str, Any]) -> dict[str, Any]:
        return {name: self._wire(table.column(name), value) for name, value in values.items()}

    def _wire(self, column: Column, value: Any) -> Any:
        return to_wire(column, value, self.is_named)

    def _wire_mutations(self, column: Column, mutations: list[tuple[str, Any]]) -> list[Any]:
        encoded: list[Any] = []
        for mutator, members in mutations:
            atoms = ["set", [self._atom(column, atom) for atom in members]]
            if column.type.value is None or mutator == "delete":
                encoded.append([column.name, mutator, atoms])
            else:
                # An insertion into a map keeps the values of existing keys, so delete those first.
                encoded.append([column.name, "delete", atoms])
                encoded.append([column.name, "insert", self._wire(column, members)])
        return encoded

    def _atom(self, column: Column, atom: Any) -> Any:
        return atom_to_wire(atom, column.type.key, self.is_named)

    def _guards(self) -> list[Any]:
        """The `wait` operations that fail if a look-up's result, or a column that is replaced, has changed."""
        operations = [ops.wait(table, [], ["_uuid"], []) for table in sorted(self._absent)]
        for (table, column, function, value), matches in self._lookups.items():
            where = [[column, function, self._condition(self.schema.tables[table].column(column), value)]]
            rows = [{"_uuid": ["uuid", row.uuid]} for row in matches]
            operations.append(ops.wait(table, where, ["_uuid"], rows))

        for row in self.changed():
            if row.inserted:
                continue
            old_values = {name: row.base[name] for name in row.written if name in row.base and row.table.has(name)}
            if old_values:
                where = [["_uuid", "==", ["uuid", row.uuid]]]
                expected = self._wire_columns(row.table, old_values)
                operations.append(ops.wait(row.table.name, where, list(old_values), [expected]))

        return operations

    # Queries to the server

    def _lookup(self, table: str, column: str, function: str, value: Any, fetch: Sequence[str]) -> list[Row]:
        """The rows that meet a condition: the server's answer, corrected for the changes of this transaction."""
        table_schema = self.schema.tables[table]
        hashable = tuple(value.items()) if isinstance(value, dict) else value
        key = (table, column, function, hashable)
        if key not in self._lookups and not self._is_own(table_schema.column(column), value):
            if key not in self._prefetched:
                self._prefetch(table_schema, column, function, [hashable, *self.foresee(value)], fetch)
            self._lookups[key] = self._prefetched.pop(key)
        cached = self._lookups.get(key, [])

        touched = self._touched.get(table)
        if not touched:
            return list(cached)
        indexes = self._changed.setdefault(table, {})
        if (column, function) not in indexes:
            indexes[column, function] = Changed(column, function, touched.values())
        changed = set(indexes[column, function].candidates(value))
        changed.update(row for row in cached if row.uuid in touched)
        own = [row for row in changed if not row.gone and self._matches(row, column, function, value, row in cached)]
        own.sort(key=lambda row: self._order[row])
        unchanged = [row for row in cached if row.uuid not in touched]
        return unchanged + own

    def _prefetch(self, table: Table, column: str, function: str, values: list[Any], fetch: Sequence[str]) -> None:
        """Look up `values` in one round trip.

        The values after the first are prefetches for later commands. They are sent only for a `name` column, where any
        string is valid, because those commands have not validated their arguments yet.
        """
        column_schema = table.column(column)
        wanted = selected(table, fetch)
        values = list(dict.fromkeys(values if column == "name" else values[:1]))
        conditions = [[column, function, self._condition(column_schema, value)] for value in values]
        answers = self._transact([ops.select(table.name, [condition], wanted) for condition in conditions])
        for value, answer in zip(values, answers):
            self._prefetched[table.name, column, function, value] = [
                self._store_fetched(table, wire) for wire in answer
            ]

    def _is_own(self, column: Column, value: Any) -> bool:
        """Whether the value is the temporary uuid of a new row, so that no row on the server can contain it."""
        return column.type.key.kind == "uuid" and isinstance(value, str) and self.is_named(value)

    def _matches(self, row: Row, column: str, function: str, value: Any, was_found: bool) -> bool:
        if column == "_uuid":
            return bool(row.uuid == value)
        if not row.has_changed(column):
            return was_found
        current = row[column]
        if function == "==":
            return bool(current == value)
        if isinstance(value, dict):
            return all(current.get(key, MISSING) == val for key, val in value.items())
        return value in (current if isinstance(current, list) else keys(row.table.column(column), current))

    def _condition(self, column: Column, value: Any) -> Any:
        if column.type.value is not None:
            return self._wire(column, dict(value))
        if column.type.key.kind == "uuid":
            return ["uuid", value]
        return value

    def _select(self, table: Table, where: list[Any], columns: Sequence[str]) -> list[list[Any]]:
        return self._transact([ops.select(table.name, where, selected(table, columns))])

    def _select_each(self, table: Table, uuids: list[str], columns: Sequence[str]) -> list[list[Any]]:
        wanted = selected(table, columns)
        return self._transact([ops.select(table.name, [["_uuid", "==", ["uuid", uuid]]], wanted) for uuid in uuids])

    def _transact(self, operations: list[Any]) -> list[list[Any]]:
        answers = self.client.call("transact", [self.schema.name, *operations])
        results = []
        for answer in answers:
            if answer is None or "error" in answer:
                raise ServerError(answer)
            results.append(answer["rows"])
        return results

    def _row_object(self, table: Table, uuid: str) -> Row:
        """The one object for a row, which may have no columns yet."""
        row = self._known.get((table.name, uuid))
        if row is None:
            row = self._known[(table.name, uuid)] = Row(self, table, uuid)
        return row

    def _store_fetched(self, table: Table, wire: Any) -> Row:
        """Store the columns of a fetched row. Those that were fetched earlier keep their values."""
        row = self._row_object(table, wire["_uuid"][1])
        for name, value in wire.items():
            if name not in row.base:
                row.base[name] = from_wire(table.column(name), value)
        return row
