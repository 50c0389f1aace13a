"""Tests of the keys in a host's Chassis row."""

from __future__ import annotations

import pytest

from pyovn.controller.ofctrl.extensions import TRIALS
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


SAMPLE = "ovn-sample-with-registers"
FLUSH = "ct-label-flush"


def lacking(host):
    (row,) = host.sb.rows(sb.Chassis).values()
    return [feature for feature in (SAMPLE, FLUSH) if row.other_config[feature] != "true"]


@pytest.mark.parametrize("unknown", [[], [SAMPLE], [SAMPLE, FLUSH]], ids=["3.4", "3.3", "3.2"])
def test_chassis_announces_the_features_of_its_switch_and_keeps_them_in_a_restart(unknown, caplog):
    host = Host()
    host.switch.unknown = tuple(TRIALS[feature] for feature in unknown)
    host.run()
    assert lacking(host) == unknown
    assert "refused" not in caplog.text

    host.switch.answers = False
    host.start()
    host.run()
    assert lacking(host) == unknown

    host.switch.answers = True
    host.switch.unknown = ()
    host.start()
    host.run()
    assert lacking(host) == []
