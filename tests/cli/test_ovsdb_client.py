"""`ovsdb-client`: every command against pyovn's server, and identical output to upstream's client if that
is installed.
"""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import IO

import pytest

from pyovn.command_io.blocking import CallError, connect
from pyovn.ovsdb.row import schema_of
from pyovn.schemas import nb
from tests.ovsdb.reference import program
from tests.runtime.processes import Place, command
from tests.waiting import PATIENCE_S

NB = "OVN_Northbound"


@pytest.fixture(scope="module")
def place(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Place]:
    """A northbound database with one switch and its port."""
    made = Place(tmp_path_factory.mktemp("client"))
    (made.folder / "nb.ovsschema").write_text(json.dumps(schema_of(nb).to_json()))
    made.run("ovsdb-tool", "create", "nb.db", "nb.ovsschema")
    assert made.start("ovsdb-server", "--remote=punix:db.sock", "nb.db").returncode == 0
    port = {"op": "insert", "table": "Logical_Switch_Port", "row": {"name": "p1"}, "uuid-name": "p"}
    row = {"name": "a", "ports": ["named-uuid", "p"], "external_ids": ["map", [["k", "v, w"]]]}
    made.run(
        "ovsdb-client", "transact", json.dumps([NB, port, {"op": "insert", "table": "Logical_Switch", "row": row}])
    )
    yield made
    made.end()


def shown(place: Place, *words: str, text: str | None = None) -> str:
    """The output of pyovn's client, with placeholders for uuids and the server's address."""
    done = place.run("ovsdb-client", *words, text=text)
    return plain(place, done.stdout + done.stderr)


def plain(place: Place, text: str) -> str:
    return re.sub(r"[0-9a-f]{8}-[0-9a-f-]{27}", "UUID", text).replace(f"unix:{place.folder}/db.sock", "SERVER")


SELECT = json.dumps([NB, {"op": "select", "table": "Logical_Switch", "where": [], "columns": ["name"]}])
DELETE = json.dumps([NB, {"op": "delete", "table": "Logical_Switch", "where": []}])

