"""`pyovn doctor` on copies of the databases, and the hint of every reading command that finds no database."""

import json
import time

import pytest

from pyovn.cli.client import ServerError, Target
from pyovn.cli.copies import ReadOnlyClient
from pyovn.command_io import ctl
from pyovn.programs.this_host import ThisHost
from pyovn.schemas import nb, sb
from tests.commands.running import run_pyovn
from tests.diagnostics.zones.cluster import Cloud, store
from tests.diagnostics.zones.nodes import node_files


@pytest.fixture(autouse=True)
def no_daemons(tmp_path, monkeypatch):
    for name in ("OVN_NB_DB", "OVN_SB_DB"):
        monkeypatch.delenv(name, raising=False)
    for name in ("OVN_RUNDIR", "OVS_RUNDIR", "OVN_DBDIR", "OVS_DBDIR"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def files(tmp_path):
    for name, data in zip(("nb.db", "sb.db"), node_files(1, nodes=(1,))):
        (tmp_path / name).write_bytes(data)
    return ["--nb=nb.db", "--sb=sb.db"]


def statuses(capsys, words):
    run_pyovn("doctor", ["--json", *words])
    return {check["name"]: check["status"] for check in json.loads(capsys.readouterr().out)["checks"]}


def test_central_checks_run_on_files(files, capsys):
    found = statuses(capsys, files)
    assert {"other hosts", "gateways", "MAC bindings"} <= found.keys()
    assert set(found.values()) == {"passed"}


def test_loading_a_file_has_no_time_limit(files, capsys, monkeypatch):
    open_file = ThisHost.open_file

    def slowly(host, schema, name):
        if name == "sb.db":
            time.sleep(1.2)
        return open_file(host, schema, name)

    monkeypatch.setattr(ThisHost, "open_file", slowly)
    assert statuses(capsys, ["--timeout=1", *files])["database files"] == "passed"


def test_daemons_are_not_called_healthy_from_files(files, capsys):
    assert "central daemons" not in statuses(capsys, files)


def test_files_of_different_moments_are_a_fault(files, tmp_path, capsys):
    cloud = Cloud()
    cloud.change("acl-add s to-lport 1 tcp drop", compiles=False)
    store(tmp_path, {"nb.db": cloud.file(nb), "sb.db": cloud.file(sb)})
    assert run_pyovn("doctor", files) == 1
    assert "the southbound database lacks ACL to-lport 1 of switch s" in capsys.readouterr().out


def test_northbound_file_alone_is_incomplete_but_no_fault(files, capsys):
    assert run_pyovn("doctor", files[:1]) == 2
    assert "name the southbound file with --sb" in capsys.readouterr().out


def test_refused_request_does_not_stop_the_other_checks(files, capsys, monkeypatch):
    call = ReadOnlyClient.call
    connect = ctl.connect

    def refusing(self, method, params):
        if method == "transact" and params[1]["table"] == "Chassis_Private":
            raise ServerError({"error": "permission error"})
        return call(self, method, params)

    monkeypatch.setattr(ReadOnlyClient, "call", refusing)
    monkeypatch.setattr(ctl, "connect", lambda target: connect(Target("sb.db", sb.SCHEMA)))
    files = [files[0], "--sb=unix:sb.sock"]
    found = statuses(capsys, files)
    assert (found["other hosts"], found["MAC bindings"]) == ("not checked", "passed")


def test_file_that_cannot_be_read_is_not_a_fault_of_a_server(files, capsys):
    status = run_pyovn("doctor", [files[0], "--sb=missing.db"])
    assert (status, *capsys.readouterr()) == (2, "", "pyovn doctor: missing.db: No such file or directory\n")


@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("why", ["a", "b"]),
        ("outside", []),
        ("problems", []),
        ("preview", ["ls-del", "a"]),
        ("graph", []),
        ("doctor", []),
    ],
)
def test_command_without_a_database_says_how_to_name_one(command, words, capsys):
    assert run_pyovn(command, words) != 0
    assert "name its databases with --nb and --sb" in capsys.readouterr().err
