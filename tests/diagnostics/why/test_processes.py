"""Tests for the commands as real processes: with a running ovn-northd, on files, on a server of another release, and
with --watch.
"""

from __future__ import annotations

import json
import re
import socket
import subprocess
import sys
import time
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pytest

import pyovn
from pyovn.cli.client import Target, Unreachable
from pyovn.cli.served_database import ServedDatabase
from pyovn.command_io import blocking
from pyovn.command_io.ctl_client import reach
from tests.diagnostics.why.central_process import BIN, Central
from tests.diagnostics.why.small_network import BASE
from tests.waiting import eventually

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def central(tmp_path_factory):
    made = Central(tmp_path_factory.mktemp("why"))
    made.start()
    made.sh(f"ovn-nbctl --wait=sb {' -- '.join(BASE.strip().splitlines())}")
    yield made
    made.stop()


def test_why_prints_the_same_via_northd_via_the_database_servers_and_from_files(central):
    remotes = [f"unix:{central.folder}/ovn{name}_db.sock" for name in ("nb", "sb")]
    status, text, is_final, _ = json.loads(central.ask(json.dumps([remotes, ["vm1", "internet"], ["no-hosts"], []])))
    assert status == 0 and is_final and "passes:  all\n" in text
    for options in (
        "--no-hosts",
        "--no-hosts --direct",
        "--nb=ovnnb_db.db",
        "--no-hosts --nb=ovnnb_db.db --sb=ovnsb_db.db",
    ):
        done = central.sh(f"pyovn why {options} vm1 internet")
        assert (done.returncode, done.stdout, done.stderr) == (0, text, ""), options
    declined = (
        [remotes, ["any", "any"], [], []],
        [["unix:a", "unix:b"], ["vm1", "vm2"], [], []],
        [remotes, 7, 7, 7],
        "nonsense",
    )
    assert [central.ask(json.dumps(each)) for each in declined] == [""] * 4


def test_preview_works_on_a_file_without_an_nb_global_row(central):
    switch = """'["OVN_Northbound", {"op": "insert", "table": "Logical_Switch", "row": {"name": "old"}}]'"""
    central.sh(
        "python -m pyovn.schemas schemas; ovsdb-tool create new.db schemas/ovn-nb.ovsschema; "
        f"ovsdb-tool transact new.db {switch}"
    )
    done = central.sh("pyovn preview --nb=new.db lsp-add old new")
    assert done.returncode == 0 and "+ Logical_Switch_Port new" in done.stdout, done.stderr


@contextmanager
def watching(central, lines):
    """Run `pyovn check --watch` on these expectations. Gives a function that waits for the next report."""
    (central.folder / "expected").write_text(lines)
    command = ["timeout", "300", BIN / "pyovn", "check", "--watch", "--no-hosts", "--json", central.folder / "expected"]
    with subprocess.Popen(
        command, env=central.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
    ) as watcher:
        try:
            yield lambda: [(each["line"], each["result"]) for each in json.loads(watcher.stdout.readline())["results"]]
        finally:
            watcher.terminate()


def test_check_watch_continues_after_a_database_server_restart(central):
    with watching(central, "must web db tcp/5432\nmust vm1 vm3\n") as report:
        assert report() == [(1, "ok"), (2, "ok")]
        central.sh("ovn-nbctl acl-add db to-lport 1 tcp drop")
        assert report() == [(1, "failed")]
        central.stop()
        central.start()
        central.sh("ovn-nbctl acl-del db")
        assert report() == [(1, "ok")]


def test_check_watch_reports_a_line_that_passes_in_one_family_when_that_changes(central):
    ports = (
        f"lsp-add dual d{each} -- lsp-set-addresses d{each} '02:00:00:00:07:0{each} 10.0.7.{each} fd00:7::{each}'"
        for each in (1, 2)
    )
    central.sh(f"ovn-nbctl --wait=sb ls-add dual -- {' -- '.join(ports)} -- acl-add dual to-lport 1 'ip6 && tcp' drop")
    with watching(central, "must d1 d2 tcp/80\n") as report:
        assert report() == [(1, "ok")]
        central.sh("ovn-nbctl acl-add dual to-lport 2 'ip4 && tcp' drop")
        assert report() == [(1, "failed")]
        central.sh("ovn-nbctl acl-del dual to-lport 1 'ip6 && tcp'")
        assert report() == [(1, "ok")]
    central.sh("ovn-nbctl --wait=sb ls-del dual")


