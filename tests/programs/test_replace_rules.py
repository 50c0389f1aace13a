"""`pyovn replace` stops at the faulty rows that would take another effect."""

from types import SimpleNamespace

import pytest

from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.ovsdb.change import Change
from pyovn.replacement import rule_checks
from pyovn.replacement.results import Obstacle
from pyovn.schemas import nb, sb

MAC = "02:00:00:00:00:01"
UUID = "12345678-0000-4000-8000-00000000000"


def central_with(*rows):
    acls = tuple(row.uuid for row in rows if isinstance(row, nb.ACL))
    ports = tuple(row.uuid for row in rows if isinstance(row, nb.LogicalSwitchPort))
    mixed = nb.AddressSet(UUID + "2", name="mixed", addresses=("10.0.0.1", "fd00::1"))
    every = [*rows, mixed, nb.LogicalSwitch(UUID + "1", acls=acls, ports=ports)]
    store = scratch(nb, [Change(type(row), row.uuid, None, row) for row in every])
    node = SimpleNamespace(rows=lambda table, columns: store.rows(table).values(), fetch_of=lambda _: fetch_in(store))
    return SimpleNamespace(central=node)


@pytest.mark.parametrize(
    ("match", "action", "changes"),
    [
        ("tcp.dts == 22", "drop", True),
        ("ip4.src == $mixed", "allow", True),
        ("ip4.src != $gone", "drop", True),
        ("tcp.dts == 22", "allow", False),
        ("ip4.src == $gone", "drop", False),
        ("ip4.src != $gone", "allow", False),
        ("tcp.dst == 22", "drop", False),
    ],
)
def test_rule_whose_effect_would_change_blocks_ovn_northd_but_not_the_way_back(match, action, changes):
    installation = central_with(nb.ACL(UUID + "0", direction="to-lport", match=match, action=action))
    forward = list(rule_checks.rows_for_own_northd(installation))
    back = list(rule_checks.rows_for_original_northd(installation))
    assert [isinstance(each, Obstacle) and "ACL 12345678" in each.problem for each in forward] == [True] * changes
    assert [isinstance(each, Obstacle) for each in back] == [False] * changes


@pytest.mark.parametrize(
    ("addresses", "changes"), [("10.0.0.1", False), ("10.0.0.1 10.0.0", True), ("10.0.0.300", True)]
)
def test_invalid_port_security_blocks_both_daemons(addresses, changes):
    security = (f"{MAC} {addresses}",)
    central = central_with(nb.LogicalSwitchPort(UUID + "0", name="vm", port_security=security))
    binding = sb.PortBinding(logical_port="vm", port_security=security)
    host = SimpleNamespace(host=SimpleNamespace(plugged={"vm": None}, rows=lambda *selection: [binding]))
    concerns = [*rule_checks.rows_for_own_northd(central), *rule_checks.ports_for_own_controller(host)]
    assert [isinstance(each, Obstacle) and "of vm" in each.problem for each in concerns] == [True, True] * changes
