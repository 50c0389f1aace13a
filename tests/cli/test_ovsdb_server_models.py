"""`ovsdb-server` in several processes: as a relay, as a backup, with a configuration file, and restarted by its monitor
after a crash.
"""

from __future__ import annotations

import json
import re
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.row import schema_of, tables_for
from pyovn.ovsdb.serving.relay import check_replicable
from pyovn.ovsdb.storage.database_file import create_file
from pyovn.runtime.io.storage import disk_world
from pyovn.schemas import nb
from tests.leftovers import Processes
from tests.runtime.processes import Place
from tests.waiting import eventually

pytestmark = [pytest.mark.long, pytest.mark.essential]

NB = "OVN_Northbound"
INSERT = json.dumps([NB, {"op": "insert", "table": "Logical_Switch", "row": {"name": "a"}}])
WAIT = json.dumps(
    [
        NB,
        {
            "op": "wait",
            "table": "Logical_Switch",
            "where": [],
            "columns": ["name"],
            "until": "==",
            "rows": [{"name": "a"}],
            "timeout": 120_000,
        },
    ]
)
DONE = "[{}]\n"


@pytest.fixture
def places(tmp_path: Path) -> Iterator[list[Place]]:
    """Two run directories, each with a northbound database file. A server runs in the first."""
    made = []
    for number in (1, 2):
        folder = tmp_path / str(number)
        folder.mkdir()
        create_file(disk_world(tables_for), str(folder / "nb.db"), schema_of(nb))
        made.append(Place(folder))
    assert made[0].start("ovsdb-server", "--remote=punix:sock", "nb.db").returncode == 0
    yield made
    for place in made:
        place.end()


def transact(place: Place, text: str) -> str:
    return place.run("ovsdb-client", "transact", "unix:sock", text).stdout


def rows(place: Place) -> list[str]:
    """The names of the logical switches in a run directory's database file."""
    select = json.dumps([NB, {"op": "select", "table": "Logical_Switch", "where": [], "columns": ["_uuid", "name"]}])
    return re.findall(r'"name":"(\w+)"', place.run("ovsdb-tool", "query", "nb.db", select).stdout)


def test_relay_reads_its_remotes_from_the_relayed_database(places):
    source, relay = places
    assert source.run("ovn-nbctl", "--db=unix:sock", "set-connection", "punix:named").returncode == 0
    named = (f"--remote=db:{NB},NB_Global,connections", f"--private-key=db:{NB},SSL,private_key")
    assert relay.start("ovsdb-server", *named, f"relay:{NB}:unix:{source.folder}/sock").returncode == 0
    assert relay.run("ovsdb-client", "-t", "120", "wait", "unix:named", NB, "connected").returncode == 0


def test_client_skips_a_backup_that_has_no_data(places):
    source, backup = places
    transact(source, INSERT)
    assert backup.start("ovsdb-server", "--remote=punix:sock", "--sync-from=unix:nowhere", "nb.db").returncode == 0
    assert "has not been copied" in backup.run("ovsdb-client", "backup", "unix:sock").stderr
    assert '"name":"a"' in backup.run("ovsdb-client", "backup", f"unix:sock,unix:{source.folder}/sock").stdout
    assert "is not connected" in backup.run("ovsdb-client", "dump", "unix:sock,unix:./sock").stderr


def test_backups_of_each_other_wait_until_one_is_promoted(places):
    """If both replicated at once, the empty server could erase the other's rows."""
    full, empty = places
    transact(full, INSERT)
    full.appctl("ovsdb-server/set-active-ovsdb-server", f"unix:{empty.folder}/sock")
    full.appctl("ovsdb-server/connect-active-ovsdb-server")
    assert (
        empty.start(
            "ovsdb-server", "--log-file=log", "--remote=punix:sock", f"--sync-from=unix:{full.folder}/sock", "nb.db"
        ).returncode
        == 0
    )
    eventually(
        lambda: "a backup server that has no copy of its active server yet" in (empty.folder / "log").read_text()
    )
    assert all("connecting" in place.appctl("ovsdb-server/sync-status") for place in places)
    full.appctl("ovsdb-server/disconnect-active-ovsdb-server")
    eventually(lambda: "replicating" in empty.appctl("ovsdb-server/sync-status"))
    assert rows(full) == rows(empty) == ["a"]


