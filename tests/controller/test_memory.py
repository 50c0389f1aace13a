"""Tests that ovn-controller's memory grows with the size of the network, not with its running time."""

import pytest

from pyovn.controller.held_changes import HeldChanges
from pyovn.logical.actions.statements import read_statements
from pyovn.logical.parser import parse_member
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import EVERY, Delete, Insert
from pyovn.query import Engine
from pyovn.query.engine import MIN_ROOTS
from pyovn.schemas import sb
from tests.controller.host import Host
from tests.controller.small_network import network, port


def test_address_parse_cache_is_cleared_when_the_logical_flows_are_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pyovn.core.caches.MIN_REMOVED", 0)
    host = Host()
    network(host)
    host.run()
    host.plug("tap1", "p1", 1)
    addresses = tuple(f"10.9.{number // 250}.{number % 250}" for number in range(1000))
    flow = {
        "logical_datapath": port(host).datapath,
        "pipeline": "ingress",
        "match": "ip4.src == $s",
        "actions": "drop;",
    }
    host.network(Insert(sb.AddressSet, {"name": "s", "addresses": addresses}), Insert(sb.LogicalFlow, flow))
    host.run()
    assert parse_member.cache_info().currsize >= 1000
    host.network(Delete(sb.LogicalFlow, EVERY))
    host.run()
    assert parse_member.cache_info().currsize < 1000


def test_parsed_actions_are_forgotten_when_the_logical_flows_are_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pyovn.core.caches.MIN_REMOVED", 0)
    host = Host()
    network(host)
    host.run()
    host.plug("tap1", "p1", 1)
    flow = {"logical_datapath": port(host).datapath, "pipeline": "ingress", "match": "1"}
    host.network(
        *(Insert(sb.LogicalFlow, flow | {"priority": number, "actions": f"reg0 = {number};"}) for number in range(500))
    )
    host.run()
    assert read_statements.cache_info().currsize >= 500
    host.network(Delete(sb.LogicalFlow, EVERY))
    host.run()
    assert read_statements.cache_info().currsize < 500


def test_deleted_datapath_groups_leave_no_cached_results_while_a_datapath_waits_for_rows():
    db = Engine()
    # The engine keeps as many results for missing rows as it has rows.
    db.feed(Change(sb.AddressSet, str(number), None, sb.AddressSet(str(number))) for number in range(1000))
    held = HeldChanges(db)
    for number in range(500):
        flow = sb.LogicalFlow(f"flow{number}", logical_dp_group=f"deleted{number}")
        deletion = Change(sb.LogicalFlow, flow.uuid, flow, None)
        assert held.release([deletion], waiting={"another datapath"}) == [deletion]
    assert len(db.cells) < MIN_ROOTS
