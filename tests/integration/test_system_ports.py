"""Guests on veth devices as system ports: offloads, VLAN tags, device changes and error reporting."""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path

import pytest

from tests.integration.two_switches import appctl
from tests.integration.veths import (
    interface,
    send_bulk,
    veths,
)
from tests.waiting import PATIENCE_S, eventually

__all__ = ["veths"]

pytestmark = [pytest.mark.integration, pytest.mark.long]


def test_bulk_tcp_with_offloads_arrives_intact_between_veth_and_internal_ports(veths):
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.machine("a", "m3", "10.0.0.3")
    send_bulk(veths, "g1", "g2", "10.0.0.2")
    send_bulk(veths, "g2", "m3", "10.0.0.3")
    send_bulk(veths, "m3", "g1", "10.0.0.1")


SEND_RAW = """
import socket, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as sock:
    sock.bind(("eth0", 0))
    for frame in sys.argv[1:]:
        sock.send(bytes.fromhex(frame))
"""
HEAR_RAW = """
import socket, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as sock:
    sock.setsockopt(263, 8, 1)  # PACKET_AUXDATA, in whose last bytes the tag is
    sock.bind(("eth0", 3))
    sock.settimeout(120)
    print("ready", flush=True)
    heard = 0
    while heard < int(sys.argv[1]):
        frame, beside, _, _ = sock.recvmsg(2000, 64)
        if frame[12:14] == b"\\x88\\xb5":
            heard += 1
            print(frame[14:16].decode(), int.from_bytes(beside[0][2][16:18], sys.byteorder))
"""


def test_trunk_port_keeps_vlan_tags_and_access_port_receives_only_its_vlan_untagged(veths):
    veths.guest("a", "trunk1", "10.0.0.1")
    veths.guest("a", "trunk2", "10.0.0.2")
    veths.guest("a", "access", "10.0.0.3", "tag=7")
    named = {"aa": "", "bb": "81002007", "cc": "81000008"}
    frames = [f"ffffffffffff020000000001{tag}88b5{name.encode().hex()}" + "00" * 44 for name, tag in named.items()]
    trunk, access = (veths.start_on(name, HEAR_RAW, count) for name, count in (("trunk2", "3"), ("access", "1")))
    try:
        veths.run(sys.executable, "-c", SEND_RAW, *frames, host="trunk1")
        assert trunk.communicate(timeout=PATIENCE_S)[0].split("\n")[:3] == ["aa 0", "bb 8199", "cc 8"]
        assert access.communicate(timeout=PATIENCE_S)[0] == "bb 0\n"
    finally:
        trunk.kill()
        access.kill()


@pytest.mark.parametrize("fast", ["true", "false"])
def test_deleted_device_is_reopened_when_it_is_recreated(veths, fast):
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.machine("a", "m3", "10.0.0.3")
    assert "3 received" in veths.ping("g1", "10.0.0.2")
    # Delete a veth and create it again with the same name.
    veths.run("ip", "link", "del", "g2", host="a")
    eventually(lambda: "No such device" in interface(veths, "g2", "error"))
    veths.run("ip", "link", "add", "g2", "type", "veth", "peer", "name", "eth0", "netns", f"{veths.name}-g2", host="a")
    veths.run("ip", "link", "set", "g2", "up", host="a")
    veths.run("ip", "addr", "add", "10.0.0.2/24", "dev", "eth0", host="g2")
    veths.run("ip", "link", "set", "eth0", "up", host="g2")
    eventually(lambda: interface(veths, "g2", "error") == "[]")
    veths.run("ip", "neigh", "flush", "dev", "eth0", host="g1")
    assert "3 received" in veths.ping("g1", "10.0.0.2")
    # Delete the namespace of an internal port. ovs-vswitchd must create the device again, and must not busy-loop
    # afterwards.
    veths.run("ip", "netns", "del", f"{veths.name}-m3")
    eventually(lambda: "m3" in veths.run("ip", "-o", "link", host="a"))
    pid = (veths.folder / "a/ovs-vswitchd.pid").read_text().strip()
    eventually(lambda: "(sleeping)" in Path(f"/proc/{pid}/status").read_text())
    before = processor_s(pid)
    time.sleep(1)
    assert processor_s(pid) - before < 0.3


def processor_s(pid):
    """Seconds of processor time that a process has had."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def test_mtu_request_changes_the_device_and_an_invalid_one_is_reported(veths):
    veths.machine("a", "m1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.vsctl("a", "set", "interface", "g2", "mtu_request=1400")
    eventually(lambda: "mtu 1400" in veths.run("ip", "link", "show", "g2", host="a"))
    # The bridge's internal device takes the lowest MTU of the other ports.
    eventually(lambda: "mtu 1400" in veths.run("ip", "link", "show", "br0", host="a"))
    # ovs-vswitchd does not bring the bridge's internal device up.
    assert "state DOWN" in veths.run("ip", "link", "show", "br0", host="a")
    # An invalid MTU is reported in the `error` column, and the port keeps working.
    for mtu in (70000, 2**32 - 1):
        veths.vsctl("a", "set", "interface", "g2", f"mtu_request={mtu}")
        eventually(lambda mtu=mtu: f"to MTU {mtu} (Invalid argument)" in interface(veths, "g2", "error"))
    assert "3 received" in veths.ping("m1", "10.0.0.2")


def test_port_mod_down_sets_the_device_down(veths):
    veths.guest("a", "g1", "10.0.0.1")
    for state in ("down", "up"):
        veths.program(
            "ovs_ofctl", "-O", "OpenFlow13", "mod-port", f"unix:{veths.folder}/a/br0.mgmt", "g1", state, host="a"
        )
        eventually(lambda state=state: interface(veths, "g1", "admin_state") == state)
        assert ("UP" in veths.run("ip", "link", "show", "g1", host="a").partition(">")[0].split("<")[1].split(",")) == (
            state == "up"
        )


SEND_UNSUMMED = """
import socket, sys
with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as sock:
    sock.setsockopt(17, 101, 1)  # UDP_NO_CHECK6_TX
    sock.sendto(bytes.fromhex(sys.argv[1]), ("fd00::1", 6081))
