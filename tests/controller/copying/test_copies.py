"""Connections survive when their router changes its gateway, in the lab."""

import json

import pytest

from pyovn.controller.copying import channel, items
from pyovn.controller.copying.handover import HANDOVER_S
from pyovn.controller.copying.originals import Originals
from pyovn.controller.copying.receiver import GRACE_S, LEASE_S, RENEWAL_S, RETRY_S
from pyovn.controller.copying.table import SwitchTable
from pyovn.controller.gateway.stages import COPIES_S
from pyovn.packet.connection_record import OWN_TIMEOUT, Change
from pyovn.schemas import sb
from pyovn.vswitch.sessions import dispatch
from tests.controller.copying.traffic import COPY, LASTING_S, NO_COPY, VIP, Traffic
from tests.controller.gateway.site import FAILOVER, INBOUND, OUT, Site

pytestmark = pytest.mark.long

THREE_GATEWAYS = ("c1", "gw1", "gw2", "gw3")


def with_connections(*settings, **layout):
    site = Site(*settings, db1="c1", **layout)
    traffic = Traffic(site)
    pairs = traffic.open()
    traffic.run(LASTING_S)
    return site, traffic, pairs


def off_gw1(pairs):
    """Leave out the connection of the VM that runs on gw1."""
    return [pairs[0], *pairs[2:]]


def state(site, host):
    return json.loads(site.net.must(host, "ovn-appctl -t ovn-controller gateway-status"))


@pytest.mark.essential
def test_connections_survive_a_drain_without_any_setting():
    site, traffic, pairs = with_connections()
    site.net.must("gw1", "pyovn drain")
    assert traffic.survivors(pairs) == pairs

    assert state(site, "c1")["copying"] is None
    assert "0x88b" not in site.net.must("c1", "ovs-ofctl dump-flows br-int table=0")
    assert [row.name for row in site.net.rows(sb.Chassis) if "may-yield" not in row.other_config] == ["c1"]


def test_with_the_setting_off_a_move_breaks_connections():
    site, traffic, pairs = with_connections(NO_COPY)
    assert traffic.established("gw2") == set()
    site.net.must("gw1", "pyovn drain")
    assert traffic.survivors(pairs) == []


@pytest.mark.essential
def test_standby_has_the_same_entries_and_ends_them_with_their_originals():
    _, traffic, pairs = with_connections(COPY)
    assert len(traffic.established("gw1")) >= len(pairs)
    assert traffic.established("gw2") == traffic.established("gw1")
    assert any("mark=" in line for line in traffic.established("gw2"))

    for pair in pairs[1:]:
        pair.client.abort()
    traffic.run(3)
    assert len(traffic.established("gw1")) == 1
    assert traffic.established("gw2") == traffic.established("gw1")


def test_restarted_standby_removes_the_copies_whose_originals_have_ended_meanwhile():
    site, traffic, pairs = with_connections()
    copies = traffic.established("gw2")
    site.net.stop("gw2", "ovn-controller")
    for pair in pairs[1:]:
        pair.client.abort()
    traffic.run(3)
    assert copies > traffic.established("gw1")

    site.net.start("gw2", "ovn-controller")
    traffic.run(5)
    assert traffic.established("gw2") == traffic.established("gw1") != set()
    site.net.stop("gw1")
    assert traffic.survivors(pairs[:1], 10) == pairs[:1]


def test_short_connections_are_not_copied():
    site, traffic, _ = with_connections(COPY)
    before = state(site, "gw2")["copying"]["copies"]
    for _ in range(8):
        pair = traffic.connect("far", "172.16.0.1")
        traffic.run(0.25)
        pair.client.abort()
        assert state(site, "gw2")["copying"]["copies"] == before


@pytest.mark.essential
@pytest.mark.parametrize("event", ["drain", "uplink", "priority"])
def test_connections_survive_a_move_and_the_way_back(event):
    site, traffic, pairs = with_connections(COPY, FAILOVER)
    there, back = {
        "drain": ("pyovn drain", "pyovn undrain"),
        "uplink": ("ip link set eth1 down", "ip link set eth1 up"),
        "priority": (f"ovn-nbctl lrp-set-gateway-chassis r1-outside gw2 {priority}" for priority in (200, 1)),
    }[event]
    host = "c1" if event == "priority" else "gw1"
    site.net.must(host, there)
    traffic.run(2)
    assert site.holder() == "gw2"
    assert traffic.survivors(pairs) == pairs

    pairs += traffic.open()
    traffic.run(LASTING_S)
    site.net.must(host, back)
    traffic.run(35 if event == "uplink" else 2)
    assert site.holder() == "gw1"
    assert traffic.survivors(pairs) == pairs


