"""`ovn-gateway-drain`, `pyovn drain` and `pyovn undrain`, in the lab."""

import json

import pytest

from pyovn.lab import Failed
from tests.controller.copying.traffic import Traffic
from tests.controller.gateway.site import COPY, DRAIN, EAST_WEST, HAIRPIN, INBOUND, OUT, OWN_OUT, Site

pytestmark = pytest.mark.long

MOVE_S = 0.2


@pytest.mark.essential
def test_drain_needs_no_other_setting_and_lasts_through_a_reboot():
    site = Site()
    net = site.net
    assert max(site.lost(3, lambda: net.must("gw1", "pyovn drain"), OUT, OWN_OUT, INBOUND, EAST_WEST)) <= MOVE_S
    assert site.holder() == "gw2"

    assert site.lost(5, lambda: net.stop("gw1"), OUT, INBOUND, HAIRPIN) == [0, 0, 0]
    assert site.lost(12, lambda: net.start("gw1"), OUT, INBOUND, HAIRPIN) == [0, 0, 0]
    assert site.holder() == "gw2"

    assert max(site.lost(3, lambda: net.must("gw1", "pyovn undrain"), OUT, INBOUND)) <= MOVE_S
    assert site.holder() == "gw1"


def test_standby_does_not_take_a_port_back_if_the_claim_overtakes_the_end_of_the_signal():
    site = Site()
    net = site.net
    net.must("gw1", "pyovn drain")
    net.wait(5)
    net.stop("gw1", "ovn-controller")
    net.must("c1", "ovn-sbctl lsp-unbind cr-r1-outside -- lsp-bind cr-r1-outside gw1")
    net.wait(1)
    assert site.holder() == "gw1"
    # This gateway has not really returned.
    net.wait(1.5)
    assert site.holder() == "gw2"


@pytest.mark.essential
def test_drained_gateway_keeps_its_chassis_and_stays_drained_even_without_it():
    site = Site()
    site.net.must("gw1", "pyovn drain")
    rows = site.net.must("c1", "ovn-sbctl --bare --columns=_uuid find Chassis name=gw1")
    site.net.must("gw1", "ovn-appctl -t ovn-controller exit")
    site.net.wait(5)
    assert site.net.must("c1", "ovn-sbctl --bare --columns=_uuid find Chassis name=gw1") == rows != ""
    site.net.must("c1", "ovn-sbctl chassis-del gw1")
    site.net.wait(5)
    assert site.lost(12, lambda: site.net.start("gw1", "ovn-controller"), OUT, INBOUND) == [0, 0]
    assert site.holder() == "gw2"


@pytest.mark.essential
@pytest.mark.parametrize("end", ["time limit", "restart"])
def test_handover_for_a_restart_ends_by_itself(end):
    site = Site(COPY)
    net = site.net
    net.must("gw1", "ovn-appctl -t ovn-controller gateway-hand-over 20")
    net.wait(1)
    net.stop("gw1", "ovs-vswitchd")
    assert site.lost(6, lambda: net.start("gw1", "ovs-vswitchd"), OUT, INBOUND) == [0, 0]
    assert site.holder() == "gw2"
    if end == "restart":
        net.stop("gw1", "ovn-controller")
        net.start("gw1", "ovn-controller")
    net.wait(2 if end == "restart" else 14)
    assert site.holder() == "gw1"


def test_handover_is_refused_for_a_bad_time_and_on_a_host_that_is_no_gateway():
    site = Site(COPY)
    for host, seconds in (("gw1", "soon"), ("gw1", "3601"), ("c1", "5")):
        assert site.net.sh(host, f"ovn-appctl -t ovn-controller gateway-hand-over {seconds}").status == 2
    site.net.wait(1)
    assert site.holder() == "gw1"


