"""Tests that the answers agree with real packets in clouds with several availability zones."""

import pytest

from tests.diagnostics.reach.zones import ask
from tests.histories.seeds import seeds


@pytest.mark.essential(step=2)
@pytest.mark.long
@pytest.mark.parametrize("seed", seeds(2))
def test_answers_of_all_zones_together_agree_with_real_packets(seed):
    results, wrong = ask(seed, 60)
    assert not wrong
    assert results["yes"] and results["no"] and results["yes across zones"]


@pytest.mark.long
@pytest.mark.parametrize("wanted", [("m2-10", "1.1.1.1", 22), ("m1-10", "fd00:2::10", 80)], ids=["request", "reply"])
def test_acl_with_a_label_commits_in_the_conntrack_zone_of_the_sender_on_the_way_to_a_router(wanted):
    results, _ = ask(43, 1, lambda sender, address, kind: (sender.name, address, kind.port) == wanted)
    assert results == {"yes": 1, "yes together" if wanted[1] == "1.1.1.1" else "yes across zones": 1}


@pytest.mark.long
def test_flooded_neighbor_solicitation_reaches_a_router_through_the_chassisredirect_port_of_the_switch():
    results, _ = ask(
        22, 1, lambda sender, address, kind: (sender.name, address, kind.port) == ("m1-11", "2606:4700:4700::1111", 80)
    )
    assert results == {"yes": 1, "yes together": 1}
