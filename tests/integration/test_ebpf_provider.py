"""The eBPF datapath on its host: counters, daemon restarts, upgrades, switching to the Python datapath and back, and
other tools.
"""

from __future__ import annotations

import os
import re
import signal
import socket
import struct
import time
from contextlib import ExitStack, closing, contextmanager

import pytest

from pyovn.ebpf.language import offsetof, sizeof
from pyovn.runtime.linux import bpf
from pyovn.runtime.linux.internal import near_end
from pyovn.vswitch.datapath.ebpf import kernel
from pyovn.vswitch.datapath.ebpf.kernel import RELEASE
from pyovn.vswitch.datapath.ebpf.program.connections import Connection, Zone
from pyovn.vswitch.datapath.ebpf.program.settings import Settings
from pyovn.vswitch.datapath.ebpf.provider import DEFAULT_SLOTS
from pyovn.vswitch.host.devices import open_tap
from tests.api.stored_samples import LAYOUT_6, RESTART, slots_of_layout_6
from tests.integration import traffic
from tests.integration.ebpf_hosts import (
    add_second_host,
    pair,
)
from tests.integration.needs import need
from tests.integration.two_switches import (
    FEW,
    appctl,
    ending,
    exchange,
    ip,
    start_with,
    stop_switch,
    to_daemon,
    tunnel,
)
from tests.integration.veths import Veths, send_bulk, veths  # noqa: F401
from tests.vswitch.namespace_hosts import our
from tests.waiting import PATIENCE_S, eventually

__all__ = ["pair"]

pytestmark = [pytest.mark.integration, pytest.mark.long]


def ask(veths: Veths, *words: str) -> str:  # noqa: F811
    """Run an ovs-appctl command on host a."""
    return appctl(veths, "a", *words)


def carried(veths: Veths) -> int:  # noqa: F811
    """The byte count of the bridge's OpenFlow flows."""
    return sum(map(int, re.findall(r"n_bytes=(\d+)", ask(veths, "bridge/dump-flows", "br0"))))


def pid_of(veths: Veths, daemon: str) -> int:  # noqa: F811
    return int((veths.folder / f"a/{daemon}.pid").read_text())


def kill(veths: Veths, daemon: str) -> None:  # noqa: F811
    with ending(veths, "a", daemon) as pid:
        os.kill(pid, signal.SIGKILL)


def test_flow_counters_include_packets_forwarded_in_the_kernel(pair):
    before = carried(pair)
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert to_daemon(pair, "a") < FEW
    eventually(lambda: carried(pair) - before > 20_000_000)


def test_udp_flow_loses_no_datagram_while_ovs_vswitchd_is_restarted(pair):
    """Every datagram arrives in order, from before the daemon is killed until the new one has taken over."""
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
            eventually(lambda: "ipv4" in ask(pair, "dpctl/dump-flows"))
            assert sender.stop() > 20


def received(veths: Veths, machine: str) -> int:  # noqa: F811
    """The number of datagrams that a machine's programs have read."""
    return int(re.search(r"Udp: (\d+)", veths.run("cat", "/proc/net/snmp", host=machine))[1])


NAT = """
priority=1 actions=normal
udp,nw_dst=10.0.0.2 actions=ct(commit,zone=3,nat(src=10.0.0.1:10000-59999,random),exec(set_field:9->ct_mark),table=1)
udp,nw_dst=10.0.0.1 actions=ct(zone=3,nat,table=1)
table=1,udp,ct_mark=9 actions=normal
"""


def add_flows(veths, text):  # noqa: F811
    (veths.folder / "flows").write_text(text)
    veths.program("ovs_ofctl", "add-flows", "br0", f"{veths.folder}/flows", host="a")


@contextmanager
def exchange_by_nat(pair):
    """Yield both sockets of a SNATed UDP connection that has a two-minute timeout.

    If its conntrack entry were lost, the next packet would get another source port.
    """
    with ExitStack() as stack:
        ends = []
        for machine in ("g1", "m2"):
            with traffic.inside(f"{pair.name}-{machine}"):
                ends.append(stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)))
        ends[1].bind(("", 53))
        ends[0].connect(("10.0.0.2", 53))
        eventually(
            lambda: traffic.answered(*ends) and re.search(r"timeout=1\d\d", ask(pair, "dpctl/dump-conntrack", "-s"))
        )
        yield ends


