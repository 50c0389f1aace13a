"""What a relay tells its clients about the connection to its source."""

from pyovn.core.machine import Closed, Reading
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.serving.source import GRACE_S, Relay
from pyovn.schemas import nb
from tests.ovsdb.test_crowd import iterations, slow_down
from tests.ovsdb.wires import Client, Wire, deliver, empty_database, new_server

NB = "OVN_Northbound"


def relay_with_client(*remotes):
    server = new_server()
    relay = Relay(server, NB, remotes, lambda schema: empty_database())
    wire = Wire(relay, {remote: new_server(empty_database()) for remote in remotes})
    wire.run(2)
    client = Client(server, 1)
    rows = client.call(
        "monitor_cond", "_Server", "m", {"Database": [{"columns": ["connected"], "where": [["name", "==", NB]]}]}
    )
    assert list(rows["Database"].values()) == [{"initial": {"connected": True}}]
    return wire, client


def reports(client):
    deliver(client.server, client)
    return [row["modify"]["connected"] for _, params in client.updates() for row in params[-1]["Database"].values()]


def test_relay_keeps_its_clients_while_it_changes_its_source():
    wire, client = relay_with_client("unix:a", "unix:b")
    del wire.servers["unix:a"]
    wire.cut()
    wire.run(2 * GRACE_S)
    assert wire.server is wire.servers["unix:b"] and reports(client) == []


def test_relay_reports_a_lost_source_after_the_grace_period():
    wire, client = relay_with_client("unix:a")
    source = wire.servers.pop("unix:a")
    source.receive(wire.port, Closed(""), wire.now)
    wire.cut()
    wire.run(GRACE_S - 0.1)
    assert reports(client) == []
    wire.run(0.2)
    assert reports(client) == [False]
    wire.servers["unix:a"] = source
    wire.run(10)
    assert reports(client) == [True]


def test_relay_does_not_read_its_source_while_it_owes_its_clients_updates():
    wire, first = relay_with_client("unix:a")
    server = first.server
    relay = wire.replica
    for port in range(2, 12):
        Client(server, port).call("monitor_cond", NB, "m", {"Address_Set": [{}]})
    slow_down(server)
    wire.server.databases[NB].database.transact([Insert(nb.AddressSet, {"name": "a"})])
    wire.run()
    assert [relay.take() for _ in iterations(server)] == [[Reading(False)], [], [], [Reading(True)]]
