"""Servers whose flows lag behind the northbound rows."""

import pytest

from pyovn.commands import databases
from pyovn.lab.databases import LabClient

NORTHD = "ovn-appctl -t ovn-northd"
DROP = "ovn-nbctl acl-add web from-lport 3000 'inport == \"vm1\"' drop"
QUESTIONS = ["pyovn why --no-preview vm1 vm2", "echo must vm1 vm2 | pyovn check -"]


@pytest.fixture
def lagging(net):
    net.must("node1", f"{NORTHD} pause && {DROP}")
    yield net
    net.must("node1", f"{NORTHD} resume")


@pytest.mark.parametrize("question", QUESTIONS)
def test_answer_is_unknown_while_northd_has_not_compiled_a_row_on_the_path(lagging, question):
    done = lagging.sh("node1", question)
    assert done.status == 2
    assert "lacks ACL from-lport 3000 of switch web, or has another version; is ovn-northd running?" in done.out


@pytest.mark.parametrize("question", QUESTIONS)
def test_command_waits_for_northd(lagging, question, monkeypatch):
    wait = LabClient.wait

    def resuming(client, seconds):
        if seconds == databases.PAUSES_FOR_NORTHD_S[1]:
            lagging.must("node1", f"{NORTHD} resume")
        return wait(client, seconds)

    monkeypatch.setattr(LabClient, "wait", resuming)
    done = lagging.sh("node1", question)
    assert (done.status, "ACL from-lport 3000 of switch web drops it" in done.out) == (1, True), done.out


@pytest.mark.parametrize("name", ['a"b', "a\\b", "a\tb"])
def test_ports_whose_names_need_escapes_in_flows_do_not_look_uncompiled(net, name):
    net.nbctl("lsp-add", "web", name, "--", "lsp-set-enabled", name, "disabled")
    net.nbctl("lrp-add", "r1", f"r1-{name}", "02:00:00:00:77:01", "10.0.77.1/24")
    net.sync()
    assert "is ovn-northd running?" not in net.sh("node1", "pyovn problems").out
    assert net.sh("node1", "pyovn why --no-preview vm1 vm2").status == 0


def test_ignored_backend_does_not_look_uncompiled(net):
    net.nbctl("lb-add", "mixed", "10.0.9.9:80", "10.0.2.2:80", "--", "ls-lb-add", "web", "mixed")
    net.nbctl("set", "Load_Balancer", "mixed", 'vips:"10.0.9.9:80"="10.0.2.2:80,10.0.2.3"')
    net.sync()
    done = net.sh("node1", "pyovn why --no-preview vm1 10.0.9.9 tcp/80")
    net.nbctl("--wait=hv", "lb-del", "mixed")
    assert done.status == 0, done.out
