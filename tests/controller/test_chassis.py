"""Tests of the keys in a host's Chassis row."""

from __future__ import annotations

import pytest

from pyovn.controller.ofctrl.extensions import SAMPLE_TRIAL
from pyovn.openflow.message import CtFlush
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Mutate, Mutation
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


@pytest.mark.parametrize(
    ("version", "unknown"),
    [
        ("3.4.0", []),
        ("the text of sw-desc", []),
        ("3.3.4", [SAMPLE]),
        ("3.1.0", [SAMPLE, FLUSH]),
        ("2.17.9", [SAMPLE, FLUSH]),
        ("the text of sw-desc", [SAMPLE, FLUSH]),
    ],
)
def test_chassis_announces_the_features_of_its_switch_and_keeps_them_in_a_restart(version, unknown, caplog):
    host = Host()
    host.switch.version = version
    host.switch.unknown = (SAMPLE_TRIAL,) if unknown else ()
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


@pytest.mark.parametrize(("version", "flushes"), [("3.1.0", 0), ("3.3.0", 1)])
def test_switch_that_may_ignore_labels_gets_no_flush_by_label(version, flushes):
    host = Host()
    host.switch.version = version
    host.switch.unknown = (SAMPLE_TRIAL,)
    host.network(Insert(sb.ACLID, {"id": 3}))
    host.run()
    host.network(Delete(sb.ACLID, EVERY))
    host.run()
    assert sum(isinstance(message, CtFlush) for message in host.switch.heard) == flushes
