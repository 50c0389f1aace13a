"""A server with many clients, whose loop the test runs one iteration at a time."""

from itertools import count

from pyovn.ovsdb.protocol.jsonrpc import Request
from pyovn.ovsdb.serving.scheduler import SHARE_NS
from tests.ovsdb.wires import Client, deliver, empty_database, new_server

NB = "OVN_Northbound"
PROBE = Request("echo", [], "echo")


def insert(name, *addresses):
    return {"op": "insert", "table": "Address_Set", "row": {"name": name, "addresses": ["set", list(addresses)]}}


def common_rows(number, prefix="common"):
    return [insert(f"{prefix}{each}", "all", "x" * 100) for each in range(number)]


def monitor(name, columns=("name", "addresses")):
    """A request for the common rows, and for one row of the client's own."""
    return {
        "Address_Set": [
            {"columns": list(columns), "where": [["addresses", "includes", "all"], ["name", "==", str(name)]]}
        ]
    }


def crowd(clients, rows=0, **how):
    writer = Client(new_server(empty_database(), **how), 0)
    writer.call("transact", NB, *common_rows(rows), *(insert(str(port)) for port in range(1, clients + 1)))
    writer.server.admit = lambda session: setattr(session, "probe_interval_s", 0.0)
    return writer, [Client(writer.server, port, f"tcp:192.0.2.1:{port}") for port in range(1, clients + 1)]


def slow_down(machine):
    """Let a share of time last for three readings of the clock."""
    machine.budget.clock = count(0, SHARE_NS // 3 + 1).__next__


def iterations(machine, *clients):
    """Run the server until it has nothing to do now, and yield after each iteration."""
    deliver(machine, *clients)
    yield
    while machine.due() <= machine.now():
        machine.tick(machine.now())
        deliver(machine, *clients)
        yield
