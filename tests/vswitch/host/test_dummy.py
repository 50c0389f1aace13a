"""Tests of `ovs-vswitchd --enable-dummy`, which simulates hosts with dummy devices and needs no root."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from pyovn.packet import ipv4, udp
from tests.vswitch.host.dummy_host import FRAME, Host
from tests.waiting import eventually

pytestmark = pytest.mark.long


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[list[Host]]:
    made = [Host(tmp_path / name) for name in ("a", "b")]
    try:
        for host in made:
            host.boot()
        yield made
    finally:
        for host in made:
            host.end()


def test_tunnel_connects_dummy_hosts(hosts: list[Host]) -> None:
    wire = f"unix:{hosts[0].folder}/wire.sock"
    for number, (host, end) in enumerate(zip(hosts, (f"pstream=p{wire}", f"stream={wire}")), 1):
        host.vsctl(
            "add-br", "phys", "--", "add-port", "phys", "wire", "--", "set", "Interface", "wire", f"options:{end}"
        )
        assert host.ask("netdev-dummy/ip4addr", "phys", f"192.0.2.{number}/24") == "OK\n"
        tunnel = ["type=geneve", f"options:remote_ip=192.0.2.{3 - number}", "options:key=7"]
        host.vsctl("add-br", "inner", "--", "add-port", "inner", "tunnel", "--", "set", "Interface", "tunnel", *tunnel)
        host.vsctl(
            "add-port",
            "inner",
            "vm",
            "--",
            "set",
            "Interface",
            "vm",
            "options:tx_pcap=vm.pcap",
            "options:rxq_pcap=sent.pcap",
        )
    eventually(lambda: hosts[1].ask("netdev-dummy/conn-state", "wire") == "wire: connected\n")
    # The other host's MAC address is unknown, so the first packet only triggers ARP. Send a second packet, which goes
    # through.
    hosts[0].ask("netdev-dummy/receive", "vm", FRAME)
    eventually(lambda: "192.0.2.2" in hosts[0].ask("tnl/neigh/show"))
    hosts[0].ask("netdev-dummy/receive", "vm", FRAME)
    eventually(lambda: FRAME in hosts[1].seen("vm.pcap"))
    assert hosts[0].seen("sent.pcap") == [FRAME, FRAME]
    (hosts[0].folder / "sent.pcap").unlink()
    hosts[0].vsctl("set", "Interface", "wire", "options:tx_pcap=wire.pcap")
    hosts[0].ask("netdev-dummy/receive", "vm", FRAME)
    eventually(lambda: hosts[0].seen("sent.pcap") == [FRAME])
    # Connection tracking reassembles fragments, which then leave together.
    assert hosts[0].run("ovs-ofctl", "add-flow", "inner", "ip,actions=ct(table=1)").returncode == 0
    assert hosts[0].run("ovs-ofctl", "add-flow", "inner", "table=1,actions=tunnel").returncode == 0
    whole = udp.build(udp.Udp(1, 2, bytes(100)), 1, 2)
    parts = (
        ipv4.Ipv4(1, 2, ipv4.UDP, data, ident=7, fragment=word)
        for data, word in ((whole[:64], 0x2000), (whole[64:], 8))
    )
    fragments = [FRAME[:28] + ipv4.build(each).hex() for each in parts]
    hosts[0].ask("netdev-dummy/receive", "vm", *fragments)
    eventually(lambda: hosts[1].seen("vm.pcap")[-2:] == fragments)


def test_time_stop_and_time_warp_control_the_clock_of_mac_aging(hosts: list[Host]) -> None:
    host = hosts[0]
    host.vsctl("add-br", "br0", "--", "add-port", "br0", "p1", "--", "add-port", "br0", "p2")
    host.ask("time/stop")
    host.ask("netdev-dummy/receive", "p1", FRAME)
    assert host.ask("time/warp", "200000", "1000") == "warped\n"
    assert host.ask("fdb/show", "br0").splitlines()[1:] == ["    1     0  50:54:00:00:00:09  200"]
    host.ask("time/warp", "200000")
    assert len(host.ask("fdb/show", "br0").splitlines()) == 1
    assert "invalid MSECS" in host.ask("time/warp", "soon")


WRONG = [
    (["netdev-dummy/receive", "p9", FRAME], "no such dummy netdev"),
    (["netdev-dummy/receive", "p1", "eth(src=1)"], "1: invalid Ethernet address"),
    (["netdev-dummy/receive", "p1", "nonsense(1)"], "unknown flow key"),
    (["netdev-dummy/receive", "p1", "in_port(1", ""], "brackets do not match"),
    (["netdev-dummy/receive", "p1", "in_port(1)", "--len", "9"], "too small packet len"),
    (["netdev-dummy/receive", "p1", "--qid", "7", FRAME], "bad rx queue id."),
    (["netdev-dummy/set-admin-state", "p1", "sideways"], "Invalid Admin State"),
    (["netdev-dummy/ip4addr", "p1", "1.2.3"], "does not appear to be"),
    (["tnl/neigh/set", "br0", "1.2.3.4", "x"], "bad MAC address"),
]


def test_netdev_dummy_commands_inject_frames_and_set_the_admin_state(hosts: list[Host]) -> None:
    host = hosts[0]
    host.vsctl("add-br", "br0", "--", "add-port", "br0", "p1", "--", "add-port", "br0", "p2")
    host.vsctl("set", "Interface", "p2", "options:pcap=p2")
    for words, problem in WRONG:
        assert problem in host.ask(*words)
    assert host.seen("p2") == []
    key = (
        "eth(src=02:00:00:00:00:01,dst=ff:ff:ff:ff:ff:ff),eth_type(0x0800),ipv4(src=1.1.1.1,dst=2.2.2.2,proto=17,"
        "ttl=9),udp(src=1,dst=2)"
    )
    host.ask("netdev-dummy/receive", "p1", key, "--len", "100", key, "--len", "60")
    assert [len(frame) // 2 for frame in host.seen("p2")] == [100, 60]
    host.ask("netdev-dummy/set-admin-state", "p1", "down")
    eventually(lambda: host.vsctl("get", "Interface", "p1", "admin_state").strip() == "down")
