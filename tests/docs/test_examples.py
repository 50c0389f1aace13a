"""The examples of the README and of the troubleshooting guide, on simulated hosts."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from pyovn.lab import load
from pyovn.lab.page.compare import matches
from tests.docs.pages import ROOT, blocks, console


@pytest.fixture
def net():
    """The network of the README's picture."""
    return load(ROOT / "docs/example.toml")


def test_readme_command_prints_the_answer_that_the_readme_shows():
    (block,) = blocks("README.md", "Ask why", language="console")
    command, *shown = block.removeprefix("$ ").replace(".venv/bin", str(Path(sys.executable).parent)).splitlines()
    done = subprocess.run(["sh", "-c", command], cwd=ROOT, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1 and matches(tuple(shown), done.stdout), done


def test_the_make_targets_exist():
    """Only check that the targets exist: `make test` cannot run itself, and tests/lab/test_demo.py runs the demo."""
    (block,) = blocks("README.md", "pyovn")
    done = subprocess.run(
        ["sh", "-ec", block.replace("make ", "make --question ").replace("#", "|| [ $? = 1 ] #")], cwd=ROOT
    )
    assert done.returncode == 0


def test_readme_diagnosis_commands_work_and_leave_the_northbound_unchanged(net):
    _, block = blocks("README.md", "Diagnose an existing OVN")
    before = net.nbctl("show")
    why, problems, preview = (net.must("node1", line) for line in block.splitlines())
    assert (why.startswith("yes: "), problems, "lost" in preview, net.nbctl("show")) == (True, "", True, before)


def test_troubleshooting_guide_shows_real_output(net):
    net.nbctl("acl-add", "db", "to-lport", "900", 'outport == "db1" && tcp.dts == 22', "drop")
    net.nbctl("set", "Logical_Switch", "web", "other_config:mcast_snop=true")
    net.nbctl("--wait=hv", "lsp-add", "db", "vm7")
    (problems, found), (listing, commits), (undo, _), (trace, result) = console("docs/guides/troubleshooting.md")
    printed = net.sh("node1", problems).out
    assert matches(found, printed), printed

    net.nbctl("ls-del", "web")
    net.nbctl("lsp-add", "db", "vm8")
    printed = net.must("node1", listing)
    assert matches(tuple(re.sub(r"^\w{8}  \S+ \S+", "…", line) for line in commits), printed), printed
    net.must("node1", undo.replace(undo.split()[-1], re.search(r"^(\w+) .* ls-del web$", printed, re.M)[1]))
    net.sync()
    printed = net.must("node1", trace)
    assert matches(result, printed), printed
