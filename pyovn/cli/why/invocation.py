"""The shared part of `pyovn why` and `pyovn check`: options, databases, exit status, and one line for each error."""

from __future__ import annotations

from contextlib import suppress

from pyovn.cli.client import CommandError, ServerError, Target, TimedOut, Unreachable, advice_for
from pyovn.cli.ctl.grammar import MAX_TIMEOUT_S, TLS
from pyovn.cli.ctl.program import takes
from pyovn.cli.getopt import SHORT, getopt
from pyovn.cli.tls_variable import tls_words
from pyovn.cli.why.host_access import HostAccess
from pyovn.cli.why.servers import ServedDatabase
from pyovn.core.listing import some_of
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.core.role import reach_packages
from pyovn.diagnostics.model.network.errors import Unclear

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from types import ModuleType
    from typing import TypeVar

    from pyovn.cli.client import Client, Connect, Writer
    from pyovn.diagnostics.engine.explain.result import Answer
    from pyovn.diagnostics.model.database.fetch import Fetch
    from pyovn.diagnostics.model.network.outside_model import Outside
    from pyovn.diagnostics.model.network.provenance import Copy, Provenance
    from pyovn.diagnostics.model.network.view import ReadNetwork
    from pyovn.diagnostics.model.zones.source import Source
    from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork, Zones
    from pyovn.diagnostics.tools.policy.preview import Preview
    from pyovn.ovsdb.change import Change
    from pyovn.ovsdb.client.local import Local

    _Result = TypeVar("_Result")

YES, NO, WRONG = 0, 1, 2
"""The exit statuses for "yes", for "no", and for an error or an unknown answer."""
NORTHBOUND = "OVN_Northbound"
SOUTHBOUND = "OVN_Southbound"

PAUSES_FOR_NORTHD_S = (0.1, 0.3, 0.6, 1.0)
"""The pauses before each new comparison of two servers that differ."""

MAX_SILENCE_S = 30
"""Without --timeout, a database server counts as lost if it sends nothing for this time while a reply is due."""
OPTIONS = "nb= sb= outside= json all no-hosts no-leader-only timeout= help private-key= certificate= ca-cert="
OPTIONS_HELP = """\
  --all               do not shorten long lists
  --json              print the answer as JSON
  --no-hosts          check only the logical network, as if every port had a working host
  --nb=REMOTE|FILE    the northbound database (default: $OVN_NB_DB, or this machine's);
                      a file without --sb is compiled here, and implies --no-hosts.
                      For several zones, repeat --nb and --sb, or name a directory or an archive
  --sb=REMOTE|FILE    the southbound database (default: $OVN_SB_DB, or this machine's)
  --outside=FILE      facts about physical routers, machines and guests; see `pyovn outside`
  --no-leader-only    accept any cluster member, not just the leader
  -t, --timeout=SECS  give up after this time (default: when a server is silent for 30 s)
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
  -h, --help          display this help message"""


def names_zones(given: Sequence[tuple[str, str]], host: HostAccess) -> bool:
    """Whether the options of a command line name more than one pair of databases, a directory or an archive."""
    northbounds = {value for option, value in given if option == "nb"}
    southbounds = {value for option, value in given if option == "sb"}
    if len(northbounds) > 1 or len(southbounds) > 1:
        return True
    return any(is_file(name) and host.is_bundle(name) for name in northbounds | southbounds)


