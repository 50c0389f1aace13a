"""Probes on real daemons in namespaces: the faults that `pyovn doctor --probe` once missed, and a sample of the
benchmark.
"""

import os
from random import Random

import pytest

from tests.diagnostics.probe.benchmark.__main__ import CAUSE, HOP, PATHS, examine_healthy, run_fault
from tests.diagnostics.probe.benchmark.faults import FAULTS, HOSTS, firewall
from tests.diagnostics.probe.benchmark.site import GUEST, VMS, Site, Traffic
from tests.integration import needs
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]
OVERLAY = PATHS["overlay"][0]


@pytest.fixture(scope="module", params=["own", pytest.param("path", marks=pytest.mark.reference)])
def site(request):
    needs.need("unshare", "nsenter", "nft", "ping", "ethtool")
    with pytest.MonkeyPatch.context() as patch:
        if request.param == "path":
            reference = os.environ["PYOVN_REFERENCE"]
            patch.setenv("PATH", f"{reference}/bin:{reference}/sbin:{os.environ['PATH']}")
        made = Site(uses_own=request.param == "own")
    yield made
    made.net.close()


@pytest.fixture
def cause(site):
    """Causes a fault of the benchmark, and undoes it after the test."""
    caused = []

    def run(name):
        assert site.comes_to_work(OVERLAY)
        caused.append(FAULTS[name])
        site.run_all(FAULTS[name].steps)

    yield run
    for fault in caused:
        site.run_all(fault.undo)


def test_healthy_network_raises_no_alarm(site):
    assert [record for record in examine_healthy(site, Random(0)) if record["status"]] == []


@pytest.mark.parametrize(
    ("kind", "result"),
    [
        ("NAT between the hosts", CAUSE),
        ("hypervisor filters MAC addresses", CAUSE),
        ("narrow underlay", HOP),
        *((kind, CAUSE) for kind, fault in FAULTS.items() if fault.group == HOSTS),
    ],
)
def test_why_locates_a_fault(site, kind, result):
    record = run_fault(site, kind, Random(0), "")
    assert record["result"] == result and not record["less_specific"]


@pytest.mark.parametrize("action", ["reject with icmpx admin-prohibited", "reject with tcp reset"])
def test_chain_of_this_host_that_rejects_a_connection_is_named(site, action):
    add_chain, delete_chain = firewall("input", f"iifname ovn0 tcp dport 80 {action}")
    site.run("n1", add_chain)
    try:
        answer = site.probe(Traffic("vm1", VMS["node"].addresses[0], "tcp/80"))
    finally:
        site.run("n1", delete_chain)
    assert "the chain input of the nftables table inet guard" in answer["sentence"], answer


@pytest.mark.parametrize("kind", ["icmp", "tcp/80"])
def test_narrow_end_of_a_veth_pair_does_not_shrink_the_probe_instead_of_being_found(site, cause, kind):
    cause("narrow device of the sender")
    answer = site.probe(OVERLAY._replace(kind=kind))
    assert (answer["status"], answer["sentence"]) == (1, "packets of 1500 bytes do not fit through the device of vm1")


@pytest.mark.parametrize("kind", ["icmp", "tcp/80"])
def test_icmp_error_from_a_narrow_card_does_not_hide_that_large_replies_are_lost(site, cause, kind):
    cause("narrow card of the sender's host")
    answer = site.probe(OVERLAY._replace(kind=kind))
    assert answer["status"] != 0 and "do not fit through the tunnels" in answer["sentence"]


def test_far_target_of_a_vm_with_an_unknown_gateway_is_unknown_until_that_is_stated(site):
    traffic = Traffic("p3", "1.1.1.1", "icmp")
    assert site.comes_to_work(traffic)
    answer = site.probe(traffic)
    assert answer["status"] == 2
    assert answer["missing"][0].startswith("the gateway of p3")

    entry = '[[guest]]\\nport = "p3"\\nroutes = [{ prefix = "default", via = "172.16.0.1" }]'
    site.run("n1", f"printf '{entry}' >/run/tmp/outside.toml")
    assert site.probe(traffic._replace(kind="icmp --outside=/run/tmp/outside.toml"))["status"] == 0