def test_connections_and_zone_limits_survive_each_reconfiguration_of_the_datapath(pair):
    add_flows(pair, NAT)
    ask(pair, "dpctl/ct-set-limits", "zone=3,limit=77")
    setting = "set", "open_vswitch", "."
    changes = [
        (lambda: pair.vsctl("a", *setting, "other_config:fast-path=false"), "Python (other_config:fast-path=false"),
        (
            lambda: pair.vsctl(
                "a", *setting, "other_config:fast-path=true", "other_config:datapath-provider=shortcuts"
            ),
            "eBPF (",
        ),
        (lambda: ask(pair, "dpctl/ct-enable-tcp-seq-chk"), "eBPF ("),
        (lambda: pair.vsctl("a", *setting, "other_config:flow-limit=210000"), "eBPF ("),
        (lambda: ask(pair, "dpctl/ct-set-maxconns", str(DEFAULT_SLOTS + 1000)), "eBPF ("),
    ]
    with exchange_by_nat(pair) as (near, far):
        before = ask(pair, "dpctl/dump-conntrack")
        for change, shown in changes:
            change()
            eventually(lambda shown=shown: shown in ask(pair, "dpif/show-provider"))
            assert traffic.answered(near, far, PATIENCE_S)
            assert ask(pair, "dpctl/dump-conntrack") == before != ""
            assert "zone=3,limit=77,count=1" in ask(pair, "dpctl/ct-get-limits")
    assert int(ask(pair, "dpctl/ct-get-maxconns")) == DEFAULT_SLOTS + 1000


def test_structures_of_the_maps_that_upgrades_reuse_keep_the_offsets_of_layout_7():
    """A change to these structures needs a conversion in `leftovers`, because upgrades reuse the maps."""
    offsets = [(name, offsetof(Connection, name)) for name, _ in Connection._fields_]
    expected = {
        "state": 0,
        "tuples": 8,
        "label": 88,
        "mark": 104,
        "began_s": 108,
        "lock": 112,
        "exists": 120,
        "is_replied": 121,
    }
    expected |= {"nat": 122, "is_assured": 123, "is_listed": 124, "is_spared": 125, "client": 126, "tcp": 128}
    assert (dict(offsets), sizeof(Connection)) == (expected, 192)
    assert (offsetof(Zone, "limit"), sizeof(Zone), offsetof(Settings, "default_zone_limit")) == (8, 16, 96)


def test_daemon_with_a_newer_map_layout_takes_over_the_connections_and_zone_limits(pair):
    stop_switch(pair, "a")
    start_with(pair, f"import {kernel.__name__} as module; module.LAYOUT = 5")
    add_flows(pair, NAT)
    ask(pair, "dpctl/ct-set-limits", "default=99", "zone=3,limit=77")
    with exchange_by_nat(pair) as (near, far):
        before = ask(pair, "dpctl/dump-conntrack")
        stop_switch(pair, "a")
        pair.start_switch("a")
        add_flows(pair, NAT)
        assert traffic.answered(near, far, PATIENCE_S)
        assert ask(pair, "dpctl/dump-conntrack") == before != ""
    assert ask(pair, "dpctl/ct-get-limits") == "default limit=99\nzone=3,limit=77,count=1\n"
    with traffic.inside(f"{pair.name}-a"):
        for device in ("g1", kernel.UPCALL_TAP_NAME):
            (number,) = bpf.attached(socket.if_nametoindex(device))
            with open(bpf.open_program(number)) as program:
                assert bpf.name_of(program.fileno()) == f"ov_{kernel.LAYOUT}receive"


