"""The remotes that a database server listens on or connects to: given directly, or read from a database
(ovsdb-server(1), --remote).
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from pyovn.ovsdb.data.schema import Column
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData, elements
from pyovn.ovsdb.operation import Update, by_uuid
from pyovn.ovsdb.protocol.reconnect import MIN_BACKOFF_S, MIN_PROBE_S


class RemoteSpecError(Exception):
    """A `db:DB,TABLE,COLUMN` remote is malformed or names no suitable column.

    The message matches upstream's ovsdb-server.
    """


@dataclass(frozen=True, slots=True)
class RemoteOptions:
    """The options of a remote; None means not set.

    If the remote has a `role`, `database` names the database that holds its row.
    """

    probe_interval_ms: int | None = None
    max_backoff_ms: int | None = None
    read_only: bool = False
    role: str = ""
    database: str = ""

    def probe_interval_s(self, default: float) -> float:
        """The inactivity probe's interval: at least a second, or 0 for none."""
        if self.probe_interval_ms is None:
            return default
        return max(self.probe_interval_ms / 1000, MIN_PROBE_S) if self.probe_interval_ms else 0.0

    def max_backoff_s(self, default: float) -> float:
        """The longest pause between attempts to connect: at least a second."""
        return max(self.max_backoff_ms / 1000, MIN_BACKOFF_S) if self.max_backoff_ms else default


PLAIN = RemoteOptions()


def wanted_remotes(
    specs: Mapping[str, RemoteOptions], databases: Mapping[str, Database], relayed: Container[str] = ()
) -> dict[str, RemoteOptions]:
    """Expand `specs`, the `--remote` arguments, into the current remotes and their options.

    An invalid `db:` argument yields no remotes. The options given with an argument override the options in the database
    rows that it refers to.

    The rows of a `relayed` database are meant for its source. If they restrict some clients by a role, the others are
    for the central daemons, and a firewall protects them there. The relay leaves those out.
    """
    wanted: dict[str, RemoteOptions] = {}
    for spec, options in specs.items():
        if not spec.startswith("db:"):
            wanted[spec] = options
            continue
        listed = dict(_listed_remotes(spec, options, databases))
        restricted = {method: each for method, each in listed.items() if each.role}
        wanted |= restricted if restricted and _database_of(spec) in relayed else listed
    return {method: options for method, options in wanted.items() if method}


def _listed_remotes(
    spec: str, options: RemoteOptions, databases: Mapping[str, Database]
) -> Iterator[tuple[str, RemoteOptions]]:
    try:
        data, column, target = _resolve(spec, databases)
    except RemoteSpecError:
        return
    for row in data.rows.values():
        for atom in elements(getattr(row, column.name)):
            method, of_row = (atom, PLAIN) if target is None else _from_row(target.rows.get(atom))
            yield method, _combined(options, of_row, _database_of(spec))


def check_spec(spec: str, databases: Mapping[str, Database], awaited: Container[str] = ()) -> None:
    """Raise `RemoteSpecError` for an invalid `db:` spec.

    Specs for `awaited` relay databases are accepted, because their schemas are not known yet.
    """
    if spec.startswith("db:") and not (spec.count(",") == 2 and _database_of(spec) in awaited):
        _resolve(spec, databases)


def status_updates(
    specs: Iterable[str], databases: Mapping[str, Database], connected: Mapping[str, tuple[bool, Mapping[str, str]]]
) -> Iterator[tuple[Database, Update]]:
    """The updates that bring `is_connected` and `status` of the remotes' rows up to date."""
    for spec in specs:
        if not spec.startswith("db:"):
            continue
        try:
            _, _, target = _resolve(spec, databases)
        except RemoteSpecError:
            continue
        status_columns = {"is_connected", "status"} & set(() if target is None else target.schema.columns)
        if target is None or not status_columns:
            continue
        for row in target.rows.values():
            is_connected, status = connected.get(getattr(row, "target", ""), (False, {}))
            columns = {"is_connected": is_connected, "status": dict(sorted(status.items()))}
            columns = {name: columns[name] for name in status_columns}
            if any(getattr(row, name) != value for name, value in columns.items()):
                yield databases[_database_of(spec)], Update(target.table, by_uuid(row.uuid), columns)


def first_text(spec: str, databases: Mapping[str, Database]) -> str:
    """The first non-empty string in the column that `db:DB,TABLE,COLUMN` names.

    Raises `RemoteSpecError` if there is no such column or it has the wrong type.
    """
    data, column, target = _resolve(spec, databases)
    texts = (
        atom for row in data.rows.values() for atom in elements(getattr(row, column.name)) if target is None and atom
    )
    return next(texts, "")


def databases_of(specs: Iterable[str]) -> set[str]:
    """The databases that `db:` specs name."""
    return {_database_of(spec) for spec in specs if spec.startswith("db:")}


def _database_of(spec: str) -> str:
    return spec[3:].split(",")[0]


def _resolve(spec: str, databases: Mapping[str, Database]) -> tuple[TableData, Column, TableData | None]:
    """The table and column that a spec names, and the table that the column refers to, if any."""
    words = spec[3:].split(",")
    if len(words) != 3:
        raise RemoteSpecError(f'"{spec}": invalid syntax')
    name, table, column_name = words
    if name not in databases:
        raise RemoteSpecError(f'"{spec}": no database named {name}')
    data = databases[name].tables.get(table)
    if data is None:
        raise RemoteSpecError(f'"{spec}": no table named {table}')
    column = data.schema.columns.get(column_name)
    if column is None:
        raise RemoteSpecError(f'"{spec}": table "{table}" has no column "{column_name}"')
    key = column.type.key
    if column.type.is_map or (key.kind != "string" and key.ref_table is None):
        raise RemoteSpecError(f'"{spec}": type of table "{table}" column "{column_name}" must be string or reference')
    return data, column, None if key.ref_table is None else databases[name].tables[key.ref_table]


def integer_or_none(value: object) -> int | None:
    """Return `value` if it is an integer, otherwise None."""
    return value if type(value) is int else None


def _from_row(row: Any) -> tuple[str, RemoteOptions]:
    target = getattr(row, "target", "")
    probe, backoff = (integer_or_none(getattr(row, column, None)) for column in ("inactivity_probe", "max_backoff"))
    options = RemoteOptions(
        probe, backoff, getattr(row, "read_only", False) is True, str(getattr(row, "role", None) or "")
    )
    return target if isinstance(target, str) else "", options


def _combined(given: RemoteOptions, of_row: RemoteOptions, database: str) -> RemoteOptions:
    probe = of_row.probe_interval_ms if given.probe_interval_ms is None else given.probe_interval_ms
    backoff = given.max_backoff_ms or of_row.max_backoff_ms
    role = given.role or of_row.role
    return RemoteOptions(probe, backoff, given.read_only or of_row.read_only, role, database if role else "")
