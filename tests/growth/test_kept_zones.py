"""The conntrack zone of a deleted port is kept only for a limited time after a reconnection."""

import pytest

from pyovn.controller.host import grace

RENEWED = pytest.mark.xfail(
    strict=True, raises=AssertionError, reason="each reconnection restarts the grace period of zones that are kept"
)


@pytest.mark.parametrize("interval_s", [30, pytest.param(10, marks=RENEWED)])
def test_zone_of_a_deleted_port_is_released_although_the_database_keeps_reconnecting(interval_s, monkeypatch):
    monkeypatch.setattr(grace, "is_uncompiled", lambda db: False)
    keeper = grace.Grace(None)
    unused_zones = {"deleted port": 7}
    for now in range(600):
        if now % interval_s == 0:
            keeper.suspect(unused_zones, now)
        keeper.spare(unused_zones, now, is_loading=False)
        unused_zones = keeper.zones
    assert not unused_zones