def test_map_marks_the_path_on_the_right_one_of_two_switches_with_the_same_name(central):
    web = central.sh("ovn-nbctl get Logical_Switch web _uuid").stdout.strip()
    twin = central.sh("ovn-nbctl --wait=sb create Logical_Switch name=web").stdout.strip()
    with subprocess.Popen(
        [BIN / "pyovn", "map", "--port=0"], env=central.env, stdout=subprocess.PIPE, text=True
    ) as server:
        browser = HTTPConnection(urlsplit(server.stdout.readline()).netloc)

        def get(path):
            browser.request("GET", path)
            return json.load(browser.getresponse())

        try:
            assert any(web in get("/state")["picture"] or time.sleep(0.1) for _ in range(600))
            places = get("/why?from=vm1&to=internet&traffic=icmp")["places"]
            assert (
                len(places) == 4
                and places[0] == web
                and all(f'"{each}"' in get("/state")["picture"] for each in places)
            )
        finally:
            browser.close()
            server.terminate()
            central.sh(f"ovn-nbctl --wait=sb ls-del {twin}")


def test_table_or_column_missing_from_the_servers_schema_reads_as_empty(central):
    client = blocking.connect(f"unix:{central.folder}/ovnnb_db.sock")
    server = ServedDatabase(client, "OVN_Northbound")
    assert server.fetch("Logical_Router", [[]], ("name", "later")) == [[{"name": "r1", "later": []}]]
    assert server.fetch("Later", [[]], ("name",)) == [[]]
    client.close()


def previewed(central, words, by_northd):
    """Run ovn-nbctl. Returns its status and output, and whether it computed the logical flows itself."""
    remotes = f"OVN_NB_DB=unix:{central.folder}/ovnnb_db.sock OVN_SB_DB=unix:{central.folder}/ovnsb_db.sock"
    hidden = "" if by_northd else f"OVN_RUNDIR=/nonexistent {remotes}"
    done = central.sh(f"{hidden} {sys.executable} -X importtime -m pyovn.programs.ovn_nbctl {words}")
    errors = [line.rpartition("|")[2] for line in done.stderr.splitlines() if not line.startswith("import time:")]
    # New rows are numbered in the copy, and the number depends on what was committed there before.
    return (done.returncode, re.sub(r"\b0000000\w\b", "NEW", done.stdout), errors), "pyovn.northd.northd" in done.stderr


@pytest.mark.parametrize(
    ("words", "status", "said"),
    [
        ("--preview lr-route-del r1", 0, "lost for 3 pairs"),
        ("--preview --json acl-add db to-lport 9 tcp drop", 0, '"verdict": "changed"'),
        ("--preview=all lb-add l 10.0.9.9:80 10.0.2.2:80 -- ls-lb-add web l -- lsp-del vm3", 0, "+ vm2 at 10.0.2.2:80"),
        ("--preview set Logical_Switch db other_config:subnt=1", 0, "New problems: 1"),
        ("--check=gate acl-add db to-lport 9 tcp drop", 1, "1 line of gate would newly fail"),
        ("--preview set Logical_Switch_Port vm1 name=vm2", 1, "constraint violation"),
    ],
)
def test_preview_computed_by_northd_equals_the_one_computed_by_nbctl(central, words, status, said):
    (central.folder / "gate").write_text("must web db tcp/5432\n")
    before = central.sh("ovn-nbctl --wait=sb sync && ovn-sbctl lflow-list").stdout
    forked, compiled = previewed(central, words, True)
    own, compiled_own = previewed(central, words, False)
    assert (compiled, compiled_own) == (False, True)
    assert forked == own and forked[0] == status and said in "".join([forked[1], *forked[2]])
    assert central.sh("ovn-nbctl --wait=sb sync && ovn-sbctl lflow-list").stdout == before


