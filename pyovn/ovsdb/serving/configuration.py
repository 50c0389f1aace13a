"""The configuration of a database server: databases with their service models, and remotes with their options, from a
command line or a JSON file (ovsdb-server(1), --config-file). The error messages match upstream's ovsdb-server.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from pyovn.ovsdb.data.members import check_members, refused
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.protocol.nesting import parse_limited
from pyovn.ovsdb.serving.remotes import PLAIN, RemoteOptions, integer_or_none

STANDALONE, CLUSTERED, RELAY, ACTIVE_BACKUP = MODELS = ("standalone", "clustered", "relay", "active-backup")

SESSION_MEMBERS = {"inactivity-probe": "integer", "max-backoff": "integer", "dscp": "integer"}
REMOTE_MEMBERS = {**SESSION_MEMBERS, "read-only": "boolean", "role": "string"}
DATABASE_MEMBERS: dict[str, tuple[dict[str, str], dict[str, str]]] = {
    "": ({}, {}),
    STANDALONE: ({}, {}),
    CLUSTERED: ({}, {}),
    RELAY: ({"source": "object"}, {}),
    ACTIVE_BACKUP: ({"backup": "boolean"}, {"source": "object", "exclude-tables": "array"}),
}
"""The members that a database's entry must and may have, by service model."""

Warn = Callable[[str], None]


class ConfigurationError(Exception):
    """The configuration cannot be used; the reasons have been reported to `warn`."""


@dataclass(frozen=True, slots=True)
class DatabaseConfig:
    """How one database is served.

    An empty `model` means the service model of the database's file. `source` is the server that a backup or relay
    copies from, and `source_options` are the options of that connection.
    """

    model: str = ""
    source: str = ""
    source_options: RemoteOptions = PLAIN
    backup: bool = False
    exclude: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Configuration:
    """The databases, keyed by file name (or by database name for relays), and the remotes with their options."""

    databases: dict[str, DatabaseConfig] = field(default_factory=dict)
    remotes: dict[str, RemoteOptions] = field(default_factory=dict)


def parse_configuration(text: str, warn: Warn) -> Configuration:
    """Parse a configuration file. `warn` gets each mistake; `ConfigurationError` is raised if one of them is fatal."""
    try:
        given = parse_limited(text)
    except ValueError as error:
        warn(f"config: reading JSON failed ({_place(error)})")
        raise ConfigurationError from None
    if type(given) is not dict:
        warn("config: a JSON object was expected")
        raise ConfigurationError
    remotes = _part(given, "remotes", warn, lambda name, entry: _options(entry, REMOTE_MEMBERS, warn))
    return Configuration(_part(given, "databases", warn, lambda name, entry: _database(name, entry, warn)), remotes)


def configuration_to_json(configuration: Configuration) -> str:
    """The text that `parse_configuration` parses to this configuration."""
    databases = {name: _database_to_json(config) for name, config in configuration.databases.items()}
    return json.dumps(
        {
            "remotes": {name: _options_to_json(options) for name, options in configuration.remotes.items()},
            "databases": databases,
        }
    )


def relay_operand(word: str) -> tuple[str, DatabaseConfig] | None:
    """Parse an argument `relay:NAME:REMOTES` into the database's name and configuration.

    Returns None for any other argument.
    """
    kind, _, rest = word.partition(":")
    name, _, source = rest.partition(":")
    return (name, DatabaseConfig(RELAY, source)) if kind == RELAY and name and source else None


def excluded_tables(text: str) -> Mapping[str, frozenset[str]]:
    """Parse `DB:TABLE,DB:TABLE…` into sets of tables keyed by database. Raises `ValueError` for other syntax."""
    by_database: dict[str, set[str]] = {}
    for word in filter(None, text.split(",")):
        name, colon, table = word.partition(":")
        if not colon or not table:
            raise ValueError(f'"{text}": expected a list of DB:TABLE')
        by_database.setdefault(name, set()).add(table)
    return {name: frozenset(tables) for name, tables in by_database.items()}