SAID: list[tuple[list[str], str]] = [
    (["list-dbs"], f"{NB}\n_Server\n"),
    (["get-schema-version"], nb.VERSION + "\n"),
    (["get-schema-version", NB], nb.VERSION + "\n"),
    (["get-schema-cksum"], nb.CKSUM + "\n"),
    (["needs-conversion", "nb.ovsschema"], "no\n"),
    (["transact", SELECT], '[{"rows":[{"name":"a"}]}]\n'),
    (["query", DELETE], '[{"count":1}]\n'),
    (
        ["dump", "Logical_Switch", "name", "ports", "external_ids"],
        "Logical_Switch table\nexternal_ids name ports\n------------ ---- --------------------------------------\n"
        '{k="v, w"}   a    [UUID]\n',
    ),
    (["dump", "Logical_Switch", "name", "--format=list"], "Logical_Switch table\nname                : a\n"),
    (
        ["dump", "Logical_Switch", "name", "--format=json"],
        '{"caption":"Logical_Switch table","data":[["a"]],"headings":["name"]}\n',
    ),
    (["dump", "Logical_Switch", "name", "--format=csv", "--no-headings"], "Logical_Switch table\na\n"),
    (["wait", NB, "connected"], ""),
    (
        ["unlock", "x"],
        'ovsdb-client: server returned error: {"details":"unlock: \\"unlock\\" without \\"lock\\" or \\"steal\\"",'
        '"error":"syntax error","syntax":"[\\"x\\"]"}\n',
    ),
    (["nope"], "ovsdb-client: unknown command 'nope'; use --help for help\n"),
    ([], "ovsdb-client: missing command name; use --help for help\n"),
    (["list-dbs", "x"], "ovsdb-client: invalid syntax for 'list-dbs' (use --help for help)\n"),
    (["transact"], "ovsdb-client: invalid syntax for 'transact' (use --help for help)\n"),
    (["list-dbs", "unix:/nope"], 'ovsdb-client: failed to connect to "unix:/nope" (No such file or directory)\n'),
    (["dump", "Nope"], 'ovsdb-client: No table "Nope" found.\n'),
    (["dump", "Logical_Switch", "nope"], 'ovsdb-client: Table "Logical_Switch" has no column nope.\n'),
    (["monitor", "Nope"], f'ovsdb-client: SERVER: {NB} does not have a table named "Nope"\n'),
    (["--bogus"], "ovsdb-client: unrecognized option '--bogus'\n"),
    (
        ["transact", '["nope"]'],
        'ovsdb-client: transaction returned error: {"details":"transact request specifies unknown database nope",'
        '"error":"unknown database","syntax":"[\\"nope\\"]"}\n',
    ),
]
THE_SAME = [
    ["list-dbs", "SERVER"],
    ["get-schema-version", "SERVER", NB],
    ["get-schema-cksum", "SERVER", NB],
    ["dump", "SERVER", NB],
    ["-f", "csv", "dump", "SERVER", NB, "Logical_Switch"],
    ["-f", "html", "dump", "SERVER", NB, "Logical_Switch", "name"],
    ["-f", "list", "dump", "SERVER", NB],
    ["-f", "list", "-d", "bare", "dump", "SERVER", NB, "Logical_Switch"],
    ["-f", "json", "--pretty", "dump", "SERVER", NB, "Logical_Switch"],
    ["transact", "SERVER", SELECT],
    ["query", "SERVER", DELETE],
    ["wait", "SERVER", NB, "added"],
    ["needs-conversion", "SERVER", "nb.ovsschema"],
    ["-f", "csv", "dump", "SERVER", NB],
    ["dump", "SERVER", NB, "Nope"],
    ["get-schema", "SERVER", "nope"],
    ["transact", "SERVER", '["nope"]'],
]


@pytest.mark.parametrize(
    ("words", "text"), SAID, ids=lambda value: " ".join(value)[:40] if isinstance(value, list) else ""
)
def test_ovsdb_client_commands_print_the_expected_output(place: Place, words: list[str], text: str) -> None:
    assert shown(place, *words) == text


@pytest.mark.parametrize("words", THE_SAME, ids=lambda words: " ".join(words)[:50])
def test_ovsdb_client_output_matches_upstream(place: Place, words: list[str]) -> None:
    theirs = program("ovsdb-client")
    words = [word.replace("SERVER", f"unix:{place.folder}/db.sock") for word in words]
    ours = place.run("ovsdb-client", *words)
    reference = place.program([theirs, "-vconsole:off", *words])
    assert (ours.stdout, ours.returncode) == (reference.stdout, reference.returncode)


def test_tables_and_columns_are_listed(place: Place) -> None:
    assert shown(place, "list-tables").splitlines()[2:] == sorted(schema_of(nb).tables)
    columns = shown(place, "list-columns", NB, "Meter_Band").splitlines()
    assert columns[0].split() == ["Column", "Type"] and len(columns) == 2 + 2 + len(
        schema_of(nb).tables["Meter_Band"].columns
    )


@contextmanager
def running(place: Place, *words: str) -> Iterator[IO[str]]:
    """Run a client for the duration of the block; yields its standard output."""
    line = [*command("ovsdb-client"), "-t", str(PATIENCE_S), *words]
    with subprocess.Popen(line, env=place.env, stdout=subprocess.PIPE, text=True) as client:
        try:
            yield client.stdout
        finally:
            client.terminate()


def test_monitor_prints_initial_rows_at_once(place: Place) -> None:
    with running(place, "monitor", "Logical_Switch", "name,ports", "external_ids") as output:
        header, _, row = (output.readline().rstrip("\n") for _ in range(3))
    assert header.split() == ["row", "action", "name", "ports", "external_ids"]
    assert re.fullmatch(r'[0-9a-f-]{36} initial a    \[[0-9a-f-]{36}\] \{k="v, w"\}', row)


