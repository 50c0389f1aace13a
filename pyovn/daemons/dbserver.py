"""The core of ovsdb-server and ovn-central: serves databases from files or from other servers, manages the remotes, and
compacts the files automatically.
"""

from __future__ import annotations

import logging
import shlex
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from dataclasses import replace as with_fields
from itertools import count
from types import MappingProxyType

from pyovn.core.machine import NEVER
from pyovn.core.management import SOURCE_RESET
from pyovn.core.transport import Transport
from pyovn.daemons.endpoints import Endpoints
from pyovn.daemons.link import Link, remotes_of
from pyovn.ovsdb.bulk import LARGE
from pyovn.ovsdb.data.schema import DatabaseSchema, canonical
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.errors import ClusteredFileError, OvsdbError
from pyovn.ovsdb.row import schema_of, tables_of
from pyovn.ovsdb.serving.configuration import CLUSTERED, RELAY, Configuration, DatabaseConfig
from pyovn.ovsdb.serving.remotes import PLAIN, RemoteOptions, RemoteSpecError, check_spec, first_text
from pyovn.ovsdb.serving.server import Server
from pyovn.ovsdb.serving.source import Backup, Relay, Source
from pyovn.ovsdb.storage.database_file import DatabaseFile, create_file, open_file, write_new
from pyovn.ovsdb.storage.group_commit import GroupCommit, InBackground, Stage
from pyovn.ovsdb.storage.sync_rules import never, sync_rule
from pyovn.ovsdb.storage.world import World
from pyovn.schemas import server as server_schema

log = logging.getLogger("ovsdb_server")

COMPACT_INTERVAL_S = 600.0
COMPACT_SIZE = 10 * 1024 * 1024
"""A file is compacted when it is larger than this and twice as large as after the last compaction."""
SOURCE_READ_SIZE = 64 * 1024
"""Bounds the commits that a relay takes in one iteration. Each may concern all its clients."""


@dataclass(slots=True)
class Offer:
    """A served database.

    It has a file, a source server from which it is replicated, or both. `key` identifies it in the configuration: the
    file's path, or a relay's database name.
    """

    key: str
    name: str
    config: DatabaseConfig
    file: DatabaseFile | None = None
    source: Source | None = None
    link: Link | None = None
    """The task that runs the connection to the source server."""

    @property
    def connected(self) -> bool:
        """Whether the database is synchronized with its source server."""
        return self.source is not None and self.source.replica.connected

    def leave_source(self) -> None:
        """Stop replicating from the source server."""
        if self.source is not None and self.link is not None:
            self.source.close()
            self.link.close()
        self.source = self.link = None


