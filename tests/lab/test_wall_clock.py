"""The daemons follow a wall clock that is set while they run, as by NTP after a boot."""

import json

import pytest

from pyovn.lab import load
from pyovn.schemas import nb, sb

TODAY_S = 1_800_000_000
AGE_S = 300


def network_whose_clock_was_off_by(error_s):
    """The central host's daemons have started with a wrong clock, which has just been corrected."""
    net = load("hosts = 1")
    central = net.nodes["node1"]
    central.stop()
    central.shell.clock_offset_s = TODAY_S + error_s
    central.start()
    router = f"lr-add r -- set Logical_Router r options:mac_binding_age_threshold={AGE_S}"
    net.must("node1", f"ovn-nbctl --wait=sb {router} -- lrp-add r p 02:00:00:00:00:01 10.0.0.1/24")
    net.must("node1", f"date -s @{TODAY_S}")
    return net


def learn(net, age_s):
    (datapath,) = net.rows(sb.DatapathBinding)
    columns = f"logical_port=p ip=10.0.0.9 datapath={datapath.uuid} timestamp={1000 * (TODAY_S - age_s)}"
    net.must("node1", f"ovn-sbctl create MAC_Binding {columns}")


@pytest.mark.parametrize("error_s", [3600, -3600])
def test_northd_stamps_and_ages_by_the_corrected_clock(error_s):
    net = network_whose_clock_was_off_by(error_s)
    learn(net, AGE_S - 20)
    net.must("node1", "ovn-nbctl --wait=sb sync")
    assert net.rows(nb.NBGlobal)[0].sb_cfg_timestamp // 1000 == TODAY_S
    net.wait(19)
    assert net.rows(sb.MACBinding)
    net.wait(2)
    assert not net.rows(sb.MACBinding)


def test_idle_northd_notices_that_the_clock_has_jumped_ahead():
    net = network_whose_clock_was_off_by(0)
    learn(net, 0)
    net.must("node1", f"date -s @{TODAY_S + 2 * AGE_S}")
    net.wait(AGE_S / 5)
    assert not net.rows(sb.MACBinding)


def test_observed_packets_have_the_time_of_the_corrected_clock():
    net = load("hosts = 1\n[switch.web]\nsubnet = '10.0.1.0/24'\nvms = ['a', 'b']")
    net.must("node1", f"date -s @{TODAY_S}")
    net.acl("web", "icmp4", "drop")
    net.must("node1", "ovs-appctl observe/read test")
    net.wait(0.1)
    net.sh("a", "ping -c 1 -W 1 10.0.1.3")
    events = json.loads(net.must("node1", "ovs-appctl observe/read test"))["events"]
    assert events
    assert all(TODAY_S <= event["time"] < TODAY_S + 10 for event in events)


def test_date_sets_only_its_own_hosts_clock():
    net = load("hosts = 2")
    net.must("node2", "date -s @5000")
    net.wait(10)
    assert int(net.must("node2", "date +%s")) == 5010
    assert int(net.must("node1", "date +%s")) < 1000
    assert net.sh("node2", "date -s tomorrow").status