def test_handover_is_refused_at_once_if_the_next_gateway_runs_upstreams_controller():
    site = Site(hosts=("c1", "gw1", "gw2", "gw3"))
    site.net.stop("gw2", "ovn-controller")
    site.net.must("c1", "ovn-sbctl remove Chassis gw2 other_config is-pyovn")
    site.net.wait(1)
    assert site.net.sh("gw1", "ovn-appctl -t ovn-controller gateway-hand-over 20").status == 2


def test_handover_does_not_wait_for_copies_that_do_not_fit():
    site = Site()
    traffic = Traffic(site)
    site.net.must("gw2", "ovs-appctl dpctl/ct-set-maxconns 1")
    traffic.connect("far", "172.16.0.1")
    traffic.run(3)
    assert "has no room" in site.log("gw1")
    site.net.must("gw1", "ovn-appctl -t ovn-controller gateway-hand-over 20")
    site.net.wait(1)
    assert site.holder() == "gw2"


def test_last_gateway_refuses_and_yields_later():
    site = Site()
    site.net.must("gw1", "pyovn drain")
    refused = site.net.sh("gw2", "pyovn drain")
    assert refused.status == 1
    assert "still here: cr-r1-outside, because gw1 has yielded" in refused.out
    assert site.lost(1, None, OUT) == [0]

    site.net.must("gw1", "pyovn undrain")
    site.net.wait(2)
    assert json.loads(site.net.must("gw2", "pyovn drain --json"))["is_yielding"]


def test_quick_moves_are_not_taken_for_a_dispute():
    site = Site()
    for _ in range(3):
        site.net.must("gw1", "pyovn drain")
        assert site.holder() == "gw2"
        site.net.must("gw1", "pyovn undrain")
        assert site.holder() == "gw1"
    assert "at once" not in site.log("gw1") + site.log("gw2")


def test_gateways_that_each_see_an_outdated_signal_do_not_fight_without_a_pause():
    site = Site("ovn-uplink-failover=true")
    before = site.claims()
    for host, tunnel in (("gw2", "ovn-gw1-0"), ("gw1", "ovn-gw2-0")):
        signal = "bfd_status:remote_diagnostic='\"Concatenated Path Down\"'"
        site.net.must(host, f"ovs-vsctl --no-wait set Interface {tunnel} {signal}")
    site.net.wait(1)
    assert site.claims() == before


@pytest.mark.essential
def test_of_two_simultaneous_drains_only_one_succeeds():
    site = Site()
    site.add_second_router("gw2", "gw1")
    assert max(site.lost(10, lambda: site.set(DRAIN, "gw1", "gw2"), OUT, INBOUND)) <= MOVE_S
    assert site.holder() == site.holder("cr-r2-pub")


@pytest.mark.essential
def test_drain_names_the_ports_that_have_no_standby():
    site = Site()
    site.add_second_router("gw1")
    site.nbctl("lr-add pinned -- set Logical_Router pinned options:chassis=gw1")
    site.nbctl("lrp-add pinned pinned-out 0a:00:00:00:05:01 172.16.0.11/24")
    site.nbctl("--wait=hv lsp-add-router-port outside outside-pinned pinned-out")
    outcome = site.net.sh("gw1", "pyovn drain")
    assert outcome.status == 1
    assert outcome.out.splitlines() == [
        "moved to other gateways: cr-r1-outside",
        "still here: cr-r2-pub, because no other gateway chassis is configured",
        "still here: outside-pinned, pinned-out, because a gateway router or L2 gateway has no standby",
        "not moved by a drain: 1 VM port",
        "This gateway is drained only in part. Run `pyovn undrain` when the maintenance is over.",
    ]


def test_one_port_without_a_live_standby_keeps_all():
    site = Site(hosts=("c1", "gw1", "gw2", "gw3"))
    site.add_second_router("gw1", "gw3")
    site.net.stop("gw3")
    site.net.wait(10)
    lines = site.net.sh("gw1", "pyovn drain").out.splitlines()
    assert lines[:2] == [
        "still here: cr-r1-outside, because a drained gateway yields all its ports together, and others cannot move",
        "still here: cr-r2-pub, because gw3 is down",
    ]


