"""The first things that a user tries in the lab's default network."""

import gc
import weakref

import pytest

from pyovn.lab import load
from pyovn.lab.prompt import Prompt
from pyovn.lab.topology_file import SMALL, read


@pytest.fixture(scope="module")
def prompt():
    made = Prompt(load(SMALL), read(SMALL))
    for name in ("nb", "sb"):
        assert made.run(f"ovsdb-client backup unix:/var/run/ovn/ovn{name}_db.sock >{name}.db").status == 0
    return made


def test_doctor_runs_all_its_checks(prompt):
    outcome = prompt.run("pyovn doctor")
    assert outcome.status == 0 and "not checked" not in outcome.out, outcome


def test_route_from_an_own_address_names_that_address(prompt):
    assert prompt.run("node1 ip route get 192.168.0.2 from 192.168.0.1").out.startswith(
        "192.168.0.2 from 192.168.0.1 dev ens3 uid 0"
    )


@pytest.mark.parametrize("question", ["outside vm1", "vm1 outside"])
def test_why_knows_the_machine_outside(prompt, question):
    outcome = prompt.run(f"why {question}")
    assert outcome.out and outcome == prompt.run(f"why {question.replace('outside', '172.16.0.1')}")


@pytest.mark.parametrize(
    ("line", "status", "said"),
    [
        ("pyovn why --nb=nb.db --sb=sb.db vm1 db2", 0, "yes: "),
        ("pyovn graph --nb=nb.db", 0, "switch web"),
        ("pyovn graph --nb=nb.db --sb=sb.db", 0, "host node2"),
        ("ovn-sbctl --db=sb.db show", 0, "node2"),
        ("ovn-nbctl --db=nb.db ls-add new", 1, "is a file, which is only read"),
        ("pyovn problems --nb=sb.db", 1, "OVN_Northbound is needed here"),
        ("pyovn problems --nb=missing.db", 1, "No such file"),
    ],
)
def test_tools_read_the_database_files_of_a_host(prompt, line, status, said):
    outcome = prompt.run(line)
    assert (outcome.status, said in outcome.out + outcome.err) == (status, True), outcome


def test_network_is_freed_when_it_is_no_longer_used():
    network = weakref.ref(load(SMALL).world)
    gc.collect()
    assert network() is None


@pytest.mark.parametrize("question", ["vm1 vm2", "vm2 vm1"])
def test_probe_at_the_prompt_starts_on_the_host_of_its_sender(prompt, question):
    outcome = prompt.run(f"why --probe {question}")
    assert outcome.status == 0 and "probe:" in outcome.out, outcome
