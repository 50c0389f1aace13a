"""Probes on real daemons in namespaces: the faults that `pyovn doctor --probe` once missed, and a sample of the benchmark."""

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
        if FAULTS[name].needs == "kernel" and site.is_in_userspace:
            pytest.skip("the userspace datapath bypasses the firewall")
        assert site.comes_to_work(OVERLAY)
        caused.append(FAULTS[name])
        site.run_all(FAULTS[name].steps)

    yield run
    for fault in caused:
        site.run_all(fault.undo)


def test_healthy_network_raises_no_alarm(site):
    assert [record for record in examine_healthy(site, Random(0)) if record["status"]] == []


@pytest.mark.parametrize(
    ("kind", "result"), [("NAT between the hosts", CAUSE), ("hypervisor filters MAC addresses", CAUSE), ("narrow underlay", HOP)]
)
def test_why_locates_a_fault(site, kind, result):
    assert run_fault(site, kind, Random(0), "")["result"] == result


def test_doctor_finds_a_tunnel_that_is_dead_in_one_direction_while_the_peer_sends(site, cause):
    cause("tunnel blocked on the way there")
    assert [fault["peer"] for fault in site.doctor("n1")[1]] == ["192.168.0.2"]


def test_doctors_fix_opens_the_firewall_table_that_blocks(site, cause):
    cause("firewall of the other host")
    (fault,) = site.doctor("n2")[1]
    assert "the chain input of the nftables table inet guard" in fault["evidence"] and not site.works(OVERLAY)
    site.run("n2", fault["fix"])
    assert site.comes_to_work(OVERLAY)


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