def test_upgrade_from_the_first_release_keeps_devices_and_connections(pair):
    """The first release is imitated by an eBPF program that has its name and its conntrack map, and drops
    all frames.
    """
    stored = RESTART["connections"][0]
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:fast-path=false")
    stop_switch(pair, "a")
    pair.vsctl("a", "--no-wait", "remove", "open_vswitch", ".", "other_config", "fast-path")
    with traffic.inside(f"{pair.name}-a"), closing(open_tap(kernel.UPCALL_TAP_NAME)) as upcall_tap:
        upcall_tap.persist(True)
        records = bpf.create_map(bpf.HASH, *RESTART["maps"]["ovs_connections"], 10, "ovs_connections")
        records.put(bytes(8), bytes.fromhex(stored["record"]))
        code = struct.pack("<BBhi8xBBhiB7x", 0x18, 0x11, 0, records.descriptor, 0xB7, 0, 0, 2, 0x95)
        with open(records.descriptor), open(bpf.load_program(code, "ovs_ports")) as program:
            for device in ("g1", "lo", kernel.UPCALL_TAP_NAME):
                bpf.attach(program.fileno(), socket.if_nametoindex(device))
        upcall_tap.close()
        pair.start_switch("a")
        eventually(lambda: not bpf.attached(socket.if_nametoindex("lo")))
        assert len(bpf.attached(socket.if_nametoindex("g1"))) == 1
    assert re.search(
        r"sport=40000,dport=80\),reply=.*sport=8080.*zone=7,mark=2,.*ESTABLISHED", ask(pair, "dpctl/dump-conntrack")
    )
    assert "3 received" in pair.ping("g1", "10.0.0.2")


@pytest.mark.parametrize("provider", ["ebpf", "python"])
def test_upgrade_from_ebpf_map_layout_6_keeps_the_connections(pair, provider):
    """The earlier release is imitated by an eBPF program with a copy of its conntrack table."""
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:fast-path=false")
    stop_switch(pair, "a")
    pair.vsctl(
        "a",
        "--no-wait",
        "set",
        "open_vswitch",
        ".",
        "other_config:fast-path=true",
        f"other_config:datapath-provider={provider}",
    )
    with traffic.inside(f"{pair.name}-a"), closing(open_tap(kernel.UPCALL_TAP_NAME)) as upcall_tap:
        upcall_tap.persist(True)
        table = bpf.create_map(bpf.ARRAY, 4, 128, 64, "ov_6ct_slots")
        for number, slot in enumerate(slots_of_layout_6(time.monotonic())):
            table.put(struct.pack("=I", number), slot)
        code = struct.pack("<BBhi8xBBhiB7x", 0x18, 0x11, 0, table.descriptor, 0xB7, 0, 0, 2, 0x95)
        with open(table.descriptor), open(bpf.load_program(code, "ov_6receive")) as program:
            bpf.attach(program.fileno(), socket.if_nametoindex(kernel.UPCALL_TAP_NAME))
    pair.start_switch("a")
    expected = sorted(LAYOUT_6["dump"])
    eventually(lambda: sorted(ask(pair, "dpctl/dump-conntrack", "-m").splitlines()) == expected)


def test_damaged_internal_devices_are_repaired(pair):
    add_second_host(pair)
    for number, host in enumerate("ab", 1):
        ip(pair, host, f"addr add 192.0.2.{number}/24 dev wire", "link set wire up")
        tunnel(pair, host, f"192.0.2.{3 - number}")
    damages = [f"set {kernel.UPCALL_TAP_NAME} down", f"del {kernel.UPCALL_TAP_NAME}", f"set {near_end('m2')} down"]
    if "vxlan_sys_4789" in pair.run("ip", "link", host="a"):
        damages += ["set vxlan_sys_4789 down", "del vxlan_sys_4789"]
    for damage in damages:
        ip(pair, "a", f"link {damage}")
        ask(pair, "revalidator/purge")
        pair.run("ping", "-c", "1", "-i", "0.1", "-w", str(PATIENCE_S), "10.0.0.3", host="m2")


