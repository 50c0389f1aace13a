"""Tests of the keys in a host's Chassis row."""

from __future__ import annotations

from pyovn.ovsdb.operation import EVERY, Mutate, Mutation
from pyovn.schemas import sb
from tests.controller.host import Host


def test_chassis_keeps_the_keys_of_other_programs_and_loses_unknown_keys() -> None:
    host = Host()
    host.run()
    kept = {"is-remote": "false", "is-vtep": "false"}
    (before,) = host.sb.rows(sb.Chassis).values()
    host.network(Mutate(sb.Chassis, EVERY, [Mutation("other_config", "insert", {**kept, "future-feature": "true"})]))
    host.run()
    (after,) = host.sb.rows(sb.Chassis).values()
    assert after.other_config == before.other_config | kept
