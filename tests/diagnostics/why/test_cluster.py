"""Analysis on a member of a database cluster that has lost contact with the other members, and so may have old data."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.integration.needs import DEBIAN, OVSDB_SERVER
from tests.waiting import eventually

pytestmark = pytest.mark.long

BIN = Path(sys.executable).parent
TOOL = f"{DEBIAN}/bin/ovsdb-tool"
CUT_OFF = "cut off from its cluster"


@pytest.fixture(scope="module")
def sh(tmp_path_factory):
    """Runs a command line beside the remaining member of two clusters, each of which had two members."""
    if not os.path.exists(OVSDB_SERVER):
        pytest.skip("needs Debian's ovsdb-server")
    folder = tmp_path_factory.mktemp("cluster")
    env = {
        "PATH": f"{BIN}:{os.environ['PATH']}",
        **dict.fromkeys(("OVN_RUNDIR", "OVN_DBDIR", "OVS_RUNDIR"), str(folder)),
    }

    def run(line):
        return subprocess.run(
            line, shell=True, env=env, cwd=folder, capture_output=True, text=True, timeout=120, check=False
        )

    def is_connected(member):
        return [
            run(f"ovsdb-client --timeout=1 wait unix:{member}.sock {name} connected").returncode == 0
            for name in names.values()
        ]

    names = {"nb": "OVN_Northbound", "sb": "OVN_Southbound"}
    servers = []
    run("python -m pyovn.schemas schemas; echo must a b > expected").check_returncode()
    for short, name in names.items():
        run(f"{TOOL} create-cluster {short}1.db schemas/ovn-{short}.ovsschema unix:{short}1.raft").check_returncode()
        run(f"{TOOL} join-cluster {short}2.db {name} unix:{short}2.raft unix:{short}1.raft").check_returncode()
        (folder / f"ovn{short}_db.sock").symlink_to("1.sock")
    try:
        for member in (1, 2):
            words = (
                f"-vconsole:off --unixctl={member}.ctl --remote=punix:{member}.sock nb{member}.db sb{member}.db".split()
            )
            servers.append(subprocess.Popen([OVSDB_SERVER, *words], env=env, cwd=folder))
        eventually(lambda: all(is_connected(2)))
        eventually(lambda: run("ovn-nbctl --may-exist ls-add net -- --may-exist lsp-add net a").returncode == 0)
        run("pyovn problems").check_returncode()
        servers[1].kill()
        eventually(lambda: not any(is_connected(1)))
        yield run
    finally:
        for server in servers:
            server.kill()
            server.wait()


@pytest.mark.parametrize("command", ["why any any", "check expected", "problems", "preview lsp-del a"])
def test_analysis_refuses_a_member_that_is_cut_off(sh, command):
    done = sh(f"pyovn {command}")
    assert done.returncode and not done.stdout and CUT_OFF in done.stderr, done