def test_drained_gateway_serves_again_while_its_successor_has_no_uplink():
    site = Site()
    site.net.must("gw1", "pyovn drain")
    assert max(site.lost(4, lambda: site.link("down", "gw2"), OUT, INBOUND)) <= 1.2
    assert site.holder() == "gw1"
    site.link("up", "gw2")
    site.net.wait(4)
    assert site.holder() == "gw2"


def test_drain_ends_when_only_the_successor_has_lost_the_database():
    site = Site()
    site.net.wait(30)
    site.net.must("gw1", "pyovn drain")
    site.net.must("gw2", "ovs-vsctl set open . external_ids:ovn-remote=tcp:127.0.0.1:1")
    site.net.wait(35)
    assert site.holder() == "gw1"
    assert "gw2 does not reach the southbound database" in site.log("gw1")


def test_drain_without_the_database_says_that_it_is_not_confirmed():
    site = Site("ovn-uplink-failover=true")
    site.net.cable("c1", "down")
    site.net.wait(40)
    outcome = site.net.sh("gw1", "pyovn drain")
    assert outcome.status == 1
    assert "Without the southbound database, nothing shows who has them now" in outcome.out
    assert site.lost(1, None, OWN_OUT, INBOUND) == [0, 0]


def test_undrain_says_if_an_uplink_is_still_down():
    site = Site("ovn-uplink-failover=true")
    site.net.must("gw1", "pyovn drain")
    site.link("down", "gw1")
    site.net.wait(2)
    outcome = site.net.sh("gw1", "pyovn undrain")
    assert outcome.status == 1
    assert "the physical network outside has no carrier" in outcome.out
    assert site.holder() == "gw2"


@pytest.mark.essential
def test_bad_command_lines_and_a_stopped_controller_change_nothing():
    site = Site()
    site.net.stop("gw1", "ovn-controller")
    for line in ("pyovn drain gw1", "pyovn drain --timeout=0", "pyovn drain --force", "pyovn drain"):
        outcome = site.net.sh("gw1", line)
        assert (outcome.status, outcome.out, outcome.err.count("\n")) == (2, "", 1), line
    assert "drain" not in site.net.must("gw1", "ovs-vsctl get open . external_ids")


def test_lab_drains_a_gateway_only_with_the_option():
    site = Site()
    net = site.net
    assert "gw1 is still the preferred gateway of r1" in net.run_vm_action("drain", ["gw1"])
    assert site.holder() == "gw1"
    assert "gw1 has no gateway port now" in net.run_vm_action("drain", ["gw1", "--gateway"])
    assert site.holder() == "gw2"

    with pytest.raises(Failed, match="gw1 has yielded"):
        net.drain("gw2", gateway=True)
    assert net.vms["db1"].host == "gw2"


def test_successor_announces_the_routers_only_when_it_has_their_flows(monkeypatch):
    """The flows of many routers take several ticks. Until then, a GARP would leave with the host's own MAC address."""
    site = Site()
    site.set("ovn-chassis-mac-mappings=outside:02:00:00:00:ee:02", "gw2")
    site.settle()
    monkeypatch.setattr("pyovn.controller.controller.UNITS_A_TURN", 1)
    (lost_s,) = site.lost(5, lambda: site.set(DRAIN, "gw1"), INBOUND)
    assert site.holder() == "gw2" and lost_s <= MOVE_S


def test_drain_refuses_a_standby_whose_bridge_has_no_card():
    site = Site()
    site.net.must("gw2", "ovs-vsctl del-port eth1")
    outcome = site.net.sh("gw1", "pyovn drain")
    assert outcome.status == 1 and "on gw2, the bridge of the physical network outside has no NIC" in outcome.out
    assert site.lost(1, None, OUT) == [0]

    site.net.must("gw1", "ovs-vsctl del-port eth1")
    assert site.net.sh("gw1", "pyovn drain").status == 0, "hosts that route for their bridges are equal"