def test_backup_logs_a_schema_that_differs_under_the_same_version(caplog):
    fewer = schema_of(nb).to_json()
    del fewer["tables"]["Sampling_App"]
    with caplog.at_level("INFO", "replication"):
        check_replicable(NB, schema_of(nb), schema_of(nb))
        check_replicable(NB, schema_of(nb), schema_from_json(fewer))
    assert [message.split(",")[0] for message in caplog.messages] == [
        "Schema version mismatch",
        f"{NB} can be replicated",
    ]


def test_relay_serves_rows_and_forwards_transactions(places: list[Place]) -> None:
    source, relay = places
    assert relay.start("ovsdb-server", "--remote=punix:sock", f"relay:{NB}:unix:{source.folder}/sock").returncode == 0
    assert relay.run("ovsdb-client", "-t", "120", "wait", "unix:sock", NB, "connected").returncode == 0
    assert re.fullmatch(r'\[{"uuid":\["uuid","[0-9a-f-]+"\]}\]\n', transact(relay, INSERT))
    assert transact(source, WAIT) == transact(relay, WAIT) == DONE
    assert relay.appctl("ovsdb-server/list-dbs") == f"{NB}\n_Server\n"
    source.stop()
    assert transact(relay, WAIT) == DONE, "a relay must keep serving its rows without its source"


def test_relay_without_a_source_reports_its_database_as_not_yet_available(places: list[Place]) -> None:
    relay = places[1]
    assert relay.start("ovsdb-server", "--remote=punix:sock", f"relay:{NB}:unix:/nonexistent").returncode == 0
    columns = ("name", "model", "connected", "leader")
    shown = relay.run("ovsdb-client", "-f", "csv", "dump", "unix:sock", "_Server", "Database", *columns).stdout
    assert sorted(shown.splitlines()[2:]) == ["false,false,relay,OVN_Northbound", "true,true,standalone,_Server"]
    assert "not yet available" in relay.run("ovsdb-client", "list-tables", "unix:sock", NB).stderr


def test_backup_server_replicates_until_it_is_promoted_to_active(places: list[Place]) -> None:
    active, backup = places
    source = f"unix:{active.folder}/sock"
    assert backup.start("ovsdb-server", "--remote=punix:sock", f"--sync-from={source}", "nb.db").returncode == 0
    transact(active, INSERT)
    assert transact(backup, WAIT) == DONE
    assert backup.appctl("ovsdb-server/sync-status") == f"database: {NB}\nstate: backup\nreplicating: {source}\n"
    assert "read only mode" in transact(backup, INSERT)
    assert backup.appctl("ovsdb-server/disconnect-active-ovsdb-server") == ""
    assert backup.appctl("ovsdb-server/sync-status") == f"database: {NB}\nstate: active\n"
    assert "uuid" in transact(backup, INSERT)
    assert (rows(active), rows(backup)) == (["a"], ["a", "a"])


def test_backup_stays_read_only_while_the_active_server_has_a_newer_schema(places: list[Place]) -> None:
    """Otherwise both servers would accept writes, and the backup's would be lost at its next start."""
    active, backup = places
    newer = schema_of(nb).to_json()
    newer["tables"]["Logical_Switch"]["columns"]["more"] = {"type": "string"}
    schema_file = active.folder / "newer.ovsschema"
    schema_file.write_text(json.dumps(newer))
    source = f"unix:{active.folder}/sock"
    options = "--log-file=log", "--remote=punix:sock", f"--sync-from={source}"
    assert backup.start("ovsdb-server", *options, "nb.db").returncode == 0
    transact(active, INSERT)
    assert transact(backup, WAIT) == DONE

    assert active.run("ovsdb-client", "convert", "unix:sock", str(schema_file)).returncode == 0
    eventually(lambda: "cannot be replicated" in (backup.folder / "log").read_text())
    assert backup.appctl("ovsdb-server/sync-status") == f"database: {NB}\nstate: backup\nconnecting: {source}\n"
    assert "read only mode" in transact(backup, INSERT)
    transact(active, INSERT)

    backup.stop()
    assert backup.run("ovsdb-tool", "convert", "nb.db", str(schema_file)).returncode == 0
    assert backup.start("ovsdb-server", *options, "nb.db").returncode == 0
    eventually(lambda: rows(backup) == ["a", "a"])


def test_backup_of_itself_becomes_active(places: list[Place]) -> None:
    """That happens when the active server's IP address has moved to the backup."""
    backup = places[1]
    assert backup.start("ovsdb-server", "--remote=punix:sock", "--sync-from=unix:sock", "nb.db").returncode == 0
    eventually(lambda: "state: active" in backup.appctl("ovsdb-server/sync-status"))
    assert "uuid" in transact(backup, INSERT)


