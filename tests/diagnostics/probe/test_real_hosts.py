"""Probes on real daemons in namespaces: the faults that `pyovn doctor --probe` once missed, and a sample of the
benchmark.
"""

import os
from random import Random

import pytest

from tests.diagnostics.probe.benchmark.__main__ import CAUSE, HOP, PATHS, examine_healthy, run_fault
from tests.diagnostics.probe.benchmark.faults import FAULTS
from tests.diagnostics.probe.benchmark.site import Site
from tests.integration import needs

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
    [("NAT between the hosts", CAUSE), ("hypervisor filters MAC addresses", CAUSE), ("narrow underlay", HOP)],
)
def test_why_locates_a_fault(site, kind, result):
    assert run_fault(site, kind, Random(0), "")["result"] == result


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
        site.run("outside", "ping -c 1 -w 60 172.16.0.5")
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
