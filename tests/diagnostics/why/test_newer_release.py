"""The tools on databases of a release that is newer than pyovn, and on two databases that do not belong together."""

from __future__ import annotations

import io
import json
from itertools import count

import pytest

from pyovn.cli import nbctl, sbctl, trace
from pyovn.cli.copies import ReadOnlyClient
from pyovn.cli.served_database import fetch_through
from pyovn.command_io.ctl import connect
from pyovn.command_io.database_copy import read_database
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.scratch import scratch
from pyovn.diagnostics.model.database.versions import newer_release
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.policy.preview import Preview
from pyovn.logical.version import INTERNAL_VERSION
from pyovn.northd.northd import Northd
from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.client.copy import EVERYTHING, Copy
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.protocol.wire import transact_json
from pyovn.ovsdb.row import NO_UUID, schema_of, tables_for, tables_of
from pyovn.ovsdb.storage.record import snapshot
from pyovn.programs.this_host import ThisHost
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn, run_with

NOTE = "pyovn knows only the features of OVN 26.03"
NUMBERS = count(1)


def empty(schema):
    parsed = schema_from_json(schema)
    return Database(parsed, tables_for(parsed), lambda: f"{next(NUMBERS):08x}-0000-4000-8000-000000000000")


def insert(table, name="", /, **row):
    return {"op": "insert", "table": table, "row": row} | ({"uuid-name": name} if name else {})


def named(*names):
    return ["set", [["named-uuid", name] for name in names]]


def settings(**pairs):
    return ["map", [[key.replace("_", "-"), value] for key, value in pairs.items()]]


def commit(database, *operations):
    results = transact_json(database, list(operations))
    assert not [result for result in results if "error" in result]
    return database


def northbound(*, is_newer=True):
    """A switch with two VMs and a router. The newer one has a column, a table, values and options that pyovn lacks."""
    schema = schema_of(nb).to_json()
    rows = [
        insert("NB_Global"),
        insert("Logical_Switch_Port", "a", name="a", addresses="02:00:00:00:00:01 10.0.0.1"),
        insert(
            "Logical_Switch_Port",
            "b",
            name="b",
            addresses="02:00:00:00:00:02 10.0.0.2",
            options=["map", [["neutron:own", "1"]]],
        ),
        insert("Logical_Switch", name="s", ports=named("a", "b")),
        insert(
            "Logical_Router_Static_Route",
            "r",
            ip_prefix="10.9.0.0/16",
            nexthop="discard",
            options=settings(override_connected="true"),
        ),
        insert(
            "Logical_Router",
            name="r",
            static_routes=named("r"),
            options=settings(dynamic_routing_redistribute="hub-spoke"),
        ),
    ]
    if is_newer:
        tables = schema["tables"]
        schema["version"] = "7.19.0"
        tables["Network_Function"]["columns"]["outport"]["type"].update(min=0, max=1)
        tables["Network_Function_Group"]["columns"]["mode"]["type"]["key"]["enum"] = ["set", ["inline", "vtap"]]
        tables["Address_Set"]["columns"]["options"] = tables["Logical_Router"]["columns"]["options"]
        tables["Novelty"] = {"columns": {"name": {"type": "string"}}, "isRoot": True}
        rows += [
            insert("Network_Function", "f", name="f", id=1, inport=named("a")),
            insert("Network_Function_Group", name="g", id=1, mode="vtap", network_function=named("f")),
            insert("Address_Set", name="marked", options=settings(key="value")),
            insert("Address_Set", name="plain"),
            insert("Novelty", name="n"),
        ]
    return commit(empty(schema), *rows)


def written(database, path):
    path.write_bytes(snapshot(database, 0, ""))
    return str(path)


def compiled(file):
    return Preview(read_database(nb, file), scratch(sb))


