"""The examples of the README and of the troubleshooting guide, on simulated hosts."""

import re
import subprocess

import pytest

from pyovn.lab import load
from pyovn.lab.page.compare import matches
from tests.docs.pages import ROOT, blocks, console

NETWORK = """
switch:
  web: {subnet: 10.0.1.0/24}
  db: {subnet: 10.0.2.0/24}
vm:
  vm1: {switch: web, host: node1, address: 10.0.1.2, mac: "02:00:00:00:01:02"}
  vm3: {switch: web, host: node2, address: 10.0.1.3, mac: "02:00:00:00:01:03"}
  db1: {switch: db, host: node2, address: 10.0.2.2}
router:
  r1: {switches: [web, db]}
"""


@pytest.fixture
def net():
    """The network of the README's picture."""
    network = load(NETWORK)
    network.nbctl("acl-add", "db", "to-lport", "1001", "ip4.src == 10.0.1.2 && tcp.dst == 5432", "allow-related")
    network.nbctl("--wait=hv", "acl-add", "db", "to-lport", "1000", 'outport == "db1" && ip', "drop")
    return network


def test_readme_shows_the_real_why_output(net):
    ((command, shown),) = console("README.md", "pyovn")
    printed = net.sh("node1", command).out
    assert matches(shown, printed), printed


def test_the_make_targets_exist():
    """Only check that the targets exist: `make test` cannot run itself, and tests/lab/test_tutorials.py runs the demo."""
    (block,) = blocks("README.md", "Try it")
    done = subprocess.run(["sh", "-ec", block.replace("make ", "make --question ").replace("#", "|| [ $? = 1 ] #")], cwd=ROOT)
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
