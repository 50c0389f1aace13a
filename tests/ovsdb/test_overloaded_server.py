"""A server that needs longer for a crowd than the probes allow.

In simulated time, neither side may give up on the other.
"""

from dataclasses import dataclass, field

import pytest

from pyovn.core.machine import Close, Reading, Slow
from pyovn.ovsdb.protocol.jsonrpc import Notify, Reply, Request, encode, messages
from pyovn.ovsdb.protocol.reconnect import PROBE_INTERVAL_S, Action, Reconnect
from pyovn.ovsdb.serving import download
from pyovn.ovsdb.serving.download import BATCH_ROWS
from pyovn.ovsdb.serving.scheduler import SHARE_NS
from tests.ovsdb.crowd import NB, PROBE, common_rows, crowd, insert, iterations, monitor
from tests.ovsdb.wires import Client

ITERATION_S = 0.5
HOSTS = 40


@dataclass
class Host:
    """A client that probes and gives up as ovn-controller does.

    `unread` is the part of its output that is still in the socket.
    """

    client: Client
    unread: bytes
    reconnect: Reconnect = field(default_factory=lambda: Reconnect(["tcp:192.0.2.2"]))
    is_read: bool = True

    def take(self, effect, now):
        assert not isinstance(effect, Close), effect.reason
        if isinstance(effect, Reading):
            self.is_read = effect.wanted
            return
        self.reconnect.activity(now)
        for message in messages(self.client.framer, effect):
            if message == PROBE:
                self.unread += encode(Reply("echo", []))
            elif message.id != "echo":
                self.client.heard.append(message)

    def send(self, now):
        action = self.reconnect.run(now)
        assert action is not Action.DISCONNECT, "the client gives up"
        if action is Action.PROBE:
            self.unread += encode(PROBE)
        if self.is_read and self.unread:
            self.client.server.receive(self.client.port, self.unread, now)
            self.unread = b""


def serve_slowly(machine, hosts):
    """Run iterations whose shares of time last for one step each, until all hosts have a reply. Returns the time."""
    readings = iter(range(0, 1 << 62, SHARE_NS))
    machine.budget.clock = readings.__next__
    now = 0.0
    for host in hosts.values():
        host.reconnect.opened(now)
    while not all(host.client.heard for host in hosts.values()):
        now += ITERATION_S
        assert now < 1000
        for host in hosts.values():
            host.send(now)
        if machine.due() <= now:
            machine.tick(now)
        for port, effect in machine.take():
            if port in hosts:
                hosts[port].take(effect, now)
    return now


@pytest.mark.parametrize("server_probe_s", [0.0, PROBE_INTERVAL_S])
@pytest.mark.parametrize(
    ("rows", "request_of"),
    [
        pytest.param(0, lambda port: Request("monitor_cond", [NB, "m" * 3000, monitor(port)], 1), id="long requests"),
        pytest.param(0, lambda port: Request("transact", [NB, insert(f"new{port}")], 1), id="transactions"),
        pytest.param(
            BATCH_ROWS, lambda port: Request("monitor_cond", [NB, "m", monitor(port, ["name"])], 1), id="downloads"
        ),
    ],
)
def test_no_connection_times_out_while_its_client_waits_for_its_turn(rows, request_of, server_probe_s, monkeypatch):
    monkeypatch.setattr(download, "BATCH_ROWS", 64)
    writer, clients = crowd(HOSTS, rows)
    machine = writer.server
    for client in clients:
        machine.sessions[client.port].probe_interval_s = server_probe_s
        machine.plan(machine.sessions[client.port])
    hosts = {client.port: Host(client, encode(request_of(client.port))) for client in clients}
    assert serve_slowly(machine, hosts) > 3 * PROBE_INTERVAL_S
    assert [(reply.id, reply.error) for client in clients for reply in client.heard] == [(1, None)] * HOSTS


def test_client_that_stops_reading_its_download_is_still_dropped():
    writer, (client,) = crowd(1, 2 * BATCH_ROWS)
    machine = writer.server
    machine.sessions[1].probe_interval_s = PROBE_INTERVAL_S
    machine.plan(machine.sessions[1])
    client.send(Request("monitor_cond", [NB, "m", monitor(1)], 1))
    machine.receive(1, Slow(True), 0.0)
    while machine.due() <= 2 * PROBE_INTERVAL_S:
        machine.tick(machine.due())
        list(iterations(machine, client))
    assert client.closed == "no response to inactivity probe after 5 seconds"


@pytest.mark.parametrize("is_stalled", [False, True])
@pytest.mark.parametrize(("method", "notification"), [("unlock", "locked"), ("steal", "stolen")])
def test_lock_notification_follows_the_updates_of_earlier_commits(method, notification, is_stalled):
    writer, (client,) = crowd(1, 2 * BATCH_ROWS)
    for each in (writer, client) if method == "unlock" else (client,):
        each.call("lock", "leader")
    client.send(Request("monitor_cond", [NB, "m", monitor(1)], 1))
    writer.server.receive(1, Slow(is_stalled), 0.0)
    list(iterations(writer.server, client))
    writer.send(Request("transact", [NB, *common_rows(1, "later")], 1))
    writer.send(Request(method, ["leader"], 2))
    writer.server.receive(1, Slow(False), 0.0)
    list(iterations(writer.server, client))
    assert [message.method for message in client.heard if isinstance(message, Notify)] == ["update2", notification]