def southbound(file, *, is_newer=True):
    """The southbound database for a northbound file.

    The newer one has a flow in a table that pyovn's pipeline lacks.
    """
    schema = schema_of(sb).to_json()
    if is_newer:
        schema["version"] = "21.11.0"
        schema["tables"]["Logical_Flow"]["columns"]["table_id"]["type"]["key"]["maxInteger"] = 34
    store = scratch(sb)
    Northd(read_database(nb, file), store).tick(0.0)
    source = store.database
    target = empty(schema)
    operations = []
    for table in source.schema.tables:
        for row in transact_json(source, [{"op": "select", "table": table, "where": []}])[0]["rows"]:
            columns = {name: value for name, value in row.items() if not name.startswith("_")}
            operations.append(insert(table, **columns) | {"uuid": row["_uuid"][1]})
    operations += [insert("Logical_Flow", pipeline="ingress", table_id=34, match="1", actions="drop;")] * is_newer
    return commit(target, *json.loads(json.dumps(operations)))


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("newer")
    first = written(northbound(), folder / "nb.db")
    (folder / "expected").write_text("must a b")
    return first, written(southbound(first), folder / "sb.db"), str(folder / "expected")


def network_of(database, how, tmp_path):
    if how == "server":
        return ReadNetwork(fetch_through(ReadOnlyClient(database, ""), nb.SCHEMA), fetch_in(scratch(sb)))
    file = written(database, tmp_path / "nb.db")
    if how == "file":
        return ReadNetwork(fetch_in(read_database(nb, file)), fetch_in(scratch(sb)))
    return ReadNetwork(*Preview(scratch(nb, read_database(nb, file).take_changes()), scratch(sb)).fetches)


def all_not_understood(network):
    rows = (row for table in tables_of(nb).values() for row in network.northbound.where(table, columns=""))
    return sorted((type(row).__table__, *phrases) for row in rows if (phrases := network.not_understood(row)))


@pytest.mark.parametrize("how", ["server", "file", "compiled"])
def test_every_unknown_table_column_option_and_value_is_named(how, tmp_path):
    network = network_of(northbound(), how, tmp_path)
    assert network.newer_release == "OVN with the northbound schema 7.19.0"
    assert all_not_understood(network) == [
        ("Address_Set", "column options"),
        ("Logical_Router", "options:dynamic-routing-redistribute=hub-spoke"),
        ("Logical_Router_Static_Route", "options:override-connected"),
        ("NB_Global", "table Novelty"),
        ("Network_Function", "an empty outport"),
        ("Network_Function_Group", "mode=vtap"),
    ]


@pytest.mark.parametrize("how", ["server", "file", "compiled"])
def test_unknown_options_count_only_once_a_newer_northd_has_written_its_version(how, tmp_path):
    database = northbound(is_newer=False)
    network = network_of(database, how, tmp_path)
    assert (network.newer_release, all_not_understood(network)) == ("", [])
    options = ["map", [["northd_internal_version", "26.09.0-21.8.0-83.15"]]]
    network = network_of(
        commit(database, {"op": "update", "table": "NB_Global", "where": [], "row": {"options": options}}),
        how,
        tmp_path,
    )
    assert (network.newer_release, len(all_not_understood(network))) == ("OVN 26.09.0", 2)


def test_rows_of_a_known_release_cost_no_request():
    requests = []
    fetch = fetch_through(ReadOnlyClient(northbound(is_newer=False), ""), nb.SCHEMA)
    network = ReadNetwork(lambda *request: requests.append(request) or fetch(*request), fetch_in(scratch(sb)))
    rows = network.northbound.where(nb.LogicalRouter)
    assert not network.newer_release
    requests.clear()
    assert (network.not_understood(rows[0]), requests) == ([], [])


@pytest.mark.parametrize(
    ("version", "is_newer"),
    [
        (INTERNAL_VERSION, False),
        ("26.03.7-21.8.0-82.14", False),
        ("25.09.90-21.5.0-80.9", False),
        ("", False),
        ("rubbish", False),
        ("26.03.90-21.11.0-84.15", True),
        ("27.03.0-22.0.0-90.1", True),
    ],
)
def test_a_correction_of_the_known_release_is_not_newer(version, is_newer):
    assert bool(newer_release(nb.SCHEMA, Origin(schema_version=nb.VERSION, writer_version=version))) == is_newer


def ctl(module, *words):
    out = io.StringIO()
    err = io.StringIO()
    status = module.run(list(words), {}, out=out, err=err, connect=connect)
    print(out.getvalue(), err.getvalue())
    return status


