"""A small sample of the benchmark: no verdict is wrong, no fix does harm, and most causes are found."""

from collections import Counter

import pytest

from tests.diagnostics.benchmark import sites, tools
from tests.diagnostics.benchmark.score import marks
from tests.diagnostics.benchmark.site import Probe
from tests.diagnostics.benchmark.trial import Trial
from tests.diagnostics.test_catalogue import lab_with, pings
from tests.diagnostics.test_harmless_fixes import why

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]
COUNT = 8


@pytest.mark.parametrize("seed", [15])
def test_tools_find_most_generated_mistakes_and_do_no_harm(seed):
    trial = Trial(sites.build(seed), seed)
    unchanged = trial.prepare()
    assert unchanged["working"] and not unchanged["alarms"] and not unchanged["wrong"]
    cases = list(trial.cases(COUNT))
    counts = Counter(name for case in cases for name in marks(case))
    assert len(cases) == COUNT and not [name for name in counts if name.startswith(("wrong", "harmful", "crash", "raw"))], cases
    assert counts["named"] >= COUNT - 2 and counts["restored"] >= 3, counts


@pytest.mark.xfail(strict=True, reason="without a complete segment, an address that no row has is assumed to be a machine outside")
def test_address_of_a_deleted_floating_ip_is_not_reached():
    lab = lab_with("lr-nat-add r1 dnat_and_snat 172.16.0.2 10.0.2.2\nlr-nat-del r1 dnat_and_snat 172.16.0.2")
    assert pings(lab, "172.16.0.2") == why(lab, "vm1 172.16.0.2")["reached"]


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


@pytest.mark.xfail(strict=True, reason="unless the outside states the MAC address, a static MAC binding is believed")
def test_wrong_static_mac_binding_of_the_physical_router_is_noticed():
    lab = lab_with("static-mac-binding-add r1-outside 172.16.0.254 02:00:00:00:00:be\nnode1# ovn-sbctl --all destroy MAC_Binding")
    assert pings(lab, "1.1.1.1") == why(lab, "vm1 internet")["reached"]
