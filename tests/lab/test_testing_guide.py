"""The examples of docs/guides/testing.md and docs/reference/lab-python.md, run from the pages' own text."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.pages import blocks
from tests.docs.steps import play

PAGE = "docs/guides/testing.md"
EXAMPLES = blocks(PAGE, language="python") + blocks("docs/reference/lab-python.md", language="python")
FILES = {re.match(r"# (\w+\.py)\n", code)[1]: code for code in EXAMPLES}
OWN_DAEMONS = """\
import os
import tempfile

from ovsdbapp import venv

with tempfile.TemporaryDirectory() as work:
    with venv.OvsOvnVenvFixture(work, ovsdir=os.environ["OVS_SRCDIR"], ovndir=os.environ["OVN_SRCDIR"]) as daemons:
        daemons.call(["ovn-nbctl", "--wait=sb", "ls-add", "red"])
        print(daemons.call(["ovn-sbctl", "list", "Datapath_Binding"]).decode())
"""


@pytest.fixture
def shell(tmp_path):
    """Runs a script in a directory that has the page's files, and returns its output."""
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    env = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}

    def run(script):
        done = subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=env, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run


def test_every_file_of_the_page_is_run_here():
    assert set(FILES) == {
        "tenants.py",
        "test_tenants.py",
        "test_floating_ip.py",
        "test_with_unittest.py",
        "test_network.py",
        "own_hosts.py",
    }
    assert len(blocks(PAGE)) == 3


@pytest.mark.long
def test_pytest_examples_pass(shell):
    play(lambda step: shell(step.command), PAGE, "Check the result")
    assert "3 passed" in shell("python -m pytest -q test_network.py")
    assert "1 passed" in shell("python -m pytest -q test_floating_ip.py")


@pytest.mark.long
def test_unittest_example_passes(shell):
    output = shell("python -m unittest test_with_unittest")
    assert "Ran 1 test" in output
    assert output.endswith("OK\n")


@pytest.mark.long
@pytest.mark.essential
def test_shell_example_passes(shell):
    (script,) = blocks(PAGE, "From a shell, or any other language")
    output = shell(script)
    assert "1 packets transmitted, 1 received" in output
    assert "1 packets transmitted, 0 received" in output
    assert 'name="no-ping", verdict=drop' in output


@pytest.mark.long
def test_ovn_central_runs_in_the_directories_that_the_variables_name(shell, tmp_path):
    (script,) = blocks(PAGE, "Real daemons without root")
    cleanup = "trap 'test $? = 0 || kill $(cat ovn-central.pid)' EXIT\n"
    assert "ls_in_" in shell(cleanup + script)
    assert {"ovnnb_db.db", "ovn-central.log"} <= set(os.listdir(tmp_path))


@pytest.mark.long
def test_fixture_of_ovsdbapp_starts_from_the_written_directory(shell, tmp_path):
    (script,) = blocks(PAGE, "Suites that start their own daemons")
    (tmp_path / "own_daemons.py").write_text(OWN_DAEMONS)
    assert "name=red" in shell(f"{script}python own_daemons.py")


def test_example_with_hand_built_hosts_runs(capsys):
    exec(FILES["own_hosts.py"], {})
    assert "3 packets transmitted, 3 received, 0% packet loss" in capsys.readouterr().out
