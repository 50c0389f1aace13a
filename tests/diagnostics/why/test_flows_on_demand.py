"""The tools decode and compile only the logical flows that a question reads."""

from __future__ import annotations

import json
import shlex
from io import StringIO
from itertools import count
from random import Random

import pytest

from pyovn.cli import nbctl
from pyovn.cli.answers.apply_fixes import PreviewClient
from pyovn.command_io.database_copy import CopyError, read_database, read_records
from pyovn.diagnostics.engine.explain.answer import answer
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.tools.policy.consequences import consequences
from pyovn.diagnostics.tools.policy.difference import flow_difference
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.northd.northd import Northd
from pyovn.northd.southbound.flow_table import FlowTable
from pyovn.ovsdb.foreign import rows_in_database
from pyovn.ovsdb.row import columns_of, tables_of
from pyovn.ovsdb.storage import database_file
from pyovn.ovsdb.storage.log import encode
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.clouds.northbound import Northbound
from tests.diagnostics.reach.clouds import plan_cloud
from tests.diagnostics.why.other_releases import DATA, RELEASES, unpacked
from tests.diagnostics.why.previews import END, FIRST, changed, random_change, tenants

NEW_FLOW = "00000000-0000-4000-8000-000000000001"
MISSING = "00000000-0000-4000-8000-000000000002"


@pytest.fixture
def files(tmp_path):
    """The northbound and the southbound file of the latest recorded release, as standalone files."""
    paths = unpacked(RELEASES[-1], tmp_path)
    for module, path in zip((nb, sb), paths):
        database, _ = read_records(module.SCHEMA, str(path))
        path.write_bytes(database_file.snapshot(database, 0, "test"))
    return paths


@pytest.fixture
def decoded(monkeypatch):
    """The UUIDs of the logical flows that are built from a file."""
    uuids = set()
    make = database_file.make
    row_from_json = database_file.row_from_json

    def noted(row):
        if row.__table__ == "Logical_Flow":
            uuids.add(row.uuid)
        return row

    monkeypatch.setattr(database_file, "make", lambda *arguments: noted(make(*arguments)))
    monkeypatch.setattr(
        database_file, "row_from_json", lambda *arguments, **more: noted(row_from_json(*arguments, **more))
    )
    return uuids


def append_flows(path, flows):
    with path.open("ab") as file:
        file.write(encode({"_is_diff": True, "Logical_Flow": flows}))


def assert_same_as_when_read_whole(path):
    whole, _ = read_records(sb.SCHEMA, str(path))
    expected = {
        row.uuid: columns_of(row.new) for row in rows_in_database(tables_of(sb), whole) if row.table is sb.LogicalFlow
    }
    store = read_database(sb, str(path))
    found = {}
    for table, column in ((sb.DatapathBinding, "logical_datapath"), (sb.LogicalDPGroup, "logical_dp_group")):
        assert store.rows(table).keys() == whole.tables[table.__table__].rows.keys()
        for owner in store.rows(table):
            found |= {row.uuid: columns_of(row) for row in store.find(sb.LogicalFlow, column, owner)}
    assert found == expected
    assert {change.uuid for change in store.take_changes() if change.table is sb.LogicalFlow} == expected.keys()


@pytest.mark.parametrize("archive", [DATA / "22.03.tar.xz", *RELEASES], ids=lambda path: path.name)
def test_flows_of_each_release_are_the_same_by_datapath(archive, tmp_path):
    assert_same_as_when_read_whole(unpacked(archive, tmp_path)[1])


def test_later_records_insert_move_and_delete_flows(files):
    path = files[1]
    store = read_database(sb, str(path))
    moved, deleted = [row for row in store.rows(sb.LogicalFlow).values() if row.logical_datapath][:2]
    other = next(uuid for uuid in store.rows(sb.DatapathBinding) if uuid != moved.logical_datapath)
    unusual = {"pipeline": ["set", ["egress"]], "logical_datapath": ["set", [["uuid", other]]], "match": "1"}
    append_flows(path, {moved.uuid: {"logical_datapath": ["uuid", other]}, deleted.uuid: None, NEW_FLOW: unusual})
    append_flows(path, {NEW_FLOW: {"priority": 7}})
    assert_same_as_when_read_whole(path)


def test_question_decodes_only_the_flows_of_its_path(tmp_path, decoded):
    paths = unpacked(DATA / "22.03.tar.xz", tmp_path)
    northbound, southbound = (read_database(module, str(path)) for module, path in zip((nb, sb), paths))
    assert answer(fetch_in(northbound), fetch_in(southbound), "web2", "web3").way
    assert 0 < len(decoded) < len(southbound.rows(sb.LogicalFlow))


def test_graph_decodes_no_flows_and_problems_compiles_none(files, decoded, monkeypatch):
    compiled = []
    monkeypatch.setattr(FlowTable, "want", lambda self, difference: compiled.append(difference))
    options = [f"--nb={files[0]}", f"--sb={files[1]}"]
    decoded.clear()
    assert run_pyovn("graph", options) == 0
    assert not decoded
    assert run_pyovn("problems", options) == 0
    assert not compiled


