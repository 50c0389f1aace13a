"""`pyovn map`: serves a picture of the network to browsers, and metrics to Prometheus."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import partial
from types import ModuleType

from pyovn.cli.client import CommandError, ServerError, Target, Unreachable, advice_for
from pyovn.cli.copies import ReadOnlyClient, without_flows
from pyovn.cli.getopt import OptionError
from pyovn.cli.graph import all_zones, examined
from pyovn.cli.options import COMMON, TLS, Option, Options, parse_options
from pyovn.cli.tls_variable import tls_words
from pyovn.cli.why.apply_fixes import apply_fixes
from pyovn.cli.why.readable import readable_answer
from pyovn.cli.why.servers import fetch_through
from pyovn.cli.why.text import answer_sections
from pyovn.command_io.ctl import connect
from pyovn.command_io.ctl_client import time_of_day
from pyovn.command_io.database_copy import CopyError, is_remote, only
from pyovn.command_io.file_records import FileRecords
from pyovn.command_io.sources import open_file
from pyovn.core.paths import default_nb_db, default_ovs_db, default_sb_db, ovs_paths
from pyovn.core.remote import RemoteError, format_address
from pyovn.core.tls_settings import settings_from
from pyovn.core.value import replace
from pyovn.daemons.link import Link, Service, listen_on, remotes_of
from pyovn.daemons.real.program import shown
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import Fetch, fetch_in
from pyovn.diagnostics.model.database.scratch import copy_of, rows_of, scratch
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.liveness import sessions
from pyovn.diagnostics.model.network.provenance import Copy, Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.zones.join import unmarked
from pyovn.diagnostics.tools.across_zones.answer import answer_across
from pyovn.diagnostics.tools.across_zones.network import ZoneNetwork
from pyovn.diagnostics.tools.map.metrics import metrics
from pyovn.diagnostics.tools.map.site import Site, Then
from pyovn.diagnostics.tools.map.view import View, refusal
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.diagnostics.tools.repair.search import repaired_in
from pyovn.northd.problems.finder import SB_TABLES
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.client.copy import Interest
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.store import Store
from pyovn.programs.subcommands.why import question_run
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.storage import new_uuid
from pyovn.runtime.io.tls import Tls
from pyovn.schemas import nb, sb, vswitch

NAME = "pyovn map"
PORT = "8642"
LOOPBACK = "127.0.0.1"
OPTIONS = (
    Option(
        "nb",
        "required",
        metavar="REMOTE|FILE",
        help="remotes of the northbound database, its file, a directory or an archive",
    ),
    Option("sb", "required", metavar="REMOTE|FILE", help="remotes of the southbound database, or its file"),
    Option("ovs", "required", metavar="REMOTE", help="the host's database, for its traffic in /metrics"),
    Option("port", "required", metavar="PORT", help=f"the TCP port to listen on (default: {PORT})"),
    Option(
        "listen",
        "required",
        metavar="ADDRESS",
        help=f"the address to listen on (default: {LOOPBACK}, for browsers on this machine only)",
    ),
    Option(
        "name",
        "required",
        metavar="NAME",
        help="a host name in the page's address, such as ovn.example.org; can be given several times",
    ),
)
QUIET_S = 2.0
"""How long to wait for the databases before saying so."""
MAX_QUESTIONS = 16
"""The maximum number of `pyovn why` questions that may be queued."""


def usage() -> str:
    lines = [f"  {shown(option):28}{option.help}" for option in (*OPTIONS, *TLS, *COMMON[:1])]
    about = "Shows the network in a browser, and serves Prometheus metrics at /metrics."
    return "\n".join([f"usage: {NAME} [OPTIONS]", "", about, "", *lines, ""])


class Questions:
    """Answers the map's `pyovn why` questions in a worker thread, so that they do not block the event loop."""

    def __init__(
        self, loop: Loop, view: View, remotes: Sequence[str], tls: dict[str, str], provenance: Provenance | None = None
    ) -> None:
        self._provenance = provenance
        self._loop = loop
        self._view = view
        self._remotes = remotes
        """The remotes of the northbound and the southbound database; empty if only the in-memory databases of `view`
        are available.
        """
        self._tls = tls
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
        self._threads.submit(self._work, [source, destination, traffic], rows, then, tests_fix)
        return True

    def ask_briefly(self, source: str, destination: str, traffic: str, then: Then) -> bool:
        """Like `ask`, without the test of the fix. The page shows this answer while it waits for the other."""
        return self.ask(source, destination, traffic, then, tests_fix=False)

    def _work(self, words: Sequence[str], rows: list[Change], then: Then, tests_fix: bool) -> None:
        try:
            result = self._answer(words, rows, tests_fix=tests_fix)
            answer = self._view.answer(result, answer_sections(result))
        except (CommandError, CopyError, Unclear) as error:
            answer = refusal(str(error))
        except Unreachable as error:
            answer = refusal(f"{error.remote}: database connection failed ({error})")
        except ServerError as error:
            answer = refusal(str(error.error))
        except Exception as error:
            answer = refusal(f"This question triggered a bug in pyovn: {error!r}")
            raise
        finally:
            self._loop.post(partial(self._finish, then, answer))

    def _answer(self, words: Sequence[str], rows: list[Change], *, tests_fix: bool) -> Answer:
        """Answer as `pyovn why` does.

        It opens its own connections to the servers, because the map's replicas have no logical flows.
        """
        with ExitStack() as clients:
            has_hosts = self._view.southbound is not None
            fetches = list[Fetch]()
            for where, store, module in zip(self._remotes or ("", ""), self._view.stores, (nb, sb)):
                target = Target(where, module.SCHEMA, must_be_current=True, tls=self._tls)
                client = clients.enter_context(closing(connect(target))) if is_remote(where) else None
                fetches.append(fetch_through(client, module.SCHEMA, time_of_day) if client else fetch_in(store))
            northbound, southbound = fetches if has_hosts else self._compiled(rows).fetches
            result = answer(northbound, southbound, *words, on_hosts=has_hosts, provenance=self._provenance)
            if not result.needs_copy or not tests_fix:
                return readable_answer(ReadNetwork(northbound, southbound), result)
            server = sessions(ReadNetwork(northbound, southbound)) if has_hosts else Sessions()
            # `client` and `store` are those of the southbound database, which has the hosts' state.
            hosts = without_flows(client or ReadOnlyClient(copy_of(sb, store).database, where), sb) if has_hosts else []
        # Drop the cached copy, because testing a fix changes it.
        copy = Preview(scratch(nb, rows), scratch(sb, hosts)) if has_hosts else self._compiled(rows)
        self._latest = None
        options = [] if has_hosts else ["no-hosts"]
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
        super().__init__(loop, view, (), {})
        self._network = network
        self._boxes = boxes

    def _answer(self, words: Sequence[str], rows: list[Change], *, tests_fix: bool) -> Answer:
        options = []
        if not self._network.on_hosts:
            options.append("no-hosts")
        if not tests_fix:
            options.append("no-preview")
        found = answer_across(self._network, words, options, apply_fixes)
        if found is None:
            raise Unclear("name two ports, VMs or addresses that exist, and one protocol and port")
        way, back = (
            tuple(replace(hop, uuid=self._boxes.get(hop.uuid, hop.uuid)) for hop in hops)
            for hops in (found.way, found.back)
        )
        return readable_answer(self._network, replace(found, way=way, back=back), everything=True)

    def _finish(self, then: Then, found: bytes) -> None:
        super()._finish(then, unmarked(found.decode()).encode())


