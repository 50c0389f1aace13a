"""`ovsdb-tool` on in-memory files: output, error messages and exit statuses."""

from __future__ import annotations

import dataclasses
import io
import json

import pytest

from pyovn import schemas
from pyovn.cli.ovsdb_tool import COMMANDS, Invocation, run
from pyovn.core.value import replace
from pyovn.ovsdb.storage.database_file import open_file
from pyovn.ovsdb.storage.log import encode
from pyovn.ovsdb.storage.world import World
from pyovn.programs.ovsdb_tool import main
from tests.ovsdb.memory_storage import MemoryStorage
from tests.ovsdb.raft_logs import entry, file_of
from tests.ovsdb.sample import counting_uuids

ORDINALS = {
    "name": "ordinals",
    "version": "5.1.3",
    "cksum": "12345678 9",
    "tables": {
        "ordinals": {"columns": {"number": {"type": "integer"}, "name": {"type": "string"}}, "indexes": [["number"]]}
    },
}
NEWER = {"name": "ordinals", "version": "5.1.4", "tables": {"ordinals": {"columns": {"number": {"type": "integer"}}}}}
INSERT = (
    '["ordinals",{"op":"insert","table":"ordinals","row":{"name":"five","number":5}},{"op":"comment","comment":"add '
    '5"}]'
)
SELECT = '["ordinals",{"op":"select","table":"ordinals","where":[],"columns":["name"]}]'


def new_invocation() -> tuple[Invocation, MemoryStorage, io.StringIO]:
    """An invocation on in-memory files: a schema, a newer schema, an invalid schema, an empty database `db`, a
    clustered one, and a text file.
    """
    storage = MemoryStorage()
    storage.files = {
        "schema": bytearray(json.dumps(ORDINALS).encode()),
        "newer": bytearray(json.dumps(NEWER).encode()),
        "bad": bytearray(b'{"name": "x"}'),
        "text": bytearray(b"hello"),
        "cluster": bytearray(b"OVSDB CLUSTER 5 x\nabc\n"),
        "db": bytearray(encode(ORDINALS)),
    }
    out = io.StringIO()
    world = World(storage, counting_uuids(), lambda: 1_700_000_000_000)
    defaults = "conf.db", "vswitch.ovsschema", schemas.schema_of_file
    return Invocation(lambda: world, lambda path: io.BytesIO(storage.read(path)), out, *defaults), storage, out


def check(words: list[str], status: int, output: str) -> None:
    """Run a command line on the files of `new_invocation`, and check its exit status and its combined stdout and
    stderr.
    """
    invocation, _, out = new_invocation()
    err = io.StringIO()
    assert run(words, invocation, err) == status
    assert out.getvalue() + err.getvalue() == output


@pytest.mark.parametrize(
    ("words", "output"),
    [
        (["create", "new", "schema"], ""),
        (["create", "new", "/usr/share/ovn/ovn-nb.ovsschema"], ""),
        (["db-name", "db"], "ordinals\n"),
        (["db-version", "db"], "5.1.3\n"),
        (["db-cksum", "db"], "12345678 9\n"),
        (["schema-name", "schema"], "ordinals\n"),
        (["schema-version"], "8.8.0\n"),
        (["schema-cksum", "newer"], "\n"),
        (["needs-conversion", "db", "schema"], "no\n"),
        (["needs-conversion", "db", "newer"], "yes\n"),
        (["db-is-standalone", "db"], ""),
        (["db-is-clustered", "cluster"], ""),
        (["compare-versions", "1.2.3", "<", "1.10.0"], ""),
        (["query", "db", SELECT], '[{"rows":[]}]\n'),
        (
            ["query", "db", '["x"]'],
            '{"details":"database name expected as first parameter","error":"syntax error","syntax":"[\\"x\\"]"}\n',
        ),
        (["query", "db", "{}"], '{"details":"array expected","error":"syntax error","syntax":"{}"}\n'),
        (["transact", "db", '["ordinals",{"op":"abort"}]'], '[{"details":"aborted by request","error":"aborted"}]\n'),
        (["show-log", "db"], 'record 0: "ordinals" schema, version="5.1.3", cksum="12345678 9"\n\n'),
    ],
)
def test_ovsdb_tool_commands_print_the_expected_output(words: list[str], output: str) -> None:
    check(words, 0, output)