def test_idle_connection_outlasts_the_lease_before_and_after_a_power_loss():
    site, traffic, pairs = with_connections(COPY)
    traffic.run(LEASE_S + 10)
    site.net.stop("gw1")
    traffic.run(LEASE_S + 10)
    assert traffic.survivors(off_gw1(pairs)) == off_gw1(pairs)


@pytest.mark.essential
def test_rebooted_gateway_returns_only_with_the_copies():
    site, traffic, pairs = with_connections(COPY)
    pairs = off_gw1(pairs)
    site.net.stop("gw1")
    traffic.run(6)
    site.net.start("gw1")
    for _ in range(40):
        assert traffic.survivors(pairs, 0.25) == pairs
    assert site.holder() == "gw1"
    assert "until it has copies of their connections" in site.log("gw1")


def test_gateway_that_was_cut_off_drops_its_outdated_connections_and_gets_the_new_ones():
    site, traffic, pairs = with_connections(COPY)
    site.net.cable("gw1", "down")
    traffic.run(6)
    pairs[2].client.abort()
    new = traffic.connect("far", "172.16.0.1")
    traffic.run(LASTING_S)
    on_standby = traffic.established("gw2")

    site.net.cable("gw1", "up")
    traffic.run(12)
    assert site.holder() == "gw1"
    assert traffic.established("gw1") == on_standby
    assert traffic.survivors([new]) == [new]


@pytest.mark.essential
def test_resets_pass_after_a_move():
    site, traffic, pairs = with_connections(COPY)
    site.net.must("gw1", "pyovn drain")
    for pair in pairs:
        pair.server.abort()
    traffic.run(1)
    assert all(pair.client.over for pair in pairs)


def test_third_gateway_gets_copies_only_when_it_is_next():
    site, traffic, pairs = with_connections(COPY, hosts=THREE_GATEWAYS)
    assert traffic.established("gw3") == set()
    for host in ("gw1", "gw2"):
        site.net.must(host, "pyovn drain")
    assert site.holder() == "gw3"
    assert traffic.survivors(pairs) == pairs


def test_copies_that_nobody_renews_end_by_themselves():
    site, traffic, _ = with_connections(COPY)
    site.set("ovn-copy-connections=false", "gw2")
    traffic.run(LEASE_S + 10)
    assert traffic.established("gw2") == set()


def test_table_like_that_of_linux_gets_a_second_renewal_when_the_retransmissions_of_a_move_are_over(monkeypatch):
    monkeypatch.setattr(SwitchTable, "needs_second_renewal", True)
    site, traffic, pairs = with_connections()
    site.net.must("gw1", "pyovn drain")
    traffic.run(HANDOVER_S / 2)
    renewed = []
    write = SwitchTable.write

    def note_renewals(table, request):
        if (request.change, request.timeout_s) == (Change.RENEW, OWN_TIMEOUT):
            renewed.extend(request.records)
        write(table, request)

    monkeypatch.setattr(SwitchTable, "write", note_renewals)
    traffic.run(HANDOVER_S)
    assert len(renewed) == len(traffic.established("gw2")) >= len(pairs)


@pytest.fixture
def deaf_standby(monkeypatch):
    """A site whose gateways lose all frames with copies."""
    monkeypatch.setattr(channel, "parse", lambda frame: None)
    return with_connections(COPY, FAILOVER)[0]


def test_drain_waits_for_the_copies_but_not_for_ever(deaf_standby):
    site = deaf_standby
    began = site.net.now
    drain = site.net.sh("gw1", "pyovn drain")
    assert COPIES_S <= site.net.now - began <= COPIES_S + 2
    assert (drain.status, site.holder()) == (1, "gw2")
    assert "not copied, and probably broken: 4 connections" in drain.out
    assert "the copies of connections have not arrived within 60 s" in site.log("gw1")


def test_failure_never_waits(deaf_standby):
    site = deaf_standby
    assert max(site.lost(3, lambda: site.link("down", "gw1"), OUT, INBOUND)) <= 0.7

    site.link("up", "gw1")
    site.net.wait(40)
    assert site.holder() == "gw2"
    assert site.lost(6, lambda: site.net.stop("gw2"), OUT)[0] <= 3.2