class _ZoneNameWriter:
    """A `Writer` that restores the names which were made unique to join several zones."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer

    def write(self, text: str, /) -> None:
        from pyovn.diagnostics.model.zones.join import unmarked

        self._writer.write(unmarked(text))


class _ErrorContext:
    def __init__(self, call: QuestionRun) -> None:
        self._call = call

    def __enter__(self) -> None: ...

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._call.close()
        if isinstance(error, CommandError | Unclear | ServerError):
            reason = str(error)
        elif isinstance(error, Unreachable):
            reason = f"{error.remote}: database connection failed ({error})"
            reason += "".join(f"; {text}" for _, _, text in error.log) + advice_for(error.remote)
        elif isinstance(error, TimedOut):
            reason = "the database did not answer in time"
        else:
            return
        raise CommandError(printable(reason)) from None


class QuestionRun:
    """One run of `pyovn why` or `pyovn check`, with its options and database connections."""

    def __init__(
        self, env: Mapping[str, str], out: Writer, err: Writer, connect: Connect, host: HostAccess | None
    ) -> None:
        self.env = env
        self.out = out
        self.err = err
        self._connect = connect
        self.host = host or HostAccess()
        self.options: dict[str, str] = {}
        self.words: list[str] = []
        self.bundle: list[tuple[str, str]] = []
        """The options `--nb` and `--sb`, if they name more than one pair of databases, a directory or an archive."""
        self.localized: Callable[[Answer], Answer] = lambda answer: answer
        """Adds the availability zones to an answer about the result of `network`."""
        self._clients: list[Client] = []
        self.northbound_source: Source | None = None
        """The northbound database that `choose_only_zone` has chosen."""
        self._files: dict[str, tuple[Local, Copy]] = {}
        self._copy: Preview | None = None
        self._outside: Outside | None = None

    def run(self, name: str, options: str, argv: Sequence[str], command: Callable[[QuestionRun], int]) -> int:
        """Parse a command line, run `command`, and return the exit status. `options` add to the common ones."""
        try:
            with self.errors():
                accepted_options = takes(f"{OPTIONS} {options}")
                arguments = [*tls_words(self.env), *argv]
                given, self.words = getopt(accepted_options, SHORT, arguments)
                self.take_options(given)
                return command(self)
        except CommandError as error:
            self.err.write(f"{name}: {error}\n")
        return WRONG

    def errors(self) -> _ErrorContext:
        """A context that closes the connections, and turns each error into a `CommandError` with one printable line."""
        return _ErrorContext(self)

    def take_options(self, given: list[tuple[str, str]]) -> None:
        self.options = dict(given)
        self.bundle = []
        if names_zones(given, self.host):
            self.bundle = [(option, value) for option, value in given if option in ("nb", "sb")]
        elif self._is_compiled_here():
            self.options["no-hosts"] = ""

    def seconds(self, option: str) -> int:
        """The value of an option that is a number of seconds; 0 if it is not given."""
        seconds = whole_number(self.options.get(option) or "0", -1)
        if not 0 <= seconds <= MAX_TIMEOUT_S:
            raise CommandError(f"{self.options[option]}: the time must be a number of seconds")
        return seconds

    def remote(self, database: str) -> str:
        """The remote of the northbound or southbound database: from its option, its variable, or the default."""
        option = "nb" if database == NORTHBOUND else "sb"
        variable = f"OVN_{option.upper()}_DB"
        directory = self.env.get("OVN_RUNDIR") or "/var/run/ovn"
        default = f"unix:{directory}/ovn{option}_db.sock"
        return self.options.get(option) or self.env.get(variable) or default

    def open(self, database: str, remote: str = "", *, retry: bool = False) -> ServedDatabase:
        """Connect to a database. The connection stays open until `close` is called."""
        target = Target(
            remote or self.remote(database),
            database,
            leader_only="no-leader-only" not in self.options,
            must_be_current=True,
            retry=retry,
            timeout_s=self.seconds("timeout"),
            silence_s=0 if "timeout" in self.options else MAX_SILENCE_S,
            tls={name: value for name, value in self.options.items() if name in TLS},
        )
        client = self._connect(target)
        self._clients.append(client)
        return ServedDatabase(client, database, self.host.now)

    def close(self) -> None:
        while self._clients:
            self._clients.pop().close()

    def network(self, ends: Sequence[str] = (), ask: Callable[[ZoneNetwork], object] = id) -> ReadNetwork:
        """The network model, read from the northbound and southbound databases or their files. With the two ends of a
        question and a function that asks it, only the availability zones that it needs are loaded.
        """
        if self.bundle:
            network = self._network_of_zones(ends, ask)
            if "outside" in self.options and self._name_ports_of_outside(network.northbound.fetch):
                network = self._network_of_zones(ends, ask)
            return self.checked(network)
        return self.checked(self._network_of_one_zone())

    def _network_of_one_zone(self) -> ReadNetwork:
        from pyovn.diagnostics.model.database.fetch import typed

        if self._is_compiled_here():
            return self._new_network(*self.copy().fetches)

        # Connect first, so that a wrong address is reported before a large file is loaded.
        servers = {}
        for database in (NORTHBOUND, SOUTHBOUND):
            if not is_file(self.remote(database)):
                servers[database] = typed(self.open(database).fetch)
        northbound = servers.get(NORTHBOUND) or self._file_reader(NORTHBOUND)
        southbound = servers.get(SOUTHBOUND) or self._file_reader(SOUTHBOUND)
        return self._new_network(northbound, southbound)

    def _new_network(self, northbound: Fetch, southbound: Fetch) -> ReadNetwork:
        from pyovn.diagnostics.model.network.view import ReadNetwork

        return ReadNetwork(northbound, southbound, outside=self.outside(), provenance=self._provenance())

    def settled(self, network: ReadNetwork, ask: Callable[[ReadNetwork], _Result]) -> _Result:
        """The result of `ask`, after ovn-northd has had a moment to catch up.

        Just after a change, the southbound database lags behind the northbound one. If the question has met such a
        difference, and one of them ends within the pauses, it is asked once more.
        """
        result = ask(network)
        if not network.differing or self.bundle or not self._provenance().is_live:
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
        from pyovn.schemas import nb, sb

        sources: list[Source] = []
        for option, name in dict.fromkeys(self.bundle):
            module = nb if option == "nb" else sb
            if is_file(name):
                sources += self.host.sources(module, name, self.note)
            else:
                client = self.open(module.SCHEMA, name).client
                store = unchecked(module, selected(client, module, whole_tables(client, module)))
                sources.append(LoadedSource(name, module.SCHEMA, store, int(self.host.now() * 1000)))
        return Zones(sources, self.note, self.host.progress)

    def choose_only_zone(self, option: str) -> None:
        """Go on as if the command line named the files of the only zone in its directories and archives, which `option`
        needs.
        """
        catalog = self.zones().catalog
        if len(catalog.zones) > 1:
            names = some_of([zone.northbound.name for zone in catalog.zones], 3)
            raise CommandError(
                f"{option} needs the files of one zone; --nb=PATH#TEXT reads only the paths with TEXT. "
                f"There are {names}"
            )
        (zone,) = catalog.zones
        if ("nb", self.options.get("history")) in self.bundle:
            self.options["history"] = zone.northbound.name
        self.bundle = []
        self.northbound_source = zone.northbound
        self.options["nb"] = zone.northbound.name
        self._files[NORTHBOUND] = zone.northbound.load()
        if southbound := catalog.load_southbound(zone):
            self.options["sb"] = southbound[1].name
            self._files[SOUTHBOUND] = southbound
        else:
            self.options.pop("sb", None)
            self.options["no-hosts"] = ""

    def _network_of_zones(self, ends: Sequence[str], ask: Callable[[ZoneNetwork], object]) -> ReadNetwork:
        on_hosts = "no-hosts" not in self.options
        network = self.zones().network_for(ends, ask, on_hosts=on_hosts, outside=self.outside())
        if not network.on_hosts:
            self.options["no-hosts"] = ""
        self.out = _ZoneNameWriter(self.out)
        self.err = _ZoneNameWriter(self.err)
        self.localized = network.localized
        return network

    def note(self, text: str) -> None:
        self.host.progress("")
        self.err.write(printable(f"pyovn: note: {text}") + "\n")

    def outside(self) -> Outside:
        """The user's entries for the model of the outside."""
        reach_packages()
        from pyovn.diagnostics.model.network.outside_model import DEFAULTS

        if "outside" in self.options and self._outside is None:
            from pyovn.diagnostics.model.outside.file import parse_outside

            self._outside = parse_outside(self.options["outside"], self.host.read(self.options["outside"]))
            if not self.bundle:
                # A probe also works on a host that has only the southbound database.
                with suppress(Unreachable):
                    self._name_ports_of_outside(self._northbound())
        return self._outside or DEFAULTS

    def _northbound(self) -> Fetch:
        from pyovn.diagnostics.model.database.fetch import typed

        if is_file(self.remote(NORTHBOUND)):
            return self._file_reader(NORTHBOUND)
        return typed(self.open(NORTHBOUND).fetch)

    def _name_ports_of_outside(self, northbound: Fetch) -> bool:
        """Replace the shown names of ports in the user's entries by their own. Returns whether there were any."""
        from pyovn.diagnostics.model.outside.port_names import with_own_names

        written = self.outside()
        self._outside = with_own_names(written, northbound)
        return self._outside != written

    def checked(self, network: ReadNetwork) -> ReadNetwork:
        """Note a newer release, and warn about the user's entries that refer to nothing in a network. Raises `Unclear`
        if the databases do not belong together.
        """
        from pyovn.diagnostics.model.database.versions import note_on
        from pyovn.diagnostics.model.network.releases import require_one_network

        require_one_network(network.northbound.fetch, network.southbound.fetch)
        if network.newer_release:
            self.note(note_on(network.newer_release))
        if "outside" in self.options:
            from pyovn.diagnostics.model.outside.file import unused_entries

            for warning in unused_entries(network):
                self.err.write(printable(f"pyovn: warning: {self.options['outside']}: {warning}") + "\n")
        return network

    def _is_compiled_here(self) -> bool:
        return is_file(self.remote(NORTHBOUND)) and "sb" not in self.options

    def file(self, database: str) -> Local:
        """The rows of the northbound or southbound database, if it is a file."""
        rows, _ = self._open_file(database)
        return rows

    def _open_file(self, database: str) -> tuple[Local, Copy]:
        reach_packages()
        from pyovn.schemas import nb, sb

        if database not in self._files:
            schema = nb if database == NORTHBOUND else sb
            self._files[database] = self.host.open_file(schema, self.remote(database))
        return self._files[database]

    def _origin(self, database: str) -> Copy:
        from pyovn.diagnostics.model.network.provenance import Copy

        remote = self.remote(database)
        if not is_file(remote):
            return Copy(remote, is_live=True)
        _, origin = self._open_file(database)
        return origin

    def _provenance(self) -> Provenance:
        from pyovn.diagnostics.model.network.provenance import Provenance

        return Provenance(self._origin(NORTHBOUND), None if self._is_compiled_here() else self._origin(SOUTHBOUND))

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
            southbound_rows = [] if self._is_compiled_here() else self._rows(sb)
            southbound = scratch(sb, southbound_rows)
            self._copy = Preview(northbound, southbound, outside=self.outside())
        return self._copy

    def _rows(self, schema: ModuleType) -> list[Change]:
        """All rows of a database except logical flows."""
        from pyovn.cli.copies import without_flows
        from pyovn.diagnostics.model.database.scratch import rows_without_flows

        if is_file(self.remote(schema.SCHEMA)):
            return rows_without_flows(self.file(schema.SCHEMA))
        return without_flows(self.open(schema.SCHEMA).client, schema)


def is_file(remote: str) -> bool:
    """Whether a remote names a database file instead of servers."""
    return not remote.startswith(("unix:", "tcp:", "ssl:", "punix:", "ptcp:"))
