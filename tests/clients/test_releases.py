"""Every diagnostic tool works against servers that have the schema, rows and logical flows of an upstream release."""

import json
import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.clients.releases import FOLDER
from tests.clients.releases.tools import COMMANDS
from tests.diagnostics.why.other_releases import unpacked
from tests.integration.needs import OVSDB_SERVER
from tests.waiting import PATIENCE_S, eventually

BIN = Path(sys.executable).parent
SERVER = OVSDB_SERVER if Path(OVSDB_SERVER).exists() else BIN / "ovsdb-server"


@pytest.fixture(scope="module", params=["22.03", "23.03", "24.03", "25.03", "26.03"])
def sh(request, tmp_path_factory):
    """A function that runs shell commands against the servers of one release.

    Afterwards, checks that no database has changed.
    """
    folder = tmp_path_factory.mktemp("release")
    files = unpacked(FOLDER / f"{request.param}.tar.xz", folder)
    env = {"PATH": f"{BIN}:{os.environ['PATH']}", "OVN_RUNDIR": str(folder), "OVS_RUNDIR": str(folder)}
    with ExitStack() as servers:
        for file in files:
            socket = folder / f"ovn{file.stem}_db.sock"
            server = servers.enter_context(
                subprocess.Popen([SERVER, f"--remote=punix:{socket}", "-vconsole:off", file], env=env)
            )
            servers.callback(server.terminate)
            eventually(socket.exists)
        before = [file.read_bytes() for file in files]
        yield lambda line: subprocess.run(
            ["bash", "-c", line], env=env, cwd=folder, capture_output=True, text=True, timeout=PATIENCE_S
        )
        assert [file.read_bytes() for file in files] == before


@pytest.mark.parametrize(
    ("line", "status", "part"), COMMANDS, ids=[line.splitlines()[-1][-50:] for line, *_ in COMMANDS]
)
def test_diagnostic_tools_work_with_the_schemas_of_older_ovn_releases(sh, line, status, part):
    done = sh(line)
    assert (done.returncode, part in done.stdout + done.stderr, "Traceback" in done.stderr) == (status, True, False), (
        done
    )


def test_doctor_reports_only_the_missing_northd_with_the_schemas_of_older_ovn_releases(sh):
    checks = json.loads(sh("pyovn doctor --json").stdout)["checks"]
    assert {check["name"]: check["status"] for check in checks if check["status"] != "passed"} == {
        "central daemons": "failed"
    }, checks
    assert all("ovn-northd" in fault["problem"] for check in checks for fault in check["faults"])


def test_columns_that_an_older_schema_lacks_have_their_defaults(sh):
    acls = "ls-add new -- acl-add new to-lport 1 tcp drop -- acl-add new to-lport 2 udp drop -- acl-list new"
    policies = "lr-add new -- lr-policy-add new 1 tcp drop -- lr-policy-add new 2 udp drop -- lr-policy-del new 1 tcp"
    done = sh(f"ovn-nbctl show && pyovn preview {acls} -- {policies}")
    assert done.returncode == 0 and "+ ACL" in done.stdout, done


def test_preview_refuses_a_value_for_a_column_that_an_older_schema_lacks(sh):
    has_tiers = sh("ovn-nbctl --columns=tier list ACL").returncode == 0
    done = sh("pyovn preview ls-add new -- --tier=1 acl-add new to-lport 1 tcp drop")
    assert (done.returncode == 0, "its table ACL has no column tier" in done.stderr) == (has_tiers, not has_tiers), done