TOOLS = {
    "why": lambda pair, expected: run_pyovn("why", [*pair, "--no-hosts", "a", "b"]),
    "check": lambda pair, expected: run_pyovn("check", [*pair, "--no-hosts", expected]),
    "graph": lambda pair, expected: run_pyovn("graph", pair),
    "problems": lambda pair, expected: inspected("problems", pair),
    "preview": lambda pair, expected: inspected("preview", [*pair, "lsp-del", "b"]),
}


def inspected(command, words):
    out = io.StringIO()
    status = run_with(command, words, {"OVN_RUNDIR": "/nonexistent"}, out=out, err=out, host=ThisHost())
    print(out.getvalue())
    return status


@pytest.mark.parametrize("both", [False, True])
@pytest.mark.parametrize("tool", TOOLS)
def test_every_tool_reads_the_files_and_notes_the_release(files, tool, both, capsys):
    status = TOOLS[tool]([f"--nb={files[0]}", *[f"--sb={files[1]}"] * both], files[2])
    said = "".join(capsys.readouterr())
    assert status in (0, 2) and NOTE in said and "valid range" not in said, said
    assert status == 0 or "unknown" in said.lower(), said


def test_the_southbound_tools_read_a_flow_beyond_the_known_pipeline(files, capsys):
    assert ctl(sbctl, f"--db={files[1]}", "find", "Logical_Flow", "table_id=34") == 0
    assert "drop;" in capsys.readouterr().out
    assert ctl(trace, f"--db={files[1]}", "s", 'inport == "a" && eth.dst == 02:00:00:00:00:02') == 0
    assert NOTE in capsys.readouterr().out


@pytest.mark.parametrize("is_newer", [False, True])
def test_an_unknown_value_is_an_error_only_in_the_known_release(is_newer, tmp_path, capsys):
    file = written(northbound(is_newer=is_newer), tmp_path / "nb.db")
    assert ctl(nbctl, f"--db={file}", "--fail-on-error", "problems") == (not is_newer)
    assert ("does not understand options:dynamic-routing-redistribute=hub-spoke" in capsys.readouterr().out) == is_newer


def test_a_preview_names_the_option_that_it_cannot_examine(files, capsys):
    inspected(
        "preview",
        [f"--nb={files[0]}", "lb-add", "l", "10.0.0.9", "10.0.0.2", "--", "set", "Load_Balancer", "l", "options:new=1"],
    )
    assert "the effect of options:new is not examined" in capsys.readouterr().out


def test_a_preview_is_unknown_if_the_compared_packets_meet_something_unknown(files, capsys):
    inspected("preview", [f"--nb={files[0]}", "acl-add", "s", "to-lport", "1", "tcp", "allow"])
    output = capsys.readouterr().out
    assert "table Novelty" in output and "no change found" not in output, output


def test_a_replica_keeps_a_row_that_its_class_cannot_hold():
    database = northbound()
    copy = Copy(nb.SCHEMA, tables_of(nb), dict.fromkeys(tables_of(nb), EVERYTHING))
    copy.requests(database.schema, conditional=True)
    rows = {
        table: transact_json(database, [{"op": "select", "table": table, "where": []}])[0]["rows"]
        for table in tables_of(nb)
    }
    updates = {
        table: {row["_uuid"][1]: {"initial": row} for row in some}
        for table, some in json.loads(json.dumps(rows)).items()
    }
    store = scratch(nb, copy.replace_all(updates, form="update2"))
    assert [row.outport for row in store.rows(nb.NetworkFunction).values()] == [NO_UUID]
    assert all(problem.is_warning for problem in Finder(store).find("OVN 26.09.0"))


@pytest.mark.parametrize("tool", TOOLS)
def test_the_databases_of_two_networks_are_refused(files, tool, tmp_path, capsys):
    other = written(northbound(is_newer=False), tmp_path / "nb.db")
    assert TOOLS[tool]([f"--nb={other}", f"--sb={files[1]}"], files[2]) != 0
    assert "share no switch or router" in "".join(capsys.readouterr())
