"""`pyovn traffic`, and the single reading of the counters that it shares with `pyovn metrics --traffic`."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from contextlib import closing
from functools import partial

from pyovn.cli.client import CommandError
from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.cli.options import Option
from pyovn.cli.traffic_session import TrafficSession
from pyovn.commands import databases
from pyovn.commands.call import Call
from pyovn.commands.syntax import Syntax
from pyovn.core.paths import ovs_paths
from pyovn.diagnostics.tools.doctor.node import NORTHBOUND, SOUTHBOUND, Node
from pyovn.diagnostics.tools.doctor.system import CannotCheck
from pyovn.diagnostics.tools.traffic.attribution import Attribution
from pyovn.diagnostics.tools.traffic.meter import Meter
from pyovn.diagnostics.tools.traffic.rows import NORTHBOUND_ROWS, SOUTHBOUND_ROWS, Tables, fetch_tables
from pyovn.diagnostics.tools.traffic.series import Entry
from pyovn.diagnostics.tools.traffic.table import as_json, table_lines

TIMEOUT_S = 10
USAGE = """\
usage: pyovn traffic [OPTIONS]

Prints the traffic that this host has counted for each port, gateway port, floating IP, VIP, backend, ACL and QoS rule,
with the busiest first. A counter begins when its flows are installed. The command changes nothing, and also works with
upstream's daemons.
"""
SYNTAX = Syntax(
    USAGE,
    (Option("json", help="print the counters as JSON"),),
    "The exit status is 1 if the counters cannot be read.",
    databases.declare_node_options(
        "the northbound database, for the names of ACLs (default: this machine's, if it has one)", TIMEOUT_S
    ),
    error_status=1,
)


def run(call: Call) -> int:
    call.refuse_operands()
    timeout_s = call.wait_s(TIMEOUT_S)
    with closing(call.host.system(timeout_s)) as system:
        node = call.databases.node(system)
        if not node.is_host:
            raise CommandError("found no switch with external_ids:ovn-remote; run this command on a host")
        tables, problem = read_tables(node)
        if problem and call.databases.is_named(NORTHBOUND):
            raise CommandError(problem)
        open_switch = partial(call.host.open_switch, timeout_s)
        entries = read_once(open_switch, switch_of(node, call.env), tables, call.host.monotonic)

    if problem:
        call.note(f"names from the northbound database are missing: {problem}")
    if "json" in call.options:
        call.out.write(json.dumps(as_json(entries), indent=2) + "\n")
    else:
        call.out.write("".join(f"{line}\n" for line in table_lines(entries)))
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
