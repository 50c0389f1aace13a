"""The hot standby, the relay and the BFD timers, in the lab."""

import re

import pytest

from pyovn.controller.binding import hot_standby
from pyovn.controller.binding.bfd_timers import interval_ms
from pyovn.controller.binding.standby_bits import Condition
from pyovn.controller.pinctrl.garp import GarpSender
from pyovn.logical.tables import Table
from tests.controller.gateway.site import HAIRPIN, INBOUND, OFF, OUT, OWN_OUT, SECOND_OUT, Site

pytestmark = pytest.mark.ci_only

THREE_GATEWAYS = ("c1", "gw1", "gw2", "gw3")
POWER_S = 0.8


def flows(site, host):
    """The flows, without those for learned addresses."""
    lines = site.net.must(host, "ovs-ofctl --no-stats dump-flows br-int").splitlines()
    learned = tuple(f"table={table}," for table in (Table.MAC_BINDING, Table.MAC_LOOKUP, Table.MAC_CACHE_USE))
    return {line for line in lines if not any(table in line for table in learned)}


def changed_tables(before, after):
    return {int(re.search(r"table=(\d+)", line)[1]) for line in before ^ after}


def timers(site, host, peer):
    text = site.net.must(host, f"ovs-vsctl get Interface ovn-{peer}-0 bfd")
    return {key: int(value) for key, value in re.findall(r'(min_[rt]x|mult)="(\d+)"', text)}


def test_takeover_changes_no_flow_and_needs_no_controller():
    site = Site(db1="c1")
    for number, host in enumerate(site.gateways):
        site.set(f"ovn-chassis-mac-mappings=outside:02:00:00:00:ee:0{number}", host)
    site.settle()
    before = flows(site, "gw2")
    controller = site.net.nodes["gw2"].ovn_controller
    controller.freeze()
    assert max(site.lost(3, lambda: site.net.stop("gw1"), OUT, HAIRPIN)) <= POWER_S
    controller.freeze(frozen=False)
    site.net.wait(1)
    assert site.holder() == "gw2"
    assert flows(site, "gw2") == before


def test_drain_and_handover_change_one_flow():
    site = Site()
    before = {host: flows(site, host) for host in site.gateways}
    for begin, end in (("pyovn drain", "pyovn undrain"), ("ip link set eth1 down", "ip link set eth1 up")):
        site.net.must("gw1", begin)
        site.net.wait(1)
        assert site.holder() == "gw2"
        for host in site.gateways:
            assert changed_tables(before[host], flows(site, host)) <= {Table.LOAD_RESIDENCE}
        site.net.must("gw1", end)


def test_router_is_announced_before_the_engine_has_followed_a_takeover(monkeypatch):
    site = Site(db1="c1")
    monkeypatch.setattr(GarpSender, "tick", lambda self, now: ())
    assert site.lost(3, lambda: site.net.stop("gw1"), INBOUND)[0] <= POWER_S


def test_takeover_does_not_show_the_physical_network_an_address_that_the_hosts_replace():
    site = Site(db1="c1")
    for number, host in enumerate(("c1", *site.gateways)):
        site.set(f"ovn-chassis-mac-mappings=second:02:00:00:00:ee:0{number}", host)
    site.nbctl("lsp-add-localnet-port db db-wire second")
    site.nbctl("set Logical_Router_Port r1-db options:reside-on-redirect-chassis=true")
    site.settle()
    mac = site.nbctl("--bare --columns=mac list Logical_Router_Port r1-db").strip()
    with site.net.capture("second", f"eth.src == {mac}") as frames:
        site.net.must("gw1", "pyovn drain")
    assert not frames


def test_standby_has_few_more_flows_than_a_cold_one():
    hot, cold = (len(flows(Site(*settings), "gw2")) for settings in ((), OFF))
    assert cold < hot <= 1.15 * cold


def test_takeover_makes_no_other_router_miss():
    site = Site(db1="c1")
    site.add_second_router("gw2", "gw1")

    def recirculation_ids():
        lines = site.net.must("gw2", "ovs-appctl dpctl/dump-flows").splitlines()
        return {re.search(r"recirc_id\((\w+)\)", line)[1] for line in lines if "172.17.0." in line or "10.0.3." in line}

    site.lost(1, None, SECOND_OUT)
    before = recirculation_ids()
    assert len(before) > 1
    assert site.lost(3, lambda: site.net.stop("gw1"), SECOND_OUT) == [0]
    assert recirculation_ids() == before


def test_standby_that_is_cut_off_does_not_answer_for_the_router_without_its_controller():
    site = Site(db1="c1")
    site.net.nodes["gw2"].ovn_controller.freeze()
    site.net.cable("gw2", "down")
    site.net.wait(4)
    site.net.must("outside", "ip neigh flush dev eth0")
    with site.net.capture("outside", "arp.op == 2 && arp.spa == 172.16.0.20") as replies:
        assert site.lost(1, None, INBOUND) == [0]
    assert len(replies) == 1


