"""Gateways whose uplinks fail, in the lab."""

import json
from functools import partial

import pytest

from pyovn.controller.gateway.exchange import ANSWER_S, PATIENCE_S
from pyovn.controller.gateway.handovers import STABLE_S
from pyovn.controller.gateway.stages import REUNION_S
from pyovn.controller.gateway.uplinks import BLIP_S
from pyovn.schemas import sb
from tests.controller.gateway.site import (
    COPY,
    EAST_WEST,
    FAILOVER,
    HAIRPIN,
    INBOUND,
    OFF,
    OUT,
    OWN_OUT,
    PROBE,
    SECOND_INBOUND,
    SECOND_OUT,
    Path,
    Site,
)

pytestmark = pytest.mark.long

THREE_GATEWAYS = ("c1", "gw1", "gw2", "gw3")
MOVE_S = 0.2
FAILOVER_S = 0.4


def test_without_the_settings_nothing_moves_and_nothing_is_added():
    site = Site(*OFF)
    assert site.lost(3, lambda: site.link("down", "gw1"), OUT)[0] >= 2.4
    assert site.holder() == "gw1"
    assert not any("may-yield" in row.other_config for row in site.net.rows(sb.Chassis))
    assert "0x88b5" not in site.net.must("gw1", "ovs-ofctl dump-flows br-int table=0")


def test_no_frame_crosses_a_card_that_is_down():
    site = Site(*OFF)
    site.link("down", "gw1")
    card = site.net.nodes["gw1"].devices.find("eth1")
    counted = card.sent.packets, card.received.packets
    assert site.lost(1, None, OUT, INBOUND) == [1, 1]
    assert (card.sent.packets, card.received.packets) == counted


@pytest.mark.essential
def test_router_leaves_a_failed_uplink_and_returns_when_it_is_stable():
    site = Site()
    *outward, east_west = site.lost(3, lambda: site.link("down", "gw1"), OUT, OWN_OUT, INBOUND, EAST_WEST)
    assert max(outward) <= FAILOVER_S
    assert east_west == 0
    assert site.holder() == "gw2"

    site.link("up", "gw1")
    site.net.wait(29)
    assert site.holder() == "gw2"
    assert max(site.lost(5, None, OUT, OWN_OUT, INBOUND)) <= MOVE_S
    assert site.holder() == "gw1"


def test_healthy_gateways_send_each_other_nothing():
    site = Site(PROBE)
    site.net.wait(10)
    flows = site.net.must("gw2", "ovs-ofctl dump-flows br-int table=0,dl_type=0x88b5")
    site.net.wait(10)
    counters = [word for word in flows.split() if word.startswith("n_packets")]
    assert counters
    assert all(word in site.net.must("gw2", "ovs-ofctl dump-flows br-int table=0,dl_type=0x88b5") for word in counters)


def test_two_hosts_are_enough():
    site = Site(hosts=("gw1", "gw2"), far="gw2")
    assert site.lost(3, lambda: site.link("down", "gw2"), OUT, OWN_OUT, INBOUND) == [0, 0, 0]
    site.link("up", "gw2")
    site.net.wait(3)
    assert max(site.lost(3, lambda: site.link("down", "gw1"), OUT, OWN_OUT, INBOUND, HAIRPIN)) <= FAILOVER_S
    assert site.holder() == "gw2"


@pytest.mark.essential
def test_failover_needs_no_southbound_database():
    site = Site()
    site.net.cable("c1", "down")
    site.net.wait(40)
    assert max(site.lost(3, lambda: site.link("down", "gw1"), OWN_OUT, INBOUND)) <= FAILOVER_S


@pytest.mark.essential
def test_blip_moves_nothing_but_repeated_blips_do():
    site = Site()
    before = site.claims()
    for expected in ("gw1", "gw1", "gw2"):
        assert site.claims() == before
        site.link("down", "gw1")
        site.net.wait(BLIP_S / 2)
        site.link("up", "gw1")
        site.net.wait(5)
        assert site.holder() == expected


def test_flapping_uplink_moves_the_router_once():
    site = Site()
    before = site.claims()
    for _ in range(12):
        for state, seconds in (("down", 2), ("up", 3)):
            site.link(state, "gw1")
            site.net.wait(seconds)
    assert (site.holder(), site.claims()) == ("gw2", before + 1)


