"""The event loop of `pyovn map`, and the thread that answers the page's questions."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from types import ModuleType

from pyovn.cli.answers.apply_fixes import apply_fixes
from pyovn.cli.answers.readable import readable_answer, readable_table
from pyovn.cli.answers.text import answer_sections, table_lines
from pyovn.cli.client import CommandError, Target, advice_for
from pyovn.cli.copies import ReadOnlyClient, without_flows
from pyovn.cli.options import options_of
from pyovn.cli.served_database import fetch_through
from pyovn.command_io.ctl import connect
from pyovn.command_io.ctl_client import time_of_day
from pyovn.command_io.database_copy import only
from pyovn.commands.call import ERRORS, Call, reason_of
from pyovn.commands.databases import NORTHBOUND
from pyovn.commands.why.replies import table_for
from pyovn.core.paths import default_ovs_db, is_file, ovs_paths
from pyovn.core.remote import RemoteError, format_address
from pyovn.core.tls_settings import settings_from
from pyovn.core.value import replace
from pyovn.daemons.link import Link, Service, listen_on, remotes_of
from pyovn.diagnostics.engine.explain.answer import traffic_of
from pyovn.diagnostics.engine.explain.from_words import answer_to
from pyovn.diagnostics.engine.explain.listing import TrafficTable
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in
from pyovn.diagnostics.model.database.scratch import copy_of, rows_of, scratch
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.endpoints.groups import find_group
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.liveness import sessions
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.zones.join import unmarked
from pyovn.diagnostics.tools.across_zones.answer import answer_across
from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork
from pyovn.diagnostics.tools.map.metrics import metrics
from pyovn.diagnostics.tools.map.site import Site, Then
from pyovn.diagnostics.tools.map.view import View, refusal, table_answer
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.diagnostics.tools.repair.search import repaired_in
from pyovn.northd.problems.finder import SB_TABLES
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.store import Store
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import new_uuid
from pyovn.runtime.io.tls import Tls
from pyovn.schemas import nb, sb, vswitch

QUIET_S = 2.0
"""How long to wait for the databases before saying so."""
MAX_QUESTIONS = 16
"""The maximum number of `pyovn why` questions that may be queued."""


class WrongField(Exception):
    """A question that cannot be answered because of one field of the form."""

    def __init__(self, field: str, error: Unclear) -> None:
        super().__init__(str(error))
        self.field = field


@contextmanager
def _naming_field(network: ReadNetwork, words: Sequence[str]) -> Iterator[None]:
    """Turn the refusal of a question into `WrongField`, if one of its fields alone gives the same refusal."""
    try:
        yield
    except Unclear as error:
        readers: dict[str, Callable[[], object]] = {
            "traffic": partial(traffic_of, words[2:]),
            "from": partial(find_group, network, words[0]),
            "to": partial(find_group, network, words[1]),
        }
        for field, read in readers.items():
            try:
                read()
            except Unclear as of_field:
                if of_field.args == error.args:
                    raise WrongField(field, error) from None
        raise


class Questions:
    """Answers the map's `pyovn why` questions in a worker thread, so that they do not block the event loop."""

    def __init__(
        self, loop: Loop, view: View, servers: Sequence[Target] = (), provenance: Provenance | None = None
    ) -> None:
        self._provenance = provenance
        self._loop = loop
        self._view = view
        self._servers = {target.database: target for target in servers}
        """The databases that are read from their servers. The others are read from `view`."""
        self._threads = ThreadPoolExecutor(1)
        self._waiting = 0
        self._latest: tuple[list[Change], Preview] | None = None
        """A cache: the northbound rows at the time of the latest question, and the `Preview` (logical flows) computed
        from them.
        """

    def ask(self, source: str, destination: str, traffic: str, then: Then, *, tests_fix: bool = True) -> bool:
        if self._waiting >= MAX_QUESTIONS:
            return False
        self._waiting += 1
        # Give the worker thread a copy of the rows, because the event loop keeps changing the replica.
        rows = rows_of(nb, self._view.northbound)
        self._threads.submit(self._work, [source, destination, *traffic.split()], rows, then, tests_fix)
        return True

    def ask_briefly(self, source: str, destination: str, traffic: str, then: Then) -> bool:
        """Like `ask`, without the test of the fix. The page shows this answer while it waits for the other."""
        return self.ask(source, destination, traffic, then, tests_fix=False)

    def _work(self, words: Sequence[str], rows: list[Change], then: Then, tests_fix: bool) -> None:
        try:
            result = self._answer(words, rows, tests_fix=tests_fix)
            if isinstance(result, Answer):
                answer = self._view.answer(result, answer_sections(result))
            else:
                answer = table_answer(result.verdict, list(table_lines(result, everything=True, packets=False)))
        except WrongField as error:
            answer = refusal(str(error), error.field)
        except ERRORS as error:
            answer = refusal(reason_of(error))
        except Exception as error:
            answer = refusal(f"This question triggered a bug in pyovn: {error!r}")
            raise
        finally:
            self._loop.post(partial(self._finish, then, answer))

    def _answer(self, words: Sequence[str], rows: list[Change], *, tests_fix: bool) -> Answer | TrafficTable:
        """Answer as `pyovn why` does.

        It opens its own connections to the servers, because the map's replicas have no logical flows.
        """
        with ExitStack() as clients:
            has_hosts = self._view.southbound is not None
            fetches = list[Fetch]()
            for store, module in zip(self._view.stores, (nb, sb)):
                target = self._servers.get(module.SCHEMA)
                client = clients.enter_context(closing(connect(target))) if target else None
                fetches.append(fetch_through(client, module.SCHEMA, time_of_day) if client else fetch_in(store))
            northbound, southbound = fetches if has_hosts else self._compiled(rows).fetches
            network = ReadNetwork(northbound, southbound, provenance=self._provenance)
            options = [] if has_hosts else ["no-hosts"]
            with _naming_field(network, words):
                result = answer_to(network, words, options, ())
                if result is None:
                    return readable_table(network, table_for(network, words, options))
            if not result.needs_copy or not tests_fix:
                return readable_answer(network, result)
            server = sessions(network) if has_hosts else Sessions()
            # `client` and `store` are those of the southbound database, which has the hosts' state.
            hosts = (
                without_flows(client or ReadOnlyClient(copy_of(sb, store).database, sb.SCHEMA), sb) if has_hosts else []
            )
        # Drop the cached copy, because testing a fix changes it.
        copy = Preview(scratch(nb, rows), scratch(sb, hosts)) if has_hosts else self._compiled(rows)
        self._latest = None
        result = repaired_in(
            result, copy, words, options, (), apply=apply_fixes, server=server, progress=lambda text: None
        )
        return readable_answer(ReadNetwork(*copy.fetches), result, everything=True)

    def _compiled(self, rows: list[Change]) -> Preview:
        if self._latest is None or self._latest[0] != rows:
            self._latest = rows, Preview(scratch(nb, rows), scratch(sb))
        return self._latest[1]

    def _finish(self, then: Then, found: bytes) -> None:
        self._waiting -= 1
        then(found)