@pytest.mark.parametrize(
    ("words", "complaint"),
    [
        ([], "missing command name; use --help for help"),
        (["foo"], "unknown command 'foo'; use --help for help"),
        (["create", "a", "b", "c"], "'create' command takes at most 2 arguments"),
        (["query"], "'query' command requires at least 1 arguments"),
        (["create", "db", "schema"], "I/O error: db: create failed (File exists)"),
        (
            ["create", "new", "none"],
            'failed to read schema: "none" could not be read as JSON (error opening "none": No such file or directory)',
        ),
        (
            ["schema-name", "bad"],
            'syntax "{"name":"x"}": syntax error: failed to parse "bad" as ovsdb schema: '
            "Parsing database schema failed: Required 'tables' member is missing.",
        ),
        (["compact", "none"], "I/O error: none: open failed (No such file or directory)"),
        (["db-name", "text"], "ovsdb error: text: unexpected file format"),
        (["compact", "cluster"], "ovsdb error: cluster: cannot apply this operation to clustered database file"),
        (["db-cid", "db"], "db: not a clustered database"),
        (["compare-versions", "1.2", "<", "1.2.3"], "1.2: not an OVSDB version number in format x.y.z"),
        (["compare-versions", "1.2.3", "=", "1.2.3"], "=: not a relational operator"),
        (
            ["create-cluster", "new", "none", "tcp:1.2.3.4:5"],
            "I/O error: none: open failed (No such file or directory)",
        ),
        (["create-cluster", "new", "schema", "here"], 'ovsdb error: here: expected "tcp" or "ssl" address'),
        (["create-cluster", "new", "db", "tcp:1.2.3.4"], "ovsdb error: tcp:1.2.3.4: syntax error in address"),
        (["create-cluster", "new", "db", "tcp:fd00::1:6643"], "ovsdb error: tcp:fd00::1:6643: syntax error in address"),
        (
            ["create-cluster", "new", "db", "tcp:1.2.3.4:5:6643"],
            "ovsdb error: tcp:1.2.3.4:5:6643: syntax error in address",
        ),
        (
            ["join-cluster", "new", "3x", "tcp:h:1", "tcp:h:2"],
            '3x: not a valid schema name (use "schema-name" command to find the correct name)',
        ),
        (["join-cluster", "new", "x", "tcp:h:1", "tcp:h:99999"], "ovsdb error: tcp:h:99999: syntax error in address"),
        (
            ["join-cluster", "new", "x", "tcp:h:1", "tcp:h:2", "tcp:h:1"],
            "ovsdb error: remote addresses cannot be the same as the local address",
        ),
    ],
)
def test_invalid_arguments_get_one_error_line(words: list[str], complaint: str) -> None:
    check(words, 1, f"ovsdb-tool: {complaint}\n")


@pytest.mark.parametrize(
    ("how", "words", "complaint"),
    [
        (
            {"election_timer": "99"},
            ["create-cluster", "new", "schema", "unix:x"],
            "ovsdb error: election timer must be between 100 and 600000, in msec.",
        ),
        (
            {"election_timer": "soon"},
            ["create-cluster", "new", "schema", "unix:x"],
            "ovsdb error: election timer must be between 100 and 600000, in msec.",
        ),
        ({"cluster": "zz"}, ["join-cluster", "new", "x", "unix:x", "unix:y"], "zz: not a valid UUID"),
    ],
)
def test_invalid_options_get_one_error_line(how: dict[str, str], words: list[str], complaint: str) -> None:
    invocation, _, _ = new_invocation()
    err = io.StringIO()
    assert run(words, replace(invocation, **how), err) == 1  # type: ignore[arg-type]
    assert err.getvalue() == f"ovsdb-tool: {complaint}\n"


def test_transaction_obeys_the_rbac_role() -> None:
    invocation, storage, out = new_invocation()
    schema = {**ORDINALS, "tables": {**ORDINALS["tables"], "RBAC_Role": {"columns": {"name": {"type": "string"}}}}}  # type: ignore[dict-item]
    storage.files["db"] = bytearray(encode(schema))
    for command in ("transact", "query"):
        assert run([command, "db", INSERT], replace(invocation, role="guest"), io.StringIO()) == 0
    refused = 'RBAC rules for client "(null)" role "guest" prohibit row insertion into table "ordinals".'
    assert [json.loads(line)[0]["details"] for line in out.getvalue().splitlines()] == [refused] * 2


