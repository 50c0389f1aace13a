"""Turns the lines that were typed at the prompt into the `commands` of a topology file, and checks that the file
rebuilds the network.

A rebuilt network has other UUIDs. So a UUID in a line is replaced by a command that finds its row, and rows are
compared without them.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator
from typing import Any

from pyovn.core.listing import some_of
from pyovn.core.mistake import Failed, Mistake
from pyovn.lab.cloud import Cloud
from pyovn.lab.topology_file import read, simulated
from pyovn.northd.corrections import STATUS_COLUMNS
from pyovn.ovsdb.data.text import format_text
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.row import Table
from pyovn.topology.rows import KEYS_OF_NORTHD

_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_COMPUTED = {"NB_Global": ("nb_cfg",), "Connection": ("is_connected", "status")}
"""The columns that change by themselves, apart from those of ovn-northd."""
MAX_DEPTH = 4
"""How many references deep a row is compared with the rows that it refers to."""

Configuration = dict[str, dict[str, Any]]
"""For each northbound table, the configured columns of each row by its UUID."""


def _configured_columns(data: TableData) -> list[str]:
    name = data.schema.name
    computed = (*STATUS_COLUMNS.get(name, ()), *_COMPUTED.get(name, ()))
    if name == "NB_Global":
        # Users and ovn-northd share these maps.
        computed = tuple(column for column in computed if column != "options")
    return [column for column in data.schema.columns if column not in computed]


def _configured_value(row: Table, column: str) -> Any:
    value = getattr(row, column)
    if not isinstance(value, dict):
        return value
    return {key: item for key, item in value.items() if key not in KEYS_OF_NORTHD}


def configuration_of(northbound: Database) -> Configuration:
    """The northbound rows without the values that the daemons write."""
    configuration: Configuration = {}
    for name, data in northbound.tables.items():
        columns = _configured_columns(data)
        configuration[name] = {
            uuid: {column: _configured_value(row, column) for column in columns} for uuid, row in data.rows.items()
        }
    return configuration


def without_uuids(northbound: Database, line: str) -> str:
    """A command line in which each UUID of a northbound row is replaced by a command that prints it.

    Call this before the line runs.
    """

    def look_up(uuid: re.Match[str]) -> str:
        for data in northbound.tables.values():
            row = data.rows.get(uuid[0])
            if row is not None and (conditions := _unique_conditions(data, row)):
                lookup = shlex.join(["ovn-nbctl", "--bare", "--columns=_uuid", "find", data.schema.name, *conditions])
                is_in_single_quotes = line.count("'", 0, uuid.start()) % 2 == 1
                return f"'\"$({lookup})\"'" if is_in_single_quotes else f"$({lookup})"
        return uuid[0]

    return _UUID.sub(look_up, line)


def _unique_conditions(data: TableData, row: Table) -> list[str]:
    """Conditions for `find` that only this row meets, beginning with its name; empty if there are none."""
    columns = [name for name in _configured_columns(data) if not _holds_uuids(data, name)]
    columns.sort(key=lambda name: (name != "name", getattr(row, name) == data.defaults[name]))
    others = [other for other in data.rows.values() if other is not row]
    conditions: list[str] = []
    for name in columns:
        value = getattr(row, name)
        alike = [other for other in others if getattr(other, name) == value]
        if len(alike) < len(others) or not conditions:
            conditions.append(f"{name}={format_text(data.schema.columns[name].type, value)}")
        others = alike
        if not others:
            return conditions
    return []


def _holds_uuids(data: TableData, column: str) -> bool:
    type_ = data.schema.columns[column].type
    return type_.key.kind == "uuid" or (type_.value is not None and type_.value.kind == "uuid")


def lost_changes(cloud: Cloud, text: str) -> str:
    """Build the topology file with this text, and say how it differs from a network; empty if it does not."""
    try:
        rebuilt = simulated(read(text))
    except (Mistake, Failed) as error:
        return f"the file does not load: {str(error).strip()}"
    ours = _comparable(configuration_of(cloud.northbound()))
    theirs = _comparable(configuration_of(rebuilt.northbound()))
    differences = list(_differences(ours, theirs))
    if missing := [name for name in cloud.vms if name not in rebuilt.vms]:
        differences.append(f"the VMs {some_of(missing)}")
    if cloud.stopped:
        differences.append(f"that {some_of(sorted(cloud.stopped))} is off")
    return f"the file does not keep {', or '.join(differences)}" if differences else ""


def _differences(ours: dict[str, Counter[str]], theirs: dict[str, Counter[str]]) -> Iterator[str]:
    if tables := [name for name in theirs if ours[name] != theirs[name]]:
        yield f"some changes of the northbound tables {some_of(tables)}"


def _comparable(configuration: Configuration) -> dict[str, Counter[str]]:
    """The rows of each table as texts, in which a row's contents stand for its UUID."""
    rows = {uuid: columns for table in configuration.values() for uuid, columns in table.items()}

    def expanded(value: Any, depth: int) -> Any:
        if isinstance(value, tuple):
            return sorted((expanded(member, depth) for member in value), key=repr)
        if isinstance(value, dict):
            return {key: expanded(item, depth) for key, item in value.items()}
        if isinstance(value, str) and value in rows:
            return expanded(rows[value], depth + 1) if depth < MAX_DEPTH else "a row"
        return value

    return {
        name: Counter(json.dumps(expanded(columns, 0)) for columns in table.values())
        for name, table in configuration.items()
    }