class ZoneQuestions(Questions):
    """Answers questions about a directory, an archive or several zones, whose rows never change."""

    def __init__(self, loop: Loop, view: View, network: ZoneNetwork, boxes: Mapping[str, str]) -> None:
        super().__init__(loop, view)
        self._network = network
        self._boxes = boxes

    def _answer(self, words: Sequence[str], rows: list[Change], *, tests_fix: bool) -> Answer | TrafficTable:
        options = []
        if not self._network.on_hosts:
            options.append("no-hosts")
        if not tests_fix:
            options.append("no-preview")
        with _naming_field(self._network, words):
            found = answer_across(self._network, words, options, apply_fixes)
            if found is None:
                return readable_table(self._network, table_for(self._network, words, options, self._network.localized))
        way, back = (
            tuple(replace(hop, uuid=self._boxes.get(hop.uuid, hop.uuid)) for hop in hops)
            for hops in (found.way, found.back)
        )
        return readable_answer(self._network, replace(found, way=way, back=back), everything=True)

    def _finish(self, then: Then, found: bytes) -> None:
        super()._finish(then, unmarked(found.decode()).encode())


def serve(call: Call, address: str, port: str) -> None:
    """Serve until a signal arrives."""
    databases = call.databases
    loop = Loop()
    network = Network(loop, ovs_paths(call.env).rundir, Tls(settings_from(options_of(list(databases.tls.items()), ()))))
    view, questions = _of_zones(call, loop) if databases.bundle else _of_one_zone(call, network)
    host = _replica(network, vswitch, call.options.get("ovs") or default_ovs_db(call.env), only(vswitch.Interface))
    stores = dict(zip((nb.SCHEMA, sb.SCHEMA), view.stores))
    site = Site(
        view,
        questions.ask,
        lambda: metrics({**stores, vswitch.SCHEMA: host}, view.seen()),
        call.values("name"),
        questions.ask_briefly,
    )
    service = Service(network, site)
    try:
        listener = listen_on(network, f"ptcp:{port}:{f'[{address}]' if ':' in address else address}", service.accept)
    except RemoteError as error:
        raise CommandError(f"cannot listen on port {port}: {error}; choose another one with --port") from None
    loop.add(service)
    loop.catch_signals()
    call.out.write(f"http://{format_address(address, listener.port)}/\n")
    if call.host.has_reader():
        call.err.write("Open this address in a browser. Press Ctrl-C to stop.\n")

    # Draw the first picture before a browser asks for it, because that takes seconds for a large network.
    if not loop.run(until=view.is_connected, timeout_s=QUIET_S):
        remote = databases.remote(next((name for name, store in stores.items() if not store.connected), NORTHBOUND))
        call.err.write(f"{call.name}: waiting for the database at {remote}{advice_for(remote)}\n")
        loop.run(until=view.is_connected)
    if loop.stopped_by is None:
        if not databases.bundle:
            databases.examine([fetch_in(store) for store in view.stores])
        view.look()
        loop.run()