def test_unused_network_does_not_count():
    site = Site()
    assert site.lost(3, lambda: site.link("down", "gw1", network="second"), OUT) == [0]
    assert site.holder() == "gw1"


@pytest.mark.parametrize("skew_s", [-0.8 * BLIP_S, 0, 0.8 * BLIP_S])
def test_nothing_moves_when_all_uplinks_fail_and_return(skew_s):
    site = Site(PROBE)
    before = site.claims()
    first, second = ("gw1", "gw2") if skew_s >= 0 else ("gw2", "gw1")

    def change(state):
        site.link(state, first)
        site.net.wait(abs(skew_s))
        site.link(state, second)

    assert site.lost(6, lambda: change("down"), HAIRPIN) == [0]
    assert site.lost(6, lambda: change("up"), HAIRPIN) == [0]
    assert site.claims() == before


def test_router_of_a_healthy_network_stays():
    site = Site()
    site.add_second_router("gw1", "gw2")
    failed, healthy = site.lost(3, lambda: site.link("down", "gw1"), OUT, SECOND_OUT)
    assert failed <= FAILOVER_S
    assert healthy == 0
    assert (site.holder(), site.holder("cr-r2-pub")) == ("gw2", "gw1")


@pytest.mark.essential
def test_router_without_a_living_standby_keeps_no_other_on_a_dead_uplink():
    site = Site(hosts=THREE_GATEWAYS)
    site.nbctl("lrp-del-gateway-chassis r1-outside gw3")
    site.net.switch("lab", "10.0.3.0/24")
    site.net.router("r2", "lab", outside="172.16.0.11/24", gateway="gw1")
    site.prefer("r2-outside", "gw1", "gw3")
    site.net.stop("gw3")
    site.settle()
    assert site.lost(4, lambda: site.link("down", "gw1"), OUT)[0] <= FAILOVER_S
    assert (site.holder(), site.holder("cr-r2-outside")) == ("gw2", "gw1")
    assert "cannot yield all its ports: gw3 is down" in site.net.must("c1", "pyovn problems")


def test_network_of_a_tenant_vlan_counts_against_the_standby():
    site = Site()
    site.nbctl("lsp-add-localnet-port db db-wire second")
    site.link("down", "gw2", network="second")
    site.link("down", "gw1")
    site.net.wait(4)
    assert site.holder() == "gw1"
    assert "cannot yield its ports: on gw2, the physical network second has no carrier" in site.log("gw1")


def test_gateways_that_have_lost_different_networks_swap_their_routers():
    site = Site()
    site.add_second_router("gw2", "gw1")
    before = site.claims() + site.claims("cr-r2-pub")
    site.link("down", "gw1")
    site.link("down", "gw2", network="second")
    site.net.wait(5)
    assert (site.holder(), site.holder("cr-r2-pub")) == ("gw2", "gw1")
    assert site.claims() + site.claims("cr-r2-pub") == before + 2
    assert site.lost(1, None, OUT, INBOUND, SECOND_OUT, SECOND_INBOUND) == [0, 0, 0, 0]


def test_standby_is_not_drained_while_it_serves_for_a_dead_uplink():
    site = Site()
    site.link("down", "gw1")
    site.net.wait(1)
    outcome = site.net.sh("gw2", "pyovn drain")
    assert outcome.status == 1
    assert "on gw1, the physical network outside has no carrier" in outcome.out
    assert site.lost(1, None, OUT, INBOUND) == [0, 0]


def test_third_gateway_serves_when_two_have_failed():
    site = Site(hosts=THREE_GATEWAYS)
    assert max(site.lost(3, lambda: site.link("down", "gw1", "gw2"), OUT, OWN_OUT, INBOUND)) <= FAILOVER_S
    assert site.holder() == "gw3"


def test_third_gateway_serves_while_the_second_has_no_controller():
    site = Site(hosts=("c1", "gw1", "gw2", "gw3"), db1="c1")
    site.net.stop("gw2", "ovn-controller")
    assert max(site.lost(3, lambda: site.link("down", "gw1"), OUT, INBOUND)) <= 1
    assert site.holder() == "gw3"


