"""`pyovn doctor` on copies of the databases, and the hint of every reading command that finds no database."""

import json
import time

import pytest

from pyovn.cli.client import ServerError
from pyovn.cli.copies import ReadOnlyClient
from pyovn.command_io import ctl
from pyovn.programs.subcommands import doctor, graph, inspection, why
from pyovn.schemas import nb, sb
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
    doctor.main(["--json", *words])
    return {check["name"]: check["status"] for check in json.loads(capsys.readouterr().out)["checks"]}


def test_central_checks_run_on_files(files, capsys):
    found = statuses(capsys, files)
    assert {"other hosts", "gateways", "MAC bindings"} <= found.keys()
    assert set(found.values()) == {"passed"}


def test_loading_a_file_has_no_time_limit(files, capsys, monkeypatch):
    connect = ctl.connect

    def slowly(target):
        if target.remotes == "sb.db":
            time.sleep(1.2)
        return connect(target)

    monkeypatch.setattr(ctl, "connect", slowly)
    assert statuses(capsys, ["--timeout=1", *files])["database files"] == "passed"


def test_daemons_are_not_called_healthy_from_files(files, capsys):
    assert "central daemons" not in statuses(capsys, files)


def test_files_of_different_moments_are_a_fault(files, tmp_path, capsys):
    cloud = Cloud()
    cloud.change("acl-add s to-lport 1 tcp drop", compiles=False)
    store(tmp_path, {"nb.db": cloud.file(nb), "sb.db": cloud.file(sb)})
    assert doctor.main(files) == 1
    assert "the southbound database lacks ACL to-lport 1 of switch s" in capsys.readouterr().out


def test_northbound_file_alone_is_incomplete_but_no_fault(files, capsys):
    assert doctor.main(files[:1]) == 2
    assert "name the southbound file with --sb" in capsys.readouterr().out


def test_refused_request_does_not_stop_the_other_checks(files, capsys, monkeypatch):
    call = ReadOnlyClient.call

    def refusing(self, method, params):
        if method == "transact" and params[1]["table"] == "Chassis_Private":
            raise ServerError({"error": "permission error"})
        return call(self, method, params)

    monkeypatch.setattr(ReadOnlyClient, "call", refusing)
    found = statuses(capsys, files)
    assert (found["other hosts"], found["MAC bindings"]) == ("not checked", "passed")


def test_file_that_cannot_be_read_is_not_a_fault_of_a_server(files, capsys):
    status = doctor.main([files[0], "--sb=missing.db"])
    assert (status, *capsys.readouterr()) == (2, "", "pyovn doctor: missing.db: No such file or directory\n")


@pytest.mark.parametrize(
    ("command", "words"),
    [
        (why.main, ["a", "b"]),
        (why.outside, []),
        (inspection.problems, []),
        (inspection.preview, ["ls-del", "a"]),
        (graph.main, []),
        (doctor.main, []),
    ],
)
def test_command_without_a_database_says_how_to_name_one(command, words, capsys):
    assert command(words) != 0
    assert "name its databases with --nb and --sb" in capsys.readouterr().err
