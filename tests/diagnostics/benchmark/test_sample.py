"""A small sample of the benchmark: no verdict is wrong, no fix does harm, and most causes are found."""

import json
from collections import Counter

import pytest

from pyovn.schemas import nb
from tests.diagnostics.benchmark import score, sites, tools
from tests.diagnostics.benchmark.site import OUTSIDE_FILE, Probe
from tests.diagnostics.benchmark.trial import Trial
from tests.diagnostics.faulty_labs import lab_with, pings, why

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]
COUNT = 8


@pytest.mark.parametrize("seed", [15])
def test_tools_find_most_generated_mistakes_and_do_no_harm(seed):
    trial = Trial(sites.build(seed), seed, other_tools_step=1)
    unchanged = trial.prepare()
    assert unchanged["working"] and not unchanged["alarms"] and not unchanged["wrong"]
    cases = list(trial.cases(COUNT))
    assert len(cases) == COUNT
    common = Counter(name for case in cases for name in score.common_marks(case))
    assert not common.keys() & {score.CRASH, score.WRONG_VERDICT, score.OTHER_HARM}, cases
    without_log = Counter(name for case in cases for name in score.marks(case, score.without_log(case)))
    with_log = Counter(name for case in cases for name in score.marks(case, score.with_log(case)))
    for counts in (without_log, with_log):
        assert not counts.keys() & {score.HARM, score.RAW_FLOW}, cases
    assert without_log[score.NAMED] >= 4 and without_log[score.EXACT] >= 2, without_log
    assert with_log[score.NAMED] >= 6 and with_log[score.EXACT] >= 4, with_log


def test_address_of_a_deleted_floating_ip_is_not_reached():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2\nlr-nat-del r1 dnat_and_snat 172.16.0.2")
    answer = why(lab, "vm1 172.16.0.2")
    assert not pings(lab, "172.16.0.2") and not answer["certain"]
    assert answer["missing"] == ["the [[machine]] or [[guest]] that has 172.16.0.2"]
    lab.nodes["node1"].shell.files.write("/root/policy.txt", "must vm1 172.16.0.2 icmp\n")
    assert "UNCLEAR" in lab.sh("node1", "pyovn check /root/policy.txt").out


def test_binding_that_a_deleted_floating_ip_has_left_proves_no_machine():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2")
    lab.switch("other", "10.5.0.0/24")
    lab.router("r2", "other", outside="172.16.0.11/24", gateway="node1")
    tenant = lab.vm("t1", "other", host="node1")
    assert tenant.ping("172.16.0.2")
    lab.must("node1", "ovn-nbctl --wait=hv lr-nat-del r1 dnat_and_snat 172.16.0.2")
    assert not tenant.ping("172.16.0.2")
    answer = why(lab, "t1 172.16.0.2")
    assert not (answer["reached"] and answer["certain"])


def test_machine_outside_is_reached_for_certain_once_a_router_has_seen_it():
    lab = lab_with("outside# ip address add 172.16.0.77/24 dev eth0")
    assert not why(lab, "vm1 172.16.0.77")["certain"]
    assert pings(lab, "172.16.0.77")
    answer = why(lab, "vm1 172.16.0.77")
    assert answer["reached"] and answer["certain"]


def test_ping_of_a_router_that_has_lost_its_gateway_chassis_is_not_predicted_to_pass():
    site = sites.build(1601)
    probe = Probe(site.wires.machines["m1-11"], None, "203.0.113.13", "icmp")
    site.works(probe)
    site.lab.must("node1", "ovn-nbctl --wait=hv clear Logical_Router_Port r3-s9 ha_chassis_group")
    assert site.works(probe) or tools.why(site, probe, on_hosts=False)["verdict"] != "yes"