def _part(given: Mapping[str, Any], name: str, warn: Warn, read: Callable[[str, Any], Any]) -> dict[str, Any]:
    entries = given.get(name)
    try:
        if type(entries) is not dict:
            raise OvsdbError("syntax error", f"config: '{name}' must be a JSON object")
        return {key: read(key, {} if entry is None else entry) for key, entry in entries.items()}
    except OvsdbError as error:
        warn(str(error))
        warn(f"config: failed to parse '{name}'")
        raise ConfigurationError from None


def _database(name: str, entry: Any, warn: Warn) -> DatabaseConfig:
    what = f"database {name}"
    model = entry.get("service-model", "") if type(entry) is dict else ""
    if type(model) is not str or model not in DATABASE_MEMBERS:
        warn(f"Unrecognized database service model: '{model}'")
        raise refused(entry, what, f"'{model}' is not a valid service model")
    required, optional = DATABASE_MEMBERS[model]
    if model == ACTIVE_BACKUP and entry.get("backup") is True:
        required = {**required, "source": "object"}
        optional = {"exclude-tables": "array"}
    check_members(entry, what, required, {"service-model": "string", **optional})
    sources = entry.get("source") or {"": None}
    if len(sources) != 1:
        raise refused(entry, what, "'source' should be an object with exactly one element")
    ((source, options),) = sources.items()
    return DatabaseConfig(
        model,
        source,
        _options({} if options is None else options, SESSION_MEMBERS, warn),
        entry.get("backup", False),
        frozenset(_strings(entry.get("exclude-tables", []))),
    )


def _strings(value: Any) -> list[str]:
    """Flatten a possibly nested JSON array into a list of strings."""
    return [word for each in value for word in _strings(each)] if isinstance(value, list) else [str(value)]


def _options(entry: Any, members: Mapping[str, str], warn: Warn) -> RemoteOptions:
    """Parse a remote's options. Invalid options are reported to `warn` and ignored."""
    try:
        check_members(entry, "JSON-RPC options", {}, members)
    except OvsdbError as error:
        warn(str(error))
    if type(entry) is not dict:
        return PLAIN
    probe = integer_or_none(entry.get("inactivity-probe"))
    backoff = integer_or_none(entry.get("max-backoff"))
    return RemoteOptions(probe, backoff, entry.get("read-only") is True, str(entry.get("role", "")))


def _options_to_json(options: RemoteOptions) -> dict[str, Any]:
    entry = {"inactivity-probe": options.probe_interval_ms, "max-backoff": options.max_backoff_ms}
    known: dict[str, Any] = {name: value for name, value in entry.items() if value is not None}
    if options.read_only:
        known["read-only"] = True
    if options.role:
        known["role"] = options.role
    return known


def _database_to_json(config: DatabaseConfig) -> dict[str, Any]:
    entry: dict[str, Any] = {"service-model": config.model} if config.model else {}
    if config.model == ACTIVE_BACKUP:
        entry["backup"] = config.backup
    if config.source:
        entry["source"] = {config.source: _options_to_json(config.source_options)}
    if config.exclude:
        entry["exclude-tables"] = sorted(config.exclude)
    return entry


def _place(error: ValueError) -> str:
    """Describe a JSON syntax error with its line, column and byte offset, as upstream's ovsdb-server does."""
    if not isinstance(error, json.JSONDecodeError):
        return str(error)
    position = error.pos
    text = error.doc
    reason = error.msg
    if reason.startswith(("Expecting property name", "Illegal trailing comma")):
        reason = "syntax error parsing object expecting string"
        position += len(text[position:]) - len(text[position:].lstrip(", \t\r\n"))
    before = text[:position]
    line = before.count("\n")
    return f"line {line}, column {len(before) - before.rfind(chr(10)) - 1}, byte {len(before.encode())}: {reason}"
