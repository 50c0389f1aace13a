"""A restarted ovs-vswitchd takes over its predecessor's devices and kernel megaflows, and revalidates them against the
new flows.
"""

from __future__ import annotations

import json
import time
from contextlib import closing

import pytest

from pyovn.vswitch.datapath.ebpf.kernel import UPCALL_TAP_NAME
from pyovn.vswitch.host import takeover
from pyovn.vswitch.host.devices import open_packet
from tests.integration import traffic
from tests.integration.two_switches import (
    FRAME,
    appctl,
    exchange,
    ip,
    need_fast_path,
    passes,
    silent_port,
    start_with,
    stop_switch,
)
from tests.integration.veths import send_bulk
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]


@pytest.fixture
def connection(veths):
    """Both sockets of a UDP connection that kernel megaflows keep forwarding while ovs-vswitchd is stopped.

    After the next start, br0 and a second bridge have no OpenFlow flows.
    """
    need_fast_path(veths)
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    unused = (
        "add-br unused -- set-fail-mode unused secure -- add-port unused t "
        "-- set interface t type=vxlan options:remote_ip=127.0.0.2"
    )
    veths.vsctl("a", *unused.split())
    with exchange(veths, "g1", "g2", "10.0.0.2") as ends:
        stop_switch(veths, "a")
        veths.vsctl("a", "--no-wait", "set-fail-mode", "br0", "secure")
        yield ends


def devices(veths, host):
    """The ifindex, up flag and IPv4 addresses of each device in a namespace, by name, except `lo` and the datapath's
    internal devices.
    """
    found = json.loads(veths.run("ip", "-json", "address", host=host))
    return {
        each["ifname"]: (
            each["ifindex"],
            "UP" in each["flags"],
            [at["local"] for at in each["addr_info"] if at["family"] == "inet"],
        )
        for each in found
        if not each["ifname"].startswith(("ovs", "lo"))
    }