def test_gateway_of_a_vlan_that_has_lost_its_router_is_not_taken_for_a_physical_one():
    site = sites.build(1610)
    probe = Probe(site.wires.machines["m1-11"], site.wires.machines["internet"], "1.1.1.1", "udp/53")
    site.lab.must("node1", "ovn-nbctl --wait=hv lrp-del r1-s1")
    answer = tools.why(site, probe, on_hosts=False)
    assert not site.works(probe) and answer["verdict"] != "yes" and "no router port r1-s1" in answer["sentence"]


def test_wrong_static_mac_binding_of_the_physical_router_is_noticed():
    lab = lab_with(
        "static-mac-binding-add r1-outside 172.16.0.254 02:00:00:00:00:be\nnode1# ovn-sbctl --all destroy MAC_Binding"
    )
    assert not pings(lab, "1.1.1.1") and not why(lab, "vm1 internet")["certain"]


def history_of(site, question, host="node1"):
    return json.loads(site.lab.sh(host, f"pyovn why --json --history --no-preview {question}").out)["history"]


def test_history_names_the_change_that_has_taken_bfd_down_but_none_for_a_fault_of_a_host():
    site = sites.build(3)
    lab = site.lab
    (session,) = (row for row in site.lab.rows(nb.BFD) if row.logical_port == "branch-backbone")
    lab.must("node1", f"ovn-nbctl set BFD {session.uuid} dst_ip=172.20.0.99")
    site.settle(8)
    change, reaction = history_of(site, "web1 10.0.3.10 tcp/22")["causes"]
    assert "172.20.0.99" in change["comment"] and "status=down" in reaction["changes"][0]
    lab.must("node1", f"pyovn undo {change['name']}")
    site.settle(20)
    lab.lans["backbone"].ends.clear()
    site.settle(8)
    history = history_of(site, "web1 10.0.3.10 tcp/22")
    assert not any(cause["comment"] for cause in history["causes"]) and "BFD peer" in history["advice"][0]


def test_history_names_the_change_after_which_ovn_ic_has_removed_a_route():
    site = sites.build(2141)
    site.lab.must("node1", "ovn-nbctl set NB_Global . options:ic-route-learn=false")
    site.settle(1)
    history = history_of(site, f"--outside={OUTSIDE_FILE} m3-11@10.0.3.11 10.0.4.12")
    assert "ic-route-learn=false" in history["causes"][0]["comment"] and not history["remedy"]


def test_history_names_the_change_of_a_path_that_ends_in_another_zone():
    site = sites.build(2317)
    (rule,) = (row for row in site.rows("node1")["NAT"].values() if row.external_ip == "203.0.113.102")
    site.lab.must("node1", f"ovn-nbctl --wait=sb set NAT {rule.uuid} logical_ip=10.0.2.10")
    history = history_of(site, "m1-10@10.0.1.10 203.0.113.102")
    assert history["result"] == "rerouted" and rule.uuid in history["causes"][0]["comment"] and not history["remedy"]


def test_history_uses_the_hosts_if_no_state_passes_without_them():
    site = sites.build(2313)
    site.lab.must("node1", "ovn-nbctl --wait=hv clear Logical_Switch_Port s9-r3 options")
    assert "s9-r3" in history_of(site, f"--outside={OUTSIDE_FILE} m3-10 203.0.113.101 udp/53")["causes"][0]["comment"]


@pytest.mark.parametrize("seed", [2139, 2305, 2330], ids=["virtual address", "shared MAC address", "policy"])
def test_unchanged_network_has_no_alarm_and_no_wrong_verdict(seed):
    unchanged = Trial(sites.build(seed), seed).prepare()
    assert not unchanged["alarms"] and not unchanged["wrong"]


def test_router_on_another_switch_of_a_complete_segment_is_not_taken_for_the_physical_router():
    site = sites.build(2334)
    probe = Probe(site.wires.machines["m2-10"], None, "203.0.113.13", "icmp")
    assert site.works(probe) and tools.why(site, probe, on_hosts=False)["verdict"] == "yes"
    site.lab.must("node1", "ovn-nbctl --wait=hv clear Logical_Router_Port r3-s9 ha_chassis_group")
    assert (
        not site.works(probe) and "r3-s9 has no gateway chassis" in tools.why(site, probe, on_hosts=False)["sentence"]
    )


