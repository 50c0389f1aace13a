"""ovs-vswitchd leaves to its worker all calls that can wait for the kernel's RTNL lock or a disk, and still reports
only finished work.
"""

import os
import signal
from pathlib import Path

import pytest

from tests.integration.queues import QOS
from tests.integration.two_switches import appctl, connect, ip, need_fast_path, silent_port, start_with, stop_switch
from tests.integration.veths import interface, veths
from tests.runtime.processes import is_gone
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

__all__ = ["veths"]


def vsctl(veths, line):
    return veths.vsctl("a", *line.split())


def ofctl(veths, command, *words):
    return veths.program("ovs_ofctl", "-O", "OpenFlow13", command, f"unix:{veths.folder}/a/br0.mgmt", *words, host="a")


def change_ports(veths):
    veths.machine("a", "m3", "10.0.0.3")
    assert "3 received" in veths.ping("m3", "10.0.0.2")
    vsctl(veths, "--no-wait add-port br0 tap -- set interface tap type=tap -- add-port br0 late -- add-br br1")
    eventually(lambda: "No such device" in interface(veths, "late", "error"))
    await_configuration(veths)
    ip(
        veths,
        "a",
        "link set tap up",
        "link add late type veth",
        "link add link g1 name upper type macvlan",
        "link del upper",
    )
    eventually(lambda: interface(veths, "late", "error") == "[]")
    vsctl(
        veths,
        "set interface late mtu_request=1400 bfd:enable=true ingress_policing_rate=1000 "
        f"-- set port g1 qos=@qos -- {QOS}",
    )
    assert "Queue 1:" in appctl(veths, "a", "qos/show", "g1")
    eventually(lambda: "BFD and LACP run in process" in (veths.folder / "a/ovs-vswitchd.log").read_text())
    ofctl(veths, "mod-port", "late", "up")
    ip(veths, "a", "link del late", "link del tap")
    eventually(lambda: "No such device" in interface(veths, "late", "error"))
    vsctl(veths, "del-port late -- del-port tap -- del-port m3 -- del-br br1 -- clear port g1 qos")


def change_the_underlay(veths):
    ip(veths, "a", "addr add 192.0.2.9/24 dev wire", "route add 192.0.2.2 dev wire mtu 1300", "link set wire mtu 1450")
    vsctl(veths, "set interface tun options:dst_port=4790")
    vsctl(veths, "set interface tun options:dst_port=4789")
    assert "3 received" in veths.ping("g1", "10.0.0.2")


def read_statistics(veths):
    vsctl(veths, "set open_vswitch . other_config:enable-statistics=true")
    eventually(lambda: "load_average" in vsctl(veths, "get open_vswitch . statistics"))
    eventually(lambda: "tunnel_egress_iface=wire" in interface(veths, "tun", "status"))
    for command in ("dump-ports", "dump-ports-desc", "dump-flows", "queue-stats"):
        ofctl(veths, command)
    for command in ("dpctl/show", "dpctl/dump-flows", "dpctl/dump-conntrack", "coverage/show", "vlog/reopen"):
        appctl(veths, "a", command)


@pytest.mark.parametrize("provider", ["ebpf", "python"])
def test_event_loop_makes_no_call_that_can_wait_for_rtnl_or_a_disk(veths, provider):
    vsctl(veths, f"set open_vswitch . other_config:datapath-provider={provider}")
    if provider == "ebpf":
        need_fast_path(veths)
    stop_switch(veths, "a")
    report = veths.folder / "calls"
    start_with(veths, f"{Path(__file__).with_name('loop_guard.py').read_text()}\ninstall({str(report)!r})")
    os.kill(int((veths.folder / "a/ovs-vswitchd.pid").read_text()), signal.SIGUSR1)
    eventually(report.read_text)
    connect(veths)
    change_ports(veths)
    change_the_underlay(veths)
    if provider == "ebpf":
        ip(veths, "a", "link del ovs-uplink")
        eventually(lambda: "ovs-uplink" in veths.run("ip", "link", host="a"))
    read_statistics(veths)
    assert set(report.read_text().splitlines()) == {"recording"}
    assert "left out" not in (veths.folder / "a/ovs-vswitchd.log").read_text()