def test_standby_that_returns_leaves_the_router_on_the_third_while_the_first_has_no_controller():
    site = Site(hosts=("c1", "gw1", "gw2", "gw3"), db1="c1")
    site.link("down", "gw1")
    site.net.wait(2)
    site.net.must("gw2", "pyovn drain")
    site.net.wait(2)
    site.net.stop("gw1", "ovn-controller")
    assert max(site.lost(8, lambda: site.set("ovn-gateway-drain=false", "gw2"), OUT, INBOUND)) <= 0.2
    assert max(site.lost(8, lambda: site.net.start("gw1", "ovn-controller"), OUT, INBOUND)) <= 0.2
    assert site.holder() == "gw2"


@pytest.mark.parametrize("loses_power", [True, False])
def test_standby_that_has_missed_the_end_of_a_handover_does_not_serve_beside_a_giver_without_controller(loses_power):
    site = Site(db1="c1")
    net = site.net
    site.link("down", "gw1")
    net.wait(2)
    if loses_power:
        net.stop("gw2")
    else:
        net.cable("gw2", "down")
    net.wait(5)
    site.link("up", "gw1")
    net.wait(2)
    net.stop("gw1", "ovn-controller")
    if loses_power:
        net.start("gw2")
    else:
        net.cable("gw2", "up")
    net.wait(15)

    net.must("outside", "ip neigh flush dev eth0")
    with net.capture("outside", "arp.op == 2 && arp.spa == 172.16.0.20") as replies:
        assert site.lost(1, None, INBOUND, OUT) == [0, 0]
    assert (len(replies), site.holder()) == (1, "gw1")


def test_first_standby_does_not_take_the_router_while_the_sessions_begin():
    site = Site(db1="c1")
    site.nbctl("lrp-del-gateway-chassis r1-outside gw2")
    site.net.wait(10)
    before = site.log("gw2").count("Claiming")
    assert max(site.lost(6, lambda: site.prefer("r1-outside", "gw1", "gw2"), OUT, INBOUND)) <= 0.2
    assert (site.holder(), site.log("gw2").count("Claiming")) == ("gw1", before)


def test_controller_that_starts_slowly_keeps_the_router_away_from_a_dead_next_hop():
    site = Site(PROBE, db1="c1")
    site.silence("gw1")
    site.net.wait(6)
    claims = site.claims()
    node = site.net.nodes["gw1"]
    site.net.stop("gw1", "ovn-controller")
    node.vswitchd.freeze()
    site.net.start("gw1", "ovn-controller")
    site.net.wait(STABLE_S + 1)
    node.vswitchd.freeze(frozen=False)
    site.net.wait(10)
    assert (site.holder(), site.claims()) == ("gw2", claims)


def test_gateway_returns_at_once_when_its_successor_dies():
    site = Site(db1="c1")
    site.link("down", "gw1")
    site.net.wait(2)
    assert site.lost(6, lambda: site.net.stop("gw2"), HAIRPIN)[0] <= 3.2
    assert site.holder() == "gw1"


@pytest.mark.parametrize("host", ["gw1", "gw2"])
def test_router_stays_moved_through_a_restart_of_a_controller(host):
    site = Site()
    site.link("down", "gw1")
    site.net.wait(2)

    def restart():
        site.net.stop(host, "ovn-controller")
        site.net.wait(8)
        site.net.start(host, "ovn-controller")

    assert site.lost(16, restart, OUT, INBOUND) == [0, 0]
    assert site.holder() == "gw2"


@pytest.mark.essential
def test_handover_is_stored_in_the_format_of_26_3_13():
    site = Site()
    site.link("down", "gw1")
    site.net.wait(1)
    stored = site.net.must("gw2", "ovs-vsctl get Bridge br-int external_ids:ovn-handovers")
    assert json.loads(stored) == '{"gw1":[[3052076454,443595270]]}'


@pytest.mark.essential
def test_successor_that_is_busy_with_the_takeover_keeps_the_router():
    site = Site()
    standby = site.net.nodes["gw2"].ovn_controller
    site.net.cable("gw2", "delay=5ms")
    before = site.claims()
    site.link("down", "gw1")
    while "has yielded its ports" not in site.log("gw1"):
        site.net.wait(0.002)
    standby.freeze()
    site.net.wait(10)
    standby.freeze(frozen=False)
    site.net.wait(3)
    assert (site.holder(), site.claims()) == ("gw2", before + 1)


def test_gateway_does_not_take_its_own_pause_for_the_successors_silence():
    site = Site()
    site.net.must("gw1", "pyovn drain")
    site.net.cable("gw2", "delay=5ms")
    before = site.claims()
    controller = site.net.nodes["gw1"].ovn_controller
    controller.freeze()
    site.net.wait(PATIENCE_S + 5)
    controller.freeze(frozen=False)
    site.net.wait(3)
    assert site.claims() == before