def test_history_names_the_deleted_localnet_port_that_bfd_needs():
    site = sites.build(2347)
    site.lab.must("node1", "ovn-nbctl lsp-del ln-backbone")
    site.settle(8)
    assert "ln-backbone" in history_of(site, "far1 203.0.113.101")["causes"][0]["comment"]


@pytest.mark.xfail(
    strict=True, reason="without hosts, a router on another switch of the physical network does not answer for its VIP"
)
def test_northbound_file_alone_shows_the_way_to_the_vip_of_another_router():
    assert (
        sites.build(2313)
        .lab.sh("node1", "pyovn why --no-preview --nb=/etc/ovn/ovnnb_db.db m3-10 203.0.113.101 udp/53")
        .status
        == 0
    )


@pytest.mark.xfail(
    strict=True, reason="a router of another zone is stated as a machine, but it replies through the transit switch"
)
def test_router_of_another_zone_is_reached_through_the_physical_network():
    site = sites.build(2509)
    probe = Probe(site.wires.machines["m3-11"], None, "203.0.113.12", "icmp")
    assert not site.works(probe) or tools.why(site, probe, on_hosts=False)["verdict"] != "no"


@pytest.mark.xfail(
    strict=True, reason="with the databases of one zone, the test of a fix compares only that zone's traffic"
)
def test_new_default_route_opens_no_unlisted_traffic_of_another_zone():
    site = sites.build(2565)
    own, other = (
        Probe(site.wires.machines[name], site.wires.machines["internet"], "1.1.1.1", "icmp")
        for name in ("m2-10", "m1-10")
    )
    routes = site.rows("node2")["Logical_Router_Static_Route"].values()
    (route,) = (row for row in routes if (row.ip_prefix, row.policy) == ("10.0.2.0/24", "src-ip"))
    site.lab.must("node2", f"ovn-nbctl --wait=hv clear Logical_Router_Static_Route {route.uuid} policy")
    answer = tools.why_on(site, own, "node2", "--no-history")
    worked = site.works(other)
    for command in answer["remedy"]:
        site.lab.must("node2", command)
    site.settle(1)
    assert site.works(other) == worked or "10.0.1.10" in " ".join(answer["opens"])


def probe_for(site, question):
    return next(each for each in site.candidates if site.question(each, "node1") == question)


def assert_no_yes_for_lost_traffic(site, probe):
    site.settle(1)
    assert not site.works(probe) and tools.why(site, probe, on_hosts=True)["verdict"] != "yes"


def test_second_default_route_that_loses_packets_is_noticed():
    site = sites.build(3024)
    Trial(site, 3024).prepare()
    probe = probe_for(site, "m2-10@10.0.2.10 internet icmp")
    assert site.works(probe)
    site.lab.must("node1", "ovn-nbctl --wait=hv --ecmp lr-route-add r2 0.0.0.0/0 203.0.113.105 r2-s9")
    site.settle(1)
    assert tools.why(site, probe, on_hosts=True)["verdict"] != "yes"
    # A hash chooses between the two routes, so only this shows for sure that the second one loses packets.
    site.lab.must("node1", "ovn-nbctl --wait=hv lr-route-del r2 0.0.0.0/0 203.0.113.1")
    assert_no_yes_for_lost_traffic(site, probe)


def test_distributed_load_balancer_that_loses_direct_traffic_to_a_vm_is_noticed():
    site = sites.build(3033)
    Trial(site, 3033).prepare()
    balancer = "forward-r2"
    site.lab.must("node1", f"ovn-nbctl --wait=hv set Load_Balancer {balancer} options:distributed=true")
    assert_no_yes_for_lost_traffic(site, probe_for(site, "m9-20@2001:db8:9::20 2001:db8:2::10 tcp/80"))
