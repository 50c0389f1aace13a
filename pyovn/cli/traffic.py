"""The command line of `pyovn traffic`, and the single reading that it shares with `pyovn metrics --traffic`."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple, TextIO

from pyovn.cli.getopt import OptionError
from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.cli.options import Option, parse_options
from pyovn.cli.traffic_session import TrafficSession
from pyovn.core.number import whole_number
from pyovn.core.paths import ovs_paths
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, TLS_OPTIONS, Node, local_node
from pyovn.diagnostics.tools.doctor.system import CannotCheck, System
from pyovn.diagnostics.tools.traffic.attribution import Attribution
from pyovn.diagnostics.tools.traffic.meter import Meter
from pyovn.diagnostics.tools.traffic.rows import NORTHBOUND_ROWS, SOUTHBOUND_ROWS, Tables, fetch_tables
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.diagnostics.tools.traffic.table import as_json, table_lines

NAME = "pyovn traffic"
TIMEOUT_S = 10
MAX_TIMEOUT_S = 3600
USAGE = f"""\
usage: {NAME} [OPTIONS]

Prints the traffic that this host has counted for each port, gateway port, floating IP, VIP, backend and ACL, with the
busiest first. A counter begins when its flows are installed. The command changes nothing, and also works with
upstream's daemons.

OPTIONS
  --json              print the counters as JSON
  --nb=REMOTE|FILE    the northbound database, for the names of ACLs (default: this machine's, if it has one)
  --sb=REMOTE|FILE    the southbound database (default: that of ovn-controller, or this machine's)
  -t, --timeout=SECS  wait this long for each daemon (default: {TIMEOUT_S})
  -p, --private-key=FILE, -c, --certificate=FILE, -C, --ca-cert=FILE
                      the TLS files (default: those of ovn-controller)
  -h, --help          display this help message

The exit status is 1 if the counters cannot be read.
"""
_WITH_VALUES = {"nb": "", "sb": "", "timeout": "t", **dict(zip(TLS_OPTIONS, "pcC"))}
OPTIONS = (
    Option("json"),
    Option("help", short="h"),
    *(Option(name, "required", short=short) for name, short in _WITH_VALUES.items()),
)


class TrafficHost(NamedTuple):
    """Access to the machine. The first two take the time-out in seconds."""

    system: Callable[[int], System]
    open_switch: Callable[[int, str], OpenFlowClient]
    clock: Callable[[], float]


def run(words: Sequence[str], env: Mapping[str, str], host: TrafficHost, out: TextIO, err: TextIO) -> int:
    """Run a command line; returns the exit status."""
    try:
        options = parse_options(words, OPTIONS)
        if options.operands:
            raise OptionError(f"unexpected argument {options.operands[0]}")
        if "help" in options:
            out.write(USAGE)
            return 0
        timeout_s = whole_number(options.last("timeout", str(TIMEOUT_S)))
        if not 0 < timeout_s <= MAX_TIMEOUT_S:
            raise OptionError(f"the timeout must be 1 to {MAX_TIMEOUT_S} seconds")

        given = {name: options.last(name, "") for name in _WITH_VALUES if name in options}
        with closing(host.system(timeout_s)) as system:
            node = local_node(system, env, given)
            if not node.is_host:
                raise CannotCheck("found no switch with external_ids:ovn-remote; run this command on a host")
            tables, problem = read_tables(node)
            if problem and "nb" in given:
                raise CannotCheck(problem)
            entries = read_once(partial(host.open_switch, timeout_s), switch_of(node, env), tables, host.clock)
    except (OptionError, CannotCheck) as error:
        err.write(f"{NAME}: {printable(str(error))}\n")
        return 1

    if problem:
        err.write(f"{NAME}: note: names from the northbound database are missing: {printable(problem)}\n")
    if "json" in options:
        out.write(json.dumps(as_json(entries), indent=2) + "\n")
    else:
        out.writelines(f"{line}\n" for line in table_lines(entries))
    return 0


def switch_of(node: Node, env: Mapping[str, str]) -> str:
    """The remote of the integration bridge."""
    return f"unix:{ovs_paths(env).rundir}/{node.integration_bridge}.mgmt"


def northbound_of(node: Node) -> str:
    """The remote of the northbound database; empty if none is named, and this machine has none."""
    remote = node.remote(NORTHBOUND)
    return "" if remote.startswith("unix:") and not (node.is_central or node.is_backup) else remote


def read_tables(node: Node) -> tuple[Tables, str]:
    """The rows that name the flows, and the reason if those of the northbound database could not be read."""
    southbound = fetch_tables(node.fetch_of(SOUTHBOUND), SOUTHBOUND_ROWS)
    try:
        northbound = fetch_tables(node.fetch_of(NORTHBOUND), NORTHBOUND_ROWS) if northbound_of(node) else {}
    except CannotCheck as error:
        return southbound, str(error)
    return {**southbound, **northbound}, ""


def read_once(
    open_switch: Callable[[str], OpenFlowClient], remote: str, tables: Tables, clock: Callable[[], float]
) -> list[Entry]:
    """The counters of the flows that the switch has now."""
    with closing(TrafficSession(open_switch, remote)) as switch:
        return Meter(clock, from_zero=False).entries(switch, Attribution(tables))
