"""Neither the order in which a copy's hosts start, nor saving and resuming, changes the way packets fare.

`PYOVN_SEEDS=100` runs more seeds.
"""

import os
from random import Random
from types import SimpleNamespace

import pytest

from pyovn.lab import load, save
from pyovn.lab.prompt import Prompt
from tests.diagnostics.benchmark.forks import in_fork
from tests.diagnostics.benchmark.generate import Generator
from tests.diagnostics.benchmark.site import Site
from tests.lab.copies import copy_of
from tests.lab.rehearsals import HOSTS, SETTLING, TOPOLOGY, VMS, export, history, play, reachability, readdressing

pytestmark = pytest.mark.long

SEEDS = range(int(os.environ.get("PYOVN_SEEDS", "4")))
SEEDS_THAT_FOUND_BUGS = (17,)


@pytest.fixture(scope="module")
def cloud():
    """A working network. Tests change it only in forks."""
    network = load(TOPOLOGY)
    network.settle()
    assert all(reachability(network).values())
    return network


@pytest.fixture(scope="module")
def copies(cloud, tmp_path_factory):
    """A copy in which nothing has started, and one in which everything has."""
    databases = export(cloud, tmp_path_factory.mktemp("cloud"))
    started = copy_of(databases)
    for name in (*HOSTS, *VMS):
        started.find(name)
    return copy_of(databases), started


def rehearse(network, seed):
    lines, repairs = history(seed)
    return outcome_of(network, lines, repairs, pings_before_repairs=bool(seed % 2))


def outcome_of(network, lines, repairs, pings_before_repairs=True):
    statuses = play(network, lines)
    during = reachability(network) if pings_before_repairs else None
    return statuses + play(network, repairs), during, reachability(network), addresses_and_routes(network)


def addresses_and_routes(network):
    return {name: network.sh(name, "ip -br link; ip -4 -br addr; ip -4 route").out.split() for name in VMS}


@pytest.mark.parametrize("seed", sorted({*SEEDS, *SEEDS_THAT_FOUND_BUGS}))
def test_copy_that_starts_on_demand_behaves_like_one_that_has_started(copies, seed):
    on_demand, started = (in_fork(rehearse, copy, seed) for copy in copies)
    assert on_demand == started


@pytest.mark.essential(step=5)
@pytest.mark.parametrize(
    "lines",
    [
        ["h4 ovn-appctl exit --restart"],
        ["h3 ovs-vsctl remove open_vswitch . external_ids ovn-remote"],
        ["CENTRAL ip link set ens3 down"],
        ["ovn-nbctl set Logical_Router_Port r1-red networks=10.0.1.254/24", "ovn-nbctl lrp-del r2-blue"],
        [readdressing("c", "10.0.1.4", "10.0.1.40"), readdressing("y", "10.0.2.30", "10.0.2.30")],
    ],
)
def test_vm_that_starts_after_a_change_is_like_one_that_ran_before_it(copies, lines):
    lines = [line.replace("CENTRAL", copies[0].hosts()[0]) for line in lines]
    on_demand, started = (in_fork(outcome_of, copy, lines, [], False) for copy in copies)
    assert on_demand == started


def test_saved_copy_knows_the_first_addresses_of_a_vm_that_has_not_started(copies, tmp_path):
    def resume(copy):
        play(copy, [readdressing("c", "10.0.1.4", "10.0.1.40")])
        save(copy, tmp_path / "x.lab")
        resumed = load(tmp_path / "x.lab")
        guest = resumed.find("c").guest
        first = str(guest.address)
        resumed.must("c", "dhclient -r c; dhclient c")
        return first, str(guest.address)

    assert in_fork(resume, copies[0]) == ("10.0.1.4", "10.0.1.40")


def test_command_that_only_reads_a_host_starts_no_vm(copies):
    def read(copy):
        copy.must("h4", "ovs-vsctl show; ip addr; systemctl status ovn-controller; ovs-appctl dpctl/dump-flows")
        return list(copy.vms)

    assert in_fork(read, copies[0]) == []


def before_and_after_saving(network, lines, repairs, path):
    """The warnings of `save`, and the pings of the saved and of the resumed lab, before and after the repairs."""
    play(network, lines)
    lost = save(network, path)
    results = []
    for each in (network, load(path)):
        at_once = reachability(each)
        play(each, repairs)
        results.append((at_once, reachability(each) if repairs else None))
    return lost, *results


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", ["lab", "copy"])
def test_lab_resumes_after_a_history_as_it_was_or_save_warns(cloud, copies, kind, seed, tmp_path):
    network = cloud if kind == "lab" else copies[0]
    lost, saved, resumed = in_fork(before_and_after_saving, network, *history(seed), tmp_path / "x.lab")
    assert resumed[0] == saved[0] or lost
    # Only outdated flows are lost here, and the repairs update them.
    assert resumed[1] == saved[1]


def mistakes(network, seed, count=4):
    """Lines for the prompt that make the mistakes of the diagnostics' benchmark."""
    site = SimpleNamespace(lab=network, centrals=dict.fromkeys(network.hosts(), "head"))
    site.rows = lambda *arguments: Site.rows(site, *arguments)
    random = Random(seed)
    generator = Generator(site, random)
    lines = []
    while len(lines) < count:
        if mistake := generator.draw(random.choice(generator.kinds())):
            action, _, daemon = mistake.command.partition(" ")
            lines.append(f"stop {mistake.host} {daemon}" if action == "stop" else f"{mistake.host} {mistake.command}")
    return lines


@pytest.mark.parametrize("seed", SEEDS)
def test_lab_resumes_after_generated_mistakes_as_it_was_or_save_warns(cloud, seed, tmp_path):
    lines = mistakes(cloud, seed)
    lost, saved, resumed = in_fork(before_and_after_saving, cloud, lines, [], tmp_path / "x.lab")
    assert resumed == saved or lost, lines


def test_vm_that_has_not_started_follows_its_port(copies):
    def move(copy):
        prompt = Prompt(copy, None)
        for line in ("a true", "ovn-nbctl set Logical_Switch_Port b options:requested-chassis=h2", SETTLING):
            prompt.run(line)
        return prompt.run("a ping -c 1 b").status, copy.vms["b"].host

    assert in_fork(move, copies[0]) == (0, "h2")


def test_copy_says_how_much_time_a_start_has_taken(copies):
    assert "s have passed while the lab waited" in in_fork(lambda: Prompt(copies[0], None).run("a true").err)
