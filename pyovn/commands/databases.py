"""Opens the northbound and southbound databases, in the same way for every command.

- A source is a list of servers, a file, a directory or an archive. It comes from `--nb`, `--sb` or `--sample`, from
  `OVN_NB_DB` or `OVN_SB_DB`, or is this machine's server.
- A database that the user has named must be readable. Only the default southbound database may be absent.
- A northbound file goes only with a southbound database that is named in the same way, because this machine's may be
  unrelated to it.
- A silent server counts as lost after `MAX_SILENCE_S`, unless `--timeout` is given.
- The TLS options, `--no-leader-only` and `--db` also come from `OVN_NBCTL_OPTIONS`, so that a command works wherever
  `ovn-nbctl` does.

`pyovn why` often needs only a few of these methods, and has to start quickly. So each imports its own modules.
"""

from __future__ import annotations

from pyovn.cli.client import CommandError, Target, Unreachable
from pyovn.cli.options import TLS, Option
from pyovn.cli.served_database import ServedDatabase
from pyovn.core.listing import some_of
from pyovn.core.paths import default_nb_db, default_sb_db, is_file
from pyovn.core.printable import printable
from pyovn.core.role import reach_packages

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
    from types import ModuleType

    from pyovn.cli.client import Client, Writer
    from pyovn.commands.invocation import Invocation
    from pyovn.diagnostics.engine.explain.result import Answer
    from pyovn.diagnostics.model.database.fetch import Fetch
    from pyovn.diagnostics.model.network.outside_model import Outside
    from pyovn.diagnostics.model.network.provenance import Copy, Provenance
    from pyovn.diagnostics.model.network.view import ReadNetwork
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork, Zones
    from pyovn.diagnostics.tools.doctor.node import Access, Node
    from pyovn.diagnostics.tools.doctor.system import System
    from pyovn.diagnostics.tools.policy.preview import Preview
    from pyovn.ovsdb.change import Change
    from pyovn.ovsdb.client.local import Local
    from pyovn.ovsdb.engine.database import Database
    from pyovn.ovsdb.row import Table
    from pyovn.ovsdb.storage.log import Contents


NORTHBOUND = "OVN_Northbound"
SOUTHBOUND = "OVN_Southbound"
_DATABASES = {"nb": NORTHBOUND, "sb": SOUTHBOUND}

PAUSES_FOR_NORTHD_S = (0.1, 0.3, 0.6, 1.0)
"""The pauses before each new comparison of two servers that differ."""
MAX_SILENCE_S = 30
"""Without --timeout, a database server counts as lost if it sends nothing for this time while a reply is due."""


def declare_options(
    *,
    nb: str = "the northbound database (default: $OVN_NB_DB, or this machine's); "
    "a directory or an archive has both databases",
    sb: str = "the southbound database (default: $OVN_SB_DB, or this machine's)",
    timeout: str = f"give up after this time (default: when a server is silent for {MAX_SILENCE_S} s)",
    tls: str = "the TLS files (default: those in $OVN_NBCTL_OPTIONS)",
) -> tuple[Option, ...]:
    """The options of a command that reads the databases. Only their help differs between commands."""
    return (
        Option("nb", "required", metavar="REMOTE|FILE", help=nb),
        Option("sb", "required", metavar="REMOTE|FILE", help=sb),
        Option("sample", "required", metavar="NAME", help="a sample cloud: openstack, broken-openstack or kubernetes"),
        Option("db", "required", metavar="REMOTE|FILE"),  # ovn-nbctl's name for --nb
        Option("no-leader-only", help="accept any cluster member, not just the leader"),
        Option("timeout", "required", "t", timeout, "SECS"),
        *(
            Option(each.name, "required", each.short, tls if each.short else "as for ovn-nbctl", each.metavar)
            for each in TLS
        ),
    )


