"""The stronger evidence heads an answer, whether it comes from the databases or from a real packet."""

import json
from random import Random
from unittest.mock import patch

import pytest

from pyovn.catalogue.fault import Fate, Fault, Row, Strength
from pyovn.catalogue.fix import nbctl
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.engine.explain.verdict import NO, UNKNOWN, YES, judged
from pyovn.diagnostics.tools.doctor.probe_host import NodeProbeHost
from pyovn.diagnostics.tools.probe.outcome import ANSWERED, LOCATED, UNLOCATED, Outcome, with_outcome
from tests.diagnostics.benchmark import sites, tools
from tests.diagnostics.benchmark.forks import in_fork
from tests.diagnostics.benchmark.site import OUTSIDE_FILE
from tests.diagnostics.benchmark.trial import NEAR, Trial
from tests.diagnostics.probe.cloud import capture, nb, probe, while_waiting
from tests.diagnostics.probe.specificity import is_less_specific

ROW = Row("Logical_Switch_Port", "b", "addresses")
INSTANCE = "5b5f3a60-0000-4000-8000-000000000001"
FIX = nbctl("lsp-del", "c")
PREDICTED = {
    "assumption": Fault("assumption", ROW, (FIX,), max_strength=Strength.ASSUMPTION),
    "missing fact": Fault("missing fact", fate=Fate.PERHAPS_LOST, missing="a route"),
    "doubtful host": Fault("doubtful host", Row("Chassis", "n2", "name"), fate=Fate.AT_RISK),
    "feature": Fault("feature", ROW, (FIX,), Fate.UNMODELLED),
    "cause without a fix": Fault("cause without a fix", ROW, fate=Fate.PERHAPS_LOST),
    "possible cause": Fault("possible cause", ROW, (FIX,), Fate.PERHAPS_LOST),
    "certain cause": Fault("certain cause", ROW, (FIX,)),
}
OBSERVED = {
    "suspects": Outcome(UNLOCATED, "suspects"),
    "not left": Outcome(UNLOCATED, "not left", has_not_left=True),
    "hop": Outcome(LOCATED, "hop"),
    "flow": Outcome(LOCATED, "flow", row=ROW),
    "firewall": Outcome(LOCATED, "firewall", nbctl("sync")),
    "reply": Outcome(ANSWERED),
}


@pytest.mark.parametrize(
    ("predicted", "observed", "verdict", "sentence"),
    [
        ("missing fact", "suspects", UNKNOWN, "suspects"),
        ("doubtful host", "suspects", UNKNOWN, "doubtful host"),
        ("doubtful host", "hop", NO, "hop"),
        ("doubtful host", "not left", UNKNOWN, "doubtful host"),
        ("feature", "not left", UNKNOWN, "not left"),
        ("feature", "hop", NO, "hop"),
        ("cause without a fix", "hop", NO, "cause without a fix"),
        ("cause without a fix", "firewall", NO, "firewall"),
        ("possible cause", "not left", NO, "possible cause"),
        ("possible cause", "flow", NO, "possible cause"),
        ("possible cause", "suspects", UNKNOWN, "possible cause"),
        ("possible cause", "hop", NO, "possible cause"),
        ("possible cause", "firewall", NO, "firewall"),
        ("possible cause", "reply", YES, "a reaches b"),
        ("assumption", "reply", YES, "a reaches b"),
        ("certain cause", "suspects", NO, "certain cause"),
    ],
)
def test_stronger_evidence_gives_the_first_line(predicted, observed, verdict, sentence):
    before = judged(Answer("a", "b", "icmp", "a reaches b"), [PREDICTED[predicted]])
    after = with_outcome(before, OBSERVED[observed], ProbeResult("n1"))
    assert (after.verdict, after.sentence) == (verdict, sentence)
    if verdict is not YES:
        lines = " ".join([after.sentence, *after.notes])
        assert predicted in lines and observed in lines


def test_duplicate_address_stays_in_the_first_line(net, undo):
    nb(net, f"""set Logical_Switch_Port vm4 'addresses="{net.device("vm3").mac} 10.0.1.3"'""")
    undo(net.cable, "vm3", "loss=0")
    net.cable("vm3", "loss=100%")
    first_line = probe(net, "--no-preview vm1 vm3 icmp")[1].splitlines()[0]
    assert all(word in first_line for word in ("vm3", "vm4", "10.0.1.3")), first_line


def test_feature_that_the_engine_lacks_does_not_head_the_answer_for_a_lost_probe(net):
    nb(
        net,
        "lsp-add web gw -- lsp-set-type gw l2gateway -- lsp-set-addresses gw unknown "
        "-- lsp-set-options gw network_name=outside l2gateway-chassis=nX",
    )
    first_line, _, rest = probe(net, "--no-preview vm1 10.0.1.99 icmp")[1].partition("\n")
    assert "ARP request" in first_line and "L2 gateway" in rest, first_line


def test_unannounced_virtual_port_stays_in_the_first_line(net):
    nb(
        net,
        "lsp-add db vip -- lsp-set-addresses vip '02:00:00:00:00:50 10.0.2.50' -- lsp-set-type vip virtual "
        "-- lsp-set-options vip virtual-ip=10.0.2.50 virtual-parents=vm2",
    )
    question = "--no-preview vm1 vip icmp"
    for _, text in (probe(net, question), capture(net, question, "ping -c 1 -W 1 10.0.2.50")):
        assert "none of its parents has announced its address" in text.splitlines()[0], text
        assert "physical networks" not in text, text


