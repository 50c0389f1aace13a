"""What a relay tells its clients about the connection to its source."""

from pyovn.core.machine import Close, Closed, Open, Opened, Reading
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.serving.source import GRACE_S, Relay
from pyovn.schemas import nb
from tests.ovsdb.crowd import iterations, slow_down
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


def seconds_until_close(relay, start):
    """How long a relay that hears nothing keeps its connection."""
    while True:
        now = relay.due()
        relay.tick(now)
        if any(isinstance(effect, Close) for effect in relay.take()):
            return now - start


def test_relay_leaves_a_silent_source_after_ten_seconds():
    wire, _ = relay_with_client("unix:a", "unix:b")
    relay = wire.replica
    assert seconds_until_close(relay, relay.replica.reconnect.active_at) == 10
    relay.tick(relay.due())
    assert relay.take() == [Open("unix:b")]


def relay_that_awaits_its_first_copy():
    """Returns the relay, and the reply that its source has not sent yet."""
    source = new_server(empty_database())
    relay = Relay(new_server(), NB, ["unix:a"], lambda schema: empty_database())
    relay.tick(0)
    relay.take()
    source.receive(1, Opened("unix#1"), 0)
    relay.receive(None, Opened("unix:a"), 0)
    while True:
        requests = b"".join(relay.take())
        source.receive(1, requests, 0)
        replies = b"".join(effect for _, effect in source.take() if isinstance(effect, bytes))
        if b"monitor_cond_since" in requests:
            return relay, replies
        relay.receive(None, replies, 0)


def test_relay_gives_its_source_time_to_encode_the_first_copy():
    relay, _ = relay_that_awaits_its_first_copy()
    assert seconds_until_close(relay, 0) == 40


def test_relay_stays_with_a_source_that_sends_slowly_and_then_probes_as_usual():
    relay, reply = relay_that_awaits_its_first_copy()
    for number in range(len(reply)):
        now = 4.0 * number
        relay.tick(now)
        relay.receive(None, reply[number : number + 1], now)
        assert relay.take() == []
    assert relay.replica.connected
    assert seconds_until_close(relay, now) == 10


def test_relay_that_does_not_read_its_source_does_not_take_it_for_silent():
    wire, first = relay_with_client("unix:a")
    server = first.server
    relay = wire.replica
    for port in range(2, 12):
        Client(server, port).call("monitor_cond", NB, "m", {"Address_Set": [{}]})
    slow_down(server)
    wire.server.databases[NB].database.transact([Insert(nb.AddressSet, {"name": "a"})])
    wire.run()
    next(iterations(server))
    assert relay.take() == [Reading(False)]
    for _ in range(5):
        relay.tick(relay.due())
    assert relay.replica.connected