def test_gateway_does_not_wait_for_one_without_the_setting():
    site = Site(NO_COPY, db1="c1")
    site.set(COPY, "gw1")
    site.net.wait(2)
    began = site.net.now
    site.net.must("gw1", "pyovn drain")
    site.net.must("gw1", "pyovn undrain")
    assert site.net.now - began < 2


@pytest.mark.essential
def test_setting_does_nothing_on_a_host_that_is_no_gateway():
    site = Site(COPY)
    site.set(COPY, "c1")
    site.net.stop("gw1")
    site.net.stop("gw2")
    site.net.wait(10)
    assert not state(site, "c1")["is_yielding"]


def test_copies_respect_the_limit_of_the_zone():
    site = Site(COPY, db1="c1")
    traffic = Traffic(site)
    pairs = [traffic.connect("far", "172.16.0.1") for _ in range(6)]
    site.net.must("gw2", "ovs-appctl dpctl/ct-set-limits default=2")
    traffic.run(LASTING_S)
    assert all(pairs)
    assert sum("snat" in line for line in traffic.established("gw2")) == 2
    assert state(site, "gw2")["copying"]["refused"] >= 4


def test_removed_backend_is_not_revived():
    site, traffic, _ = with_connections(COPY)
    site.nbctl("set Load_Balancer vip options:ct_flush=true")
    traffic.run(1)
    assert any("172.16.0.50" in line for line in traffic.established("gw2"))
    site.nbctl("lb-del vip")
    traffic.run(LEASE_S / 2)
    assert not any("172.16.0.50" in line for line in traffic.established("gw2"))


@pytest.mark.essential
def test_guests_and_the_provider_network_cannot_reach_the_stream():
    site, traffic, _ = with_connections(COPY, far="gw2")
    before = site.net.must("gw2", "ovn-appctl -t ovn-controller debug/packets")
    payload = bytes((items.Kind.BEGIN, *bytes(9)))
    frame = b"\xff" * 6 + channel.build(channel.Frame(True, 2**62, 0, 0, 0, payload))[6:]
    for device in (site.net.vms["own"].guest, site.net.vms["far"].guest, site.net.device("outside")):
        device.send(frame)
    traffic.run(1)
    after = site.net.must("gw2", "ovn-appctl -t ovn-controller debug/packets")
    counts = [[line for line in text.splitlines() if "CONNECTION_COPIES" in line] for text in (before, after)]
    assert counts[0] == counts[1] != []


def test_log_and_doctor_say_that_the_switch_cannot_copy(monkeypatch):
    for kind in [kind for kind in dispatch.HANDLERS if kind.__name__ in ("ConnectionsMod", "LastingRequest")]:
        monkeypatch.delitem(dispatch.HANDLERS, kind)
    site = Site()
    complaint = "ovn-copy-connections has no effect, because the switch refuses"
    assert complaint not in site.log("gw1")
    assert site.net.must("c1", "pyovn problems") == ""
    site.set(COPY, "gw1")
    site.net.wait(2)
    assert complaint in site.log("gw1")
    assert complaint in site.net.sh("gw1", "pyovn doctor").out
    assert complaint in site.net.must("c1", "pyovn problems")
    began = site.net.now
    site.net.must("gw1", "pyovn drain")
    assert site.net.now - began < 2


@pytest.mark.parametrize("delay_s", [0, 0.3, 0.6])
def test_standby_that_was_active_for_a_moment_keeps_no_stale_copy(delay_s):
    """The delay decides which BFD session of the standby ends first, when it is cut off."""
    site = Site(COPY, db1="c1")
    site.nbctl("lr-nat-del r1 dnat_and_snat")
    site.add_second_router("gw2", "gw1")
    traffic = Traffic(site)
    pair = traffic.connect("far", "172.16.0.1")
    traffic.run(LASTING_S + delay_s)
    site.net.cable("gw2", "down")
    traffic.run(15)
    pair.client.abort()
    traffic.run(1)
    site.net.cable("gw2", "up")
    traffic.run(30)
    assert traffic.established("gw2") == set()


