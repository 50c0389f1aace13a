"""The management commands of `ovsdb-server` for `ovs-appctl` (ovsdb-server(1), Runtime management commands)."""

from __future__ import annotations

import json
import logging
from collections.abc import Iterable
from dataclasses import asdict, dataclass, field
from operator import attrgetter
from typing import Any, Protocol

from pyovn.core.management import REMOTE_ERRORS, SOURCE_RESET, CommandError, Commands, Later
from pyovn.daemons.dbserver import DatabaseServer, Offer
from pyovn.daemons.process import DaemonProcess
from pyovn.ovsdb.data.condition import ATTRIBUTE
from pyovn.ovsdb.engine.database import Committed
from pyovn.ovsdb.engine.tabledata import TableData
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.serving.configuration import (
    ACTIVE_BACKUP,
    RELAY,
    Configuration,
    ConfigurationError,
    DatabaseConfig,
    configuration_to_json,
    excluded_tables,
    parse_configuration,
)
from pyovn.ovsdb.serving.remotes import RemoteOptions, RemoteSpecError

log = logging.getLogger("ovsdb_server")

HIDDEN_COLUMNS = 2
"""The number of columns that every table has implicitly: `_uuid` and `_version`."""

UNSUPPORTED_COUNTERS = "performance counter is not supported on this platform\n"


class RestartState(Protocol):
    """Storage for a text that survives a crash, so that the process restarted by the monitor can read it."""

    def read(self) -> str:
        """The text written last, or ""."""

    def write(self, text: str) -> None:
        """Replace the text."""


@dataclass(slots=True)
class Sync:
    """The replication settings (--sync-from and its management commands).

    `source` is the active server; `backup` is whether replication is on.
    """

    source: str = ""
    excluded: str = ""
    backup: bool = False
    switched: bool = False
    probe_interval_ms: int | None = None

    def config(self, name: str) -> DatabaseConfig:
        """The database's configuration with replication applied."""
        if not self.source and not self.switched:
            return DatabaseConfig()
        options = RemoteOptions(self.probe_interval_ms)
        exclude = excluded_tables(self.excluded).get(name, frozenset())
        return DatabaseConfig(ACTIVE_BACKUP, self.source, options, self.backup, exclude)


