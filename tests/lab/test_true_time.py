"""A line takes only the time that it says, and one that only reads writes no row."""

import pytest

from pyovn.lab import load
from pyovn.lab.prompt import Prompt
from pyovn.schemas import nb, sb
from tests.lab.copies import copy_of
from tests.lab.rehearsals import export

TOPOLOGY = 'hosts = 2\n[switch.web]\nsubnet = "10.0.1.0/24"\nvms = ["a", "b"]\n'


@pytest.fixture
def prompt():
    return Prompt(load(TOPOLOGY), None)


@pytest.mark.parametrize(
    "fault",
    [
        "stop node2",
        "stop node2 ovn-controller",
        "stop node2 ovs-vswitchd",
        "stop node1 ovn-northd",
        "links node2 down",
        "node2 ovn-appctl debug/pause",
    ],
)
def test_line_does_not_wait_for_a_daemon_that_cannot_answer(prompt, fault):
    began = prompt.cloud.now
    for line in (fault, "ovn-nbctl ls-add new", "a true", "why a b"):
        prompt.run(line)
    assert not prompt.cloud.sync()
    assert prompt.cloud.now - began < 0.1


def test_line_that_waits_for_a_returning_host_says_so(prompt):
    for line in ("links node2 down", "ovn-nbctl acl-add web from-lport 100 icmp4 drop", "wait 2.5", "links node2 up"):
        prompt.run(line)
    outcome = prompt.run("node2 ovs-ofctl dump-flows br-int | grep priority=1100,icmp")
    assert outcome.status == 0
    assert "s have passed while the lab waited" in outcome.err


@pytest.mark.parametrize(
    ("command", "seconds"),
    [("ovn-nbctl --timeout=3", 3), ("ovn-nbctl --timeout=90", 90), ("timeout 2 ovn-nbctl", 2), ("ovn-nbctl", 60)],
)
def test_timeout_counts(prompt, command, seconds):
    prompt.run("stop node2")
    began = prompt.cloud.now
    assert prompt.run(f"node1 {command} --wait=hv sync").status
    assert prompt.cloud.now - began == pytest.approx(seconds)


def test_lines_that_only_read_write_no_row(prompt):
    commits = []
    prompt.cloud.nodes["node1"].central.databases.watchers.append(commits.append)
    for line in ("ovn-nbctl show", "a ping -c 1 b", "pingall", "why a b", "graph"):
        assert prompt.run(line).status == 0
    assert [change.table for commit in commits for change in commit.changes if change.table is not sb.Connection] == []


def test_background_ping_writes_its_file_when_it_ends(prompt):
    prompt.run("a ping -c 2 b >/tmp/out &")
    prompt.run("wait 3")
    assert "2 received" in prompt.run("a cat /tmp/out").out
    prompt.run("a wait")
    assert prompt.run("a grep -c received /tmp/out").out == "1\n"


def test_copy_starts_at_the_newest_time_in_its_rows_so_that_mac_bindings_age(tmp_path):
    cloud = load(TOPOLOGY + '[router.r]\nswitches = ["web"]\noutside = "172.16.0.10/24"\n')
    cloud.time_of_day = 1_800_000_000
    cloud.nbctl("set", "Logical_Router", "r", "options:mac_binding_age_threshold=30")
    assert cloud.vms["a"].ping("172.16.0.1", 2)
    cloud.sync()
    copy = copy_of(export(cloud, tmp_path))
    assert copy.time_of_day == pytest.approx(cloud.rows(nb.NBGlobal)[0].hv_cfg_timestamp / 1000, abs=1)
    assert copy.rows(sb.MACBinding)
    copy.wait(40)
    assert not copy.rows(sb.MACBinding)