def test_client_is_notified_of_a_stolen_lock(place: Place) -> None:
    server = f"unix:{place.folder}/db.sock"
    with running(place, "lock", server, "l") as holder:
        assert holder.readline() == '{"locked":true}\n'
        with running(place, "steal", server, "l") as thief:
            assert thief.readline() == '{"locked":true}\n'
            assert [holder.readline() for _ in range(2)] == ["stolen\n", '["l"]\n']


@contextmanager
def detached(place, directory, *words):
    """Run a detached client that writes to `directory`/output; yields a function that sends a management command."""
    socket = directory / "client.ctl"
    line = [*command("ovsdb-client"), "--detach", f"--unixctl={socket}", *words]
    with (directory / "output").open("w") as file:
        subprocess.run(line, env=place.env, stdout=file, stderr=file, timeout=PATIENCE_S, check=True)
    with closing(connect(f"unix:{socket}")) as control:
        try:
            yield lambda name, *arguments: control.call(name, list(arguments), PATIENCE_S)
        finally:
            control.call("exit", [], PATIENCE_S)


def test_detached_client_has_the_common_management_commands(place, tmp_path):
    with detached(place, tmp_path, "monitor", "Logical_Switch") as ask:
        assert "ovsdb-client/block" in ask("list-commands")
        assert ask("version").startswith("ovsdb-client (Open vSwitch)")
        assert "console" in ask("vlog/list")


def test_client_with_unixctl_also_listens_on_its_default_socket(place, tmp_path):
    with detached(place, tmp_path, "--pidfile", "monitor", "Logical_Switch"):
        assert place.appctl("version", target="ovsdb-client").startswith("ovsdb-client (Open vSwitch)")


@pytest.mark.parametrize("method", ["lock", "steal"])
def test_detached_client_takes_a_lock_again_after_unlock(place, tmp_path, method):
    name = f"again_by_{method}"
    with detached(place, tmp_path, "lock", f"unix:{place.folder}/db.sock", name) as ask:
        ask("unlock", name)
        ask(method, name)
    assert (tmp_path / "output").read_text().split() == ['{"locked":true}', "{}", '{"locked":true}']


@pytest.mark.parametrize(
    ("table", "conditions", "message"),
    [("Logical_Switch", "{}", "a JSON array was expected"), ("Missing", "[]", "server returned error")],
)
def test_invalid_condition_change_is_refused_without_a_traceback(place, tmp_path, table, conditions, message):
    with detached(place, tmp_path, "monitor-cond", "[]", "Logical_Switch") as ask:
        with pytest.raises(CallError) as refused:
            ask("ovsdb-client/cond_change", table, conditions)
        assert message in refused.value.error
    assert "Traceback" not in (tmp_path / "output").read_text()


def test_detached_client_warns_if_it_cannot_create_the_socket_that_unixctl_names(place, tmp_path):
    line = [*command("ovsdb-client"), "--detach", "--unixctl=missing/client.ctl", "monitor", "Logical_Switch"]
    output = tmp_path / "output"
    with output.open("w") as file:
        # The client ends when the fixture stops its server.
        subprocess.run(line, env=place.env, stdout=file, stderr=file, timeout=PATIENCE_S, check=True)
    assert f"{place.folder}/missing/client.ctl: could not initialize control socket" in output.read_text()


@pytest.mark.long
def test_a_backup_can_be_served_and_restored(place: Place, tmp_path: Path) -> None:
    backup = place.run("ovsdb-client", "backup").stdout
    (place.folder / "copy.db").write_text(backup)
    assert place.run("ovsdb-tool", "db-version", "copy.db").stdout == nb.VERSION + "\n"
    before = place.run("ovsdb-client", "dump").stdout
    place.run("ovsdb-client", "transact", DELETE)
    assert shown(place, "restore", text=backup) == ""
    after = place.run("ovsdb-client", "dump").stdout
    # The restored rows have new uuids, but the same references to each other.
    assert after != before and plain(place, after) == plain(place, before)


