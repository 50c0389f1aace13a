"""Tests that the answers agree with real packets in networks like those of Neutron, ovn-kubernetes and Incus."""

import pytest

from tests.diagnostics.reach.cloud_changes import change
from tests.diagnostics.reach.cloud_questions import KINDS, ask, ask_about_servers, ask_by_names
from tests.histories.seeds import seeds

pytestmark = pytest.mark.long


@pytest.mark.essential(step=5)
@pytest.mark.parametrize("seed", seeds(5))
def test_reachability_verdicts_agree_with_real_packets_in_random_networks(seed):
    results, wrong, _ = ask(seed, 60)
    assert not wrong
    assert results["yes"] and results["no"]


@pytest.mark.long
@pytest.mark.parametrize("seed", seeds(1))
def test_random_changes_that_check_commits_break_no_expectation(seed):
    results, wrong = change(seed, 12)
    assert not wrong
    assert results["committed"]


@pytest.mark.long
@pytest.mark.parametrize(
    ("seed", "source", "target", "kind"),
    [
        pytest.param(
            0, "m3-10", "10.0.2.1", "icmp", id="a VM with unknown addresses ignores the frames for the physical router"
        ),
        pytest.param(2, "m2-10", "m1-10", "tcp", id="no reply even if the physical router forwards to the VLAN"),
        pytest.param(7, "internet", "203.0.113.104", "tcp", id="VIP of one of several routers on a physical network"),
        pytest.param(18, "m1-10", "internet", "tcp", id="no SNAT after a commit in the same zone"),
        pytest.param(82, "m9-20", "10.0.2.200", "icmp", id="a VM with unknown addresses does not have a VIP"),
        pytest.param(93, "m1-12", "203.0.113.12", "tcp", id="a commit keeps the mark of a load balancer"),
        pytest.param(
            106, "m4-10", "203.0.113.102", "icmp", id="ARP for a distributed floating IP does not need the gateway"
        ),
        pytest.param(112, "m1-41", "10.0.1.1", "icmp", id="the parent of a virtual port answers ARP"),
        pytest.param(
            188,
            "m2-42",
            "203.0.113.105",
            "tcp",
            id="bridged redirection to a distributed floating IP of the same router",
        ),
        pytest.param(7040, "m2-11", "internet", "tcp", id="a translated ACL does not match an invalid packet"),
        pytest.param(268, "m3-10", "m3-11", "icmp", id="a flooded copy takes a physical network that is not mapped"),
        pytest.param(
            268, "m2-10", "203.0.113.102", "tcp", id="no external machine replaces a lost ARP reply of a router"
        ),
    ],
)
def test_reachability_verdict_agrees_with_real_packets_in_a_known_hard_case(seed, source, target, kind):
    wanted = (source, target, KINDS[kind == "tcp"])
    results, wrong, _ = ask(seed, 1, lambda *question: question == wanted)
    assert not wrong
    assert results["yes"] + results["no"] + results["sometimes"] == 1


@pytest.mark.long
@pytest.mark.parametrize(
    ("seed", "source", "target"),
    [
        pytest.param(150, "m3-10", "203.0.113.105", id="a policy sends a backend's packets outside"),
        pytest.param(154, "m1-10", "10.0.1.200", id="several hosts answer for a VIP on a VLAN"),
        pytest.param(174, "m9-20", "m3-11", id="ct-commit-all with a distributed floating IP"),
        pytest.param(174, "m9-20", "203.0.113.106", id="load balancers with and without skip_snat share a backend"),
    ],
)
def test_blocked_traffic_is_never_reported_as_reachable(seed, source, target):
    results, _, _ = ask(seed, 1, lambda *question: question == (source, target, KINDS[1]))
    assert results["no"] + results["unknown"] == 1


@pytest.mark.long
@pytest.mark.parametrize(("source", "target"), [("m1-11", "m2-10"), ("m2-10", "m9-20")])
def test_public_ipv6_subnets_that_the_physical_router_connects_are_not_reported_as_unreachable(source, target):
    results, wrong, _ = ask(12, 4, lambda *question: question == (source, target, KINDS[1]))
    assert not wrong
    assert results["unknown"]


@pytest.mark.parametrize("seed", [2, *(pytest.param(seed, marks=pytest.mark.long) for seed in (12, 15, 70))])
def test_a_question_by_names_is_answered_for_both_families_and_all_external_addresses(seed):
    results, wrong = ask_by_names(seed, 25)
    assert not wrong
    assert results["yes"] and results["no"]


@pytest.mark.long
@pytest.mark.parametrize("seed", [8, 36, 126])
def test_verdicts_for_physical_servers_on_tenant_vlans_agree_with_real_packets(seed):
    results, wrong, _ = ask_about_servers(seed, 50)
    assert not wrong
    assert results["yes"] and results["no"]


@pytest.mark.long
def test_verdict_accounts_for_per_host_conntrack_in_acls_of_a_router_port():
    results, _, _ = ask(198, 1, lambda *question: question == ("m9-21", "m1-12", KINDS[4]))
    assert results == {"no": 1}


@pytest.mark.long
@pytest.mark.parametrize("seed", [7003, 7034, 7086])
def test_every_verdict_is_known_and_right_if_the_outside_is_described(seed):
    results, wrong, _ = ask(seed, 70, is_described=True)
    assert not wrong and not results["unknown"]


@pytest.mark.long
def test_routing_loop_ends_although_the_physical_router_has_many_interfaces_in_one_subnet():
    results, wrong, _ = ask(15016, 40, is_described=True)
    assert not wrong
    assert results["yes"]


@pytest.mark.long
def test_only_a_yes_is_in_doubt_if_a_switch_learns_mac_addresses_on_several_segments():
    results, wrong, _ = ask(8440, 60, lambda source, target, kind: source.startswith("m9-"), is_described=True)
    assert not wrong and set(results) == {"unknown", "no"}


@pytest.mark.long
def test_learning_on_several_segments_causes_no_doubt_unless_hosts_disagree():
    results, wrong, _ = ask(8648, 40, is_described=True)
    assert not wrong and set(results) == {"yes", "no"}


@pytest.mark.long
@pytest.mark.parametrize(("seed", "node"), [(8677, "203.0.113.11"), (8693, "203.0.113.12")])
def test_node_port_behind_routes_with_symmetric_replies_gets_no_yes(seed, node):
    results, _, _ = ask(seed, 1, lambda *question: question == ("internet", node, KINDS[1]), is_described=True)
    assert results in ({"unknown": 1}, {"no": 1})


@pytest.mark.long
@pytest.mark.parametrize("is_described", [True, False])
def test_bridged_redirection_leaves_by_the_segment_of_the_sending_host(is_described):
    results, wrong, _ = ask(
        15000, 2, lambda *question: question == ("m1-10", "m9-30", KINDS[0]), is_described=is_described
    )
    assert not wrong and results["yes"]


@pytest.mark.long
def test_vm_behind_a_disabled_router_does_not_answer_the_internet_through_its_vlan():
    wanted = ("internet", "m3-10", KINDS[1])
    results, wrong, _ = ask(2808, 2, lambda *question: question == wanted, is_described=True)
    assert not wrong and results.total() == 2 and "yes" not in results
