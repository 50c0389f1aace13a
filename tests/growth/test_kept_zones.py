"""Conntrack zones and connections are kept only for a limited time, however often the database reconnects."""

import pytest

from pyovn.controller.host import grace
from pyovn.openflow.message import CtFlush


@pytest.fixture
def keeper(monkeypatch):
    monkeypatch.setattr(grace, "is_uncompiled", lambda db: False)
    return grace.Grace(None)


@pytest.mark.parametrize("interval_s", [1, 7, 30])
def test_each_deleted_port_gets_one_grace_period_although_the_database_keeps_reconnecting(keeper, interval_s):
    """One port and one load balancer are deleted during each disconnection."""
    deleted_at = {}
    flushed = []
    for now in range(200):
        unused_zones = dict(keeper.zones)
        lost = []
        if now % interval_s == 0:
            deleted_at[f"port{now}"] = now
            unused_zones[f"port{now}"] = now
            lost.append(CtFlush(zone=now))
            keeper.suspect(unused_zones, now)
        keeper.spare(unused_zones, now, is_loading=False)
        flushed += keeper.flushes([], lost)

        expired = {port for port, at in deleted_at.items() if now >= at + grace.GRACE_S}
        assert keeper.zones.keys() == deleted_at.keys() - expired
        assert {f"port{flush.zone}" for flush in flushed} == expired


def test_port_that_has_returned_gets_a_new_grace_period(keeper):
    zones = {"port": 7}
    keeper.suspect(zones, 0)
    keeper.spare(zones, 0, is_loading=False)
    keeper.spare({}, 5, is_loading=True)
    keeper.suspect(zones, 15)
    keeper.spare(zones, 15, is_loading=False)
    keeper.spare(zones, 14 + grace.GRACE_S, is_loading=False)
    assert keeper.zones == zones
    assert keeper.due(14 + grace.GRACE_S) == 15 + grace.GRACE_S