@pytest.mark.long
def test_restore_accepts_the_database_file_of_a_running_server(place):
    assert shown(place, "restore", text=place.run("ovsdb-client", "backup").stdout) == ""
    file = (place.folder / "nb.db").read_text()
    before = shown(place, "dump")
    place.run("ovsdb-client", "transact", DELETE)
    assert (shown(place, "restore", text=file), shown(place, "dump")) == ("", before)


@pytest.mark.long
def test_restore_of_an_invalid_backup_leaves_the_database_unchanged(place):
    backup = place.run("ovsdb-client", "backup").stdout
    before = place.run("ovsdb-client", "dump").stdout
    schema = backup[: backup.rindex("OVSDB JSON")]
    other = place.run("ovsdb-client", "backup", "_Server").stdout
    for text, words in (
        (backup[:-20], ["--force"]),
        (schema + "OVSDB", ["--force"]),
        (schema, []),
        ("", []),
        (other, ["--force"]),
    ):
        done = place.run("ovsdb-client", *words, "restore", text=text)
        assert (done.returncode, done.stderr.count("\n")) == (1, 1), done.stderr
    assert place.run("ovsdb-client", "dump").stdout == before


def test_backup_to_a_full_device_fails_with_one_error_line(place):
    done = place.program(["sh", "-c", '"$@" >/dev/full', "sh", *command("ovsdb-client"), "backup"])
    assert (done.returncode, done.stderr) == (1, "ovsdb-client: write to stdout failed (No space left on device)\n")


def test_missing_schema_file_falls_back_to_the_built_in_schema(place):
    assert shown(place, "needs-conversion", "none/ovn-nb.ovsschema") == "no\n"


@pytest.mark.xfail(strict=True, reason="docs/reference/limits.md promises the current directory")
def test_relative_socket_is_in_the_run_directory_as_with_upstream(place, tmp_path):
    line = [*command("ovsdb-client"), "list-dbs", "unix:db.sock"]
    assert subprocess.run(line, env=place.env, cwd=tmp_path, timeout=PATIENCE_S).returncode == 0


def test_wait_command_retries_until_the_server_listens(place):
    waiting = subprocess.Popen(
        [*command("ovsdb-client"), "wait", "unix:later.sock", NB, "connected"], env=place.env, cwd=place.folder
    )
    try:
        assert place.run("ovsdb-client", "list-dbs", "unix:later.sock").returncode == 1
        assert place.appctl("ovsdb-server/add-remote", "punix:later.sock") == ""
        assert waiting.wait(PATIENCE_S) == 0
    finally:
        waiting.kill()


@pytest.mark.long
def test_replay_option_reproduces_the_output_of_a_recorded_ovsdb_client_run(place: Place, tmp_path: Path) -> None:
    words = ["monitor", f"unix:{place.folder}/db.sock", NB, "Logical_Switch", "name"]
    with running(place, f"--record={tmp_path}", *words) as output:
        recorded = "".join(output.readline() for _ in range(3))
    played = place.run("ovsdb-client", f"--replay={tmp_path}", *words)
    assert "initial" in recorded and played.stdout == recorded
    assert (played.returncode, played.stderr) == (1, "ovsdb-client: receive failed (End of file)\n")
    for words in (["--record", "--replay"], [f"--replay={tmp_path}/none"], [f"--record={tmp_path}/none"]):
        assert place.run("ovsdb-client", *words, "list-dbs").returncode == 1
    nowhere = [
        place.run("ovsdb-client", f"--{how}={tmp_path}", "list-dbs", "unix:/none") for how in ("record", "replay")
    ]
    assert nowhere[0].stderr == nowhere[1].stderr != ""
