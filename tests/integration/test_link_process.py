"""BFD and LACP on real devices survive a stall of ovs-vswitchd, but do not hide a switch that is stopped, dead or
stalled for good.
"""

from __future__ import annotations

import ctypes
import fcntl
import mmap
import os
import re
import signal
import time
from contextlib import contextmanager

import pytest

from tests.integration.two_switches import appctl, cable, ending, ip, need_fast_path, start_with, stop_switch
from tests.integration.veths import veths as veths
from tests.runtime.processes import is_gone
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

PROVIDERS = {"ebpf": "eBPF", "python": "Python", "module": "Linux's openvswitch module"}
STALL_S = 10
BFD = ("bfd:enable=true", "bfd:min_rx=200", "bfd:min_tx=200", "bfd:mult=25")
SESSIONS = ("geneve", "vxlan", "wire")
STALLS = """
import ctypes, fcntl, mmap, signal
libc = ctypes.PyDLL(None)  # which keeps the GIL during a call

def stall(number, frame):
    with open({lock!r}, "r+b") as file:
        open({lock!r} + ".reached", "w").close()
        if number == signal.SIGUSR1:
            libc.pthread_spin_lock(ctypes.byref(ctypes.c_int.from_buffer(mmap.mmap(file.fileno(), 4))))
        else:
            libc.flock(file.fileno(), fcntl.LOCK_EX)

def stall_after_next_report(number, frame):
    from pyovn.vswitch.host.link_worker import LinkWorker
    apply = LinkWorker._apply

    def apply_and_stall(*arguments):
        LinkWorker._apply = apply
        apply(*arguments)
        stall(number, frame)

    LinkWorker._apply = apply_and_stall

signal.signal(signal.SIGUSR1, stall)
signal.signal(signal.SIGUSR2, stall)
signal.signal(signal.SIGRTMIN, stall_after_next_report)
"""
STALL_SIGNALS = {"spins": signal.SIGUSR1, "blocks": signal.SIGUSR2, "blocks after a report": signal.SIGRTMIN}


@pytest.fixture(params=PROVIDERS)
def pair(veths, request):
    """Hosts a and b, with BFD on two tunnels and a device, and a bond with LACP. Host a's switch can be stalled."""
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={request.param}")
    if not (provider := appctl(veths, "a", "dpif/show-provider")).startswith(PROVIDERS[request.param]):
        pytest.skip(provider)
    stop_switch(veths, "a")
    start_with(veths, STALLS.format(lock=str(veths.folder / "lock")))
    veths.namespace("b")
    veths.start("b")
    for name in ("underlay", "wire", "member1", "member2"):
        cable(veths, "a", "b", name)
    for number, host in enumerate("ab", 1):
        ip(veths, host, f"addr add 192.0.2.{number}/24 dev underlay")
        commands = ["--may-exist", "add-br", "br0", "--", "set-fail-mode", "br0", "secure"]
        commands += [
            "--",
            "add-bond",
            "br0",
            "bond",
            "member1",
            "member2",
            "lacp=active",
            "other_config:lacp-time=fast",
        ]
        for name in SESSIONS:
            tunnel = () if name == "wire" else (f"type={name}", f"options:remote_ip=192.0.2.{3 - number}")
            commands += ["--", "add-port", "br0", name, "--", "set", "interface", name, *tunnel, *BFD]
        veths.vsctl(host, *commands)
    wait_until_up(veths)
    eventually(lambda: link_processes(veths))
    return veths


def log_of(veths, host):
    return (veths.folder / host / "ovs-vswitchd.log").read_text()


def link_processes(veths):
    """The pids of the link processes to which host a's switch has handed its sessions, oldest first."""
    return [int(pid) for pid in re.findall(r"BFD and LACP run in process (\d+)", log_of(veths, "a"))]


def switch_pid(veths):
    return int((veths.folder / "a/ovs-vswitchd.pid").read_text())


def working(veths, host):
    """The numbers of a host's BFD sessions that are up at both ends, and of its LACP members that may carry traffic."""
    return appctl(veths, host, "bfd/show").count("Remote Session State: up"), appctl(veths, host, "lacp/show").count(
        "may_enable: true"
    )


def wait_until_up(veths):
    eventually(lambda: working(veths, "a") == working(veths, "b") == (len(SESSIONS), 2))
    eventually(
        lambda: all(
            len(re.findall(r"[ {]state=up", veths.vsctl(host, "list", "interface"))) == len(SESSIONS) for host in "ab"
        )
    )


