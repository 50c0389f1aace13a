"""Checks rows named with --id=@NAME.

It is an error to use a name whose row is never created. A new non-root row without a strong reference causes a warning,
because the server would garbage-collect it at once.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError
from pyovn.cli.ctl.datum import keys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.ctl.rows import Row, Rows

LOST = "so it will not actually appear in the database"


def check_symbols(db: Rows) -> None:
    """Raise for a reference to a row that the command line does not create."""
    for name, uuid in db.symbols.items():
        if db.is_named(uuid) and uuid not in db.own:
            raise CommandError(
                f'row id "{name}" is referenced but never created (e.g. with "-- --id={name} create ...")'
            )


def references(row: Row, uuid: str) -> Iterator[bool]:
    """For each changed column of `row` that refers to `uuid`, yield whether the reference is weak."""
    values = list(row.written.items())
    values += [
        (column, members)
        for column, steps in row.mutations.items()
        for mutator, members in steps
        if mutator == "insert"
    ]
    for name, value in values:
        column = row.table.column(name)
        atoms = value if isinstance(value, list | dict) else keys(column, value)
        if column.type.key.kind == "uuid" and uuid in atoms:
            yield column.type.key.weak
        if column.type.value is not None and column.type.value.kind == "uuid" and uuid in value.values():
            yield column.type.value.weak


def warn_of_lost(db: Rows, module: str) -> None:
    """Warn of new rows named with --id that the server will garbage-collect, because nothing refers to them
    strongly.
    """
    for name, uuid in db.symbols.items():
        row = next((row for row in db.inserted() if row.uuid == uuid), None)
        if row is None or row.table.is_root:
            continue
        found = [weak for other in db.changed() for weak in references(other, uuid)]
        if not found:
            db.warnings.append((module, f'row id "{name}" was created but no reference to it was inserted, {LOST}'))
        elif all(found):
            db.warnings.append(
                (module, f'row id "{name}" was created but only a weak reference to it was inserted, {LOST}')
            )