@dataclass(slots=True)
class ServerCommands:
    """The handlers and state of ovsdb-server's unixctl commands.

    `file` is the configuration file, or "" if the server is configured by its command line.
    """

    process: DaemonProcess
    databases: DatabaseServer
    memory: RestartState | None = None
    file: str = ""
    sync: Sync = field(default_factory=Sync)
    logged: set[tuple[str, str]] = field(default_factory=set)
    reserved: tuple[str, ...] = ()
    """Databases that `ovsdb-server/remove-db` must not remove, because the program needs them."""

    def reload(self) -> str:
        """Apply the configuration file; returns "" or the errors."""
        try:
            wanted = parse_configuration(self.process.read_text(self.file), lambda line: log.warning("%s", line))
        except OSError as error:
            log.warning("failed to read configuration file '%s': %s", self.file, error.strerror)
            return f"failed to load configuration from {self.file}"
        except ConfigurationError:
            log.warning("failed to load configuration from %s", self.file)
            return f"failed to load configuration from {self.file}"
        problems = self.databases.configure(wanted)
        for problem in problems:
            log.warning("%s", problem)
        return f"failed to load configuration from {self.file}" if problems else ""

    def follow(self) -> list[str]:
        """Apply the replication settings in `sync` to all databases that have a file; returns the errors."""
        now = self.databases.configuration
        wanted = {
            offer.key: offer.config if offer.file is None else self.sync.config(offer.name) for offer in self._offers()
        }
        return self.databases.configure(Configuration(wanted, now.remotes))

    def remember(self) -> None:
        """Store the configuration for the process that replaces this one after a crash."""
        if self.memory is not None:
            self.memory.write(json.dumps([configuration_to_json(self.databases.configuration), asdict(self.sync)]))

    def recall(self) -> bool:
        """Restore the configuration of the previous process; False if there was none."""
        text = "" if self.memory is None else self.memory.read()
        if not text:
            return False
        configuration, sync = json.loads(text)
        self.sync = Sync(**sync)
        for problem in self.databases.configure(parse_configuration(configuration, log.warning)):
            log.warning("%s", problem)
        return True

    def _offers(self) -> list[Offer]:
        return [offer for _, offer in sorted(self.databases.offers.items())]

    # Commands that add, remove and list databases and remotes

    def add_remote(self, words: list[str]) -> str:
        try:
            self.databases.add_remote(words[0])
        except RemoteSpecError as error:
            raise CommandError(str(error)) from None
        return self._done()

    def remove_remote(self, words: list[str]) -> str:
        if not self.databases.remove_remote(words[0]):
            raise CommandError("no such remote")
        return self._done()

    def add_db(self, words: list[str]) -> str:
        """Serve the database in a file."""
        try:
            self.databases.add_file(words[0])
        except OvsdbError as error:
            raise CommandError(str(error)) from None
        self.follow()
        return self._done()

    def remove_db(self, words: list[str]) -> str:
        """Stop serving a database."""
        if words[0].startswith("_") or words[0] in self.reserved:
            raise CommandError("Cannot remove reserved database.")
        if words[0] not in self.databases.offers:
            raise CommandError("Failed to find the database.")
        self.databases.remove(words[0])
        return self._done()

    def list_dbs(self, words: list[str]) -> str:
        """List the databases, including relays that are not connected yet."""
        return _lines({*self.databases.databases(), *self.databases.offers})

    def list_remotes(self, words: list[str]) -> str:
        """List the remotes as they were configured, without expanding `db:` references."""
        return _lines(self.databases.endpoints.remotes)

    def remote_errors(self, words: list[str]) -> str:
        """List the remotes that do not work, with their errors."""
        return _lines(
            f"{remote}: {endpoint.error}"
            for remote, endpoint in self.databases.endpoints.open.items()
            if endpoint.error
        )

    def reconnect(self, words: list[str]) -> str:
        """Disconnect all clients."""
        self.databases.endpoints.reconnect()
        return ""

    def reload_file(self, words: list[str]) -> str:
        """Read the configuration file again."""
        if not self.file:
            raise CommandError("Configuration file was not specified on command line")
        problem = self.reload()
        if problem:
            raise CommandError(problem)
        return ""

    def _done(self) -> str:
        self.remember()
        return ""

    # Commands for active-backup replication

    def set_active(self, words: list[str]) -> str:
        """Set the active server to replicate from."""
        self.sync.source = words[0]
        return self._resync()

    def get_active(self, words: list[str]) -> str:
        return self.sync.source + ("\n" if self.sync.source else "")

    def connect_active(self, words: list[str]) -> str:
        """Start replication from the active server."""
        if not self.sync.source:
            return "Unable to connect: active server is not specified.\n"
        self.sync.backup = self.sync.switched = True
        return self._resync()

    def disconnect_active(self, words: list[str]) -> str:
        """Stop replication and become active."""
        self.sync.backup = False
        self.sync.switched = True
        return self._resync()

    def set_active_probe(self, words: list[str]) -> str:
        """Set the probe interval of the connection to the active server."""
        self.sync.probe_interval_ms = _milliseconds(words[0])
        return self._resync()

    def set_relay_probe(self, words: list[str]) -> str:
        """Set the probe interval of the connections to relays' sources."""
        interval = _milliseconds(words[0])
        now = self.databases.configuration
        wanted = dict(now.databases)
        for key, config in now.databases.items():
            if config.model == RELAY:
                options = RemoteOptions(interval, config.source_options.max_backoff_ms)
                wanted[key] = DatabaseConfig(RELAY, config.source, options)
        self.databases.configure(Configuration(wanted, now.remotes))
        return self._done()

    def reset_cluster_state(self, words: list[str]) -> str:
        """Accept sources whose data is older than the copy."""
        for offer in self._offers():
            if offer.source is not None:
                offer.source.replica.reset_cluster_state()
        return ""

    def set_excluded(self, words: list[str]) -> str:
        """Exclude tables from replication."""
        try:
            excluded_tables(words[0])
        except ValueError as error:
            raise CommandError(str(error)) from None
        self.sync.excluded = words[0]
        return self._resync()

    def get_excluded(self, words: list[str]) -> str:
        return self.sync.excluded + ("\n" if self.sync.excluded else "")

    def sync_status(self, words: list[str]) -> str:
        """Report which databases are active, and which are replicated from which server."""
        text = "".join(map(_sync_status, self._offers()))
        return text or "state: active\n"

    def _resync(self) -> str:
        self.follow()
        return self._done()

    # Commands for maintenance and diagnosis

    def compact(self, words: list[str]) -> Later:
        """Compact database files."""
        files = self.databases.files
        if words and words[0].startswith("_"):
            raise CommandError("cannot compact built-in databases")
        if words and words[0] not in files:
            raise CommandError("no database by that name")
        later = Later()
        left = list(words or files)
        problems = list[str]()

        def one_done(problem: str) -> None:
            left.pop()
            problems.extend(filter(None, [problem]))
            if not left:
                later.finish("\n".join(problems))

        for name in tuple(left):
            self.databases.compact(name, one_done)
        if not left:
            later.finish()
        return later

    def storage_status(self, words: list[str]) -> str:
        """Report whether a database's file can be written."""
        offer = self.databases.offers.get(words[0])
        if offer is None and words[0] not in self.databases.databases():
            raise CommandError("Failed to find the database.")
        problem = "" if offer is None or offer.file is None else offer.file.log.problem
        return f"status: {problem or 'ok'}\n"

    def disable_conditions(self, words: list[str]) -> str:
        """Support only the `monitor` method of RFC 7047, so that clients can be tested as against an old server."""
        self.databases.server.conditional = False
        self.databases.endpoints.reconnect()
        return ""

    def memory_usage(self, words: list[str]) -> str:
        """Counts of the objects that use memory; most zero counts are left out."""
        server = self.databases.server
        sessions = server.sessions.values()
        tables = [data for database in self.databases.databases().values() for data in database.tables.values()]
        atoms, weak_references = (sum(counts) for counts in zip((0, 0), *map(_atoms, tables), strict=True))
        histories = [served.history for served in server.databases.values() if served.history.kept]
        counts = {
            "atoms": atoms,
            "cells": sum(len(data.rows) * (len(data.schema.columns) + HIDDEN_COLUMNS) for data in tables),
            "json-caches": sum(len(view.updates) for view in server.views.values()),
            "monitors": len(server.views),
            "n-weak-refs": weak_references,
            "sessions": len(sessions),
            "triggers": sum(len(session.parked) for session in sessions),
            "txn-history": sum(len(history.commits) for history in histories),
        }
        parts = (f"{name}:{count}" for name, count in counts.items() if count or name in ("monitors", "n-weak-refs"))
        return " ".join(parts) + "\n"

    # Commands that log changes of tables

    def log_table(self, words: list[str]) -> str:
        """Log the changes of a table, or stop logging them."""
        name, colon, table = words[0].partition(":")
        if not colon:
            raise CommandError("invalid DB:TABLE argument")
        database = self.databases.databases().get(name)
        if database is None or table not in database.tables:
            raise CommandError("no such database" if database is None else "no such table")
        if words[1] not in ("on", "off"):
            raise CommandError("invalid command argument")
        (self.logged.add if words[1] == "on" else self.logged.discard)((name, table))
        self.databases.server.on_commit = self._log_changes if self.logged else None
        return ""

    def _log_changes(self, name: str, committed: Committed) -> None:
        for change in committed.changes:
            table = change.table.__table__
            if (name, table) in self.logged:
                if change.old is None:
                    word = "insert"
                elif change.new is None:
                    word = "delete"
                else:
                    word = "modify"
                log.info("%s: %s %s %s: %r", name, table, word, change.uuid, change.new or change.old)

    def list_logged(self, words: list[str]) -> str:
        """List every table, and whether its changes are logged."""
        lines = [f"{'database':<16}{'table':<28}logging", f"{'--------':<16}{'-----':<28}-------"]
        for name, database in sorted(self.databases.databases().items()):
            lines.append(f"{name:<16} ")
            lines += [
                f"{'':<16}{table:<28}{'ON' if (name, table) in self.logged else 'OFF'}"
                for table in sorted(database.tables)
            ]
        return "\n".join(lines) + "\n"