@pytest.mark.essential
def test_gateway_without_a_bridge_mapping_leaves_the_router_to_its_standby():
    site = Site()
    mappings = site.net.host_setting("gw1", "ovn-bridge-mappings")
    assert site.lost(3, lambda: site.set("ovn-bridge-mappings=", "gw1"), OUT)[0] <= FAILOVER_S
    assert "outside has no bridge, so this gateway has yielded" in site.log("gw1")

    site.net.stop("gw1")
    site.net.wait(1)
    assert site.lost(8, lambda: site.net.start("gw1"), OUT, INBOUND) == [0, 0]
    site.set(f"ovn-bridge-mappings={mappings}", "gw1")
    site.net.wait(35)
    assert site.holder() == "gw1"
    assert "no carrier" not in site.log("gw1")


def test_gateway_needs_only_one_segment_of_a_switch():
    site = Site(COPY)
    site.nbctl("lsp-add-localnet-port outside elsewhere other")
    site.net.must("gw2", "ovs-vsctl add-br br-other")
    site.set(f"ovn-bridge-mappings={site.net.host_setting('gw2', 'ovn-bridge-mappings')},other:br-other", "gw2")
    site.net.wait(5)
    assert site.holder() == "gw1"


def test_gateway_that_starts_without_a_carrier_leaves_the_router_until_it_has_one():
    site = Site(COPY)
    site.net.stop("gw1")
    site.net.wait(5)

    def boot():
        site.net.start("gw1")
        site.link("down", "gw1")

    assert site.lost(8, boot, OUT, INBOUND) == [0, 0]
    site.link("up", "gw1")
    site.net.wait(STABLE_S)
    assert max(site.lost(5, None, OUT, INBOUND)) <= MOVE_S
    assert site.holder() == "gw1"


@pytest.mark.parametrize(
    ("event", "partner_off_s", "wait_s"), [("boot", 10, 0), ("reconnection", 10, 0), ("reconnection", 0, REUNION_S)]
)
def test_last_gateway_waits_only_for_a_partner_that_may_have_its_ports(event, partner_off_s, wait_s):
    def outage_s(*settings):
        site = Site(*settings, db1="c1")
        site.net.stop("gw2")
        site.net.wait(partner_off_s)
        if event == "boot":
            site.net.stop("gw1")
        else:
            site.net.cable("gw1", "down")
        site.net.wait(10)
        repair = partial(site.net.start, "gw1") if event == "boot" else partial(site.net.cable, "gw1", "up")
        return site.lost(10, repair, OUT)[0]

    assert outage_s(COPY) <= outage_s(*OFF) + wait_s + MOVE_S


@pytest.mark.parametrize(("event", "wait_s"), [("boot", 0), ("restart of the switch", 0), ("reconnection", REUNION_S)])
def test_gateway_does_not_wait_for_a_hung_standby_that_has_claimed_nothing(event, wait_s):
    def outage_s(*settings):
        site = Site(*settings, db1="c1")
        net = site.net
        site.add_second_router("gw2", "gw1")
        net.nodes["gw2"].ovn_controller.freeze()
        fail, repair = {
            "boot": (partial(net.stop, "gw1"), partial(net.start, "gw1")),
            "restart of the switch": (
                partial(net.stop, "gw1", "ovs-vswitchd"),
                partial(net.start, "gw1", "ovs-vswitchd"),
            ),
            "reconnection": (partial(net.cable, "gw1", "down"), partial(net.cable, "gw1", "up")),
        }[event]
        fail()
        net.wait(4)
        return site.lost(8, repair, OUT)[0]

    assert outage_s() <= outage_s(*OFF) + wait_s + ANSWER_S


def test_gateway_does_not_yield_to_a_stopped_controller():
    site = Site()
    site.net.stop("gw2", "ovn-controller")
    assert site.lost(5, lambda: site.link("down", "gw1"), HAIRPIN) == [0]
    assert "cannot yield its ports: gw2 does not answer" in site.log("gw1")