def logged_changes(veths):
    return [re.findall(r"\|(?:bfd|lacp|bond)\|INFO\|(?!BFD and LACP run).*", log_of(veths, host)) for host in "ab"]


def history(veths):
    """Everything in which a change of state would show, on both hosts."""
    counted = [re.findall(r"Link \w+: \d+", appctl(veths, host, "lacp/show-stats")) for host in "ab"]
    flaps = [sorted(re.findall(r"flap_count=\S+", veths.vsctl(host, "list", "interface"))) for host in "ab"]
    return logged_changes(veths), counted, flaps


@contextmanager
def stalled(veths, how="blocks"):
    """During the block, host a's main thread holds the GIL, and either spins in C or blocks in a system call."""
    libc = ctypes.CDLL(None)
    reached = veths.folder / "lock.reached"
    reached.unlink(missing_ok=True)
    with open(veths.folder / "lock", "w+b") as file:
        file.truncate(4)
        lock = ctypes.byref(ctypes.c_int.from_buffer(mmap.mmap(file.fileno(), 4)))
        libc.pthread_spin_init(lock, 1)
        libc.pthread_spin_lock(lock)
        fcntl.flock(file, fcntl.LOCK_EX)
        os.kill(switch_pid(veths), STALL_SIGNALS[how])
        try:
            eventually(reached.exists)
            yield
        finally:
            libc.pthread_spin_unlock(lock)
            fcntl.flock(file, fcntl.LOCK_UN)


def assert_stall_changes_nothing(veths, how):
    before = history(veths)
    with stalled(veths, how):
        time.sleep(STALL_S)
    wait_until_up(veths)
    assert history(veths) == before


def test_sessions_survive_a_spinning_main_thread(pair):
    assert_stall_changes_nothing(pair, "spins")


def test_sessions_survive_a_blocked_main_thread_without_their_megaflows(pair):
    """The frames then wait for the main loop as misses."""
    before = history(pair)
    appctl(pair, "a", "dpctl/del-flows")
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:flow-limit=0")
    with stalled(pair):
        time.sleep(STALL_S)
        assert logged_changes(pair) == before[0]
    wait_until_up(pair)
    assert history(pair) == before


@pytest.mark.essential
def test_many_sessions_survive_a_stall_without_their_megaflows(veths):
    """The main loop then needs many iterations for the frames that have waited."""
    need_fast_path(veths)
    stop_switch(veths, "a")
    start_with(veths, STALLS.format(lock=str(veths.folder / "lock")))
    veths.namespace("b")
    veths.start("b")
    wires = [f"wire{number}" for number in range(20)]
    members = [f"member{number}" for number in range(20)]
    ip(veths, "a", *(f"link add {name} up type veth peer name {name} netns {veths.name}-b" for name in wires + members))
    ip(veths, "b", *(f"link set {name} up" for name in wires + members))
    commands = ["--may-exist", "add-br", "br0", "--", "set-fail-mode", "br0", "secure"]
    commands += ["--", "add-bond", "br0", "bond", *members, "lacp=active", "other_config:lacp-time=fast"]
    for name in wires:
        commands += ["--", "add-port", "br0", name, "--", "set", "interface", name, *BFD]
    for host in "ab":
        veths.vsctl(host, *commands)

    def is_all_up():
        return working(veths, "a") == working(veths, "b") == (len(wires), len(members))

    def failures():
        expired = re.findall(r"Link Expired: (\d+)", appctl(veths, "a", "lacp/show-stats"))
        return log_of(veths, "a").count("BFD state change: (bfd.SessionState: up"), sum(map(int, expired))

    eventually(lambda: link_processes(veths))
    veths.vsctl("a", "set", "open_vswitch", ".", "other_config:flow-limit=0")
    appctl(veths, "a", "dpctl/del-flows")
    eventually(is_all_up)
    before = failures()
    with stalled(veths):
        time.sleep(STALL_S + 2)
    # The switch has caught up when it notices that this session has failed.
    veths.vsctl("b", "set", "interface", wires[0], "bfd:enable=false")
    eventually(lambda: "Control Detection Time Expired" in appctl(veths, "a", "bfd/show", wires[0]))
    assert failures() == (before[0] + 1, before[1])