def reconnect_to_other_backend(site, traffic, pair):
    """End a connection to the VIP, and open one from the same port, which gets the other backend."""
    other = "10.0.2.2" if str(pair.server.ends.local) == "10.0.1.2" else "10.0.1.2"
    pair.client.abort()
    site.nbctl(f"--may-exist lb-add vip {VIP}:80 {other}:80 tcp")
    traffic.run(15)
    new = traffic.connect("outside", VIP, 30000)
    assert new
    traffic.run(LASTING_S)
    return new


def test_outdated_entry_of_a_returning_gateway_gives_way_to_the_copy():
    site, traffic, _ = with_connections(COPY)
    old = traffic.connect("outside", VIP, 30000)
    traffic.run(LASTING_S)
    site.net.cable("gw1", "down")
    traffic.run(6)
    new = reconnect_to_other_backend(site, traffic, old)
    site.net.cable("gw1", "up")
    traffic.run(12)
    assert site.holder() == "gw1"
    assert traffic.survivors([new]) == [new]


def test_gateway_that_is_no_longer_next_drops_its_copies():
    site, traffic, _ = with_connections(COPY, hosts=THREE_GATEWAYS)
    site.net.must("gw1", "pyovn drain")
    traffic.run(2)
    assert traffic.established("gw3")
    site.net.must("gw1", "pyovn undrain")
    traffic.run(GRACE_S + 2)
    assert traffic.established("gw3") == set()


def test_refused_copy_is_added_when_the_entry_in_its_way_has_ended(monkeypatch):
    """The entry in the way is an earlier copy, which the standby is made to overlook after its restart."""
    site, traffic, _ = with_connections(COPY)
    drop = Originals.drop
    monkeypatch.setattr(Originals, "drop", lambda originals, zone: list(drop(originals, zone))[:0])
    old = traffic.connect("outside", VIP, 30000)
    traffic.run(LASTING_S)
    site.net.stop("gw2", "ovn-controller")
    reconnect_to_other_backend(site, traffic, old)
    site.net.start("gw2", "ovn-controller")
    traffic.run(10)
    assert traffic.established("gw2") != traffic.established("gw1")
    site.net.must("gw2", "ovs-appctl dpctl/flush-conntrack ct_nw_proto=6,ct_tp_src=30000")
    traffic.run(4 * RETRY_S)
    assert traffic.established("gw2") == traffic.established("gw1")


def test_flushed_copies_return_with_the_next_renewal():
    site, traffic, _ = with_connections(COPY)
    site.net.must("gw2", "ovs-appctl dpctl/flush-conntrack")
    traffic.run(RENEWAL_S + 1)
    assert traffic.established("gw2") == traffic.established("gw1") != set()


@pytest.mark.parametrize("delay_s", [0.2, 0.6, 1.0, 1.4])
def test_returning_gateway_waits_although_its_partners_session_comes_up_last(delay_s):
    site, traffic, _ = with_connections(COPY)
    net = site.net
    net.cable("gw1", "down")
    traffic.run(6)
    new = traffic.connect("far", "172.16.0.1")
    traffic.run(LASTING_S)
    between_gateways = frozenset(net.nodes[name].address for name in ("gw1", "gw2"))
    net.underlay.cut.add(between_gateways)
    net.cable("gw1", "up")
    traffic.run(delay_s)
    net.underlay.cut.discard(between_gateways)
    traffic.run(12)
    assert site.holder() == "gw1"
    assert traffic.survivors([new]) == [new]


def test_undrain_right_after_a_reboot_waits_for_the_copies():
    site, traffic, pairs = with_connections(COPY)
    site.net.must("gw1", "pyovn drain")
    site.net.stop("gw1")
    traffic.run(6)
    site.net.cable("gw2", "delay=200ms")
    site.net.start("gw1")
    site.net.must("gw1", "pyovn undrain")
    assert site.holder() == "gw1"
    assert traffic.survivors(off_gw1(pairs), 5) == off_gw1(pairs)


def test_log_and_doctor_say_that_the_next_gateway_takes_no_copies():
    site = Site(db1="c1")
    site.set(NO_COPY, "gw2")
    site.net.wait(5)
    complaint = "the next gateway gw2 takes no copies of connections"
    assert complaint not in site.log("gw1")
    site.set(COPY, "gw1")
    site.net.wait(5)
    assert complaint in site.log("gw1")
    assert complaint in site.net.sh("gw1", "pyovn doctor").out
    assert complaint in site.net.must("c1", "pyovn problems")
    site.set(COPY, "gw2")
    site.net.wait(5)
    assert site.net.must("c1", "pyovn problems") == ""