"""


def test_ipv6_tunnel_accepts_udp_datagrams_with_a_zero_checksum(veths):
    veths.run("ip", "addr", "add", "fd00::1/64", "dev", "lo", "nodad", host="a")
    veths.vsctl(
        "a",
        "add-port",
        "br0",
        "tun",
        "--",
        "set",
        "interface",
        "tun",
        "type=geneve",
        "options:remote_ip=fd00::1",
        "options:key=5",
    )
    veths.run(
        sys.executable, "-c", SEND_UNSUMMED, "0000655800000500" + "ffffffffffff02000000000188b5" + "00" * 46, host="a"
    )
    eventually(lambda: "rx_packets=1" in interface(veths, "tun", "statistics"))


def test_unavailable_ports_report_an_error_without_affecting_other_ports(veths):
    veths.run("ip", "link", "add", "lan", "type", "bridge", host="a")
    veths.run("ip", "link", "add", "taken", "type", "veth", "peer", "name", "end", host="a")
    veths.run("ip", "link", "set", "taken", "master", "lan", host="a")
    wrong = {
        "taken": (("type=system",), "could not open network device taken (Device or resource busy: it is part of lan)"),
        "missing": (("type=system",), "could not open network device missing (No such device)"),
        "of-sixteen-bytes": (("type=internal",), "could not open network device of-sixteen-bytes (File name too long)"),
        "lone": (("type=patch", "options:peer=nobody"), "No usable peer 'nobody' exists in 'system' datapath."),
    }
    for name, (columns, _) in wrong.items():
        veths.vsctl("a", "--no-wait", "add-port", "br0", name, "--", "set", "interface", name, *columns)
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    assert {name: interface(veths, name, "error").strip('"') for name in wrong} == {
        name: text for name, (_, text) in wrong.items()
    }
    assert "3 received" in veths.ping("g1", "10.0.0.2")
    veths.run("ip", "link", "set", "taken", "nomaster", host="a")
    eventually(lambda: interface(veths, "taken", "error") == "[]")
    veths.run("ip", "link", "set", "taken", "master", "lan", host="a")
    eventually(lambda: interface(veths, "taken", "error") == '"network device taken is part of lan, too"')


def test_port_without_a_device_is_retried_only_when_its_own_device_appears(veths):
    def requests():
        return int(appctl(veths, "a", "coverage/read-counter", "netlink_sent"))

    stale = [f"gone{number}" for number in range(100)]
    veths.vsctl("a", "--no-wait", *(word for name in stale for word in ("--", "add-port", "br0", name)))
    eventually(lambda: "No such device" in interface(veths, "gone99", "error"))
    before = requests()
    veths.run("ip", "link", "add", "gone0", "up", "type", "veth", "peer", "name", "end0", host="a")
    eventually(lambda: interface(veths, "gone0", "error") == "[]")
    # Both ends of one veth in the bridge would be a loop, which outlasts the test.
    veths.run("ip", "link", "add", "other", "up", "type", "veth", "peer", "name", "end1", host="a")
    veths.run("ip", "link", "property", "add", "dev", "other", "altname", "gone1", host="a")
    eventually(lambda: interface(veths, "gone1", "error") == "[]")
    assert requests() - before < len(stale)


def test_tunnel_without_a_route_reports_an_error(veths):
    veths.vsctl(
        "a", "add-port", "br0", "tun", "--", "set", "interface", "tun", "type=geneve", "options:remote_ip=198.51.100.1"
    )
    eventually(
        lambda: (
            "there is no route to remote_ip 198.51.100.1 (Network is unreachable)" in interface(veths, "tun", "error")
        )
    )
    veths.run("ip", "route", "add", "198.51.100.0/24", "dev", "lo", host="a")
    eventually(lambda: "tunnel_egress_iface=lo" in interface(veths, "tun", "status"))
    assert interface(veths, "tun", "error") == "[]"


def test_interface_row_and_port_description_report_driver_speed_and_link_state(veths):
    veths.guest("a", "g1", "10.0.0.1")
    eventually(lambda: "driver_name=veth" in interface(veths, "g1", "status"))
    assert interface(veths, "g1", "link_speed") == "10000000000" and interface(veths, "g1", "duplex") == "full"
    assert "current:    10GB-FD COPPER\n     speed: 10000 Mbps now" in veths.program(
        "ovs_ofctl", "dump-ports-desc", "br0", "g1", host="a"
    )
    eventually(lambda: "rx_crc_err=0" in interface(veths, "g1", "statistics"))
    veths.run("ip", "link", "set", "eth0", "down", host="g1")
    eventually(lambda: interface(veths, "g1", "link_resets") == "1")


def test_port_can_have_an_alternative_name_of_its_device(veths):
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    veths.vsctl("a", "del-port", "g2")
    veths.run("ip", "link", "property", "add", "dev", "g2", "altname", "enp0s9", host="a")
    veths.vsctl("a", "add-port", "br0", "enp0s9")
    send_bulk(veths, "g1", "g2", "10.0.0.2")