def test_working_tunnel_needs_no_arp_probes(pair):
    """If the tunnel's address were on a bridge, the probes would wait for a stalled switch.

    Here the peer just ignores them.
    """
    before = history(pair)
    ip(pair, "b", "neighbor change 192.0.2.1 dev underlay nud permanent")
    pair.run("sysctl", "-w", "net.ipv4.conf.underlay.arp_ignore=8", host="b")
    ip(pair, "a", "ntable change name arp_cache dev underlay delay_probe 1000 retrans 100")
    ip(pair, "a", "neighbor change 192.0.2.2 dev underlay nud stale")
    time.sleep(STALL_S)
    assert history(pair) == before


def test_stalled_switch_answers_its_peers(pair):
    """A session comes up again only if the link process receives the peer's frames itself."""
    assert_stall_changes_nothing(pair, "blocks")
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:stall-limit=600")
    time.sleep(2)
    with stalled(pair):
        stop_switch(pair, "b", "--cleanup")
        pair.start_switch("b")
        eventually(lambda: working(pair, "b") == (len(SESSIONS), 2))
    wait_until_up(pair)
    assert log_of(pair, "a").count("wire: BFD state change: (bfd.SessionState: up") == 1


def test_sessions_end_while_the_switch_is_stalled_for_too_long_stopped_or_dead(pair):
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:stall-limit=2")
    time.sleep(1)
    for how in ("blocks", "blocks after a report"):
        earlier_log = log_of(pair, "a")
        with stalled(pair, how):
            eventually(lambda: working(pair, "b") == (0, 0))
        wait_until_up(pair)
        assert "BFD and LACP were suspended" in log_of(pair, "a").removeprefix(earlier_log), how

    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:stall-limit=3600")
    time.sleep(1)
    os.kill(switch_pid(pair), signal.SIGSTOP)
    try:
        eventually(lambda: working(pair, "b") == (0, 0))
    finally:
        os.kill(switch_pid(pair), signal.SIGCONT)
    wait_until_up(pair)

    with ending(pair, "a", "ovs-vswitchd") as pid:
        os.kill(pid, signal.SIGKILL)
    eventually(lambda: is_gone(link_processes(pair)[-1]) and working(pair, "b") == (0, 0))
    pair.start_switch("a")
    wait_until_up(pair)


def test_sessions_survive_the_death_of_the_link_process_and_end_with_their_peer(pair):
    before = history(pair)
    for number, report in ((signal.SIGKILL, "has ended"), (signal.SIGSTOP, "does not respond")):
        pid = link_processes(pair)[-1]
        os.kill(pid, number)
        eventually(lambda pid=pid: link_processes(pair)[-1] != pid and is_gone(pid))
        assert f"(pid {pid}) {report}" in log_of(pair, "a")
        if number == signal.SIGKILL:
            time.sleep(6)
            assert history(pair) == before
    wait_until_up(pair)
    stop_switch(pair, "b")
    eventually(lambda: working(pair, "a") == (0, 0))
    assert "Control Detection Time Expired" in pair.vsctl("a", "get", "interface", "vxlan", "bfd_status:diagnostic")


def test_link_process_follows_the_configuration(pair):
    def packets(direction):
        return sum(
            map(
                int,
                re.findall(
                    rf"{direction} pkts=(\d+)", pair.program("ovs_ofctl", "dump-ports", "br0", "vxlan", host="a")
                ),
            )
        )

    received = packets("rx")
    sent = packets("tx")
    eventually(lambda: packets("rx") > received + 5 and packets("tx") > sent + 5)
    appctl(pair, "a", "bfd/set-forwarding", "wire", "false")
    assert "Forwarding: false" in appctl(pair, "a", "bfd/show", "wire")
    appctl(pair, "a", "bfd/set-forwarding", "normal")

    ip(pair, "b", "addr add 192.0.2.3/24 dev underlay")
    pair.vsctl("b", "set", "interface", "vxlan", "options:local_ip=192.0.2.3", "options:key=7")
    eventually(lambda: working(pair, "a")[0] == working(pair, "b")[0] == len(SESSIONS) - 1)
    pair.vsctl("a", "set", "interface", "vxlan", "options:remote_ip=192.0.2.3", "options:key=7")
    wait_until_up(pair)
    assert "could not listen" not in log_of(pair, "a")

    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:stall-limit=0")
    eventually(lambda: is_gone(link_processes(pair)[-1]))
    pair.vsctl("a", "remove", "open_vswitch", ".", "other_config", "stall-limit")
    eventually(lambda: not is_gone(link_processes(pair)[-1]))
    wait_until_up(pair)
    pair.vsctl("a", "del-br", "br0", "--", "add-br", "br1")
    eventually(lambda: is_gone(link_processes(pair)[-1]))