def test_reply_outranks_an_unfinished_migration_that_blocks_nothing(net):
    nb(net, "lsp-set-options vm3 requested-chassis=n1,n2")
    net.wait(1)
    net.must("vm1", "ping -c 1 10.0.1.3")
    without = net.sh("n1", "pyovn why --no-preview vm1 vm3 icmp").out
    assert without.startswith("unknown: vm3 is in an unfinished migration"), without
    _, text = probe(net, "--no-preview vm1 vm3 icmp")
    assert text.startswith("yes: vm1 reaches vm3") and "unfinished migration" in text, text


def test_dhcp_options_that_no_port_uses_are_proposed_with_and_without_a_probe(net):
    nb(net, "lsp-set-dhcpv4-options p1 -- lsp-set-dhcpv4-options p2")
    answer = json.loads(probe(net, "--json --no-preview p1 dhcp")[1])
    assert "no port uses the options for 172.16.1.0/24" in answer["sentence"]
    net.must("n1", *answer["remedy"])
    net.sync()
    assert probe(net, "p1 dhcp")[0] == 0


def test_reply_outranks_the_assumption_that_private_addresses_need_nat(net, undo):
    nb(net, "lr-nat-del r1")
    assert probe(net, "--no-preview vm1 1.1.1.1 icmp")[1].startswith("no: the packet leaves with its own address")
    net.must("outside", "ip route add 10.0.0.0/16 via 172.16.0.10")
    undo("outside", "ip route del 10.0.0.0/16 via 172.16.0.10")
    status, text = probe(net, "--no-preview vm1 1.1.1.1 icmp")
    assert status == 0 and "fix:" not in text, text


def test_icmp_error_does_not_end_the_search_on_this_host(net, undo):
    """The lab has no firewall, so this test states the kernel's answer. `test_real_hosts.py` has a real chain."""
    nb(net, "lsp-add web node -- lsp-set-addresses node '02:00:00:00:01:77 10.0.1.77'")
    undo("n1", "ovs-vsctl del-port ovn0")
    net.must(
        "n1",
        "ovs-vsctl add-port br-int ovn0 -- set Interface ovn0 type=internal external_ids:iface-id=node "
        """'mac="02:00:00:00:01:77"' && ip link set ovn0 up && ip address add 10.0.1.77/24 dev ovn0""",
    )
    nb(net, "acl-add web to-lport 30 udp allow-related")
    assert "gets an ICMP error from 10.0.1.77" in probe(net, "vm1 10.0.1.77 udp/53")[1].splitlines()[0]
    with patch.object(NodeProbeHost, "stack_arrival_fault", return_value=Fault("a chain rejects it", remedy=(FIX,))):
        assert probe(net, "vm1 10.0.1.77 udp/53")[1].startswith("no: a chain rejects it")


@pytest.mark.parametrize(
    ("route", "first_line"),
    [
        ("172.16.0.1 dev vm1", "no: vm1 takes 172.16.0.1 for a neighbor"),
        ("172.16.0.1 via 10.0.1.77", "which does not answer; it asks for the MAC address of 10.0.1.77"),
    ],
)
def test_capture_shows_the_arp_request_that_a_guest_sends_instead_of_its_reply(net, undo, route, first_line):
    nb(net, "lr-nat-add r1 dnat_and_snat 172.16.0.50 10.0.1.2")
    net.must("vm1", f"ip route add {route}")
    undo("vm1", f"ip route del {route}")
    _, text = capture(net, "172.16.0.1 172.16.0.50 icmp", "ping -c 1 -W 2 172.16.0.50", sender="outside")
    assert first_line in text.splitlines()[0], text


def test_capture_names_the_other_card_of_an_instance_that_sends_nothing(net):
    for port in ("vm1", "p1"):
        nb(net, f"""set Logical_Switch_Port {port} 'external_ids:"neutron:device_id"={INSTANCE}'""")
    options = "$(ovn-nbctl get Logical_Switch_Port p1 dhcpv4_options)"
    nb(net, f"set DHCP_Options {options} options:router=172.16.1.1")
    _, text = capture(net, "vm1 1.1.1.1 icmp", "true")
    assert "its default route may use p1" in text.splitlines()[0], text


def _answers(trial, mistake):
    """The answers without packets, with a probe and with a capture. None if the mistake breaks no VM's connection."""
    site = trial.site
    if not trial.make(mistake):
        return None
    nearest = [each for each in trial.nearest(mistake, Random(0)) if each.sender.node][:NEAR]
    broken = next((each for each in nearest if not site.works(each)), None)
    if broken is None or not site.lab.nodes[broken.sender.node].running:
        return None
    host = broken.sender.node
    question = site.question(broken, site.centrals[host])
    command = f"pyovn why --json --no-preview --outside={OUTSIDE_FILE}{tools.remotes(site, host)} {question}"
    outputs = [
        site.lab.sh(host, command).out,
        site.lab.sh(host, f"{command} --probe").out,
        while_waiting(site.lab, f"{command} --capture", waiter=host, send=lambda: site.works(broken)).out,
    ]
    # A question that cannot be probed or captured is refused, and has no output.
    return [json.loads(output) for output in outputs if output] if outputs[0] else None


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
@pytest.mark.parametrize("seed", [pytest.param(3, marks=pytest.mark.essential), 0, 1, 2])
def test_real_packets_never_make_the_answer_for_a_generated_mistake_less_specific(seed):
    trial = Trial(sites.build(seed), seed)
    trial.prepare()
    compared = 0
    for kind in trial.generator.kinds():
        mistake = trial.generator.draw(kind)
        answers = in_fork(_answers, trial, mistake) if mistake else None
        if answers is None:
            continue
        without, *with_packets = answers
        for answer in with_packets:
            assert not is_less_specific(answer, without), (mistake.command, without["sentence"], answer["sentence"])
            compared += 1
    assert compared >= 6