def main(words: Sequence[str]) -> int:
    """Serve until a signal arrives; returns the exit status."""
    try:
        options = parse_options([*tls_words(os.environ), *words], (*COMMON, *OPTIONS, *TLS), zones=True)
        if "help" in options:
            sys.stdout.write(usage())
            return 0
        if options.operands:
            raise OptionError(f"'{options.operands[0]}' is not understood; use --help for usage")
        return _serve(options)
    except (OptionError, CopyError) as error:
        sys.stderr.write(f"{NAME}: {error}\n")
    except RemoteError as error:
        sys.stderr.write(
            f"{NAME}: cannot listen on port {options.last('port', PORT)}: {error}; choose another one with --port\n"
        )
    return 1


def _serve(options: Options) -> int:
    loop = Loop()
    network = Network(loop, ovs_paths(os.environ).rundir, Tls(settings_from(options)))
    northbound = options.last("nb", default_nb_db(os.environ))
    # With a northbound file, do not default to this machine's southbound database, which may be unrelated to it.
    southbound = options.last("sb", default_sb_db(os.environ) if is_remote(northbound) else "")
    if zones := all_zones(question_run(), options):
        if any(map(is_remote, (*options.all("nb"), *options.all("sb")))):
            sys.stderr.write(
                f"{NAME}: note: with several zones, the servers are read only once; "
                "the map does not follow their changes\n"
            )
        drawn, boxes = zones.drawn()
        view = View(zones.stores[0], zones.stores[1] if zones.on_hosts else None, is_live=False, drawn=drawn)
        questions: Questions = ZoneQuestions(loop, view, zones, boxes)
    else:
        northbound_store, northbound_copy = _opened(network, nb, northbound)
        southbound_store, southbound_copy = (
            _opened(network, sb, southbound, only(*SB_TABLES)) if southbound else (None, None)
        )
        view = View(northbound_store, southbound_store, is_live=is_remote(northbound))
        tls = {name: options.last(name, "") for name in ("private-key", "certificate", "ca-cert") if name in options}
        questions = Questions(loop, view, (northbound, southbound), tls, Provenance(northbound_copy, southbound_copy))
    stores = view.stores
    host, _ = _opened(network, vswitch, options.last("ovs", default_ovs_db(os.environ)), only(vswitch.Interface))
    databases = dict(zip((nb.SCHEMA, sb.SCHEMA), stores)) | {vswitch.SCHEMA: host}
    site = Site(
        view, questions.ask, lambda: metrics(databases, view.seen()), options.all("name"), questions.ask_briefly
    )
    service = Service(network, site)
    address = options.last("listen", LOOPBACK)
    listener = listen_on(
        network, f"ptcp:{options.last('port', PORT)}:{f'[{address}]' if ':' in address else address}", service.accept
    )
    loop.add(service)
    loop.catch_signals()
    sys.stdout.write(f"http://{format_address(address, listener.port)}/\n")
    sys.stdout.flush()
    # Draw the first picture before a browser asks for it, because that takes seconds for a large network.
    if not loop.run(until=view.is_connected, timeout_s=QUIET_S):
        remote = next(
            (remote for remote, store in zip((northbound, southbound), stores) if not store.connected), northbound
        )
        sys.stderr.write(f"{NAME}: waiting for the database at {remote}{advice_for(remote)}\n")
        loop.run(until=view.is_connected)
    if loop.stopped_by is None:
        examined(NAME, [] if zones else stores, sys.stderr)
        view.look()
        loop.run()
    return 0


def _opened(
    network: Network, module: ModuleType, where: str, tables: Mapping[type[Table], Interest] | None = None
) -> tuple[Store, Copy]:
    """The database in a file, or a live replica of the database at a remote."""
    if not is_remote(where):
        return open_file(module, FileRecords(where))
    replica = Replica(module, remotes_of(where, new_uuid()), tables=tables)
    network.loop.add(Link(network, replica))
    return replica, Copy(where, is_live=True)