def _of_zones(call: Call, loop: Loop) -> tuple[View, Questions]:
    zones = call.databases.network_of_bundle()
    call.close()
    if not all(map(is_file, call.databases.sources)):
        call.note("with several zones, the servers are read only once; the map does not follow their changes")
    drawn, boxes = zones.drawn()
    view = View(zones.stores[0], zones.stores[1] if zones.on_hosts else None, is_live=False, drawn=drawn)
    return view, ZoneQuestions(loop, view, zones, boxes)


def _of_one_zone(call: Call, network: Network) -> tuple[View, Questions]:
    databases = call.databases
    servers: list[Target] = []

    def opened(schema: ModuleType, tables: Mapping[type[Table], Interest] | None = None) -> Store:
        if databases.is_file(schema.SCHEMA):
            return databases.file(schema.SCHEMA)
        servers.append(databases.target(schema.SCHEMA))
        return _replica(network, schema, databases.remote(schema.SCHEMA), tables)

    northbound = opened(nb)
    southbound = opened(sb, only(*SB_TABLES)) if databases.has_southbound else None
    view = View(northbound, southbound, is_live=not databases.is_file(NORTHBOUND))
    return view, Questions(network.loop, view, servers, databases.provenance())


def _replica(
    network: Network, schema: ModuleType, remote: str, tables: Mapping[type[Table], Interest] | None
) -> Replica:
    """A replica that follows its server, and waits for it while it is down."""
    replica = Replica(schema, remotes_of(remote, new_uuid()), tables=tables)
    network.loop.add(Link(network, replica))
    return replica