def test_configuration_file_is_applied_and_reloaded(places: list[Place]) -> None:
    active, backup = places
    config = backup.folder / "config.json"

    def write(**said: object) -> None:
        source = {"service-model": "active-backup", "source": {f"unix:{active.folder}/sock": {}}, **said}
        config.write_text(json.dumps({"remotes": {"punix:sock": None}, "databases": {"nb.db": source}}))

    write(backup=True)
    assert backup.start("ovsdb-server", "--config-file=config.json").returncode == 0
    transact(active, INSERT)
    assert transact(backup, WAIT) == DONE
    write(backup=False)
    assert backup.appctl("ovsdb-server/reload") == ""
    assert "uuid" in transact(backup, INSERT)
    config.write_text("nonsense")
    assert "failed to load configuration" in backup.appctl("ovsdb-server/reload")
    assert "uuid" in transact(backup, INSERT), "an invalid configuration file must change nothing"
    assert '"ovsdb-server/add-db" is not a valid command' in backup.appctl("ovsdb-server/add-db", "x")


def test_databases_and_remotes_added_at_run_time_survive_a_crash_under_the_monitor(places: list[Place]) -> None:
    place = places[1]
    assert place.start("ovsdb-server", "--monitor", "--remote=punix:sock").returncode == 1, "there is no conf.db"
    assert place.start("ovsdb-server", "--monitor", "--no-dbs", "--remote=punix:sock").returncode == 0
    place.appctl("ovsdb-server/add-db", "nb.db")
    place.appctl("ovsdb-server/add-remote", "punix:more")
    pidfile = place.folder / "ovsdb-server.pid"
    pid = int(pidfile.read_text())
    with Processes([pid]) as crashing:
        crashing.send(signal.SIGSEGV)
        assert crashing.end_by_themselves()
    assert eventually(lambda: place.run("ovsdb-client", "list-dbs", "unix:more").stdout) == f"{NB}\n_Server\n"
    assert int(pidfile.read_text()) != pid
    assert place.appctl("ovsdb-server/list-remotes") == "punix:more\npunix:sock\n"


ASKED = [
    ("ovsdb-server/get-active-ovsdb-server", ""),
    ("ovsdb-server/set-active-ovsdb-server unix:x", ""),
    ("ovsdb-server/get-active-ovsdb-server", "unix:x\n"),
    ("ovsdb-server/disconnect-active-ovsdb-server", ""),
    ("ovsdb-server/set-sync-exclude-tables OVN_Northbound:ACL", ""),
    ("ovsdb-server/get-sync-exclude-tables", "OVN_Northbound:ACL\n"),
    ("ovsdb-server/set-active-ovsdb-server-probe-interval 1000", ""),
    ("ovsdb-server/set-relay-source-probe-interval 1000", ""),
    ("ovsdb-server/memory-trim-on-compaction on", ""),
    ("ovsdb-server/tlog-set OVN_Northbound:ACL on", ""),
    ("ovsdb-server/disable-monitor-cond", ""),
    (
        "ovsdb-server/reload",
        "Configuration file was not specified on command line\novs-appctl: ovsdb-server: server returned an error\n",
    ),
]


def test_replication_and_diagnostic_unixctl_commands_give_the_expected_replies(places: list[Place]) -> None:
    place = places[0]
    for words, answer in ASKED:
        assert place.appctl(*words.split()) == answer, words
    assert re.search(r"ACL +ON\n", place.appctl("ovsdb-server/tlog-list"))
    assert re.search(r"^atoms:\d+ cells:\d+ monitors:0 n-weak-refs:\d+$", place.appctl("memory/show"))
    unknown = place.run("ovsdb-client", "monitor-cond", "unix:sock", NB, "[true]", "ACL")
    assert "unknown method" in unknown.stderr


def test_client_skips_servers_without_the_database(places: list[Place]) -> None:
    source, relay = places
    assert relay.start("ovsdb-server", "--remote=punix:sock", f"relay:{NB}:unix:nobody").returncode == 0
    servers = f"--db=unix:{relay.folder}/sock,unix:{source.folder}/sock"
    assert source.run("ovn-nbctl", servers, "--no-leader-only", "--no-shuffle-remotes", "ls-add", "a").returncode == 0
    assert rows(source) == ["a"]
