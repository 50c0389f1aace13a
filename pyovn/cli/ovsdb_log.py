"""Formats the records of a database file for `ovsdb-tool show-log`."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime
from typing import Any

from pyovn.ovsdb.data.difference import diff_type
from pyovn.ovsdb.data.schema import DatabaseSchema, TableSchema
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.data.value import format_text, from_json
from pyovn.ovsdb.errors import OvsdbError

SECONDS_UNTIL = 2**31
"""A `_date` below this is in seconds, as in old files; otherwise in milliseconds."""

Names = dict[str, dict[str, str]]
"""For each table, the display name of each existing row by uuid: its name, or else its short uuid."""


def log_lines(records: Iterable[Mapping[str, Any]], more: int = 0) -> Iterator[str]:
    """Format a standalone file's records. With `more` = 1 the changed rows are shown, with 2 also their columns."""
    schema: DatabaseSchema | None = None
    names: Names = {}
    for number, record in enumerate(records):
        if schema is None:
            schema = schema_from_json(record)
            yield f'record {number}: "{schema.name}" schema, version="{schema.version}", cksum="{schema.cksum}"'
            yield ""
            continue
        yield f"record {number}:{_date(record)}{_comment(record)}"
        if more:
            yield from _tables(schema, record, names, more)
            yield ""


def cluster_log_lines(records: Iterable[Mapping[str, Any]], more: int = 0) -> Iterator[str]:
    """The lines for the records of a clustered database's file; `more` as in `log_lines`."""
    schema: DatabaseSchema | None = None
    names: Names = {}
    for number, record in enumerate(records):
        yield f"record {number}:"
        yield from (
            f" {label}: {show(record[member])}" for member, (label, show) in RAFT_MEMBERS.items() if member in record
        )
        new_schema, transaction = record.get("prev_data") or record.get("data") or (None, None)
        if new_schema is not None:
            schema = schema_from_json(new_schema)
            names = names if transaction is None else {}
            yield (
                f' {"schema" if number else "prev_schema"}: "{schema.name}", version="{schema.version}", '
                f'cksum="{schema.cksum}"'
            )
        if transaction:
            yield f"{_date(transaction)}{_comment(transaction)}"
            if more and schema is not None:
                yield from _tables(schema, transaction, names, more)
        yield ""


def _short(uuid: str) -> str:
    return uuid[:4]


def _servers(servers: Mapping[str, Any]) -> str:
    return ", ".join(f"{_short(server)}({json.dumps(address)})" for server, address in sorted(servers.items()))


RAFT_MEMBERS: dict[str, tuple[str, Callable[[Any], str]]] = {
    "name": ("name", json.dumps),
    "local_address": ("local address", json.dumps),
    **{member: (member, _short) for member in ("server_id", "cluster_id")},
    "remote_addresses": ("remote_addresses", lambda addresses: " ".join(map(str, addresses))),
    **{member: (member, str) for member in ("prev_index", "prev_term", "term", "index", "commit_index", "note")},
    **{member: (member, _servers) for member in ("prev_servers", "servers")},
    **{member: (member, str) for member in ("prev_election_timer", "election_timer")},
    **{member: (member, _short) for member in ("prev_eid", "eid", "vote", "leader")},
}
"""The members of a clustered file's records in the order in which they are shown, with their labels and formats."""


def _date(record: Mapping[str, Any]) -> str:
    stamp = record.get("_date")
    if type(stamp) is not int:
        return ""
    moment = datetime.fromtimestamp(stamp if stamp < SECONDS_UNTIL else stamp // 1000, UTC)
    return f" {moment:%Y-%m-%d %H:%M:%S}.{0 if stamp < SECONDS_UNTIL else stamp % 1000:03d}"


def _comment(record: Mapping[str, Any]) -> str:
    return f' "{record["_comment"]}"' if type(record.get("_comment")) is str else ""


def _tables(schema: DatabaseSchema, record: Mapping[str, Any], names: Names, more: int) -> Iterator[str]:
    is_diff = record.get("_is_diff") is True
    for table in sorted(name for name in record if not name.startswith("_")):
        if table not in schema.tables:
            raise OvsdbError("unknown table", f"No table named {table}.")
        for uuid, columns in sorted(record[table].items()):
            yield f"  table {table} {_row_title(names.setdefault(table, {}), uuid, columns, is_diff)}:"
            if columns is None:
                yield "    delete row"
            elif more > 1:
                yield from _columns(schema.tables[table], columns)


def _row_title(names: dict[str, str], uuid: str, columns: Any, is_diff: bool) -> str:
    """`insert row NAME (UUID)`, or `row NAME (UUID)` for an existing row, with its name before the change."""
    short = uuid[:8]
    old = names.get(uuid)
    if columns is None:
        names.pop(uuid, None)
    elif type(columns.get("name")) is str:
        names[uuid] = json.dumps(columns["name"], ensure_ascii=False)
    else:
        names.setdefault(uuid, short)
    if old is not None:
        return f"row {old} ({short})" + (" diff" if is_diff else "")
    return f"insert row {names[uuid]} ({short})" if names.get(uuid, short) != short else f"insert row {short}"


def _columns(table: TableSchema, columns: Mapping[str, Any]) -> Iterator[str]:
    for name, value in columns.items():
        if name not in table.columns:
            raise OvsdbError("unknown column", f"No column {name} in table {table.name}.")
        type_ = diff_type(table.columns[name].type)
        yield f"    {name}={format_text(type_, from_json(type_, value))}"
