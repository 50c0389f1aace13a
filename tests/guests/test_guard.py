"""The guard of the kernel module's ports is there whenever they forward, and disturbs nobody else."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import closing, contextmanager
from itertools import count

import pytest

from pyovn.runtime.linux import bpf, tc_filters
from pyovn.runtime.linux.namespaces import within
from tests.guests import frames
from tests.guests.frames import Sent
from tests.guests.host import GuestHost, socket_with_offloads
from tests.guests.rules import ACLS, UDP
from tests.kernels.counters.host import THEIRS, until

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.essential]

ACL = ACLS["allow list"]
ORDINARY = frames.transport(4, UDP)
TRICK = dict(frames.known_tricks())["checksum on a port"]
_SOL_PACKET = 263
_QDISC_BYPASS = 20
_numbers = count()


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    with closing(GuestHost(tmp_path_factory.mktemp("host"), "module")) as made:
        made.start()
        made.enforce(ACL)
        yield made


@contextmanager
def container():
    name = f"pyovn-container-{os.getpid()}-{next(_numbers)}"
    subprocess.run(["ip", "netns", "add", name], check=True)
    try:
        yield name
    finally:
        subprocess.run(["ip", "netns", "del", name], check=True)


def restart(host, kind=None):
    host.stop()
    host.start(kind)
    host.enforce(ACL)


def is_safe(host, sender="container"):
    """Whether the trick fails on a cached flow. An ordinary frame must arrive in any case."""
    for _ in range(2):
        assert host.deliver(sender, ORDINARY, "plain")
    return all(map(ACL.allows, host.deliver(sender, TRICK, "plain")))


def programs_at(device, namespace):
    with within(namespace):
        ifindex = socket.if_nametoindex(device)
        return [*bpf.attached(ifindex), *filter(None, tc_filters.program_ids(ifindex, bpf.INGRESS))]


def has_tcx(host):
    with within(host.namespace):
        return bool(bpf.attached(socket.if_nametoindex("p2")))


def ovs_ctl(host, command):
    host.run(f"{sys.executable} -m pyovn.programs.ovs_ctl {command}")


def assert_nothing_is_left(host):
    assert "ovs-finish" not in host.run("ip link")
    assert "ingress" not in host.run("tc qdisc")
    for device in ("vm", "p1", "genev_sys_6081"):
        assert not programs_at(device, host.namespace)


def test_guard_outlasts_a_crash_and_is_replaced_by_the_next_process(host):
    assert is_safe(host)
    before = programs_at("p1", host.namespace)
    host.stop(signal.SIGKILL)
    assert is_safe(host)
    restart(host)
    assert is_safe(host)
    (after,) = programs_at("p1", host.namespace)
    assert after not in before
    assert not host.appctl("dpif/show-unguarded")


def test_dropped_tricks_are_counted(host):
    before = host.coverage("datapath_drop_rx_invalid_packet")
    assert is_safe(host)
    until(lambda: host.coverage("datapath_drop_rx_invalid_packet") > before)


@pytest.mark.parametrize("skips_qdisc", [False, True], ids=["plain", "skipping the egress hook"])
def test_internal_port_in_a_container_is_guarded(host, skips_qdisc):
    host.vsctl("add-port br0 inner", "set interface inner type=internal")
    with container() as name:
        host.run(f"ip link set inner netns {name} up")
        with within(f"/run/netns/{name}"):
            sock = host.senders["inner"] = socket_with_offloads("inner")
        sock.setsockopt(_SOL_PACKET, _QDISC_BYPASS, skips_qdisc)
        assert is_safe(host, "inner")
        until(lambda: "tx-checksumming: off" in host.run(f"ip netns exec {name} ethtool -k inner"))
        assert is_safe(host, "inner")
        with host.paused():
            assert is_safe(host, "inner")
        host.senders.pop("inner").close()
        host.vsctl("del-port inner")


def test_internal_port_of_the_host_keeps_its_offloads_and_its_flows(host):
    host.run("ip link set br0 up")
    with within(host.namespace):
        host.senders["br0"] = socket_with_offloads("br0")
    host.settle()
    assert host.deliver("br0", ORDINARY, "plain")
    with host.paused():
        assert host.deliver("br0", ORDINARY, "plain")
    assert "tx-checksumming: on" in host.run("ethtool -k br0")


def test_former_port_keeps_nothing(host):
    host.run("ip link add former up type veth peer name far-former")
    host.vsctl("add-port br0 former")
    assert programs_at("former", host.namespace)
    host.vsctl("del-port former")
    assert not programs_at("former", host.namespace)
    assert "ingress" not in host.run("tc qdisc show dev former")

    host.vsctl("add-port br0 former")
    with container() as name:
        host.run(f"ip link set former netns {name}")
        until(lambda: not programs_at("former", f"/run/netns/{name}"))
    host.vsctl("del-port former")


def test_qdisc_and_filters_of_another_tool_stay_with_a_former_port(host):
    host.run("ip link add shared up type veth peer name far-shared")
    host.run("tc qdisc add dev shared clsact")
    host.run("tc filter add dev shared egress matchall action drop")
    host.vsctl("add-port br0 shared")
    assert programs_at("shared", host.namespace)
    host.vsctl("del-port shared")
    assert not programs_at("shared", host.namespace)
    assert "matchall" in host.run("tc filter show dev shared egress")


def test_another_tool_can_replace_the_qdisc_and_police(host):
    commands = [] if has_tcx(host) else ["qdisc del dev p1 ingress"]
    commands += [
        "qdisc add dev p1 ingress",
        "filter add dev p1 parent ffff: u32 match u32 0 0 police rate 8bit burst 1000 mtu 64k drop",
    ]
    host.run("tc -batch -", commands)
    until(lambda: programs_at("p1", host.namespace))
    assert is_safe(host)
    assert sum(len(host.deliver("container", ORDINARY, "plain")) for _ in range(30)) < 20

    host.run("tc qdisc del dev p1 ingress")
    until(lambda: programs_at("p1", host.namespace))
    assert is_safe(host)


def test_filter_with_the_first_priority_is_kept_and_reported_if_it_comes_first(host):
    host.vsctl("del-port p1")
    host.run("tc qdisc add dev p1 ingress")
    host.run("tc filter add dev p1 ingress pref 1 protocol ip u32 match ip dst 10.9.9.9 action drop")
    host.vsctl("add-port br0 p1", "set interface p1 ofport_request=1")
    assert is_safe(host)
    assert "u32" in host.run("tc filter show dev p1 ingress")
    assert host.appctl("dpif/show-unguarded").startswith("p1: another tc filter") != has_tcx(host)

    host.run("tc filter del dev p1 ingress pref 1")
    until(lambda: not host.appctl("dpif/show-unguarded"))
    host.run("tc qdisc del dev p1 ingress")
    until(lambda: programs_at("p1", host.namespace))


def test_deleted_finisher_comes_back(host):
    unusual = frames.bulk(4, UDP, size=2992).segmented(frames.UDP_FRAGMENTS, 1000)
    host.enforce(ACLS["stateful"])
    host.run("ip link delete ovs-finish")
    assert is_safe(host)
    until(lambda: host.deliver("vm", unusual, "plain"))
    host.enforce(ACL)


def test_return_to_open_vswitch_leaves_nothing_and_its_policing_works(host):
    host.appctl("dpif/remove-guard-at-exit")
    assert is_safe(host)
    host.stop()
    assert_nothing_is_left(host)

    host.start(THEIRS)
    host.enforce(ACL)
    assert not is_safe(host)
    host.vsctl("set interface p1 ingress_policing_rate=1000")
    assert "police" in host.run("tc filter show dev p1 ingress")
    host.vsctl("set interface p1 ingress_policing_rate=0")

    restart(host)
    assert is_safe(host)


def test_guard_of_a_crashed_switch_can_be_removed(host):
    host.stop(signal.SIGKILL)
    ovs_ctl(host, "remove-guard")
    assert_nothing_is_left(host)


def test_switch_that_may_not_load_the_guard_forwards_and_says_so(host):
    host.stop()
    host.start(wrapper="setpriv --bounding-set=-sys_admin,-bpf")
    host.enforce(ACL)
    assert host.deliver("vm", Sent(ORDINARY.frame), "plain")
    assert "vm: the kernel cannot run the guard" in host.appctl("dpif/show-unguarded")
    assert "|ERR|the kernel cannot run the guard" in host.log()