def test_gateway_does_not_yield_to_a_standby_that_a_host_cannot_reach():
    site = Site(hosts=("c1", "c2", "gw1", "gw2"), far="c2", db1="c1")
    site.net.underlay.cut.add(frozenset(site.net.nodes[name].address for name in ("c2", "gw2")))
    site.net.wait(10)
    assert site.lost(4, lambda: site.link("down", "gw1"), HAIRPIN) == [0]
    assert "gw2 has no working tunnel to c2" in site.log("gw1")


def test_gateway_returns_when_its_successor_loses_a_host_but_not_when_the_host_reboots():
    site = Site(hosts=("c1", "c2", "gw1", "gw2"), far="c2", db1="c1")
    site.link("down", "gw1")
    site.net.wait(1)
    claims = site.claims()
    for change in (site.net.stop, site.net.start):
        change("c2")
        site.net.wait(10)
    assert site.claims() == claims
    site.net.underlay.cut.add(frozenset(site.net.nodes[name].address for name in ("c2", "gw2")))
    site.net.wait(5)
    assert site.holder() == "gw1"


def test_new_router_with_another_standby_does_not_bring_the_gateway_back():
    site = Site(hosts=THREE_GATEWAYS)
    site.nbctl("lrp-del-gateway-chassis r1-outside gw3")
    site.link("down", "gw1")
    site.net.wait(10)
    site.nbctl("lr-add new -- lrp-add new new-out 0a:00:00:00:05:01 172.16.0.11/24")
    site.nbctl("lsp-add-router-port outside outside-new new-out")
    chassis = "lrp-set-gateway-chassis new-out gw1 20 -- lrp-set-gateway-chassis new-out gw3 10"
    assert site.lost(8, lambda: site.nbctl(chassis), OUT) == [0]
    assert site.holder("cr-new-out") == "gw3"


def test_external_port_follows_its_own_network():
    site = Site()
    site.nbctl("ls-add vlan -- lsp-add-localnet-port vlan vlan-wire second -- lsp-add vlan metal")
    site.nbctl("lsp-set-type metal external -- lsp-set-addresses metal '0a:00:00:00:03:01 172.17.0.50'")
    site.nbctl("ha-chassis-group-add metal")
    site.nbctl("ha-chassis-group-add-chassis metal gw1 20 -- ha-chassis-group-add-chassis metal gw2 10")
    site.nbctl("--id=@g get HA_Chassis_Group metal -- set Logical_Switch_Port metal ha_chassis_group=@g")
    site.net.wait(2)
    assert site.holder("metal") == "gw1"
    site.link("down", "gw1", network="second")
    site.net.wait(1)
    assert site.holder("metal") == "gw2"


def test_turning_the_setting_off_brings_the_router_back():
    site = Site()
    site.link("down", "gw1")
    site.net.wait(2)
    site.set("ovn-copy-connections=false", "gw1", "gw2")
    site.set("ovn-uplink-failover=false", "gw1", "gw2")
    site.net.wait(1)
    assert site.holder() == "gw1"
    assert "0x88b5" not in site.net.must("gw1", "ovs-ofctl dump-flows br-int table=0")
    assert "yield" not in site.net.must("c1", "pyovn problems")


def test_gateway_that_has_yielded_is_not_reported_as_dead():
    site = Site()
    site.link("down", "gw1")
    site.net.wait(20)
    assert not any("ovn-tunnels-down" in row.external_ids for row in site.net.rows(sb.ChassisPrivate))


# Probes


@pytest.mark.parametrize("next_hop", ["172.16.0.1", "2001:db8::1"])
def test_probe_finds_an_uplink_that_keeps_its_carrier(next_hop):
    site = Site()
    site.net.must("outside", "ip addr add 2001:db8::1/64 dev eth0")
    site.set(f"ovn-uplink-probe=outside:{next_hop}", "gw1", "gw2")
    site.net.wait(5)
    assert max(site.lost(6, lambda: site.silence("gw1"), OUT, INBOUND)) <= 3.7
    assert site.holder() == "gw2"
    assert f"the next hop {next_hop} on the physical network outside does not answer" in site.log("gw1")

    site.unsilence("gw1")
    site.net.wait(35)
    assert site.holder() == "gw1"


@pytest.mark.essential
def test_next_hop_of_the_default_route_is_probed_without_a_setting():
    site = Site()
    assert max(site.lost(6, lambda: site.silence("gw1"), OUT, INBOUND)) <= 3.7
    assert site.holder() == "gw2"