def register(commands: Commands, server_commands: ServerCommands) -> None:
    """Register the commands. With a configuration file, the commands that it replaces are left out."""
    offer = commands.register
    if not server_commands.file:
        _register_changes(commands, server_commands)
    offer("ovsdb-server/list-remotes", server_commands.list_remotes)
    offer(REMOTE_ERRORS, server_commands.remote_errors)
    offer("ovsdb-server/list-dbs", server_commands.list_dbs)
    offer("ovsdb-server/reload", server_commands.reload_file)
    offer("ovsdb-server/compact", server_commands.compact, usage="", max_args=1)
    offer("ovsdb-server/reconnect", server_commands.reconnect)
    offer(SOURCE_RESET, server_commands.reset_cluster_state)
    offer("ovsdb-server/sync-status", server_commands.sync_status)
    offer("ovsdb-server/get-db-storage-status", server_commands.storage_status, usage="DB", min_args=1, max_args=1)
    offer("ovsdb-server/disable-monitor-cond", server_commands.disable_conditions)
    offer("ovsdb-server/tlog-set", server_commands.log_table, usage="DB:TABLE on|off", min_args=2, max_args=2)
    offer("ovsdb-server/tlog-list", server_commands.list_logged)
    offer("ovsdb-server/perf-counters-show", lambda words: UNSUPPORTED_COUNTERS)
    offer("memory/show", server_commands.memory_usage)