def test_preview_by_northd_uses_the_rows_that_nbctl_read_and_not_its_own_replica(central):
    # This server's rows differ from ovn-northd's, as they do when ovn-northd lags behind.
    central.sh("ovn-nbctl --wait=sb acl-add db to-lport 9 udp drop && cp ovnnb_db.db earlier.db")
    central.sh("ovn-nbctl --wait=sb acl-del db -- acl-add db to-lport 9 tcp drop")
    socket = central.folder / "earlier.sock"
    with subprocess.Popen(
        [BIN / "ovsdb-server", f"--remote=punix:{socket}", central.folder / "earlier.db"], env=central.env
    ) as server:
        try:
            eventually(lambda: not central.sh(f"ovn-nbctl --db=unix:{socket} ls-list").returncode)
            forked, compiled = previewed(central, f"--db=unix:{socket} --preview acl-del db", True)
            assert not compiled and "gained vm1, vm3 → vm2 udp" in " ".join(forked[1].split())
            assert forked == previewed(central, f"--db=unix:{socket} --preview acl-del db", False)[0]
        finally:
            server.terminate()
            central.sh("ovn-nbctl --wait=sb acl-del db")


def test_northd_declines_previews_for_other_releases_and_databases(central):
    trial = {
        "tables": {"NB_Global": []},
        "operations": [],
        "preview": "some",
        "check": "",
        "expected": "",
        "json": 0,
        "well_behaved": 0,
    }
    declined = ["0.1", "", trial], [pyovn.__version__, "unix:other", trial], [pyovn.__version__, "", trial]
    assert [central.ask(json.dumps(each), "pyovn/preview") for each in declined] == [""] * 3
    with pytest.raises(blocking.CallError, match="ended with status 1"):
        central.ask("nonsense", "pyovn/preview")
    (central.folder / "wrong").write_text("must\n")
    done = central.sh("ovn-nbctl --check=wrong ls-add x")
    assert done.returncode == 1 and done.stderr.startswith("ovn-nbctl: wrong:1: ") and done.stderr.count("\n") == 1


def test_nbctl_without_preview_imports_neither_northd_nor_the_reachability_analysis(central):
    loaded = central.sh(f"{sys.executable} -X importtime -m pyovn.programs.ovn_nbctl lr-route-list r1")
    assert "0.0.0.0/0" in loaded.stdout and not any(word in loaded.stderr for word in (".why", ".reach", ".northd"))


def test_hung_open_vswitch_database_does_not_block_the_answer(central):
    with socket.socket(socket.AF_UNIX) as hung:
        hung.bind(str(central.folder / "db.sock"))
        hung.listen()
        try:
            done = central.sh("timeout 60 pyovn why vm1 vm2 --no-preview")
        finally:
            (central.folder / "db.sock").unlink()
    assert done.returncode == 1 and "switch does not answer" in done.stderr


def test_database_server_that_falls_silent_ends_the_wait(tmp_path):
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(tmp_path / "sb.sock"))
        silent.listen()
        client = reach(Target(f"unix:{tmp_path}/sb.sock", "OVN_Southbound", silence_s=1))
        with closing(client), pytest.raises(Unreachable, match="the server has sent nothing for 1 s"):
            client.call("get_schema", ["OVN_Southbound"])


def test_doctor_reads_from_the_cluster_member_that_responds(central):
    with socket.socket(socket.AF_UNIX) as hung:
        hung.bind(str(central.folder / "hung.sock"))
        hung.listen()
        remotes = f"unix:{central.folder}/hung.sock," * 5 + f"unix:{central.folder}/ovnsb_db.sock"
        checks = json.loads(central.sh(f"pyovn doctor --json --timeout=30 --sb={remotes}").stdout)["checks"]
    assert next(check["status"] for check in checks if check["name"] == "other hosts") == "passed"