def test_default_next_hop_that_never_answers_raises_no_alarm_and_blocks_nothing():
    site = Site(hosts=THREE_GATEWAYS)
    site.net.switch("lab", "10.0.3.0/24")
    site.net.router("r2", "lab", outside="172.16.0.11/24", gateway="gw2")
    site.nbctl("lrp-set-gateway-chassis r2-outside gw3 -- lr-route-del r2 -- lr-route-add r2 0.0.0.0/0 172.16.0.99")
    site.net.wait(10)
    assert "gateway" not in site.net.must("c1", "pyovn problems")
    assert site.lost(3, lambda: site.link("down", "gw1"), OUT)[0] <= FAILOVER_S


def test_next_hop_that_is_a_vm_on_the_gateway_moves_nothing():
    site = Site()
    site.net.vm("firewall", "outside", host="gw1", address="172.16.0.2")
    site.nbctl("lr-route-del r1 -- lr-route-add r1 0.0.0.0/0 172.16.0.2")
    claims = site.claims()
    site.net.wait(10)
    assert site.claims() == claims


@pytest.mark.essential
def test_next_hop_that_is_dead_for_all_moves_nothing():
    site = Site(PROBE)
    before = site.claims()
    for phase_s in (0.1, 0.3, 0.6):
        site.net.wait(phase_s)
        assert site.lost(6, lambda: site.net.cable("outside", "down"), HAIRPIN) == [0]
        assert site.lost(4, lambda: site.net.cable("outside", "up"), HAIRPIN) == [0]
    assert site.claims() == before


def test_wrong_address_does_not_hide_a_real_failure_or_prevent_the_return():
    site = Site(f"{PROBE},outside:172.16.0.99")
    site.silence("gw1")
    site.net.wait(5)
    assert site.holder() == "gw2"
    site.unsilence("gw1")
    site.net.wait(35)
    assert site.holder() == "gw1"


def test_standby_that_does_not_probe_is_not_known_to_be_better():
    site = Site("ovn-uplink-failover=false")
    site.set(PROBE, "gw1")
    site.net.cable("outside", "down")
    site.net.wait(8)
    assert site.holder() == "gw1"


@pytest.mark.essential
def test_probes_use_no_address_and_leave_no_trace():
    site = Site(*OFF)
    site.net.must("outside", "ip addr add 2001:db8::1/64 dev eth0")
    bindings = {row.ip for row in site.net.rows(sb.MACBinding)}
    with site.net.capture("outside", "arp.op == 1 || nd_ns") as frames:
        site.set(f"{PROBE},outside:2001:db8::1", "gw1", "gw2")
        site.net.wait(5)
    ordinary = ("172.16.0.1", "172.16.0.10")
    requests = [frame for frame in frames if frame["eth.type"] == 0x806 and frame["arp.spa"] not in ordinary]
    solicitations = [frame for frame in frames if frame["eth.type"] == 0x86DD and frame["nd.target"] == "2001:db8::1"]
    assert all(frame["arp.spa"].startswith("169.254.255.") for frame in requests)
    assert len({frame["eth.src"] for frame in requests}) == 2
    assert sum(frame["eth.dst"] == "ff:ff:ff:ff:ff:ff" for frame in requests) == 2
    assert solicitations
    assert all(frame["ip6.src"].startswith("fe80::") for frame in solicitations)
    assert {row.ip for row in site.net.rows(sb.MACBinding)} == bindings


def test_probe_uses_the_vlan_whose_router_port_has_the_next_hop():
    site = Site()
    site.net.must("outside", "ip link add link eth0 name eth0.7 type vlan id 7")
    site.net.must("outside", "ip addr add 172.18.0.1/24 dev eth0.7; ip link set eth0.7 up")
    site.nbctl("ls-add tagged -- lsp-add tagged wire7 '' 7 -- lsp-set-type wire7 localnet")
    site.nbctl("lsp-set-addresses wire7 unknown -- lsp-set-options wire7 network_name=outside")
    site.nbctl(
        "lrp-add r1 r1-tagged 0a:00:00:00:07:01 172.18.0.10/24 -- lsp-add-router-port tagged tagged-r1 r1-tagged"
    )
    site.set("ovn-uplink-probe=outside:172.18.0.1", "gw1", "gw2")
    site.net.wait(6)
    assert site.holder() == "gw1"
    assert "does not answer" not in site.log("gw1")

    site.net.must("gw1", "ovs-vsctl set Port eth1 trunks=0,8")
    assert site.lost(5, None, Path("far", "172.16.0.1"))[0] <= MOVE_S
    assert site.holder() == "gw2"