def test_gateway_whose_switch_claims_to_be_down_leaves_the_router_to_a_standby_with_upstreams_controller():
    site = Site(db1="gw1")
    site.net.stop("gw2", "ovn-controller")
    site.net.must("c1", "ovn-sbctl remove Chassis gw2 other_config is-pyovn")
    site.net.wait(1)
    before = flows(site, "gw1")
    site.net.must("gw1", "ovs-appctl bfd/standby 60 ovn-gw2-0")
    site.net.wait(2)
    assert changed_tables(before, flows(site, "gw1")) == {Table.LOAD_RESIDENCE}

    site.net.must("outside", "ip neigh flush dev eth0")
    with (
        site.net.capture("outside", "arp.op == 2 && arp.spa == 172.16.0.20") as replies,
        site.net.capture("outside", "ip4.src == 10.0.2.2") as leaked,
    ):
        assert site.lost(1, None, INBOUND, OWN_OUT) == [0, 0]
    assert (len(replies), len(leaked)) == (1, 0)

    site.net.must("gw1", "ovs-appctl bfd/standby 0")
    site.net.wait(2)
    assert flows(site, "gw1") == before


def test_router_for_which_no_bit_is_left_fails_over_with_ordinary_flows(monkeypatch):
    monkeypatch.setattr(hot_standby, "FIRST_ROLE", hot_standby.POSITIONS - 2)
    site = Site(db1="c1")
    site.add_second_router("gw1", "gw2")
    before = flows(site, "gw2")
    assert max(site.lost(3, lambda: site.net.stop("gw1"), OUT, SECOND_OUT)) <= POWER_S
    assert flows(site, "gw2") != before


@pytest.mark.parametrize("mask", [0b110, 0x8000_0006, 0x0003_0002])
def test_exactly_one_of_a_condition_and_its_opposites_holds(mask):
    condition = Condition(mask & ~0b10, mask)
    for bits in {mask & pattern * 0x0101_0101 for pattern in range(256)}:
        assert sum(bits & each.mask == each.value for each in (condition, *condition.opposites())) == 1


def test_host_with_a_false_alarm_loses_nothing():
    site = Site(db1="c1")
    site.net.must("c1", "ovs-appctl bfd/set-forwarding ovn-gw1-0 false")
    assert site.lost(1, None, OUT, INBOUND, HAIRPIN) == [0, 0, 0]
    assert re.search(r"n_packets=[1-9]", site.net.must("gw2", f"ovs-ofctl dump-flows br-int table={Table.RELAY}"))


def test_packet_does_not_leave_without_snat_if_its_router_moves_away_between_two_passes():
    site = Site(db1="c1")
    site.net.nodes["gw2"].ovn_controller.freeze()
    site.net.must("c1", "ovs-appctl bfd/set-forwarding ovn-gw1-0 false")
    # This flow stands for the outdated megaflow of a first pass.
    dump = site.net.must("gw2", f"ovs-ofctl --no-stats dump-flows br-int table={Table.LOCAL_OUTPUT}")
    (serving,) = (line for line in dump.splitlines() if "priority=100,reg11=" in line)
    outdated = re.sub(r"priority=100,reg11=[^,]*", "priority=101", serving)
    site.net.must("gw2", f"ovs-ofctl add-flow br-int '{outdated}'")
    with site.net.capture("outside", "ip4.src == 10.0.1.2") as leaked:
        assert site.lost(1, None, OUT) == [1]
    assert not leaked


def test_packets_do_not_loop_while_no_gateway_serves():
    site = Site(hosts=THREE_GATEWAYS, db1="c1")
    for host in site.gateways:
        site.net.nodes[host].ovn_controller.freeze()
        site.net.must(
            host, f"ovs-ofctl mod-flows br-int 'table={Table.LOAD_RESIDENCE} actions=set_field:0x10000/0x10000->reg11'"
        )

    def relayed():
        tables = (Table.RELAY, Table.RELAY_TO_STANDBY)
        dumps = (
            site.net.must(host, f"ovs-ofctl dump-flows br-int table={table}")
            for host in site.gateways
            for table in tables
        )
        return sum(int(count) for dump in dumps for count in re.findall(r"n_packets=(\d+)", dump))

    before = relayed()
    assert site.lost(1, None, OUT, OWN_OUT) == [1, 1]
    assert relayed() - before == 10 * 3 + 10 * 2


def test_only_the_packets_of_gateways_are_faster_unless_the_operator_has_set_a_timer():
    site = Site()
    assert timers(site, "gw1", "gw2") == {"min_rx": 200, "min_tx": 200}
    assert timers(site, "gw1", "c1") == {"min_tx": 200}
    assert timers(site, "c1", "gw1") == {"min_rx": 200}
    site.nbctl("--wait=hv set NB_Global . options:bfd-mult=5")
    assert timers(site, "gw1", "gw2") == timers(site, "c1", "gw1") == {"mult": 5}


@pytest.mark.parametrize(("hosts", "expected_ms"), [(0, 200), (200, 200), (201, 400), (1000, 1000), (5000, 1000)])
def test_gateway_slows_down_for_many_hosts(hosts, expected_ms):
    assert interval_ms(hosts) == expected_ms