def declare_node_options(nb: str, timeout_s: int) -> tuple[Option, ...]:
    """The same for a command that uses `Databases.node`."""
    return declare_options(
        nb=nb,
        sb="the southbound database (default: that of ovn-controller, or this machine's)",
        timeout=f"wait this long for each daemon (default: {timeout_s})",
        tls="the TLS files (default: those in $OVN_NBCTL_OPTIONS, or those of ovn-controller)",
    )


OPTIONS = declare_options()
SOURCE_OPTIONS = ("nb", "sb", "sample", "db")
_TLS = {option.name for option in TLS}


def options_of_nbctl(env: Mapping[str, str]) -> dict[str, str]:
    """The options in `OVN_NBCTL_OPTIONS` that say how to reach a server. The variable may have others."""
    long = {f"--{name}": name for name in (*_TLS, "db")}
    short = {f"-{option.short}": option.name for option in TLS if option.short}
    found = {}
    words = iter(env.get("OVN_NBCTL_OPTIONS", "").split())
    for word in words:
        option, has_value, value = word.partition("=")
        if word == "--no-leader-only":
            found["no-leader-only"] = ""
        elif option in long:
            found[long[option]] = value if has_value else next(words, "")
        elif word[:2] in short:
            found[short[word[:2]]] = word[2:] or next(words, "")
    return found


def _schema(database: str) -> ModuleType:
    reach_packages()
    from pyovn.schemas import nb, sb

    return nb if database == NORTHBOUND else sb


