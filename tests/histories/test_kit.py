"""Tests of the history framework itself: the simulated network and processes, and shrinking."""

from __future__ import annotations

import logging

import pytest

from pyovn import schemas
from pyovn.daemons.dbserver import DatabaseServer
from pyovn.lab.disk import Disk
from pyovn.ovsdb.client.replica import Replica
from pyovn.ovsdb.operation import Insert
from pyovn.ovsdb.row import schema_of
from pyovn.ovsdb.storage.database_file import create_file
from pyovn.schemas import nb
from tests.histories.network import Wires
from tests.histories.seeds import Histories, shrunk
from tests.histories.simulation import Process, Simulation


class Site:
    """A server on the host `central`."""

    def __init__(self):
        self.simulation = Simulation(1)
        self.wires = Wires(self.simulation)
        self.world = self.simulation.world(Disk(), schemas.classes_for)
        create_file(self.world, "nb.db", schema_of(nb))
        self.start()

    def start(self):
        self.process = Process(self.simulation, "central")
        server = DatabaseServer(self.wires.network_of(self.process), world=self.world)
        server.add_file("nb.db")
        server.add_remote("ptcp:6641")

    def client(self, host, **how):
        process = Process(self.simulation, host)
        replica = self.wires.link(process, Replica(nb, ["tcp:central:6641"], **how))
        assert self.simulation.run(5, until=lambda: replica.connected)
        return process, replica


def names(replica):
    return sorted(row.name for row in replica.rows(nb.LogicalSwitch).values())


def test_data_sent_on_a_stalled_connection_is_delivered_when_the_stall_ends():
    site = Site()
    _, replica = site.client("a")
    site.wires.path("a", "central").stalled = True
    pending = replica.transact([Insert(nb.LogicalSwitch, {"name": "x" * 200_000})])
    assert not site.simulation.run(2, until=lambda: pending.done)
    site.wires.path("a", "central").stalled = False
    assert site.simulation.run(2, until=lambda: pending.done)
    assert names(replica) == ["x" * 200_000]


def test_connection_reset_loses_data_in_flight():
    site = Site()
    _, replica = site.client("a")
    pending = replica.transact([Insert(nb.LogicalSwitch, {"name": "lost"})])
    site.wires.cut("a", "central")
    site.simulation.run(5)
    assert (pending.error.tag, replica.epoch, replica.connected, names(replica)) == ("disconnected", 2, True, [])


@pytest.mark.parametrize("silently", [False, True])
def test_restarted_server_keeps_its_rows(silently):
    site = Site()
    _, replica = site.client("a")
    replica.transact([Insert(nb.LogicalSwitch, {"name": "kept"})])
    site.simulation.run(1)
    site.process.kill(silently=silently)
    site.simulation.run(1)
    assert replica.connected is silently
    site.start()
    site.simulation.run(20)
    assert (replica.epoch, replica.connected, names(replica)) == (2, True, ["kept"])


def test_lock_of_a_frozen_client_goes_to_the_next_client():
    site = Site()
    process, first = site.client("a", lock="the_lock")
    _, second = site.client("b", lock="the_lock")
    assert first.has_lock and not second.has_lock
    process.frozen = True
    assert site.simulation.run(11, until=lambda: second.has_lock)


def test_shrinking_keeps_only_the_failing_steps():
    assert shrunk(list(range(40)), lambda steps: {3, 17, 18} <= set(steps)) == [3, 17, 18]


def test_logged_exception_fails_the_run_and_its_steps_are_shrunk():
    def play(seed, steps):
        if [5] in steps:
            logging.getLogger("any").error("caught", exc_info=ValueError("a bug"))

    with pytest.raises(AssertionError, match=r"python -m some 7 --replay '\[\[5\]\]'"):
        Histories("some", lambda random: [[number] for number in range(9)], play).check(7)
