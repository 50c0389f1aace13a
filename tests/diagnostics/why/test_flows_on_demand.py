"""The tools decode and compile only the logical flows that a question reads."""

from __future__ import annotations

import json

import pytest

from pyovn.diagnostics.database.fetch import fetch_in
from pyovn.diagnostics.explain.answer import answer
from pyovn.ovsdb.foreign import rows_in_database
from pyovn.ovsdb.row import columns_of, tables_of
from pyovn.ovsdb.storage import database_file
from pyovn.ovsdb.storage.log import encode
from pyovn.programs.client.database_copy import CopyError, read_database, read_records
from pyovn.programs.subcommands import graph, inspection, why
from pyovn.schemas import nb, sb
from tests.diagnostics.why.test_releases import DATA, RELEASES, unpacked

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
    monkeypatch.setattr(database_file, "row_from_json", lambda *arguments, **more: noted(row_from_json(*arguments, **more)))
    return uuids


def append_flows(path, flows):
    with path.open("ab") as file:
        file.write(encode({"_is_diff": True, "Logical_Flow": flows}))


def assert_same_as_when_read_whole(path):
    whole, _ = read_records(sb.SCHEMA, str(path))
    expected = {row.uuid: columns_of(row.new) for row in rows_in_database(tables_of(sb), whole) if row.table is sb.LogicalFlow}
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


def test_graph_and_problems_decode_no_flows(files, decoded, monkeypatch):
    monkeypatch.setattr(inspection.gc, "disable", lambda: None)
    options = [f"--nb={files[0]}", f"--sb={files[1]}"]
    decoded.clear()
    assert graph.main(options) == 0
    assert inspection.problems(options) == 0
    assert not decoded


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
    flow = {"pipeline": "ingress", "logical_datapath": ["uuid", port.datapath], "tags": ["map", [["key", "a"], ["key", "b"]]]}
    append_flows(paths[1], {NEW_FLOW: flow})
    assert why.main([f"--nb={paths[0]}", f"--sb={paths[1]}", "web2", "web3"]) == 2
    output = capsys.readouterr()
    assert output.out == ""
    assert output.err.count("\n") == 1
    assert "sb.db: table Logical_Flow" in output.err