def test_options_are_listed_for_completion(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--option"]) == 0
    assert {"--more", "-m ", "--cid=ARG", "--verbose=[ARG]", "-v [ARG]", "--option"} <= set(
        capsys.readouterr().out.splitlines()
    )


@pytest.mark.parametrize(
    "words", [["db-is-clustered", "db"], ["db-is-standalone", "cluster"], ["compare-versions", "1.2.3", ">", "1.2.3"]]
)
def test_ovsdb_tool_predicate_command_exits_with_2_if_its_condition_is_false(words: list[str]) -> None:
    check(words, 2, "")


def test_database_is_created_changed_compacted_and_converted() -> None:
    invocation, storage, out = new_invocation()
    err = io.StringIO()
    uuids = counting_uuids()
    world = dataclasses.replace(invocation.world, new_uuid=uuids)
    invocation = replace(invocation, make_world=lambda: world)
    steps = [
        ["transact", "db", INSERT],
        ["query", "db", INSERT],
        ["compact", "db"],
        ["compact", "db", "copy"],
        ["query", "copy", SELECT],
    ]
    assert [run(words, invocation, err) for words in steps] == [0] * len(steps)
    assert out.getvalue().splitlines()[2] == '[{"rows":[{"name":"five"}]}]'
    assert b'"compacted by ovsdb-tool 3.7.0"' in storage.files["db"]
    assert run(["convert", "db", "newer"], invocation, err) == 0
    file = open_file(invocation.world, "db")
    assert [row.number for row in file.database.tables["ordinals"].rows.values()] == [5]  # type: ignore[attr-defined]
    assert run(["transact", "db", INSERT], invocation, err) == 1
    assert err.getvalue() == "ovsdb-tool: I/O error: db: failed to lock lockfile (Resource temporarily unavailable)\n"


def test_show_log_prints_the_records_that_precede_a_corrupt_record() -> None:
    invocation, storage, out = new_invocation()
    end = len(storage.files["db"])
    storage.files["db"] += b"xxx\n"
    err = io.StringIO()
    assert run(["show-log", "db"], invocation, err) == 1
    assert out.getvalue().startswith('record 0: "ordinals" schema')
    assert err.getvalue() == f'ovsdb-tool: syntax error: db: parse error at offset {end} in header line "xxx"\n'


def test_compact_and_convert_accept_the_source_file_as_destination() -> None:
    invocation, storage, out = new_invocation()
    for words in (
        ["transact", "db", INSERT],
        ["compact", "db", "db"],
        ["convert", "db", "schema", "db"],
        ["query", "db", SELECT],
    ):
        assert run(words, invocation, io.StringIO()) == 0
    assert out.getvalue().splitlines()[-1] == '[{"rows":[{"name":"five"}]}]'
    assert not storage.locked


def test_help_and_list_name_every_command() -> None:
    invocation, _, out = new_invocation()
    for words in (["help"], ["list-commands"]):
        assert run(words, invocation, io.StringIO()) == 0
    assert all(out.getvalue().count(f"  {name} ") >= 1 for name in COMMANDS)


def test_schema_is_read_from_a_file_with_a_damaged_end():
    invocation, storage, out = new_invocation()
    storage.files["db"] += encode({"_date": 1}).replace(b"1}", b"2}")
    assert run(["db-version", "db"], invocation, out) == 0 and out.getvalue() == "5.1.3\n"


ROW = "12345678-0000-4000-8000-000000000000"
ADDED = {**entry(2, 2), "data": [None, {"_date": 1, "_comment": "add", "T": {ROW: {"name": "a"}}}]}
CLUSTER = {
    "a": file_of("aaaa", {"term": 2, "leader": "aaaa"}, ADDED),
    "b": file_of("bbbb", ADDED),
    "other": file_of("bbbb", entry(2, 2)),
    "unreadable": file_of("bbbb", {**entry(2, 2), "data": [None, {"T": {ROW: None}}]}),
    "joining": encode({"server_id": "dddd", "name": "db"}, b"OVSDB CLUSTER "),
}
NOT_THERE = (
    f"ovsdb-tool: syntax error: unreadable: record 1: syntax error: row {ROW} of table T is deleted but was not there\n"
)
SHOWN = """record 0:
 name: "db"
 server_id: aaaa
 cluster_id: cccc
 prev_index: 1
 prev_term: 1
 prev_schema: "db", version="", cksum=""

record 1:
 term: 2
 leader: aaaa

record 2:
 term: 2
 index: 2
 eid: e
 1970-01-01 00:00:01.000 "add"
  table T insert row "a" (12345678):

"""


@pytest.mark.parametrize(
    ("words", "status", "output"),
    [
        (["check-cluster", "a", "b", "joining"], 0, "joining has not joined the cluster, omitting\n"),
        (
            ["check-cluster", "joining"],
            1,
            "joining has not joined the cluster, omitting\novsdb-tool: all logs are empty\n",
        ),
        (["check-cluster", "a", "other"], 1, "ovsdb-tool: a and other differ in entry 2\n"),
        (["check-cluster", "unreadable"], 1, NOT_THERE),
        (["cluster-to-standalone", "new", "unreadable"], 1, NOT_THERE),
        (["show-log", "a"], 0, SHOWN),
    ],
)
def test_check_cluster_show_log_and_conversion_give_the_expected_output_for_clustered_files(words, status, output):
    invocation, storage, out = new_invocation()
    storage.files |= {name: bytearray(data) for name, data in CLUSTER.items()}
    assert (run(words, replace(invocation, more=1), out), out.getvalue(), "new" in storage.files) == (
        status,
        output,
        False,
    )