def test_internal_and_tap_devices_survive_restarts_until_exit_with_cleanup(veths):
    veths.vsctl("a", "set", "open_vswitch", ".", "other_config:fast-path=false", "--", "del-br", "br0")
    veths.vsctl("a", "add-br", "br0", "--", "add-port", "br0", "tap0", "--", "set", "interface", "tap0", "type=tap")
    veths.machine("a", "m1", "10.0.0.1")
    ip(
        veths,
        "a",
        "addr add 10.0.0.2/24 dev br0",
        "link set br0 up",
        "addr add 10.0.1.2/24 dev tap0",
        "link set tap0 up",
    )
    ip(veths, "m1", "addr add 10.0.1.1/24 dev m1")
    veths.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore", host="a")
    before = devices(veths, "a"), devices(veths, "m1")
    for fast in ("false", "true", "false"):
        stop_switch(veths, "a")
        veths.vsctl("a", "--no-wait", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
        veths.start_switch("a")
        assert (devices(veths, "a"), devices(veths, "m1")) == before
        assert "3 received" in veths.ping("m1", "10.0.0.2")
        send_bulk(veths, "m1", "a", "10.0.1.2")
    # A port that was deleted while ovs-vswitchd was down loses its device at the next start.
    stop_switch(veths, "a")
    veths.vsctl("a", "--no-wait", "del-port", "m1")
    veths.start_switch("a")
    eventually(lambda: "m1" not in devices(veths, "m1"))
    stop_switch(veths, "a", "--cleanup")
    eventually(lambda: not {"br0", "tap0"} & set(devices(veths, "a")))


def test_frames_received_during_a_restart_are_counted_on_their_own_port(veths):
    """The ports are added in a different order from the order in which a restarted ovs-vswitchd opens them."""
    need_fast_path(veths)
    names = ["p3", "p1", "p4", "p2"]
    for name in names:
        silent_port(veths, name)
    with traffic.inside(f"{veths.name}-a"), closing(open_packet("p3-peer", send_only=True)) as peer:

        def send(going):
            while going():
                peer.write(FRAME)
                time.sleep(0.002)

        with traffic.working(send):
            stop_switch(veths, "a")
            veths.start_switch("a")
            eventually(lambda: "rx pkts=0," not in veths.program("ovs_ofctl", "dump-ports", "br0", "p3", host="a"))
    assert veths.program("ovs_ofctl", "dump-ports", "br0", host="a").count("rx pkts=0,") == len(names)


def start_waiting(veths, seconds):
    """Start ovs-vswitchd so that it keeps inherited megaflows for at most `seconds` while it waits for
    OpenFlow flows.
    """
    start_with(veths, f"import {takeover.__name__} as module; module.MAX_WAIT_S = {seconds}")


def test_inherited_megaflows_forward_until_openflow_flows_arrive_and_are_then_revalidated(veths, connection):
    start_waiting(veths, 3600)
    assert traffic.answered(*connection, PATIENCE_S)
    veths.program("ovs_ofctl", "add-flow", "br0", "actions=drop", host="a")
    eventually(lambda: not passes(*connection))


@pytest.mark.parametrize("restarts", [0, 1])
def test_a_new_port_does_not_get_the_inherited_megaflows_of_a_deleted_port(veths, restarts):
    need_fast_path(veths)
    silent_port(veths, "p1", "set-fail-mode", "br0", "secure", "--")
    silent_port(veths, "p2")
    veths.program("ovs_ofctl", "add-flow", "br0", "actions=output:p1,output:p2", host="a")

    def forwarded(source, target):
        """Whether the kernel forwards a frame, which it does before `write` returns."""

        def sent():
            return json.loads(veths.run("ip", "-json", "-s", "link", "show", target, host="a"))[0]["stats64"]["tx"][
                "packets"
            ]

        before = sent()
        with traffic.inside(f"{veths.name}-a"), closing(open_packet(f"{source}-peer", send_only=True)) as peer:
            peer.write(FRAME)
        return sent() > before

    def restart():
        stop_switch(veths, "a")
        start_waiting(veths, 3600)

    eventually(lambda: forwarded("p1", "p2") and forwarded("p2", "p1"))
    restart()
    assert forwarded("p1", "p2") and forwarded("p2", "p1")
    veths.vsctl("a", "del-port", "p2")
    for _ in range(restarts):
        restart()
    silent_port(veths, "p3")
    assert (forwarded("p1", "p3"), forwarded("p3", "p1")) == (False, False)


def test_inherited_megaflows_are_removed_if_no_openflow_flows_arrive_in_time(veths, connection):
    start_waiting(veths, 0.5)
    eventually(lambda: not passes(*connection))


def test_inherited_megaflows_are_removed_if_all_bridges_were_deleted(veths, connection):
    if UPCALL_TAP_NAME not in veths.run("ip", "-brief", "link", host="a"):
        pytest.skip("without a bridge, the module's datapath cannot be told from that of another switch")
    assert traffic.answered(*connection, PATIENCE_S)
    veths.vsctl("a", "--no-wait", "del-br", "br0", "--", "del-br", "unused")
    start_waiting(veths, 3600)
    eventually(lambda: not passes(*connection))


STATEFUL = (
    "arp,actions=normal",
    "ip,actions=ct(table=1,zone=9)",
    "table=1,ct_state=+trk-inv,ip,actions=ct(commit,zone=9),check_pkt_larger(1000)->reg0[0],resubmit(,2)",
    "table=2,in_port=g1,actions=g2",
    "table=2,in_port=g2,actions=g1",
)


@pytest.mark.parametrize("is_allowed", [True, False])
def test_inherited_megaflows_are_revalidated_in_place_against_the_new_flows(veths, tmp_path, is_allowed):
    def install(*flows):
        (tmp_path / "flows").write_text("\n".join(flows))
        veths.program(
            "ovs_ofctl", "-OOpenFlow15", "--bundle", "replace-flows", "br0", str(tmp_path / "flows"), host="a"
        )

    def ip_megaflows():
        return appctl(veths, "a", "dpctl/dump-flows").count("eth_type(0x0800)")

    need_fast_path(veths)
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.vsctl(
        "a", *["set-fail-mode", "br0", "secure", "--", "set", "Open_vSwitch", ".", "other_config:max-idle=3600000"]
    )
    install(*STATEFUL)
    with exchange(veths, "g1", "g2", "10.0.0.2") as ends:
        assert passes(*ends)
        stop_switch(veths, "a")
        start_with(veths, f"import {takeover.__name__} as module; module.MAX_WAIT_S = module.MAX_RENEWAL_S = 3600")
        install(*STATEFUL, *["table=2,priority=40000,actions=drop"] * (not is_allowed))
        # Each direction makes three datapath passes, with a megaflow for each.
        assert (before := ip_megaflows()) >= 6
        assert passes(*ends) == is_allowed
        assert ip_megaflows() == before