def test_capture_follows_traffic_from_outside_and_finds_a_narrow_device(site):
    site.run("n1", "ovn-nbctl --wait=hv lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.11")
    try:
        site.run("outside", "ping -c 1 -w 60 172.16.0.21")
        answer = site.capture("internet 172.16.0.21 tcp/80", "n1", "outside", f"{GUEST} fetch 172.16.0.21")
        assert (answer["reached"], answer["certain"]) == (True, True), answer

        site.run("n1", "ip link set t-vm1 mtu 1400")
        answer = site.capture("internet 172.16.0.21", "n1", "outside", "ping -c 2 -W 1 -M do -s 1472 172.16.0.21")
        assert answer["sentence"] == "packets of 1500 bytes do not fit through the device of vm1"
    finally:
        site.run("n1", "ip link set t-vm1 mtu 1500; ovn-nbctl --wait=hv lr-nat-del r1 dnat_and_snat")


def test_capture_sees_a_connection_stall_behind_a_narrow_underlay(site, cause):
    cause("underlay narrow on the way back")
    answer = site.capture("vm3 10.0.1.11 tcp/80", "n2", "n2", f"ip netns exec vm3 {GUEST} fetch 10.0.1.11")
    assert answer["sentence"].startswith("connections open, and then stall: the packets of 1500 bytes from vm3"), answer


def test_capture_says_no_yes_if_large_replies_are_lost_on_an_earlier_hop(site, cause):
    line = f"ip netns exec vm1 {GUEST} fetch 10.0.1.13"
    answer = site.capture("vm1 10.0.1.13 tcp/80", "n1", "n1", line)
    assert (answer["reached"], answer["certain"]) == (True, True), answer

    cause("underlay narrow on the way back")
    answer = site.capture("vm1 10.0.1.13 tcp/80", "n1", "n1", line)
    assert answer["sentence"].startswith("the connection opens, but brings no packet of 1500 bytes from"), answer


def test_trace_follows_a_load_balancer_to_the_backend_of_its_affinity(site):
    balancer = "lb-add shop 10.0.9.1:80 10.0.2.12:80,10.0.1.14:80 -- ls-lb-add web shop"
    site.run("n1", f"ovn-nbctl --wait=hv {balancer} -- set Load_Balancer shop options:affinity_timeout=600")
    # This is the flow that a connection to vm2 would learn.
    learned = "table=78,tcp,nw_src=10.0.1.11,nw_dst=10.0.9.1"
    actions = "load:1->NXM_NX_REG10[14],load:0xa00020c->NXM_NX_REG4[],load:80->NXM_NX_REG2[0..15]"
    site.run("n1", f"ovs-ofctl add-flow br-int '{learned},actions={actions}'")
    try:
        site.run("n1", "ovs-ofctl add-flow br-int table=45,priority=300,ip,nw_dst=10.0.2.12,actions=drop")
        answer = site.probe(Traffic("vm1", "10.0.9.1", "tcp/80"))
        assert "ip,nw_dst=10.0.2.12, priority 300" in answer["sentence"], answer
    finally:
        site.run("n1", "ovs-ofctl --strict del-flows br-int table=45,priority=300,ip,nw_dst=10.0.2.12")
        site.run("n1", f"ovs-ofctl del-flows br-int {learned}; ovn-nbctl --wait=hv lb-del shop")


def test_doctor_finds_a_tunnel_that_is_dead_in_one_direction_while_the_peer_sends(site, cause):
    cause("tunnel blocked on the way there")
    assert [fault["peer"] for fault in site.doctor("n1")[1]] == ["192.168.0.2"]


def test_doctor_blames_an_address_on_an_uplink_only_if_it_is_unreachable(site):
    site.run("n2", "ip address add 172.16.0.5/24 dev eth1")
    try:
        is_reachable = not site.net.sh("outside", "ping -c 1 -w 4 172.16.0.5").status
        faults = site.doctor("n2")[1]
        assert ["172.16.0.5/24 is on eth1" in fault["problem"] for fault in faults] == ([] if is_reachable else [True])
        for fault in faults:
            site.run("n2", fault["fix"])
        eventually(lambda: not site.net.sh("outside", "ping -c 1 -w 4 172.16.0.5").status)
    finally:
        site.run("n2", "ip address flush dev eth1; ip address flush dev br-ex")


def test_doctors_fix_opens_the_firewall_table_that_blocks():
    """The firewall is there from the start, because eBPF's packets from a known peer bypass it if the kernel has no
    tunnel device.
    """
    needs.need("unshare", "nsenter", "nft", "ping", "ethtool")
    site = Site(uses_own=True, first_steps=FAULTS["firewall of the other host"].steps)
    try:
        assert not site.works(OVERLAY)
        (fault,) = site.doctor("n2")[1]
        assert "the chain input of the nftables table inet guard" in fault["evidence"]
        site.run("n2", fault["fix"])
        assert site.comes_to_work(OVERLAY)
    finally:
        site.net.close()