@pytest.mark.parametrize(
    "flow",
    [
        {"pipeline": "sideways"},
        {"pipeline": "ingress", "priority": 70000},
        {"pipeline": "ingress", "match": 5},
        {"pipeline": "ingress", "match": None},
        {"pipeline": "ingress", "colour": "red"},
        {"pipeline": "ingress", "tags": ["map", [["key"]]]},
        {"pipeline": "ingress", "logical_datapath": ["uuid", MISSING]},
        {"pipeline": "ingress", "logical_dp_group": ["uuid", "short"]},
        {"pipeline": "ingress", "logical_dp_group": ["uuid", []]},
        {"pipeline": "ingress", "logical_dp_group": ["set", MISSING]},
        [],
        None,
    ],
    ids=json.dumps,
)
def test_damaged_flow_is_refused_even_if_no_question_reads_it(files, flow):
    append_flows(files[1], {NEW_FLOW: flow})
    with pytest.raises(CopyError, match=r"sb\.db: .*Logical_Flow"):
        read_database(sb, str(files[1]))


def test_flow_with_a_repeated_key_ends_the_question_with_one_line(tmp_path, capsys):
    paths = unpacked(DATA / "22.03.tar.xz", tmp_path)
    database, _ = read_records(sb.SCHEMA, str(paths[1]))
    paths[1].write_bytes(database_file.snapshot(database, 0, "test"))
    port = next(row for row in database.tables["Port_Binding"].rows.values() if row.logical_port == "web2")
    flow = {
        "pipeline": "ingress",
        "logical_datapath": ["uuid", port.datapath],
        "tags": ["map", [["key", "a"], ["key", "b"]]],
    }
    append_flows(paths[1], {NEW_FLOW: flow})
    assert run_pyovn("why", [f"--nb={paths[0]}", f"--sb={paths[1]}", "web2", "web3"]) == 2
    output = capsys.readouterr()
    assert output.out == ""
    assert output.err.count("\n") == 1
    assert "sb.db: table Logical_Flow" in output.err


def flows_in(fetch):
    """Each flow of a southbound database, once for each of its datapaths."""
    groups = {row.uuid: row.datapaths for row in fetch(sb.LogicalDPGroup, [[]], ())[0]}
    found = set()
    for row in fetch(sb.LogicalFlow, [[]], ())[0]:
        columns = row.pipeline, row.table_id, row.priority, row.match, row.actions, row.controller_meter, row.flow_desc
        for datapath in groups.get(row.logical_dp_group, [row.logical_datapath]):
            found.add((datapath, *columns, tuple(sorted(row.tags.items()))))
    return found


def with_all_flows(northbound):
    """A preview whose ovn-northd writes all flows, as one in a fork of the daemon does."""
    stores = northbound.database(nb, ""), scratch(sb)
    compiler = Northd(*stores)
    compiler.tick(0.0)
    return Preview(*stores, compiler)


def assert_same_as_with_all_flows(northbound, commands):
    previews = Preview(northbound.database(nb, ""), scratch(sb)), with_all_flows(northbound)
    results = []
    for preview in previews:
        for number, command in enumerate(commands):
            # Give new rows the same UUIDs in both previews.
            preview.stores[0].database.new_uuid = map(
                f"f{number}{{:06x}}-0000-4000-8000-000000000000".format, count()
            ).__next__
            nbctl.run(
                shlex.split(command),
                {},
                out=StringIO(),
                err=StringIO(),
                connect=lambda _, preview=preview: PreviewClient(preview),
            )
        networks = preview.networks()
        difference = flow_difference(networks, preview.southbound, preview.is_compiled)
        results.append((difference, [flows_in(network.southbound.fetch) for network in networks]))
    assert results[0] == results[1], commands


@pytest.mark.parametrize(
    "commands",
    [
        ["acl-del s1"],
        ["acl-add public to-lport 1 tcp allow-related"],
        ["pg-add both vm1-2 vm2-2", "acl-del s1", "acl-add both to-lport 1 tcp allow-related"],
        ["acl-del s2", "lsp-del vm1-2"],
        ["lr-del r1 -- ls-del s1"],
        ["ls-add new -- lsp-add new vm -- lsp-set-addresses vm '02:00:00:00:00:09 10.9.9.9'"],
        ["lr-nat-del r1 snat"],
    ],
    ids=" / ".join,
)
def test_preview_has_the_same_flows_as_if_all_were_compiled_at_once(commands):
    assert_same_as_with_all_flows(tenants(2), commands)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(int(FIRST), int(END) + 3))
def test_random_changes_give_the_same_flows_as_if_all_were_compiled_at_once(seed):
    northbound = Northbound(" -- ".join(plan_cloud(seed).commands))
    random = Random(seed)
    holders = [*northbound.store.rows(nb.PortGroup).values(), *northbound.store.rows(nb.LogicalSwitch).values()]
    assert_same_as_with_all_flows(northbound, [f"acl-del {row.name}" for row in holders if row.acls])
    assert_same_as_with_all_flows(northbound, [random_change(northbound, random) for _ in range(3)])


def test_preview_of_an_acl_compiles_the_ports_of_no_other_tenant():
    command = "acl-add s1 to-lport 3 'outport == \"vm1-3\" && ip4.src == 10.0.1.2 && tcp.dst == 23' drop"
    preview = changed(tenants(3), command)
    assert consequences(preview, None, None).reachability
    datapaths = preview.stores[1].rows(sb.DatapathBinding).values()
    compiled = {row.external_ids["name"] for row in datapaths if preview.is_compiled(row.uuid)}
    assert {"s1"} <= compiled <= {"s1", "r1", "public"}