@pytest.mark.parametrize(
    ("value", "complaint"),
    [
        ("172.16.0.1", "is not a physical network, a colon and a unicast IP address"),
        ("outside:224.0.0.1", "is not a physical network, a colon and a unicast IP address"),
        ("inside:172.16.0.1", "names a physical network that is not in ovn-bridge-mappings"),
        (",".join(f"outside:172.16.0.{number}" for number in range(1, 19)), "those from 'outside:172.16.0.17' on"),
    ],
    ids=["no network", "multicast", "unknown network", "too many"],
)
def test_wrong_entry_is_reported(value, complaint):
    site = Site()
    site.set(f"ovn-uplink-probe={value}", "gw1")
    site.net.wait(1)
    assert complaint in site.net.must("c1", "pyovn problems")
    assert site.holder() == "gw1"


@pytest.mark.parametrize("delay_s", [0, 0.3, 0.6])
def test_standby_that_is_cut_off_does_not_keep_the_inbound_traffic(delay_s):
    """The delay decides which of the standby's BFD sessions ends first."""
    site = Site(hosts=THREE_GATEWAYS, db1="c1")
    site.add_second_router("gw1", "gw3", "gw2")
    site.net.wait(30 + delay_s)
    assert site.lost(6, lambda: site.net.cable("gw3", "down"), SECOND_INBOUND)[0] <= 1
    assert site.lost(1, None, SECOND_INBOUND) == [0]


@pytest.mark.essential
@pytest.mark.parametrize("has_database", [True, False])
def test_gateway_that_has_slept_through_a_takeover_announces_its_router(has_database):
    site = Site(*OFF, hosts=("c1", "c2", "gw1", "gw2"), far="c2", db1="c2")
    net = site.net
    net.wait(20)
    if not has_database:
        net.cable("c1", "down")
    controller = net.nodes["gw1"].ovn_controller
    controller.freeze()
    net.cable("gw1", "down")
    net.wait(4.5)
    net.cable("gw1", "up")
    net.wait(4)
    controller.freeze(frozen=False)
    net.wait(1)
    assert site.lost(1, None, INBOUND) == [0]


@pytest.mark.essential
def test_problems_names_the_settings_that_only_some_gateways_have():
    site = Site()
    for setting in (FAILOVER, COPY, PROBE):
        site.set(setting, "gw2")
    for setting in OFF:
        site.set(setting, "gw1")
    site.net.wait(1)
    problems = site.net.must("c1", "pyovn problems")
    for fact in ("ovn-uplink-failover is off", "ovn-copy-connections is off", "ovn-uplink-probe lacks outside:172.16."):
        assert f"Chassis gw1: its {fact}" in problems
    assert "Chassis gw2: its" not in problems

    for setting in (FAILOVER, COPY, PROBE):
        site.set(setting, "gw1")
    site.net.wait(3)
    assert site.net.must("c1", "pyovn problems") == ""


def test_gateway_keeps_a_working_network_that_has_no_card_on_the_standby():
    site = Site()
    site.add_second_router("gw1", "gw2")
    site.net.must("gw2", "ovs-vsctl del-port eth2")
    assert site.lost(5, lambda: site.link("down", "gw1"), SECOND_OUT) == [0]


@pytest.mark.parametrize("address", ["172.16.0.10", "172.16.0.20"], ids=["router port", "floating IP"])
def test_routers_own_address_as_a_next_hop_moves_nothing(address):
    site = Site(f"ovn-uplink-probe=outside:{address}")
    claims = site.claims()
    site.net.wait(30)
    assert site.claims() == claims
    assert f"the next hop {address} on the physical network outside does not" in site.net.must("c1", "pyovn problems")


@pytest.mark.xfail(reason="the two routers used to meet inside the gateway, and now need its uplink", strict=True)
def test_router_without_a_standby_still_reaches_one_that_has_moved():
    site = Site()
    site.net.switch("lab", "10.0.3.0/24")
    site.net.vm("vm2", "lab", host="c1", address="10.0.3.2")
    site.net.router("r2", "lab", outside="172.16.0.11/24", gateway="gw1")
    site.settle()
    site.link("down", "gw1")
    site.net.wait(5)
    assert site.lost(1, None, Path("vm2", "172.16.0.20")) == [0]
