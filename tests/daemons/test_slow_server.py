"""Clients of a database server that needs longer than the inactivity probe interval to send a large database."""

from __future__ import annotations

import pytest

from pyovn.core.machine import Opened
from pyovn.daemons.ovn_northd import NorthdTask
from pyovn.northd.northd import Northd
from pyovn.ovsdb.client.replica import MAX_PATIENCE, Replica
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.protocol.reconnect import PROBE_INTERVAL_S
from pyovn.schemas import nb, sb
from tests.ovsdb.switch_rows import commit
from tests.ovsdb.wires import Wire, empty_database, new_server


class SlowWire(Wire):
    """A connection whose server stops for `stall_s` seconds when it gets the monitor request for the database."""

    stall_s = 0.0
    stalled_until = 0.0
    held = ()

    def _open(self, remote):
        self.held = ()
        self.stalled_until = 0.0
        super()._open(remote)

    def _receive(self, effect):
        if b'"result":[false,' in effect:
            self.stalled_until = self.now + self.stall_s
        self.held += (effect,)
        self.deliver()

    def deliver(self):
        if self.now >= self.stalled_until:
            held, self.held = self.held, ()
            for effect in held:
                super()._receive(effect)

    def wait(self, seconds):
        for _ in range(seconds):
            self.run(1)
            self.deliver()


def slow_wire(stall_s):
    wire = SlowWire(Replica(nb, ["tcp:a"]), {"tcp:a": new_server(empty_database())})
    wire.stall_s = stall_s
    return wire


def test_client_waits_longer_after_each_timeout_of_its_monitor_request():
    wire = slow_wire(30)
    wire.wait(70)
    assert wire.replica.connected
    assert wire.replica.epoch == 3
    # A synchronized client notices a dead server as quickly as ever.
    assert wire.replica.due() <= wire.now + PROBE_INTERVAL_S


def test_client_gives_up_on_a_server_that_never_sends_the_database():
    wire = slow_wire(10_000)
    wire.wait(400)
    attempts = wire.replica.epoch
    wire.wait(int(2 * MAX_PATIENCE * PROBE_INTERVAL_S) + 2)
    assert wire.replica.epoch > attempts


@pytest.mark.parametrize(
    ("remote", "options", "interval_s"),
    [("unix:b", {}, 0), ("tcp:b", {}, 5), ("tcp:b", {"northd_probe_interval": "60000"}, 60)],
)
def test_ovn_northd_uses_its_probe_interval_before_it_has_read_the_southbound_database(remote, options, interval_s):
    database = empty_database()
    commit(database, Insert(nb.NBGlobal, {"options": options}))
    wire = Wire(Replica(nb, ["unix:a"]), {"unix:a": new_server(database)})
    southbound = Replica(sb, [remote])
    task = NorthdTask(Northd(wire.replica, southbound), (wire.replica, southbound))
    task.turn(0)
    wire.run()
    task.turn(0)
    assert southbound.reconnect.probe_interval_s == interval_s


def test_missed_probe_and_slow_connection_attempt_are_logged_as_what_they_are(caplog):
    caplog.set_level("INFO", "reconnect")
    replica = Replica(nb, ["tcp:a"])
    replica.tick(0.0)
    replica.receive(None, Opened("tcp:a"), 0.0)
    for _ in range(4):
        replica.tick(replica.due())
    assert [(record.levelname, record.message) for record in caplog.records[2:]] == [
        ("WARNING", "tcp:a: no response to inactivity probe after 5 seconds, disconnecting"),
        ("INFO", "tcp:a: connecting..."),
        ("INFO", "tcp:a: connection attempt timed out"),
    ]