STOPPABLE_WORKER = """
import os, time
import pyovn.runtime.io.worker as worker

def outcome_of(call, original=worker._outcome_of):
    while os.path.exists({stop!r}):
        time.sleep(0.01)
    return original(call)

worker._outcome_of = outcome_of
"""


@pytest.fixture
def stop(veths):
    """A file that makes the worker wait for as long as it exists."""
    file = veths.folder / "stop"
    stop_switch(veths, "a")
    start_with(veths, STOPPABLE_WORKER.format(stop=str(file)))
    yield file
    file.unlink(missing_ok=True)


def await_configuration(veths):
    """Wait for a change that needs nothing of the host, and so for all earlier ones."""
    vsctl(veths, f"set bridge br0 external_ids:mark={os.urandom(4).hex()}")


@pytest.mark.parametrize(
    "change",
    [
        "add-port br0 new -- set interface new type=internal",
        "del-port p1",
        "set interface p1 mtu_request=1300",
        f"set port p1 qos=@qos -- {QOS}",
    ],
    ids=["add", "delete", "mtu", "qos"],
)
def test_new_traffic_passes_but_cur_cfg_waits_while_the_worker_is_blocked(veths, stop, change):
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    silent_port(veths, "p1")
    applied = int(vsctl(veths, "get open_vswitch . cur_cfg"))
    stop.touch()
    vsctl(veths, f"--no-wait set open_vswitch . next_cfg={applied + 1} -- {change}")
    assert "3 received" in veths.ping("g1", "10.0.0.2")
    # Status reports continue, so the switch has had the chance to advance cur_cfg.
    eventually(lambda: interface(veths, "g1", "statistics:rx_packets") != "0")
    assert int(vsctl(veths, "get open_vswitch . cur_cfg")) == applied
    stop.unlink()
    eventually(lambda: int(vsctl(veths, "get open_vswitch . cur_cfg")) == applied + 1)


def test_port_that_is_replaced_while_its_device_is_being_opened_gets_the_new_device(veths, stop):
    stop.touch()
    vsctl(veths, "--no-wait add-port br0 p1 -- set interface p1 type=internal")
    vsctl(veths, "--no-wait del-port p1")
    vsctl(veths, "--no-wait add-port br0 p1 -- set interface p1 type=tap")
    appctl(veths, "a", "version")
    stop.unlink()
    await_configuration(veths)
    assert interface(veths, "p1", "ifindex") == veths.run("cat", "/sys/class/net/p1/ifindex", host="a").strip()
    assert (interface(veths, "p1", "link_resets"), interface(veths, "p1", "status:driver_name")) == ("0", "tun")


def test_ports_that_are_opened_in_batches_get_their_numbers_in_order(veths):
    """Some ports need more calls than others, and one fails."""
    names = [f"p{number:02}" for number in range(40)]
    ip(veths, "a", *(f"link add {name} type veth" for name in names[1::2]))
    kinds = [f"-- set interface {name} type=internal mtu_request=1400" for name in names[2::2]]
    vsctl(veths, " ".join(["--no-wait", *(f"-- add-port br0 {name}" for name in names), *kinds]))
    await_configuration(veths)
    numbers = vsctl(veths, " ".join(f"-- get interface {name} ofport" for name in names)).split()
    assert list(map(int, numbers)) == [-1, *range(1, 40)]


def test_switch_exits_although_its_log_hangs(veths):
    """A FIFO that nobody reads stands for the disk."""
    log = veths.folder / "a/ovs-vswitchd.log"
    pid = int((veths.folder / "a/ovs-vswitchd.pid").read_text())
    log.unlink()
    os.mkfifo(log)
    with open(log, "r+b", buffering=0) as fifo:
        appctl(veths, "a", "vlog/reopen")
        os.set_blocking(fifo.fileno(), False)
        while fifo.write(b"\n" * 4096) or fifo.write(b"\n"):
            pass
        log.unlink()
        log.touch()
        vsctl(veths, "add-br br1")
        appctl(veths, "a", "exit")
        eventually(lambda: is_gone(pid))


def test_tunnel_that_waits_for_its_socket_gets_the_next_port_number(veths):
    vsctl(veths, "add-br other -- add-port other t1 -- set Interface t1 type=vxlan options:remote_ip=192.0.2.9")
    assert vsctl(veths, "get Interface t1 ofport").strip() == "1"