def _register_changes(commands: Commands, server_commands: ServerCommands) -> None:
    offer = commands.register
    offer("ovsdb-server/add-remote", server_commands.add_remote, usage="REMOTE", min_args=1, max_args=1)
    offer("ovsdb-server/remove-remote", server_commands.remove_remote, usage="REMOTE", min_args=1, max_args=1)
    offer("ovsdb-server/add-db", server_commands.add_db, usage="DB", min_args=1, max_args=1)
    offer("ovsdb-server/remove-db", server_commands.remove_db, usage="DB", min_args=1, max_args=1)
    offer("ovsdb-server/set-active-ovsdb-server", server_commands.set_active, min_args=1, max_args=1)
    offer("ovsdb-server/get-active-ovsdb-server", server_commands.get_active)
    offer("ovsdb-server/connect-active-ovsdb-server", server_commands.connect_active)
    offer("ovsdb-server/disconnect-active-ovsdb-server", server_commands.disconnect_active)
    offer(
        "ovsdb-server/set-active-ovsdb-server-probe-interval", server_commands.set_active_probe, min_args=1, max_args=1
    )
    offer("ovsdb-server/set-relay-source-probe-interval", server_commands.set_relay_probe, min_args=1, max_args=1)
    offer("ovsdb-server/set-sync-exclude-tables", server_commands.set_excluded, min_args=1, max_args=1)
    offer("ovsdb-server/get-sync-exclude-tables", server_commands.get_excluded)


def _atoms(data: TableData) -> tuple[int, int]:
    """Count the atoms and the weak references in a table's rows.

    Weak references are counted only in non-scalar columns.
    """
    several = [column for column in data.schema.columns.values() if not column.type.is_scalar]
    atoms = len(data.rows) * (len(data.schema.columns) - len(several) + HIDDEN_COLUMNS)
    weak_references = 0
    for column in several:
        get = attrgetter(ATTRIBUTE.get(column.name, column.name))
        count = sum(_size(get(row)) for row in data.rows.values())
        atoms += count
        weak_references += (
            count if any(base is not None and base.weak for base in (column.type.key, column.type.value)) else 0
        )
    return atoms, weak_references


def _size(value: Any) -> int:
    if isinstance(value, tuple | dict):
        return len(value)
    return 0 if value is None else 1


def _sync_status(offer: Offer) -> str:
    config = offer.config
    if config.model != ACTIVE_BACKUP:
        return ""
    if not config.backup:
        return f"database: {offer.name}\nstate: active\n"
    state = "replicating" if offer.connected else "connecting"
    excluded = ",".join(f"{offer.name}:{table}" for table in sorted(config.exclude))
    return f"database: {offer.name}\nstate: backup\n{state}: {config.source}\n" + (
        f"exclude: {excluded}\n" if excluded else ""
    )


def _milliseconds(word: str) -> int:
    if not word.isascii() or not word.isdigit():
        raise CommandError("Invalid probe interval, integer value expected")
    return int(word)


def _lines(words: Iterable[str]) -> str:
    return "".join(f"{word}\n" for word in sorted(words))
