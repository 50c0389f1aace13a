"""Established connections in the kernel: seen in the counters, unharmed by the daemon's end, and back in the daemon when asked."""

from __future__ import annotations

import os
import re
import signal
import socket
import time

import pytest

from tests.integration import traffic
from tests.integration.needs import need
from tests.integration.test_system_ports import Veths, send_bulk, veths  # noqa: F401
from tests.integration.two_switches import FEW, appctl, ending, exchange, need_fast_path, stop_switch, to_daemon
from tests.vswitch.test_daemon import our
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.slow]


def ask(veths: Veths, *words: str) -> str:  # noqa: F811
    """A management command."""
    return appctl(veths, "a", *words)


@pytest.fixture
def pair(veths):  # noqa: F811
    """Two machines, one on a veth and one on an internal port, whose connections the kernel carries."""
    veths.guest("a", "g1", "10.0.0.1")
    veths.machine("a", "m2", "10.0.0.2")
    need_fast_path(veths)
    return veths


def carried(veths: Veths) -> int:  # noqa: F811
    """How many bytes the bridge's one rule has counted."""
    return sum(map(int, re.findall(r"n_bytes=(\d+)", ask(veths, "bridge/dump-flows", "br0"))))


def pid_of(veths: Veths, daemon: str) -> int:  # noqa: F811
    return int((veths.folder / f"a/{daemon}.pid").read_text())


def kill(veths: Veths, daemon: str) -> None:  # noqa: F811
    with ending(veths, "a", daemon) as pid:
        os.kill(pid, signal.SIGKILL)


def test_rules_count_what_the_kernel_carries(pair):
    before = carried(pair)
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert to_daemon(pair, "a") < FEW
    eventually(lambda: carried(pair) - before > 20_000_000)


def test_a_connection_goes_on_while_no_daemon_runs(pair):
    """Every datagram arrives, in order, from before the daemon's end until the next one has the connection."""
    with exchange(pair, "g1", "m2", "10.0.0.2") as (near, far):
        far.settimeout(PATIENCE_S)

        def send(going):
            count = 0
            while going():
                near.send(b"%8d" % count)
                while len(got := far.recv(100)) == 1:
                    pass
                assert int(got) == count
                count += 1
                time.sleep(0.005)
            return count

        with traffic.working(send) as (sender,):
            kill(pair, "ovs-vswitchd")
            before = received(pair, "m2")
            eventually(lambda: received(pair, "m2") > before + 20)
            pair.start_switch("a")
            eventually(lambda: re.search(r"in the kernel, [1-9]", ask(pair, "dpif/show")))
            assert sender.stop() > 20


def received(veths: Veths, machine: str) -> int:  # noqa: F811
    """The number of datagrams that a machine's programs have read."""
    return int(re.search(r"Udp: (\d+)", veths.run("cat", "/proc/net/snmp", host=machine))[1])


def test_the_daemon_takes_everything_back_when_asked(pair):
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:fast-path=false")
    assert "fast path: none, other_config:fast-path=false" in ask(pair, "dpif/show")
    send_bulk(pair, "m2", "g1", "10.0.0.1")
    pair.vsctl("a", "remove", "open_vswitch", ".", "other_config", "fast-path")
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert to_daemon(pair, "a") < FEW


def test_a_final_end_leaves_nothing_behind(pair):
    ask(pair, "exit", "--cleanup")
    eventually(lambda: "ovs" not in pair.run("ip", "-brief", "link", host="a"))
    assert "m2" not in pair.run("ip", "-brief", "link", host="a")


FIREWALL = """
priority=1 actions=normal
tcp actions=ct(table=1)
table=1,tcp,ct_state=+trk+new,nw_src=10.0.0.1 actions=ct(commit),normal
table=1,tcp,ct_state=+trk+est actions=normal
"""


def test_short_connections_cost_the_daemon_one_packet_and_are_closed(pair):
    (pair.folder / "flows").write_text(FIREWALL)
    pair.program("ovs_ofctl", "add-flows", "br0", f"{pair.folder}/flows", host="a")
    with traffic.listening(f"{pair.name}-m2", "10.0.0.2") as listener, traffic.inside(f"{pair.name}-g1"):
        for port in range(20000, 20200):
            with socket.create_connection(listener.getsockname(), PATIENCE_S, ("", port)) as near:
                listener.accept()[0].close()
                assert near.recv(1) == b""
    assert 200 <= to_daemon(pair, "a") < 200 + FEW
    eventually(lambda: re.findall(r"state=(\w+)", ask(pair, "dpctl/dump-conntrack")) == ["FIN_WAIT_2"] * 200)
    eventually(lambda: "in the kernel, 0 of 0" in ask(pair, "dpif/show"))


