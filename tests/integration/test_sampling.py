"""Packet sampling on real devices with the eBPF and Python datapaths: `pyovn observe`, and IPFIX to a collector."""

import json
import re
import socket
import subprocess
import sys
from contextlib import closing

import pytest

from pyovn.vswitch.host.devices import open_packet
from tests.integration.traffic import inside
from tests.integration.two_switches import appctl, ip, need_fast_path, silent_port
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long, pytest.mark.parametrize("provider", ["ebpf", "python"])]

UDP = bytes.fromhex("020000000002020000000001 0800 4500001c000000004011 66cf 0a0000010a000002 0009003500080000")


@pytest.fixture
def send(veths, provider):
    """A function that injects one UDP datagram into the port p1."""
    need_fast_path(veths)
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:datapath-provider={provider}")
    silent_port(veths, "p1")
    with inside(f"{veths.name}-a"):
        peer = open_packet("p1-peer", send_only=True)
    with closing(peer):
        yield lambda: peer.write(UDP)


def test_observe_prints_a_drop_and_leaves_no_sample_behind(veths, send):
    veths.program("ovs_ofctl", "add-flow", "br0", "cookie=0x77,udp,actions=drop", host="a")
    home = veths.folder / "a"
    (home / f"ovs-vswitchd.{int((home / 'ovs-vswitchd.pid').read_text())}.ctl").symlink_to("ovs-vswitchd.ctl")
    env = dict.fromkeys(("OVS_RUNDIR", "OVN_RUNDIR"), str(home))
    with (veths.folder / "observed").open("w+") as output:
        command = [sys.executable, "-m", "pyovn.programs.pyovn", "observe", "--json", "--dropped", "udp/53"]
        with subprocess.Popen(command, env=env, stdout=output, stderr=subprocess.DEVNULL) as observer:
            try:
                eventually(lambda: (send(), "\n" in (veths.folder / "observed").read_text())[1])
            finally:
                observer.terminate()
        output.seek(0)
        event = json.loads(output.readline())
    assert (event["from"]["address"], event["traffic"], event["verdict"], observer.returncode) == (
        "10.0.0.1",
        "udp/53",
        "dropped",
        0,
    )
    assert "cookie 0x77" in event["cause"]["text"]
    eventually(lambda: "observe" not in appctl(veths, "a", "dpctl/dump-flows"))


def test_ipfix_collector_receives_a_sampled_share_of_the_packets(veths, send):
    def counted(pattern, command):
        return int(re.search(pattern, veths.program("ovs_ofctl", *command.split(), host="a"))[1])

    ip(veths, "a", "link set lo up")
    with inside(f"{veths.name}-a"):
        collector = socket.socket(type=socket.SOCK_DGRAM)
    with collector:
        collector.settimeout(PATIENCE_S)
        collector.bind(("127.0.0.1", 4739))
        rows = (
            "--id=@b get bridge br0 -- --id=@i create ipfix targets=127.0.0.1 "
            "-- create flow_sample_collector_set id=1 bridge=@b ipfix=@i"
        )
        veths.vsctl("a", *rows.split())
        veths.program(
            "ovs_ofctl",
            "add-flow",
            "br0",
            "udp,actions=sample(probability=16384,collector_set_id=1,obs_domain_id=9)",
            host="a",
        )
        eventually(lambda: ([send() for _ in range(100)], counted(r"n_packets=(\d+)", "dump-flows br0 udp") >= 400)[1])
        message = collector.recv(2000)
    assert (message[:2], message[12:16]) == (b"\0\x0a", (9).to_bytes(4))
    assert (
        0
        < counted(r"sampled pkts=(\d+)", "dump-ipfix-flow br0")
        < counted(r"n_packets=(\d+)", "dump-flows br0 udp") / 2
    )


def test_sflow_collector_receives_the_frame_and_its_interface(veths, send):
    ip(veths, "a", "link set lo up")
    with inside(f"{veths.name}-a"):
        collector = socket.socket(type=socket.SOCK_DGRAM)
        ifindex = socket.if_nametoindex("p1")
    with collector:
        collector.settimeout(PATIENCE_S)
        collector.bind(("127.0.0.1", 6343))
        veths.vsctl(
            "a",
            "--id=@s",
            "create",
            "sflow",
            "targets=127.0.0.1",
            "sampling=1",
            "polling=0",
            "--",
            "set",
            "bridge",
            "br0",
            "sflow=@s",
        )
        for _ in range(3):
            send()
        received = b""
        while received.count(UDP) < 3:
            received += collector.recv(2000)
    assert received[:12] == bytes((0, 0, 0, 5, 0, 0, 0, 1, 127, 0, 0, 1))
    assert received.count(ifindex.to_bytes(4)) >= 3


def test_bridge_learns_the_groups_that_a_linux_guest_joins_and_leaves(veths, send):
    veths.vsctl("a", "set", "bridge", "br0", "mcast_snooping_enable=true")
    veths.guest("a", "g1", "10.0.0.1")
    with inside(f"{veths.name}-g1"):
        listener = socket.socket(type=socket.SOCK_DGRAM)
    with listener:
        listener.setsockopt(
            socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton("239.1.1.1") + socket.inet_aton("10.0.0.1")
        )
        eventually(lambda: "IGMPv3    239.1.1.1" in appctl(veths, "a", "mdb/show", "br0"))
    eventually(lambda: "239.1.1.1" not in appctl(veths, "a", "mdb/show", "br0"))