def test_tc_filters_and_other_ebpf_programs_see_a_ports_frames_before_the_datapath(pair):
    """The test attaches a tc mirror and an eBPF program that accepts everything.

    The host's IP stack must still receive nothing.
    """
    ip(pair, "a", "link add copy up type veth peer name copied", "link set copied up")
    need("tc", "nft")
    mirror = "tc filter add dev g1 parent ffff: protocol ip u32 match u32 0 0 action mirred egress mirror dev copy"
    if RELEASE < [6, 9] or pair.run("sh", "-c", f"tc qdisc add dev g1 ingress && {mirror} || echo no", host="a"):
        pytest.skip("the kernel has no such filters, or no lasting tables")
    with (
        traffic.inside(f"{pair.name}-a"),
        open(bpf.load_program(struct.pack("<B7xB7x", 0xB7, 0x95), "accept")) as program,
    ):
        bpf.attach(program.fileno(), socket.if_nametoindex(near_end("m2")))
    eventually(lambda: pair.run("nft", "list", "ruleset", host="a").count("fwd to") == 2)
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert (
        int(re.search(r"Sent (\d+) bytes", pair.run("tc", "-s", "filter", "show", "dev", "g1", "ingress", host="a"))[1])
        > 20_000_000
    )
    assert to_daemon(pair, "a") < FEW
    assert re.search(r"Ip: \d+ \d+ 0 ", pair.run("cat", "/proc/net/snmp", host="a"))
    pair.run("tc", "qdisc", "del", "dev", "g1", "ingress", host="a")
    eventually(lambda: pair.run("nft", "list", "ruleset", host="a").count("fwd to") == 1)
    assert "3 received" in pair.ping("g1", "10.0.0.2")


def test_port_device_moved_to_another_namespace_receives_its_own_traffic_there(pair):
    pair.namespace("c")
    ip(pair, "a", f"link set g1 netns {pair.name}-c")
    ip(pair, "c", "addr add 10.0.0.9/24 dev g1", "link set g1 up")
    assert "3 received" in pair.ping("g1", "10.0.0.9")


@pytest.mark.parametrize("fast", ["true", "false"])
def test_a_tunnel_works_once_its_udp_port_is_free(pair, fast):
    pair.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
    with traffic.inside(f"{pair.name}-a"), socket.socket(type=socket.SOCK_DGRAM) as holder:
        holder.bind(("", 4789))
        pair.vsctl(
            "a",
            "--no-wait",
            "add-port",
            "br0",
            "tun",
            "--",
            "set",
            "interface",
            "tun",
            "type=vxlan",
            "options:remote_ip=127.0.0.2",
        )
        eventually(
            lambda: (
                "Address already in use" in pair.vsctl("a", "show") + (pair.folder / "a/ovs-vswitchd.log").read_text()
            )
        )
    ip(pair, "a", "link add any type veth")
    eventually(lambda: ":4789" in pair.run("ss", "-4lun", host="a") and "error" not in pair.vsctl("a", "show"))


@pytest.mark.parametrize("commands", [["exit --cleanup"], ["dpif/remove-guard-at-exit", "exit"]])
def test_last_exit_removes_the_devices_of_the_datapath(pair, commands):
    for command in commands:
        ask(pair, *command.split())
    eventually(lambda: "ovs" not in pair.run("ip", "-brief", "link", host="a"))
    assert "m2" not in pair.run("ip", "-brief", "link", host="a")


def test_nothing_forwards_after_a_crash_if_open_vswitch_will_follow(pair):
    with traffic.datagrams(f"{pair.name}-g1", f"{pair.name}-m2", "10.0.0.2") as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)
        ask(pair, "dpif/remove-guard-at-exit")
        kill(pair, "ovs-vswitchd")
        eventually(lambda: kernel.UPCALL_TAP_NAME not in pair.run("ip", "-brief", "link", host="a"))
        eventually(lambda: not traffic.answered(near, far, 1))


def test_limits_that_leave_the_database_while_the_switch_is_stopped_are_gone_after_its_start(pair):
    datapath = "--id=@d create datapath datapath_version=0 -- set open_vswitch . datapaths:system=@d"
    pair.vsctl("a", "--", *datapath.split())
    for zone in ("default", "4", "5"):
        pair.vsctl("a", "set-zone-limit", "system", zone, "50")
    ask(pair, "dpctl/ct-set-limits", "zone=3,limit=77")
    kill(pair, "ovs-vswitchd")
    for zone in ("default", "4"):
        pair.vsctl("a", "--no-wait", "del-zone-limit", "system", zone)
    pair.start_switch("a")
    left = "default limit=0\nzone=3,limit=77,count=0\nzone=5,limit=50,count=0\n"
    eventually(lambda: ask(pair, "dpctl/ct-get-limits") == left)


