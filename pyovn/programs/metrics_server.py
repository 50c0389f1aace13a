"""Collects the metrics of `pyovn metrics`, once or in the event loop of its server."""

from __future__ import annotations

import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from ipaddress import ip_address

from pyovn.cli.client import CommandError
from pyovn.command_io.bounded_switch import monotonic, open_switch
from pyovn.commands.call import Call
from pyovn.commands.databases import NORTHBOUND, SOUTHBOUND, Databases
from pyovn.commands.traffic import read_once, read_tables, switch_of
from pyovn.core.management import Later
from pyovn.core.number import whole_number
from pyovn.core.remote import RemoteError, format_address
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.link import Service, listen_on
from pyovn.diagnostics.tools.doctor.node import Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, OutOfTime
from pyovn.diagnostics.tools.monitoring.collectors import ReadTraffic, collect
from pyovn.diagnostics.tools.monitoring.exporter import Exporter
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.programs.metrics_traffic import READ_LIMIT_S, TrafficWatch
from pyovn.programs.this_host import ThisHost
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.tls import Tls
from pyovn.runtime.process.forked import Forked

TIMEOUTS_PER_SCRAPE = 2
"""The time for a whole scrape, in time-outs of a daemon. Prometheus allows only 10 seconds."""


class Scraper:
    """Examines this machine anew for each scrape."""

    def __init__(self, call: Call, timeout_s: int) -> None:
        self.call = call
        self._timeout_s = timeout_s
        """The time for each daemon."""
        self.limit_s = TIMEOUTS_PER_SCRAPE * timeout_s

    def node(self, prepare: Callable[[Node], None] | None = None) -> Node:
        system = ThisHost().system(self._timeout_s, self.limit_s)
        # A file may have changed since the last scrape.
        return Databases(self.call).node(system, prepare=prepare)

    def collect(self, read_traffic: ReadTraffic | None) -> tuple[str, Node]:
        try:
            node = self.node(_find_hung_daemons)
            return collect(node, read_traffic), node
        except OutOfTime:
            raise CannotCheck(f"the daemons took more than {self.limit_s} s to answer") from None


def print_once(scraper: Scraper) -> None:
    """Print the metrics. Then raise `CannotCheck` if a database that an option names cannot be read."""
    call = scraper.call
    text, node = scraper.collect(_read_traffic if "traffic" in call.options else None)
    call.out.write(text)
    for database in filter(call.databases.given, (NORTHBOUND, SOUTHBOUND)):
        # Only a server that has answered before can run out of time here.
        with suppress(OutOfTime):
            node.counter(database, "nb_cfg")


def _read_traffic(node: Node) -> list[Entry]:
    tables, _ = read_tables(node)
    return read_once(partial(open_switch, READ_LIMIT_S), switch_of(node, os.environ), tables, monotonic)


def _find_hung_daemons(node: Node) -> None:
    """Ask all daemons at once, so that their time-outs overlap.

    The outcomes do not matter here: `LocalSystem` remembers which peers are silent, and does not wait for them again.
    """
    requests = node.first_requests()
    # A `with` block would still wait for the threads after Ctrl-C.
    threads = ThreadPoolExecutor(len(requests))
    for request in requests:
        threads.submit(request)
    threads.shutdown()


def _collect_in_fork(loop: Loop, scraper: Scraper, watch: TrafficWatch | None) -> Later:
    """Collect the metrics in a forked process.

    Threads and connections that wait for a hung daemon end with that process, so they cannot pile up in the metrics
    server. The traffic is read before that, because its totals must outlast the fork.
    """
    if watch is not None:
        watch.read()
    read_traffic = (lambda node: watch.entries()) if watch else None
    try:
        return Forked(loop, "pyovn-metrics", lambda: scraper.collect(read_traffic)[0]).later
    except OSError as error:
        return Later(done=True, problem=str(error.strerror))


def serve(scraper: Scraper, address: str, port: str) -> None:
    """Serve until a signal arrives."""
    call = scraper.call
    # A server that is down is a metric, but a wrong file is a mistake.
    Databases(call).require_files()
    loop = Loop()
    network = Network(loop, "", Tls(TlsSettings()))
    watch = TrafficWatch(loop, scraper.node) if "traffic" in call.options else None
    service = Service(network, Exporter(partial(_collect_in_fork, loop, scraper, watch), call.values("name")))
    try:
        ip_address(address)
    except ValueError:
        raise CommandError(f"--listen={address}: give only an IP address here, and the port with --port") from None
    if whole_number(port, -1) not in range(65536):
        raise CommandError("--port must be a number from 0 to 65535")
    try:
        listener = listen_on(network, f"ptcp:{port}:{f'[{address}]' if ':' in address else address}", service.accept)
    except RemoteError as error:
        raise CommandError(f"cannot listen on port {port} of {address}: {error}") from None
    loop.catch_signals()
    if watch is not None:
        # Begin to count before the first scrape is answered, unless a database is slow.
        loop.run(until=watch.is_ready, timeout_s=scraper.limit_s)
        watch.read()
    loop.add(service)
    call.out.write(f"http://{format_address(address, listener.port)}/metrics\n")
    if loop.stopped_by is None:
        loop.run()