class DatabaseServer:
    """A task that serves the configured databases and compacts their files."""

    def __init__(
        self,
        network: Transport,
        world: World,
        *,
        remembers: bool = False,
        trim: Callable[[], None] = lambda: None,
        env: Mapping[str, str] = MappingProxyType({}),
        in_background: InBackground | None = None,
    ) -> None:
        """With `remembers`, the server keeps recent transactions for clients that reconnect (--keep-history).

        `trim` returns free memory to the system, and is called after bulk work. `in_background` runs the syncs.
        """
        self._env = env
        self._in_background = in_background
        self.world = world
        self._trim = trim
        own = Database(schema_of(server_schema), tables_of(server_schema), self.world.new_uuid)
        self.server = Server(own, self.world.new_uuid, remembers=remembers)
        self.server.convert = self._convert
        self.endpoints = Endpoints(network, self.server, self.databases)
        self.offers: dict[str, Offer] = {}
        self._network = network
        self._tls = network.tls.settings
        self._has_named_identity = bool(_texts(self._tls))
        self._compactions: list[tuple[Iterator[None], Callable[[str], None]]] = []
        self._next_compaction = network.loop.now() + COMPACT_INTERVAL_S
        # Add `endpoints` before its `service`, so that remotes are updated before replies are sent. A client that adds
        # a remote can then use it as soon as it gets the reply.
        network.loop.add(self)
        network.loop.add(self.endpoints)
        network.loop.add(self.endpoints.service)

    def databases(self) -> dict[str, Database]:
        """The served databases by name."""
        return {name: served.database for name, served in self.server.databases.items()}

    @property
    def files(self) -> dict[str, DatabaseFile]:
        """The open database files, by database name."""
        return {name: offer.file for name, offer in self.offers.items() if offer.file is not None}

    @property
    def configuration(self) -> Configuration:
        return Configuration({offer.key: offer.config for offer in self.offers.values()}, dict(self.endpoints.remotes))

    def configure(self, wanted: Configuration) -> list[str]:
        """Apply a configuration; returns errors."""
        problems = []
        for offer in tuple(self.offers.values()):
            config = wanted.databases.get(offer.key)
            if config is None or (config.model == RELAY) != (offer.config.model == RELAY):
                self.remove(offer.name)
        offered = {offer.key: offer for offer in self.offers.values()}
        for key, config in wanted.databases.items():
            try:
                self._follow(offered[key], config) if key in offered else self.add(key, config)
            except OvsdbError as error:
                problems.append(f"failed to open database '{key}': {error}")
        if problems:
            problems.append("failed to configure databases")
        self.endpoints.remotes = dict(wanted.remotes)
        problems += self.check_remotes()
        self._read_identity()
        self.endpoints.update()
        return problems

    def check_remotes(self) -> list[str]:
        """Check the remotes and TLS files that are read from database columns (`db:...`); returns the errors."""
        problems = []
        for spec in (*self.endpoints.remotes, *_texts(self._tls)):
            try:
                check_spec(spec, self.databases(), self.server.awaited)
            except RemoteSpecError as error:
                problems.append(str(error))
        return problems

    def add(self, key: str, config: DatabaseConfig) -> str:
        """Serve a database; returns its name. `OvsdbError` if it cannot be opened."""
        if config.model == RELAY:
            if key in self.offers or key in self.server.databases:
                raise OvsdbError("ovsdb error", f"{key}: duplicate database name")
            self.offers[key] = offer = Offer(key, key, DatabaseConfig())
        else:
            offer = self._add_file(key, config)
        self._follow(offer, config)
        return offer.name

    def add_file(self, path: str) -> str:
        """Serve the database in a file; returns its name. `OvsdbError` if it cannot be opened."""
        return self.add(path, DatabaseConfig())

    def _add_file(self, path: str, config: DatabaseConfig) -> Offer:
        if any(file.path == self.world.storage.real_path(path) for file in self.files.values()):
            raise OvsdbError("ovsdb error", f"{path}: already open")
        try:
            file = open_file(self.world, path)
        except ClusteredFileError:
            raise OvsdbError(
                "ovsdb error",
                f"{path} is a clustered database file, which only upstream's ovsdb-server can serve; to give up "
                f"the cluster instead, run `ovsdb-tool cluster-to-standalone NEW_FILE {shlex.quote(path)}`",
            ) from None
        name = file.database.schema.name
        problem = ""
        if name in self.offers or name in self.server.databases:
            problem = f"{name}: duplicate database name"
        elif config.model == CLUSTERED:
            problem = f"{path}: database is standalone and not clustered"
        if problem:
            file.close()
            raise OvsdbError("ovsdb error", problem)
        if file.warning:
            log.warning("%s", file.warning)
        self.offers[name] = offer = Offer(path, name, DatabaseConfig(), file)
        self.server.add_database(file.database, group=self._group_of(file))
        self.server.had_bulk |= file.log.end > LARGE
        return offer

    def _group_of(self, file: DatabaseFile) -> GroupCommit:
        file.group.in_background = self._in_background
        return file.group

    def add_file_of(self, path: str, schema: DatabaseSchema) -> Database:
        """Serve the database in a file, which is created if it is missing, and converted if its schema is older."""
        if not exists(self.world, path):
            create_file(self.world, path, schema)
        name = self.add_file(path)
        stored = self.databases()[name].schema
        if name != schema.name or _numbers(stored.version) > _numbers(schema.version):
            self.remove(name)
            wanted = f"{schema.name} {schema.version}"
            raise OvsdbError(
                "ovsdb error", f"{path}: {name} {stored.version} is not {wanted} nor an older version of it"
            )
        if canonical(stored) != canonical(schema):
            backup = self._back_up(path, stored.version)
            message = "%s: converting from schema version %s to %s; %s keeps the old file"
            log.info(message, path, stored.version, schema.version, backup)
            self._convert(self.databases()[name], schema.to_json())
        return self.databases()[name]

    def _back_up(self, path: str, version: str) -> str:
        """Copy a file before its conversion, and return the copy's path. An older release cannot convert it back."""
        names = (f"{path}.backup{version}-{number}" for number in count(1))
        backup = next(name for name in names if not exists(self.world, name))
        write_new(self.world.storage, backup, self.world.storage.read(path))
        return backup

    def remove(self, name: str) -> None:
        """Stop serving a database and close its file."""
        offer = self.offers.pop(name)
        offer.leave_source()
        self.server.remove_database(name)
        if offer.file is not None:
            offer.file.close()
        self.endpoints.update()

    def add_remote(self, spec: str, options: RemoteOptions = PLAIN) -> None:
        """Add a remote, or those in `db:DB,TABLE,COLUMN`; `RemoteSpecError` if it is invalid."""
        if spec.startswith("pfd:") and spec not in self.endpoints.inherited:
            raise RemoteSpecError("only the command line can name an inherited socket")
        check_spec(spec, self.databases(), self.server.awaited)
        self.endpoints.remotes[spec] = options
        self.endpoints.update()

    def remove_remote(self, spec: str) -> bool:
        """Remove a remote; False if it was not in use."""
        if self.endpoints.remotes.pop(spec, None) is None:
            return False
        self.endpoints.update()
        return True

    def close(self) -> None:
        self.endpoints.close()
        for offer in self.offers.values():
            offer.leave_source()
            if offer.file is not None:
                offer.file.close()

    # Replication from other servers

    def _follow(self, offer: Offer, config: DatabaseConfig) -> None:
        """Start, stop or reconfigure a database's replication from another server, to match `config`."""
        old, offer.config = offer.config, config
        if offer.file is not None:
            # A backup acknowledges nothing, and gets its rows again from its source.
            offer.file.must_sync = never if config.backup else sync_rule(offer.name, self._env)
        if with_fields(old, source_options=config.source_options) != config:
            offer.leave_source()
            offer.source = self._new_source(offer.name, config)
            if offer.source is not None:
                offer.source.replica.reset_command = SOURCE_RESET
                offer.link = Link(self._network, offer.source)
                offer.link.read_size = SOURCE_READ_SIZE
                self._network.loop.add(offer.link)
        if offer.source is not None:
            offer.source.set_options(config.source_options)
        if config.backup != old.backup:
            self.endpoints.reconnect()

    def _new_source(self, name: str, config: DatabaseConfig) -> Source | None:
        world = self.world
        remotes = remotes_of(config.source, self.server.server_id)
        if config.model == RELAY:
            return Relay(
                self.server, name, remotes, lambda schema: Database(schema, world.classes(schema), world.new_uuid)
            )
        return Backup(self.server, name, remotes, config.exclude) if config.backup else None

    # TLS settings from database rows

    def _read_identity(self) -> None:
        """Apply the TLS settings that are read from database columns (`--private-key=db:DB,TABLE,COLUMN`)."""
        files = {}
        for name in self._tls.__dataclass_fields__:
            spec = getattr(self._tls, name)
            if spec.startswith("db:"):
                try:
                    files[name] = first_text(spec, self.databases())
                except RemoteSpecError:
                    files[name] = ""
        if files:
            self._network.tls.settings = with_fields(self._tls, **files)

    # Compaction and conversion

    def compact(self, name: str, done: Callable[[str], None]) -> None:
        """Start to compact a database's file, one step per loop iteration.

        `done` is called with the error, or "" on success.
        """
        self._compactions.append((self.files[name].compaction("compacting database online"), done))

    def _convert(self, database: Database, schema: object) -> None:
        """Convert a database to another schema while it is served (ovsdb-server(7), Schema Conversion)."""
        wanted = schema_from_json(schema)
        name = database.schema.name
        if wanted.name != name:
            raise OvsdbError("invalid parameters", f"the new schema is for {wanted.name}, but the database is {name}")
        while self._compactions:
            for file in self.files.values():
                file.group.finish()
            self._compact_some()
        file = self.files[name]
        try:
            file.convert(wanted)
        finally:
            # Switch to the converted database even after an error. The new file may be in place although syncing it
            # failed, and commits to the old database would then be lost.
            if file.database is not database:
                self.server.replace_database(file.database, self._group_of(file))
                self.endpoints.update()

    def _compact_some(self) -> bool:
        """Run one step of the oldest pending compaction; returns whether that compaction has ended."""
        if not self._may_compact():
            return False
        steps, done = self._compactions[0]
        problem = ""
        try:
            next(steps)
            return False
        except StopIteration:
            pass
        except OvsdbError as error:
            problem = str(error)
        del self._compactions[0]
        done(problem)
        return True

    def _may_compact(self) -> bool:
        return bool(self._compactions) and all(file.group.stage is Stage.IDLE for file in self.files.values())

    def _compact_large(self) -> None:
        for name, file in self.files.items():
            if file.log.end > COMPACT_SIZE and file.log.end > 2 * file.compacted_size:
                self.compact(name, _warn)

    # The `Task` interface

    def turn(self, now: float) -> bool:
        # This is the first task, so the others read no rows that are not on disk.
        self.server.sync_commits()
        for offer in self.offers.values():
            if isinstance(offer.source, Backup) and offer.source.replica.has_reached_itself:
                # The active server's address has moved here, so there is no other server that accepts writes.
                log.error("%s: Self replicating is not allowed", offer.name)
                self._follow(offer, with_fields(offer.config, backup=False))
        if self._has_named_identity:
            self._read_identity()
        if self.server.had_bulk:
            self.server.had_bulk = False
            self._trim()
        has_ended = self._compact_some()
        if now >= self._next_compaction:
            self._next_compaction = now + COMPACT_INTERVAL_S
            self._compact_large()
        # Ask for another iteration when a compaction ends, because `ovsdb-server/compact` may be waiting to send its
        # reply.
        return has_ended

    def due(self) -> float:
        if self._may_compact():
            return self._network.loop.now()
        return self._next_compaction if self.files else NEVER


def exists(world: World, path: str) -> bool:
    try:
        world.storage.open(path).close()
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return True


def _texts(settings: object) -> list[str]:
    """The TLS settings that refer to a database column (`db:...`) instead of a file."""
    return [
        text
        for name in getattr(settings, "__dataclass_fields__", ())
        if (text := getattr(settings, name)).startswith("db:")
    ]


def _numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".") if part.isdecimal()]


def _warn(problem: str) -> None:
    if problem:
        log.warning("%s", problem)
