"""Tests the complete output of `ovn-trace` against recordings."""

from __future__ import annotations

import io

import pytest

from pyovn.cli.trace import run
from tests.diagnostics.trace.recorded import Case, Recorded, cases


@pytest.mark.parametrize("case", cases(), ids=lambda case: case.name)
def test_ovn_trace_output_equals_the_recording(case: Case) -> None:
    out = io.StringIO()
    err = io.StringIO()
    assert run(case.argv, {}, out=out, err=err, connect=Recorded().connect) == 0
    assert out.getvalue() == case.output


@pytest.mark.parametrize(
    ("table", "action"), [("DHCP_Options", "put_dhcp_opts"), ("DHCPv6_Options", "put_dhcpv6_opts")]
)
def test_trace_accepts_dhcp_options_defined_in_the_southbound_database(table: str, action: str) -> None:
    database = Recorded()
    out = io.StringIO()
    err = io.StringIO()
    (datapath,) = (
        row["_uuid"] for row in database.tables["Datapath_Binding"] if ["name", "net0"] in row["external_ids"][1]
    )
    flow = {
        "_uuid": ["uuid", "0" * 36],
        "logical_datapath": datapath,
        "logical_dp_group": ["set", []],
        "external_ids": ["map", []],
    }
    offer = "offerip = 10.0.0.1, " if table == "DHCP_Options" else ""
    actions = f'reg0[3] = {action}({offer}example = "abc");'
    database.tables["Logical_Flow"].append(
        flow | {"pipeline": "ingress", "table_id": 0, "priority": 999, "match": "1", "actions": actions}
    )
    database.tables[table] = [{"_uuid": ["uuid", "option"], "name": "example", "code": 224, "type": "str"}]
    assert run(["net0", 'inport=="port1"'], {}, out=out, err=err, connect=database.connect) == 0
    assert ('example = "abc"' in out.getvalue(), err.getvalue()) == (True, "")


def test_trace_fetches_only_the_southbound_tables_that_it_needs() -> None:
    database = Recorded()
    argv = ["net0", 'inport=="port1" && eth.src==c0:ff:ee:00:00:11 && eth.dst==c0:ff:ee:00:00:12']
    run(argv, {}, out=io.StringIO(), err=io.StringIO(), connect=database.connect)
    assert database.asked.count("Logical_Flow") <= 1 + len(database.tables["Logical_DP_Group"])
    assert {"MAC_Binding", "Static_MAC_Binding", "Port_Group"}.isdisjoint(database.asked)