class _ZoneNameWriter:
    """A `Writer` that restores the names which were made unique to join several zones."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer

    def write(self, text: str, /) -> None:
        from pyovn.diagnostics.model.zones.join import unmarked

        self._writer.write(unmarked(text))


class Databases:
    """The databases of one run of a command.

    If there turn out to be no hosts, it adds the option `no-hosts` to the call.
    """

    def __init__(self, call: Invocation) -> None:
        self._call = call
        self._host = call.host
        self._options = call.options
        self._of_nbctl = options_of_nbctl(call.env)
        self.tls = {name: value for name, value in (self._of_nbctl | call.options).items() if name in _TLS}
        """The TLS options by name."""

        sources = self._sources_in_options()
        self._given = dict(sources)
        """The source of each database that an option names."""
        self._variables = {
            NORTHBOUND: self._of_nbctl.get("db") or call.env.get("OVN_NB_DB", ""),
            SOUTHBOUND: call.env.get("OVN_SB_DB", ""),
        }
        sources = sources or [(database, source) for database, source in self._variables.items() if source]
        is_repeated = len(sources) > len(dict(sources))
        is_bundle = is_repeated or any(is_file(source) and self._host.is_bundle(source) for _, source in sources)
        self.bundle = sources if is_bundle else []
        """Each database with its source, if there is more than one pair, a directory or an archive."""
        if not self.bundle and not self.has_southbound:
            call.options["no-hosts"] = ""

        self.localized: Callable[[Answer], Answer] = lambda answer: answer
        """Adds the availability zones to an answer about the result of `network`."""
        self.northbound_source: Source | None = None
        """The northbound database that `choose_only_zone` has chosen."""
        self.has_unread_files = False
        """Whether `zones` has skipped a damaged file in a directory or an archive."""
        self._clients: list[Client] = []
        self._files: dict[str, tuple[Local, Copy]] = {}
        self._copy: Preview | None = None
        self._outside: Outside | None = None

    def _sources_in_options(self) -> list[tuple[str, str]]:
        names = _DATABASES if "nb" in self._options else {**_DATABASES, "db": NORTHBOUND}
        sources = [(names[name], value) for name, value in dict.fromkeys(self._call.given) if name in names and value]
        if "sample" not in self._options:
            return sources
        if "nb" in self._options or "sb" in self._options:
            raise CommandError("--sample has both databases, so it goes with neither --nb nor --sb")
        return [(NORTHBOUND, self._host.sample(self._options["sample"]))]

    # The sources

    def given(self, database: str) -> str:
        """The source that an option names; empty if there is none."""
        return self._given.get(database, "")

    def is_named(self, database: str) -> bool:
        """Whether an option or a variable names the database."""
        return bool(self.given(database) or self._variables[database])

    def remote(self, database: str) -> str:
        """The source of a database: from its option, its variable, or the default."""
        default = default_nb_db if database == NORTHBOUND else default_sb_db
        return self.given(database) or self._variables[database] or default(self._call.env)

    def is_file(self, database: str) -> bool:
        return is_file(self.remote(database))

    @property
    def has_southbound(self) -> bool:
        """False for a northbound file alone. Its logical flows are then compiled here."""
        if not self.is_file(NORTHBOUND) or self.given(SOUTHBOUND):
            return True
        return not self.given(NORTHBOUND) and self.is_named(SOUTHBOUND)

    @property
    def sources(self) -> list[str]:
        """All sources that are read."""
        if self.bundle:
            return [source for _, source in self.bundle]
        return [self.remote(database) for database in self._pair]

    @property
    def _pair(self) -> tuple[str, ...]:
        return (NORTHBOUND, SOUTHBOUND) if self.has_southbound else (NORTHBOUND,)

    def use_southbound(self, remote: str, tls_files: Mapping[str, str]) -> None:
        """Go on as if an option named this server. The user's TLS options take precedence over these files."""
        self._given[SOUTHBOUND] = remote
        self.tls = {**tls_files, **self.tls}

    # Connections

    def target(self, database: str, remote: str = "", *, retry: bool = False) -> Target:
        timeout_s = self._call.seconds("timeout")
        ends_command = "timeout" in self._options and not self._call.syntax.keeps_running
        return Target(
            remote or self.remote(database),
            database,
            leader_only="no-leader-only" not in self._options and "no-leader-only" not in self._of_nbctl,
            must_be_current=True,
            retry=retry,
            timeout_s=timeout_s if ends_command else 0,
            silence_s=0 if ends_command else timeout_s or MAX_SILENCE_S,
            tls=self.tls,
        )

    def open(self, database: str, remote: str = "", *, retry: bool = False) -> ServedDatabase:
        """Connect to a database. The connection stays open until `close` is called."""
        client = self._host.connect(self.target(database, remote, retry=retry))
        self._clients.append(client)
        return ServedDatabase(client, database, self._host.now)

    def client(self, database: str) -> Client:
        """A client of a database of one zone, even if that is a file."""
        if self.northbound_source is None or not self.is_file(database):
            return self.open(database).client
        from pyovn.cli.copies import ReadOnlyClient

        return ReadOnlyClient(self.file(database).database, self.remote(database))

    def southbound_beside(self, northbound: Client) -> Client | None:
        """A client of the southbound database, for a command that can do without the default one."""
        if not self.has_southbound:
            return None
        if not self.is_named(SOUTHBOUND):
            try:
                return self.client(SOUTHBOUND)
            except Unreachable:
                return None
        from pyovn.cli.served_database import fetch_through
        from pyovn.diagnostics.model.network.releases import require_one_network

        southbound = self.client(SOUTHBOUND)
        require_one_network(fetch_through(northbound, NORTHBOUND), fetch_through(southbound, SOUTHBOUND))
        return southbound

    def close(self) -> None:
        while self._clients:
            self._clients.pop().close()

    # Rows

    def store(self, database: str, tables: Collection[type[Table]] = ()) -> Local:
        """A copy of a database of one zone. If `tables` are given, it may lack the others."""
        schema = _schema(database)
        from pyovn.cli.copies import selected, whole_tables
        from pyovn.diagnostics.model.database.scratch import unchecked
        from pyovn.ovsdb.client.local import Local

        if self.is_file(database):
            # A file builds its logical flows when they are read, so leave them out if they are not wanted.
            return Local(self.file(database).database) if tables else self.file(database)
        client = self.open(database).client
        names = {table.__table__ for table in tables}
        selections = [each for each in whole_tables(client, schema) if each[0] in names or not names]
        return unchecked(schema, selected(client, schema, selections))

    def northbound_readers(self) -> Iterator[Fetch]:
        """A reader of the northbound database of each zone."""
        from pyovn.diagnostics.model.database.fetch import fetch_in

        if not self.bundle:
            yield self._northbound()
            return
        for zone in self.zones().catalog.zones:
            store, _ = zone.northbound.load()
            yield fetch_in(store)

    def records(self, file: str) -> tuple[Database, Contents]:
        """The northbound database in a file, or in the one that `choose_only_zone` has chosen, and its records."""
        source = self.northbound_source
        return source.records() if source and source.name == file else self._host.records(NORTHBOUND, file)

    # This machine

    def node(self, system: System, *, prefix: str = "", prepare: Callable[[Node], None] | None = None) -> Node:
        """This machine, as `pyovn doctor` sees it. It prefers its own servers and accepts any cluster member, and the
        time-out is that of `system`. A server that fails raises `CannotCheck` when it is asked.
        """
        from pyovn.diagnostics.tools.doctor.node import local_node

        self.choose_only_zone("this command")
        options = {name: self.given(database) for name, database in _DATABASES.items()}
        options |= {name: value for name, value in self._options.items() if name in _TLS}
        env = {**self._call.env, "OVN_NB_DB": self._variables[NORTHBOUND]} if "db" in self._of_nbctl else self._call.env
        return local_node(system, env, {**options, "prefix": prefix}, self._access(), prepare)

    def node_for_question(self, system: System) -> Node:
        """This machine, with the databases that `network` reads."""
        from pyovn.diagnostics.tools.doctor.node import Node

        env = {**self._call.env, "OVN_NB_DB": self.remote(NORTHBOUND)}
        return Node(system, env, {**self.tls, "sb": self.remote(SOUTHBOUND)}, self._access())

    def require_files(self) -> None:
        """Raise an error if `node` could not read a file, directory or archive."""
        self.choose_only_zone("this command")
        self._access()

    def _access(self) -> Access:
        from pyovn.diagnostics.tools.doctor.node import Access

        files = [database for database in _DATABASES.values() if self.is_file(database)]
        return Access(self.tls, {(self.remote(database), database): self._file_reader(database) for database in files})

    # The network model

    def network(self, ends: Sequence[str] = (), ask: Callable[[ZoneNetwork], object] = id) -> ReadNetwork:
        """The network model, read from the northbound and southbound databases or their files. With the two ends of a
        question and a function that asks it, only the availability zones that it needs are loaded.
        """
        if self.bundle:
            network = self._network_of_zones(ends, ask)
            if "outside" in self._options and self._name_ports_of_outside(network.northbound.fetch):
                network = self._network_of_zones(ends, ask)
            return self.checked(network)
        return self.checked(self._network_of_one_zone())

    def _network_of_one_zone(self) -> ReadNetwork:
        from pyovn.diagnostics.model.database.fetch import typed

        if not self.has_southbound:
            return self._new_network(*self.copy().fetches)

        # Connect first, so that a wrong address is reported before a large file is loaded.
        servers = {}
        for database in (NORTHBOUND, SOUTHBOUND):
            if not self.is_file(database):
                servers[database] = typed(self.open(database).fetch)
        northbound = servers.get(NORTHBOUND) or self._file_reader(NORTHBOUND)
        southbound = servers.get(SOUTHBOUND) or self._file_reader(SOUTHBOUND)
        return self._new_network(northbound, southbound)

    def _new_network(self, northbound: Fetch, southbound: Fetch) -> ReadNetwork:
        from pyovn.diagnostics.model.network.view import ReadNetwork

        return ReadNetwork(northbound, southbound, outside=self.outside(), provenance=self.provenance())

    def settled[Result](self, network: ReadNetwork, ask: Callable[[ReadNetwork], Result]) -> Result:
        """The result of `ask`, after ovn-northd has had a moment to catch up.

        Just after a change, the southbound database lags behind the northbound one. If the question has met such a
        difference, and one of them ends within the pauses, it is asked once more.
        """
        result = ask(network)
        if not network.differing or self.bundle or not self.provenance().is_live:
            return result
        from pyovn.diagnostics.engine.comparison.differences import differences

        def differences_in(state: ReadNetwork) -> set[tuple[str, object]]:
            return {
                (uuid, difference)
                for uuid in network.differing
                for difference in differences(state, state.datapath(uuid))
            }

        first_differences = differences_in(network)
        for pause_s in PAUSES_FOR_NORTHD_S:
            self._clients[-1].wait(pause_s)
            later = self._new_network(network.northbound.fetch, network.southbound.fetch)
            if first_differences - differences_in(later):
                return ask(later)
        return result

    def zones(self) -> Zones:
        """The zones in the files, directories, archives and servers of the command line."""
        reach_packages()
        from pyovn.cli.copies import selected, whole_tables
        from pyovn.diagnostics.model.database.scratch import unchecked
        from pyovn.diagnostics.model.zones.source import LoadedSource
        from pyovn.diagnostics.tools.across_zones.network import Zones

        sources: list[Source] = []
        for database, name in self.bundle or self._given.items():
            module = _schema(database)
            if is_file(name):
                sources += self._host.sources(module, name, self._note_unread_files)
            else:
                client = self.open(database, name).client
                store = unchecked(module, selected(client, module, whole_tables(client, module)))
                sources.append(LoadedSource(name, database, store, int(self._host.now() * 1000)))
        return Zones(sources, self._call.note, self._host.progress)

    def _note_unread_files(self, note: str) -> None:
        self.has_unread_files = True
        self._call.note(note)

    def only_zone(self, purpose: str) -> tuple[Source, tuple[Local, Copy] | None]:
        """The northbound and southbound databases of the only zone in the sources. `purpose` names who needs that."""
        catalog = self.zones().catalog
        if len(catalog.zones) > 1:
            names = some_of([zone.northbound.name for zone in catalog.zones], 3)
            raise CommandError(
                f"{purpose} needs the files of one zone; --nb=PATH#TEXT reads only the paths with TEXT. "
                f"There are {names}"
            )
        (zone,) = catalog.zones
        return zone.northbound, catalog.load_southbound(zone)

    def choose_only_zone(self, purpose: str) -> None:
        """If there is a `bundle`, go on as if the options named the databases of its only zone."""
        if not self.bundle:
            return
        northbound, southbound = self.only_zone(purpose)
        if (NORTHBOUND, self._options.get("history")) in self.bundle:
            self._options["history"] = northbound.name
        self.bundle = []
        self.northbound_source = northbound
        self._given = {NORTHBOUND: northbound.name}
        self._files[NORTHBOUND] = northbound.load()
        if southbound:
            self._given[SOUTHBOUND] = southbound[1].name
            self._files[SOUTHBOUND] = southbound
        else:
            self._options["no-hosts"] = ""

    def network_of_bundle(self) -> ZoneNetwork:
        """The network of all zones in `bundle`."""
        network = self._network_of_zones((), id)
        self.checked(network)
        return network

    def _network_of_zones(self, ends: Sequence[str], ask: Callable[[ZoneNetwork], object]) -> ZoneNetwork:
        on_hosts = "no-hosts" not in self._options
        network = self.zones().network_for(ends, ask, on_hosts=on_hosts, outside=self.outside())
        if not network.on_hosts:
            self._options["no-hosts"] = ""
        self._call.out = _ZoneNameWriter(self._call.out)
        self._call.err = _ZoneNameWriter(self._call.err)
        self.localized = network.localized
        return network

    def outside(self) -> Outside:
        """The user's entries for the model of the outside."""
        reach_packages()
        from pyovn.diagnostics.model.network.outside_model import DEFAULTS

        if "outside" in self._options and self._outside is None:
            from contextlib import suppress

            from pyovn.diagnostics.model.outside.file import parse_outside

            self._outside = parse_outside(self._options["outside"], self._host.read(self._options["outside"]))
            if not self.bundle:
                # A probe also works on a host that has only the southbound database.
                with suppress(Unreachable):
                    self._name_ports_of_outside(self._northbound())
        return self._outside or DEFAULTS

    def _northbound(self) -> Fetch:
        from pyovn.diagnostics.model.database.fetch import typed

        if self.is_file(NORTHBOUND):
            return self._file_reader(NORTHBOUND)
        return typed(self.open(NORTHBOUND).fetch)

    def _name_ports_of_outside(self, northbound: Fetch) -> bool:
        """Replace the shown names of ports in the user's entries by their own. Returns whether there were any."""
        from pyovn.diagnostics.model.outside.port_names import with_own_names

        written = self.outside()
        self._outside = with_own_names(written, northbound)
        return self._outside != written

    def examine(self, fetches: Sequence[Fetch]) -> str:
        """Note and return the databases' release if it is newer. Raises `Unclear` if they do not belong together."""
        from pyovn.diagnostics.model.database.versions import newer_release_in, note_on
        from pyovn.diagnostics.model.network.releases import require_one_network

        if len(fetches) > 1:
            require_one_network(*fetches)
        if release := newer_release_in(fetches):
            self._call.note(note_on(release))
        return release

    def checked(self, network: ReadNetwork) -> ReadNetwork:
        """Note a newer release, and warn about the user's entries that refer to nothing in a network. Raises `Unclear`
        if the databases do not belong together.
        """
        from pyovn.diagnostics.model.database.versions import note_on
        from pyovn.diagnostics.model.network.releases import require_one_network

        require_one_network(network.northbound.fetch, network.southbound.fetch)
        if network.newer_release:
            self._call.note(note_on(network.newer_release))
        if "outside" in self._options:
            from pyovn.diagnostics.model.outside.file import unused_entries

            for warning in unused_entries(network):
                self._call.err.write(
                    printable(f"{self._call.name}: warning: {self._options['outside']}: {warning}") + "\n"
                )
        return network

    def file(self, database: str) -> Local:
        """The rows of the northbound or southbound database, if it is a file."""
        rows, _ = self._open_file(database)
        return rows

    def _open_file(self, database: str) -> tuple[Local, Copy]:
        if database not in self._files:
            self._files[database] = self._host.open_file(_schema(database), self.remote(database))
        return self._files[database]

    def origin(self, database: str) -> Copy:
        from pyovn.diagnostics.model.network.provenance import Copy

        remote = self.remote(database)
        if not is_file(remote):
            return Copy(remote, is_live=True)
        _, origin = self._open_file(database)
        return origin

    def provenance(self) -> Provenance:
        from pyovn.diagnostics.model.network.provenance import Provenance

        return Provenance(self.origin(NORTHBOUND), self.origin(SOUTHBOUND) if self.has_southbound else None)

    def _file_reader(self, database: str) -> Fetch:
        reach_packages()
        from pyovn.diagnostics.model.database.fetch import fetch_in

        return fetch_in(self.file(database))

    def copy(self) -> Preview:
        """In-memory copies of both databases, whose flows this process compiles. They are made on first use."""
        reach_packages()
        from pyovn.diagnostics.model.database.scratch import scratch
        from pyovn.diagnostics.tools.policy.preview import Preview
        from pyovn.schemas import nb, sb

        if self._copy is None:
            northbound = scratch(nb, self._rows(nb))
            southbound_rows = self._rows(sb) if self.has_southbound else []
            southbound = scratch(sb, southbound_rows)
            self._copy = Preview(northbound, southbound, outside=self.outside())
        return self._copy

    def _rows(self, schema: ModuleType) -> list[Change]:
        """All rows of a database except logical flows."""
        from pyovn.cli.copies import without_flows
        from pyovn.diagnostics.model.database.scratch import rows_without_flows

        if self.is_file(schema.SCHEMA):
            return rows_without_flows(self.file(schema.SCHEMA))
        return without_flows(self.open(schema.SCHEMA).client, schema)
