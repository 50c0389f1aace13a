"""`pyovn metrics`: prints or serves the Prometheus metrics of this host or central node."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from importlib.resources import files
from ipaddress import ip_address

from pyovn.cli.getopt import OptionError
from pyovn.cli.metrics import LOOPBACK, NAME, OF_THE_NODE, OPTIONS, PORT, USAGE
from pyovn.cli.options import Options, parse_options
from pyovn.cli.traffic import read_once, read_tables, switch_of
from pyovn.command_io.bounded_switch import monotonic, open_switch
from pyovn.command_io.lab_shell import is_directed_to_lab
from pyovn.command_io.lab_system import LabSystem
from pyovn.command_io.local_system import LocalSystem
from pyovn.core.management import Later
from pyovn.core.number import whole_number
from pyovn.core.printable import printable
from pyovn.core.remote import RemoteError, format_address
from pyovn.core.tls_settings import TlsSettings
from pyovn.daemons.link import Service, listen_on
from pyovn.diagnostics.tools.doctor.node import Node, local_node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, OutOfTime
from pyovn.diagnostics.tools.monitoring.collectors import ReadTraffic, collect
from pyovn.diagnostics.tools.monitoring.exporter import Exporter
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.programs.subcommands.metrics_traffic import READ_LIMIT_S, TrafficWatch
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.network import Network
from pyovn.runtime.io.tls import Tls
from pyovn.runtime.process.forked import Forked

TIMEOUT_S, LIMIT_S = 2, 4
"""The time-outs for each daemon and for a whole scrape, for which Prometheus allows only 10 seconds."""


def main(words: Sequence[str]) -> int:
    """Run the command; returns the exit status."""
    try:
        options = parse_options(words, OPTIONS)
        if options.operands:
            raise OptionError(f"unexpected argument {options.operands[0]}")
        if "help" in options:
            sys.stdout.write(USAGE)
        elif "alert-rules" in options:
            sys.stdout.write(files("pyovn.diagnostics.tools.monitoring").joinpath("alerts.yml").read_text())
        elif "listen" in options or "port" in options:
            _serve(options)
        elif "name" in options:
            raise OptionError("--name needs --listen or --port")
        else:
            sys.stdout.write(_collect(options, _read_traffic if "traffic" in options else None))
    except (OptionError, CannotCheck) as error:
        sys.stderr.write(f"{NAME}: {printable(str(error))}\n")
        return 1
    return 0


def _node(options: Options, prepare: Callable[[Node], None] | None = None) -> Node:
    given = {name: options.last(name, "") for name in OF_THE_NODE if name in options}
    system = LabSystem if is_directed_to_lab() else LocalSystem
    return local_node(system(TIMEOUT_S, LIMIT_S), os.environ, given, prepare)


def _read_traffic(node: Node) -> list[Entry]:
    tables, _ = read_tables(node)
    return read_once(partial(open_switch, READ_LIMIT_S), switch_of(node, os.environ), tables, monotonic)


def _collect(options: Options, read_traffic: ReadTraffic | None) -> str:
    try:
        return collect(_node(options, _find_hung_daemons), read_traffic)
    except OutOfTime:
        raise CannotCheck(f"the daemons took more than {LIMIT_S} s to answer") from None


def _find_hung_daemons(node: Node) -> None:
    """Ask all daemons at once, so that their time-outs overlap.

    The outcomes do not matter here: `LocalSystem` remembers which peers are silent, and does not wait for them again.
    """
    requests = node.first_requests()
    with ThreadPoolExecutor(len(requests)) as threads:
        for request in requests:
            threads.submit(request)


def _collect_in_fork(loop: Loop, options: Options, watch: TrafficWatch | None) -> Later:
    """Collect the metrics in a forked process.

    Threads and connections that wait for a hung daemon end with that process, so they cannot pile up in the metrics
    server. The traffic is read before that, because its totals must outlast the fork.
    """
    if watch is not None:
        watch.read()
    read_traffic = (lambda node: watch.entries()) if watch else None
    try:
        return Forked(loop, "pyovn-metrics", partial(_collect, options, read_traffic)).later
    except OSError as error:
        return Later(done=True, problem=str(error.strerror))


def _serve(options: Options) -> None:
    loop = Loop()
    network = Network(loop, "", Tls(TlsSettings()))
    watch = TrafficWatch(loop, partial(_node, options)) if "traffic" in options else None
    service = Service(network, Exporter(partial(_collect_in_fork, loop, options, watch), options.all("name")))
    address = options.last("listen", LOOPBACK)
    port = options.last("port", PORT)
    try:
        ip_address(address or LOOPBACK)
    except ValueError:
        raise OptionError(f"--listen={address}: give only an IP address here, and the port with --port") from None
    if whole_number(port, -1) not in range(65536):
        raise OptionError("--port must be a number from 0 to 65535")
    try:
        listener = listen_on(network, f"ptcp:{port}:{f'[{address}]' if ':' in address else address}", service.accept)
    except RemoteError as error:
        raise OptionError(f"cannot listen on port {port} of {address}: {error}") from None
    loop.catch_signals()
    if watch is not None:
        # Begin to count before the first scrape is answered, unless a database is slow.
        loop.run(until=watch.is_ready, timeout_s=LIMIT_S)
        watch.read()
    loop.add(service)
    sys.stdout.write(f"http://{format_address(address, listener.port)}/metrics\n")
    sys.stdout.flush()
    if loop.stopped_by is None:
        loop.run()
