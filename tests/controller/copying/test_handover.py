"""Young connections, the state of moved connections, and full tables, in the lab."""

import json
import re

import pytest

from pyovn.controller.copying import originals
from pyovn.vswitch.datapath.python import records
from pyovn.vswitch.sessions import dispatch
from tests.controller.copying.traffic import COPY, LASTING_S, VIP, Traffic
from tests.controller.gateway.site import FAILOVER, Site

pytestmark = pytest.mark.ci_only


def start(**layout):
    site = Site(COPY, FAILOVER, db1="c1", **layout)
    return site, Traffic(site)


def copying(site, host):
    return json.loads(site.net.must(host, "ovn-appctl -t ovn-controller gateway-status"))["copying"]


@pytest.fixture
def slow_copies(monkeypatch):
    """Only a handover can save a connection, because the next poll is far away."""
    monkeypatch.setattr(originals, "POLL_S", 25.0)


@pytest.mark.parametrize("event", ["drain", "uplink"])
def test_young_connections_survive_a_move_and_the_way_back(slow_copies, event):
    site, traffic = start()
    pairs = traffic.open()
    site.net.must("gw1", "pyovn drain" if event == "drain" else "ip link set eth1 down")
    traffic.run(2)
    assert site.holder() == "gw2"
    assert traffic.survivors(pairs) == pairs

    if event == "uplink":
        site.link("up", "gw1")
        traffic.run(28)
    pairs += traffic.open()
    assert site.holder() == "gw2"
    site.net.sh("gw1", "pyovn undrain")
    traffic.run(4)
    assert site.holder() == "gw1"
    assert traffic.survivors(pairs) == pairs
    assert copying(site, "gw1")["lost"] == copying(site, "gw2")["lost"] == 0


@pytest.mark.parametrize("gap_s", [-0.2, 0, 0.2, 0.6])
def test_connections_survive_two_uplinks_that_fail_together(gap_s):
    site, traffic = start(hosts=("c1", "gw1", "gw2", "gw3"))
    pairs = traffic.open()
    traffic.run(LASTING_S)
    pairs += traffic.open()
    for host in ("gw2", "gw1") if gap_s < 0 else ("gw1", "gw2"):
        site.link("down", host)
        traffic.run(abs(gap_s))
    traffic.run(4)
    assert site.holder() == "gw3"
    assert traffic.survivors(pairs) == pairs


def test_power_failure_spares_the_connections_that_are_a_second_old():
    site, traffic = start()
    pairs = []
    for _ in range(8):
        pairs.append(traffic.connect("far", "172.16.0.1"))
    traffic.run(0.9)
    site.net.stop("gw1")
    traffic.run(6)
    assert traffic.survivors(pairs) == pairs


def test_download_survives_a_power_failure_after_its_client_has_finished_sending():
    site, traffic = start()
    pairs = [traffic.connect("far", "172.16.0.1"), traffic.connect("outside", VIP)]
    for pair in pairs:
        pair.client.close(site.net.now)
    traffic.run(LASTING_S)
    site.net.stop("gw1")
    traffic.run(2)
    assert traffic.survivors(pairs) == pairs


def test_udp_exchange_of_a_moment_ago_is_handed_over():
    site, _ = start()
    site.net.must("outside", "echo answer | nc -u -l 5000 >/dev/null &")
    assert "answer" in site.net.sh("far", "echo question | nc -u -w 1 172.16.0.1 5000").out
    site.net.must("gw1", "pyovn drain")
    assert "dport=5000" in site.net.must("gw2", "ovs-appctl dpctl/dump-conntrack")


def test_scans_make_up_for_lost_events(monkeypatch):
    site, traffic = start()
    ended = traffic.open()
    traffic.run(LASTING_S)
    monkeypatch.setattr(records, "READER_S", 0)
    for pair in ended:
        pair.client.abort()
    pairs = traffic.open()
    traffic.run(LASTING_S)
    assert traffic.established("gw2") == traffic.established("gw1")

    pairs += traffic.open()
    site.net.must("gw1", "pyovn drain")
    assert traffic.survivors(pairs) == pairs


def timeouts(site, host):
    lines = site.net.must(host, "ovs-appctl dpctl/dump-conntrack -s").splitlines()
    return [int(re.search(r"timeout=(\d+)", line)[1]) for line in lines if "ESTABLISHED" in line]


def test_switch_without_events_is_scanned_and_gets_the_default_timeouts(monkeypatch):
    for kind in [kind for kind in dispatch.HANDLERS if kind.__name__ in ("EventsRequest", "LookupRequest")]:
        monkeypatch.delitem(dispatch.HANDLERS, kind)
    site, traffic = start()
    pairs = traffic.open()
    site.net.must("gw1", "pyovn drain")
    assert min(timeouts(site, "gw2")) > 400_000
    assert traffic.survivors(pairs) == pairs


def test_returned_connection_has_the_timeout_of_one_that_never_moved_and_passes_a_reset():
    site, traffic = start()
    moved = traffic.connect("far", "172.16.0.1")
    site.net.must("gw1", "pyovn drain")
    moved.server.send(bytes(200_000), site.net.now)
    traffic.run(3)
    assert len(moved.client.received) == 200_000
    site.net.must("gw1", "pyovn undrain")

    pairs = [moved, traffic.connect("far", "172.16.0.1")]
    assert traffic.survivors(pairs) == pairs
    first, *others = timeouts(site, "gw1")
    assert others == [first]
    moved.server.abort()
    traffic.run(1)
    assert moved.client.over


def test_closed_connection_does_not_keep_a_copy_with_its_ports_out():
    site, traffic = start()
    old = traffic.connect("outside", VIP, 30000)
    site.net.must("gw1", "pyovn drain")
    site.net.must("gw1", "pyovn undrain")
    traffic.run(2)
    old.client.abort()
    site.net.must("gw1", "pyovn drain")
    assert traffic.connect("outside", VIP, 30000)
    traffic.run(2)
    assert traffic.established("gw1") == traffic.established("gw2")


def test_copies_give_way_to_the_standbys_own_router_and_are_reported_as_missing():
    site = Site(COPY, db1="c1")
    site.add_second_router("gw2", "gw1")
    site.nbctl("lr-nat-del r2 -- lr-nat-add r2 snat 172.17.0.10 10.0.3.0/24")
    traffic = Traffic(site)
    site.net.must("gw2", "ovs-appctl dpctl/ct-set-maxconns 40")
    site.net.wait(40)
    pairs = [traffic.connect("far", "172.16.0.1") for _ in range(24)]
    traffic.run(1)
    assert copying(site, "gw2")["copies"] == 24

    for _ in range(24):
        assert traffic.connect("vm2", "172.17.0.1")
        traffic.run(0.2)
    traffic.run(1)
    missing = copying(site, "gw1")["missing"]
    assert missing == 24 - len(traffic.established("gw2")) >= 18
    assert "the next gateway gw2 has no room for some copies" in site.net.must("c1", "pyovn problems")
    drain = site.net.sh("gw1", "pyovn drain")
    assert (drain.status, site.holder()) == (1, "gw1")
    assert f"a drain would break {missing} connections" in drain.out

    site.net.must("gw2", "ovs-appctl dpctl/ct-set-maxconns 400")
    traffic.run(4)
    assert site.net.must("c1", "pyovn problems") == ""
    site.net.must("gw1", "pyovn drain")
    assert traffic.survivors(pairs) == pairs
