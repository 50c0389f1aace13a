"""`pingall` never succeeds without having tested a pair, and names the VMs that it leaves out."""

import pytest

from pyovn.lab import load, ping_all
from pyovn.lab.prompt import Prompt
from pyovn.samples import SAMPLES
from tests.lab.copies import copy_of

TOPOLOGY = '[switch.web]\nsubnet = "10.0.1.0/24"\nvms = ["a", "b", "c"]\n'


@pytest.fixture
def prompt():
    return Prompt(load(TOPOLOGY), None)


def test_stopped_vms_and_those_without_an_address_are_named(prompt):
    for line in ("stop c", "ovn-nbctl lsp-add web bare", "vm d port=bare"):
        assert prompt.run(line).status == 0
    outcome = prompt.run("pingall")
    ending = "left out, stopped: c\nleft out, without an address: d\n2 of 2 pairs reach each other\n"
    assert (outcome.out.endswith(ending), outcome.status) == (True, 0), outcome


@pytest.mark.parametrize("lines", [["pingall a"], ["pingall a a"], ["stop b", "stop c", "pingall"]])
def test_fewer_than_two_vms_are_an_error(prompt, lines):
    *_, outcome = (prompt.run(line) for line in lines)
    assert (outcome.status, outcome.out) == (1, "")
    assert outcome.err.startswith("pingall needs two VMs with addresses")


@pytest.mark.ci_only
def test_vms_of_a_copy_start_and_those_of_a_stopped_host_fail():
    prompt = Prompt(copy_of(SAMPLES["openstack"]), None)
    prompt.run("stop h2.cloud.test")
    outcome = prompt.run("pingall")
    assert outcome.status == 1
    assert "host h2.cloud.test is off" in outcome.out
    assert outcome.out.endswith("6 of 30 pairs reach each other\n")


@pytest.mark.ci_only
def test_large_copy_starts_only_the_named_vms(monkeypatch):
    monkeypatch.setattr(ping_all, "MAX_STARTED", 3)
    prompt = Prompt(copy_of(SAMPLES["openstack"]), None)
    assert "more than 3 VMs start only if you name them" in prompt.run("pingall").err
    assert prompt.run("pingall web1 web3").status == 0
    assert "only if you name them: " in prompt.run("pingall").out


@pytest.mark.ci_only
def test_vms_of_a_copy_whose_ports_are_unbound_or_deleted_are_named():
    prompt = Prompt(copy_of(SAMPLES["broken-openstack"]), None)
    assert prompt.run("ovn-nbctl lsp-del bca06973-b3b6-4be4-b2fe-8eda8e12e3d0").status == 0
    *_, left_out, total = prompt.run("pingall").out.splitlines()
    assert sorted(left_out.removeprefix("left out, without a bound port: ").split(", ")) == ["db1", "fast1", "renamed"]
    assert total == "6 of 6 pairs reach each other"
