"""The commands that work on any table: list, find, get, set, add, remove, clear, create, destroy, wait-until, comment
(ovs-vsctl(8)).
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, TryAgain
from pyovn.cli.ctl import datum
from pyovn.cli.ctl.condition import OPERATORS, holds, pushed_down
from pyovn.cli.ctl.datum import to_wire
from pyovn.cli.ctl.datum_text import cell, parse, parse_atom, text, uuid_of
from pyovn.cli.ctl.program import Family
from pyovn.cli.ctl.records import ASSIGNMENT, check_names, find_column, find_record, find_table, get_record, parse_spec
from pyovn.cli.table import Cell, Grid
from pyovn.ovsdb.data.atom_text import format_atom
from pyovn.ovsdb.data.text import MAX_RANGE
from pyovn.ovsdb.data.types import UNLIMITED, Type, is_uuid

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from pyovn.cli.ctl.rows import Row, Rows
    from pyovn.cli.ctl.schema import Table
    from pyovn.ovsdb.data.types import Column

family = Family("Database commands")


SETTINGS_FROM = {"find": 1, "get": 2, "set": 2, "wait-until": 2}
"""For each command, the index of its first argument of the form COLUMN[:KEY]...."""

COLUMNS = {"add": slice(2, 3), "remove": slice(2, 3), "clear": slice(2, None)}
"""For each command, the arguments that are plain column names."""


def look_ahead(db: Rows, name: str, arguments: list[str], options: dict[str, Any]) -> None:
    """Raise `CommandError` for unknown tables and columns before any command of the command line runs."""
    table = find_table(db.schema, arguments[0])
    if name == "create" and "id_" not in options and not table.is_root:
        warning = f'applying "create" command to table {table.name} without --id option will have no effect'
        db.warnings.append(("db_ctl_base", warning))
    if "columns" in options:
        columns_of(table, options["columns"])
    if name in SETTINGS_FROM:
        check_names(table, arguments[SETTINGS_FROM[name] :], writable=name == "set")
    if name in COLUMNS:
        for column in arguments[COLUMNS[name]]:
            find_column(table, column, writable=True)


def columns_of(table: Table, given: str | None) -> list[Column]:
    """The columns of --columns, or all of them, uuid first."""
    if given is None:
        return [table.column(name) for name in ("_uuid", *table.column_names)]
    columns = [find_column(table, word) for word in given.replace(",", " ").replace(":", " ").split()]
    if not columns:
        raise CommandError("must specify at least one column name")
    return columns


def grid(db: Rows, columns: list[Column], rows: Iterable[Row]) -> Grid:
    """These columns of the rows as a table for printing."""
    return Grid(
        [column.name for column in columns], [[cell_of(column, row[column.name]) for column in columns] for row in rows]
    )


def cell_of(column: Column, value: Any) -> Cell:
    return cell(column, value, to_wire(column, value, lambda _uuid: False))


def records(db: Rows, table: Table, names: Iterable[str], if_exists: bool) -> list[Row]:
    """The rows with these names; with `if_exists`, missing ones are skipped."""
    if not if_exists:
        return [get_record(db, table, name) for name in names]
    return [row for row in (find_record(db, table, name) for name in names) if row is not None]


def modify(column: Column, table: Table) -> None:
    """Raise if the column is immutable."""
    if not column.mutable:
        raise CommandError(f"cannot modify read-only column {column.name} in table {table.name}")


@family.command
def list_(db: Rows, table: str, *record: str, if_exists: bool = False, columns: str | None = None) -> Grid:
    """Print the given rows of TABLE, or all of them."""
    described = find_table(db.schema, table)
    wanted = columns_of(described, columns)
    names = [column.name for column in wanted]
    rows = records(db, described, record, if_exists) if record else db.all(described.name, *names)
    db.fetch(rows, names)
    return grid(db, wanted, rows)


@family.with_usage("TABLE [COLUMN[:KEY]=VALUE]...")
def find(db: Rows, table: str, *conditions: str, columns: str | None = None) -> Grid:
    """Print the rows of TABLE that meet all conditions."""
    described = find_table(db.schema, table)
    wanted = columns_of(described, columns)
    names = [column.name for column in wanted]
    try:
        specs = [parse_spec(described, condition, OPERATORS) for condition in conditions]
    except CommandError:
        # Report an invalid condition only if the table has a row to apply it to.
        if db.all(described.name):
            raise
        return grid(db, wanted, [])
    pushed = next((lookup for lookup in (pushed_down(db, spec) for spec in specs) if lookup is not None), None)
    if pushed is None:
        rows = db.all(described.name, *names, *(spec.column.name for spec in specs))
    elif pushed[0] == "==":
        rows = db.find(described.name, pushed[1], pushed[2], *names)
    else:
        rows = db.holding(described.name, pushed[1], pushed[2], *names)
    matching = [row for row in rows if all(holds(db, row, spec) for spec in specs)]
    db.fetch(matching, names)
    return grid(db, wanted, matching)


@family.with_usage("TABLE RECORD [COLUMN[:KEY]]...")
def get(
    db: Rows, table: str, record: str, *columns: str, if_exists: bool = False, id_: str | None = None
) -> str | None:
    """Print the values of columns, or of keys in them, of one row."""
    if if_exists and id_ is not None:
        raise CommandError("--if-exists and --id may not be specified together")
    described = find_table(db.schema, table)
    specs = [parse_spec(described, column) for column in columns]
    row = find_record(db, described, record) if if_exists else get_record(db, described, record)
    if row is None:
        return None
    if id_ is not None:
        name_row(db, id_, row)
    db.fetch([row], [spec.column.name for spec in specs])
    lines = []
    for spec in specs:
        if spec.key is None:
            lines.append(text(spec.column, row[spec.column.name]) + "\n")
        else:
            value = value_of_key(db, row, spec.column, spec.key)
            if value is None and not if_exists:
                raise CommandError(
                    f'no key "{spec.key}" in {described.name} record "{record}" column {spec.column.name}'
                )
            lines.append(f"{value or ''}\n")
    return "".join(lines)


def value_of_key(db: Rows, row: Row, column: Column, key: str) -> str | None:
    """The value of a key in a map, as text, or None."""
    if column.type.value is None:
        raise CommandError(f"cannot specify key to get for non-map column {column.name}")
    wanted = parse_atom(column.type.key, key, db.symbols)
    held = row[column.name]
    return format_atom(column.type.value.kind, held[wanted]) if wanted in held else None


def name_row(db: Rows, name: str, row: Row) -> None:
    """Let @NAME refer to the row in the later commands of the command line."""
    if not name.startswith("@"):
        raise CommandError(f'row id "{name}" does not begin with "@"')
    known = db.symbols.get(name)
    if known is not None and (known in db.own or not db.is_named(known)):
        raise CommandError(f'row id "{name}" may only be specified on one --id option')
    if known is not None:
        raise CommandError(f'row id "{name}" specified on "get" command was used before it was defined')
    db.symbols[name] = row.uuid


def new_uuid(db: Rows, name: str | None) -> str:
    """The temporary uuid of a new row with --id=@NAME; empty without a name."""
    if name is None:
        return ""
    if is_uuid(name):
        return name.lower()
    if not name.startswith("@"):
        raise CommandError(f'row id "{name}" does not begin with "@"')
    known = db.symbols.get(name)
    if known is not None and (known in db.own or not db.is_named(known)):
        raise CommandError(f'row id "{name}" may only be specified on one --id option')
    return uuid_of(name, db.symbols)


@family.with_usage("TABLE RECORD COLUMN[:KEY]=VALUE...", minimum=3)
def set_(db: Rows, table: str, record: str, *settings: str, if_exists: bool = False) -> None:
    """Set columns of a row, or keys in them."""
    described = find_table(db.schema, table)
    for row in records(db, described, [record], if_exists):
        for setting in settings:
            assign(db, row, setting)


def assign(db: Rows, row: Row, setting: str) -> None:
    """Apply COLUMN[:KEY]=VALUE."""
    spec = parse_spec(row.table, setting, ASSIGNMENT)
    column = spec.column
    if not row.inserted:
        modify(column, row.table)
    if spec.key is None:
        row[column.name] = parse(column.type, spec.value, db.symbols)
        return
    if column.type.value is None:
        raise CommandError(f"cannot specify key to set for non-map column {column.name}")
    key = parse_atom(column.type.key, spec.key, db.symbols)
    row.insert(column.name, {key: parse_atom(column.type.value, spec.value, db.symbols)})


def too_many(operation: str, column: Column, table: Table, count: int, bound: str) -> CommandError:
    """The error if a column would have an invalid number of values."""
    what = "pairs" if column.type.value is not None else "values"
    limit = column.type.max if bound == "maximum" else column.type.min
    return CommandError(
        f'"{operation}" operation would put {count} {what} in column {column.name} of table {table.name} but the '
        f"{bound} number is {limit}"
    )


def size(column: Column, value: Any) -> int:
    """The number of atoms in a set, or of pairs in a map."""
    return len(value) if column.type.value is not None else len(datum.keys(column, value))


@family.with_usage("TABLE RECORD COLUMN [KEY=]VALUE...", minimum=4)
def add(db: Rows, table: str, record: str, column: str, *values: str, if_exists: bool = False) -> None:
    """Add values to a set or map of a row."""
    described = find_table(db.schema, table)
    target = find_column(described, column, writable=True)
    for row in records(db, described, [record], if_exists):
        modify(target, described)
        for value in values:
            add_members(row, target, parse_members(db, target, value))


def add_members(row: Row, target: Column, members: Any) -> None:
    """Add members to a column; existing keys of a map keep their values."""
    if target.type.value is not None:
        members = {key: val for key, val in members.items() if key not in row[target.name]}
    limit = target.type.max
    if limit is not None and limit < MAX_RANGE and (over := count_with(target, row, members)) > limit:
        raise too_many("add", target, row.table, over, "maximum")
    row.insert(target.name, members)


def count_with(column: Column, row: Row, members: Any) -> int:
    """The size that a column would have after adding `members`."""
    held = row[column.name]
    return len({*held, *members}) if column.type.value is not None else len({*datum.keys(column, held), *members})


def parse_members(db: Rows, column: Column, given: str) -> Any:
    """Parse any number of members into a list of atoms or a dict."""
    return parse(Type(column.type.key, column.type.value, 0, UNLIMITED), given, db.symbols)


@family.with_usage("TABLE RECORD COLUMN KEY|VALUE|KEY=VALUE...", minimum=4)
def remove(db: Rows, table: str, record: str, column: str, *values: str, if_exists: bool = False) -> None:
    """Remove values from a set or map of a row."""
    described = find_table(db.schema, table)
    target = find_column(described, column, writable=True)
    for row in records(db, described, [record], if_exists):
        modify(target, described)
        for value in values:
            doomed = members_to_remove(db, row, target, value)
            left = size(target, row[target.name]) - sum(
                1 for member in doomed if member in datum.keys(target, row[target.name])
            )
            if left < target.type.min:
                raise too_many("remove", target, described, left, "minimum")
            row.remove(target.name, doomed)


def members_to_remove(db: Rows, row: Row, column: Column, given: str) -> list[Any]:
    """The set members or map keys that an argument of `remove` selects. KEY=VALUE selects a key only if its value
    matches.
    """
    if column.type.value is None:
        return list(parse_members(db, column, given))
    try:
        pairs = parse_members(db, column, given)
    except CommandError:
        return list(parse(Type(column.type.key, None, 0, UNLIMITED), given, db.symbols))
    held = row[column.name]
    return [key for key, value in pairs.items() if held.get(key) == value]


@family.with_usage("TABLE RECORD COLUMN...", minimum=3)
def clear(db: Rows, table: str, record: str, *columns: str, if_exists: bool = False) -> None:
    """Set columns of a row to their empty value."""
    described = find_table(db.schema, table)
    targets = [find_column(described, name, writable=True) for name in columns]
    for row in records(db, described, [record], if_exists):
        for column in targets:
            modify(column, described)
            if column.type.min:
                place = f"column {column.name} of table {described.name}"
                raise CommandError(f'"clear" operation cannot be applied to {place}, which is not allowed to be empty')
            row[column.name] = datum.default(column)


@family.with_usage("TABLE COLUMN[:KEY]=VALUE...", minimum=2)
def create(db: Rows, table: str, *settings: str, id_: str | None = None) -> Row:
    """Create a row in TABLE with these values and print its uuid."""
    described = find_table(db.schema, table)
    row = db.new(described.name, new_uuid(db, id_))
    for setting in settings:
        assign(db, row, setting)
    return row


@family.with_usage("TABLE [RECORD]...", minimum=1)
def destroy(db: Rows, table: str, *record: str, if_exists: bool = False, all_: bool = False) -> None:
    """Delete rows of TABLE."""
    described = find_table(db.schema, table)
    for other, given in (("records argument", bool(record)), ("--if-exists", if_exists)):
        if all_ and given:
            raise CommandError(f"--all and {other} should not be specified together")
    if not all_ and not record:
        db.warnings.append(("db_ctl_base", "either --all or records argument should be specified"))
    for row in db.all(described.name) if all_ else records(db, described, record, if_exists):
        row.delete()


@family.with_usage("TABLE RECORD [COLUMN[:KEY]=VALUE]...")
def wait_until(db: Rows, table: str, record: str, *conditions: str) -> None:
    """Wait until the row exists and meets all conditions."""
    described = find_table(db.schema, table)
    row = find_record(db, described, record)
    if row is None:
        raise TryAgain
    specs = [parse_spec(described, condition, OPERATORS) for condition in conditions]
    if not all(holds(db, row, spec) for spec in specs):
        raise TryAgain


@family.command
def comment(db: Rows, *args: str) -> None:
    """Add a comment to the transaction in the database's log."""
    db.comments.append(" ".join(args))