def test_all_tunnel_types_run_in_the_kernel(pair):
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
        assert "3 received" in pair.ping("g1", "10.0.0.3")
        before = to_daemon(pair, "a") + to_daemon(pair, "b")
        send_bulk(pair, "g1", "g3", "10.0.0.3")
        assert to_daemon(pair, "a") + to_daemon(pair, "b") - before < FEW, (kind, network)


def test_daemon_without_ebpf_removes_the_previous_programs(pair):
    with traffic.datagrams(f"{pair.name}-g1", f"{pair.name}-m2", "10.0.0.2") as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)
        kill(pair, "ovs-vswitchd")
        pair.vsctl(
            "a",
            "--no-wait",
            "set",
            "open_vswitch",
            ".",
            "other_config:fast-path=false",
            "--",
            "set-fail-mode",
            "br0",
            "secure",
        )
        pair.start_switch("a")
        near.send(b"forbidden")
        with pytest.raises(TimeoutError):
            while far.recv(100) != b"forbidden":
                pass
    assert "ovs-uplink" not in pair.run("ip", "-brief", "link", host="a")


def test_second_daemon_that_gets_the_database_lock_takes_over_ports_and_ebpf_programs(pair):
    """The database restarts, and a second daemon gets the lock before the first one has noticed."""
    folder = pair.folder / "a"
    first = pid_of(pair, "ovs-vswitchd")
    os.kill(first, signal.SIGSTOP)
    try:
        kill(pair, "ovsdb-server")
        pair.daemon("a", "ovsdb_server", "ovsdb-server", f"--remote=punix:{folder}/db.sock", f"{folder}/conf.db")
        pair.daemon("a", "ovs_vswitchd", "second", f"unix:{folder}/db.sock")
    finally:
        os.kill(first, signal.SIGCONT)
    eventually(
        lambda: "eBPF (" in pair.program("ovs_appctl", "-t", f"{folder}/second.ctl", "dpif/show-provider", host="a")
    )
    send_bulk(pair, "g1", "m2", "10.0.0.2")
    assert to_daemon(pair, "a") < FEW
    assert "NORMAL" in pair.program("ovs_ofctl", "dump-flows", "br0", host="a")


def test_daemon_without_bpf_permission_logs_it_and_still_forwards(pair):
    need("setpriv")
    folder = pair.folder / "a"
    stop_switch(pair, "a", "--cleanup")
    options = "--detach", f"--unixctl={folder}/ovs-vswitchd.ctl", f"--log-file={folder}/alone.log"
    pair.run("setpriv", "--bounding-set=-bpf,-sys_admin", "--inh-caps=-all", *our("ovs_vswitchd"), *options, host="a")
    pair.guest("a", "g3", "10.0.0.3")
    assert "3 received" in pair.ping("g1", "10.0.0.3")
    assert "the kernel does not accept the eBPF programs" in ask(pair, "dpif/show-provider")
    assert (folder / "alone.log").read_text().count("the kernel does not accept the eBPF programs") == 1
    assert "ovs-uplink" not in pair.run("ip", "-brief", "link", host="a")


def test_arm64_gets_ebpf_only_on_request(pair):
    stop_switch(pair, "a", "--cleanup")
    start_with(
        pair,
        "import types, pyovn.vswitch.host.choice as choice; "
        "choice.platform = types.SimpleNamespace(machine=lambda: 'aarch64')",
    )
    eventually(lambda: re.match(r"Python \(.*untested on Arm64", ask(pair, "dpif/show-provider")))
    pair.vsctl("a", "set", "open_vswitch", ".", "other_config:datapath-provider=ebpf")
    eventually(lambda: ask(pair, "dpif/show-provider").startswith("eBPF"))


def test_a_real_time_kernel_gets_the_python_datapath(pair):
    stop_switch(pair, "a", "--cleanup")
    start_with(
        pair, "import platform; platform.version, platform.release = lambda: '#1 SMP PREEMPT_RT', lambda: '6.18.0'"
    )
    eventually(lambda: re.match(r"Python \(.*real-time kernel", ask(pair, "dpif/show-provider")))
    assert "ovs-uplink" not in pair.run("ip", "-brief", "link", host="a")
