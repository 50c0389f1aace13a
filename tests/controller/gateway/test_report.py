"""The log, `problems`, `doctor` and `why` on gateways that yield."""

import pytest

from tests.controller.gateway.site import FAILOVER, Site

YIELDED = "the physical network outside has no carrier, so this gateway has yielded its ports on that network"
BLOCKED = "the physical network outside has no carrier, but this gateway cannot yield its ports: gw2 is down"


@pytest.fixture(scope="module")
def yielded():
    site = Site(FAILOVER)
    site.nbctl("lr-nat-add r1 dnat_and_snat 172.16.0.21 10.0.1.3 own 0a:00:00:00:09:09")
    site.link("down", "gw1")
    site.net.wait(3)
    return site.net


def test_log_says_why_the_gateway_has_yielded(yielded):
    assert f"|WARN|{YIELDED}" in yielded.must("gw1", "cat /var/log/ovn/ovn-controller.log")


def test_problems_names_the_gateway_and_its_card(yielded):
    outcome = yielded.sh("c1", "pyovn problems --fail-on-error")
    assert outcome.status == 1
    assert f"Chassis gw1: {YIELDED}; distributed floating IPs on this host cannot move" in outcome.out
    assert "ip link show dev eth1" in outcome.out


@pytest.mark.parametrize(("host", "opening"), [("gw1", "fault: "), ("c1", "fault: on gw1, ")])
def test_doctor_reports_it_on_the_gateway_and_on_the_central_node(yielded, host, opening):
    outcome = yielded.sh(host, "pyovn doctor")
    assert outcome.status == 1
    assert opening + YIELDED in outcome.out


def test_why_follows_the_router_and_notes_the_reason(yielded):
    answer = yielded.must("c1", "pyovn why far 172.16.0.1")
    assert "network outside on gw2" in answer
    assert f"note:    on gw1, {YIELDED}" in answer


@pytest.mark.parametrize("question", ["own 172.16.0.1", "internet 172.16.0.21"])
def test_why_does_not_say_yes_to_a_distributed_floating_ip_on_the_failed_host(yielded, question):
    assert not yielded.vms["own"].ping("172.16.0.1", sync=False)
    assert yielded.sh("c1", f"pyovn why {question}").out.startswith(f"unknown: on gw1, {YIELDED}")


def test_why_is_silent_about_the_gateway_within_a_switch(yielded):
    assert "yielded" not in yielded.must("c1", "pyovn why far own")


@pytest.mark.ci_only
def test_gateway_that_cannot_yield_says_why():
    site = Site(FAILOVER, db1="c1")
    site.net.stop("gw2")
    site.net.wait(10)
    site.link("down", "gw1")
    site.net.wait(3)
    assert BLOCKED in site.log("gw1")
    for host, line in (("c1", "pyovn problems"), ("gw1", "pyovn doctor"), ("c1", "pyovn why far 172.16.0.1")):
        assert BLOCKED in site.net.sh(host, line).out, line


@pytest.mark.ci_only
def test_drain_is_no_error():
    net = Site().net
    net.must("gw1", "pyovn drain")
    assert "pyovn undrain" in net.must("c1", "pyovn problems --fail-on-error")
    for host in ("gw1", "c1"):
        assert "this gateway is drained, and has yielded its ports" in net.must(host, "pyovn doctor")