def add_second_host(pair):
    """Host b with machine g3, and the device `wire` on both hosts."""
    pair.namespace("b")
    pair.start("b")
    pair.vsctl("b", "add-br", "br0")
    pair.guest("b", "g3", "10.0.0.3")
    pair.run("ip", "link", "add", "wire", "type", "veth", "peer", "name", "wire", "netns", f"{pair.name}-b", host="a")


def test_all_tunnels_are_the_kernels(pair):
    add_second_host(pair)
    for number, host in enumerate("ab", 1):
        addresses = f"ip addr add 192.0.2.{number}/24 dev wire && ip addr add fd00::{number}/64 dev wire nodad"
        pair.run("sh", "-c", f"{addresses} && ip link set wire mtu 1600 up", host=host)
        pair.program("ovs_ofctl", "add-tlv-map", "br0", "{class=0x102,type=0x80,len=4}->tun_metadata0", host=host)
        pair.program("ovs_ofctl", "add-flow", "br0", "actions=set_field:7->tun_metadata0,normal", host=host)
    for kind, network in (("vxlan", "fd00::"), ("geneve", "fd00::"), ("vxlan", "192.0.2."), ("geneve", "192.0.2.")):
        for other, host in enumerate("ba", 1):
            options = f"type={kind}", f'options:remote_ip="{network}{other}"', "options:csum=false"
            pair.vsctl(host, "--may-exist", "add-port", "br0", "tun", "--", "set", "interface", "tun", *options)
        before = to_daemon(pair, "a") + to_daemon(pair, "b")
        send_bulk(pair, "g1", "g3", "10.0.0.3")
        assert to_daemon(pair, "a") + to_daemon(pair, "b") - before < FEW, (kind, network)


def test_a_daemon_without_the_fast_path_removes_that_of_the_last(pair):
    with traffic.datagrams(f"{pair.name}-g1", f"{pair.name}-m2", "10.0.0.2") as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)
        kill(pair, "ovs-vswitchd")
        pair.vsctl("a", "--no-wait", "set", "open_vswitch", ".", "other_config:fast-path=false", "--", "set-fail-mode", "br0", "secure")
        pair.start_switch("a")
        near.send(b"forbidden")
        with pytest.raises(TimeoutError):
            while far.recv(100) != b"forbidden":
                pass
    assert "ovs-uplink" not in pair.run("ip", "-brief", "link", host="a")


def test_ports_and_fast_path_go_over_with_the_lock(pair):
    """The database restarts, and a second daemon gets the lock before the first one has noticed."""
    folder, first = pair.folder / "a", pid_of(pair, "ovs-vswitchd")
    os.kill(first, signal.SIGSTOP)
    try:
        kill(pair, "ovsdb-server")
        pair.daemon("a", "ovsdb_server", "ovsdb-server", f"--remote=punix:{folder}/db.sock", f"{folder}/conf.db")
        pair.daemon("a", "ovs_vswitchd", "second", f"unix:{folder}/db.sock")
    finally:
        os.kill(first, signal.SIGCONT)
    eventually(lambda: "in the kernel" in pair.program("ovs_appctl", "-t", f"{folder}/second.ctl", "dpif/show", host="a"))
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert to_daemon(pair, "a") < FEW
    assert "NORMAL" in pair.program("ovs_ofctl", "dump-flows", "br0", host="a")


def test_a_daemon_that_may_not_load_programs_says_so_and_forwards(pair):
    need("setpriv")
    folder = pair.folder / "a"
    stop_switch(pair, "a", "--cleanup")
    options = "--detach", f"--unixctl={folder}/ovs-vswitchd.ctl", f"--log-file={folder}/alone.log"
    pair.run("setpriv", "--bounding-set=-bpf,-sys_admin", "--inh-caps=-all", *our("ovs_vswitchd"), *options, host="a")
    pair.guest("a", "g3", "10.0.0.3")
    assert "3 received" in pair.ping("g1", "10.0.0.3")
    assert "fast path: none, the kernel takes no programs" in ask(pair, "dpif/show")
    assert (folder / "alone.log").read_text().count("the kernel takes no programs") == 1
    assert "ovs-uplink" not in pair.run("ip", "-brief", "link", host="a")
