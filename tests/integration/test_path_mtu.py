"""Guests that use the underlay's MTU learn the tunnel's smaller path MTU, and the tunnel port counts oversized packets
as dropped.
"""

from __future__ import annotations

import re
from contextlib import closing, suppress
from ipaddress import ip_address

import pytest

from pyovn.runtime.linux.routes import Routes
from tests.integration.traffic import inside
from tests.integration.two_switches import (
    FEW,
    cable,
    connect,
    exchange,
    ip,
    need_fast_path,
    second_host,
    to_daemon,
    tunnel,
)
from tests.integration.veths import send_bulk
from tests.integration.veths import veths as veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

OVERHEAD = {4: 50, 6: 70}
"""The header bytes of VXLAN, and of Geneve without options, by the underlay's IP version."""


def learned(veths, address):
    """The path MTU to `address` that guest g1 has cached, as a list that is empty if there is none."""
    return [int(mtu) for mtu in re.findall(r"mtu (\d+)", veths.run("ip", "route", "get", address, host="g1"))]


def sent(veths):
    """The packets that host a's tunnel has counted as sent, and as dropped."""
    found = re.search(
        r"tx pkts=(\d+), bytes=\d+, drop=(\d+|\?)", veths.program("ovs_ofctl", "dump-ports", "br0", "tun", host="a")
    )
    return int(found[1]), int(found[2].replace("?", "0"))


@pytest.mark.parametrize(
    ("fast", "version", "kind"),
    [("true", 4, "vxlan"), ("true", 4, "geneve"), ("true", 6, "geneve"), ("false", 4, "vxlan")],
)
def test_guest_tcp_discovers_the_path_mtu_of_a_tunnel(veths, fast, version, kind):
    connect(veths, version, kind)
    for number, host in enumerate("ab", 1):
        veths.vsctl(host, "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
        ip(veths, f"g{number}", f"addr add fc00::{number}/64 dev eth0 nodad")
    for address in ("10.0.0.2", "fc00::2"):
        send_bulk(veths, "g1", "g2", address)
        assert learned(veths, address) == [1500 - OVERHEAD[version]]


@pytest.mark.parametrize(("version", "kind"), [(4, "geneve"), (6, "vxlan")])
def test_path_mtu_of_the_underlay_is_learned_in_the_kernel(veths, version, kind):
    """The connection already has an eBPF megaflow when its first oversized datagram is sent."""
    need_fast_path(veths)
    second_host(veths)
    veths.namespace("r")
    veths.run("sh", "-c", "echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding", host="r")
    form, suffix = ("198.18.{}.{}", "/24") if version == 4 else ("fd00:{}::{}", "/64 nodad")
    for number, host, mtu in ((1, "a", 1500), (2, "b", 1400)):
        cable(veths, host, "r", f"wire{number}", mtu)
        ip(veths, "r", f"addr add {form.format(number, 1)}{suffix} dev wire{number}")
        ip(
            veths,
            host,
            f"addr add {form.format(number, 2)}{suffix} dev wire{number}",
            f"route add default via {form.format(number, 1)}",
        )
        tunnel(veths, host, form.format(3 - number, 2), kind)
    # Ignore OSError, because the ICMP "too big" error also makes `send` fail.
    with exchange(veths, "g1", "g2", "10.0.0.2") as (near, _), suppress(OSError):
        eventually(lambda: learned(veths, "10.0.0.2") or not near.send(bytes(1400)))
    assert learned(veths, "10.0.0.2") == [1400 - OVERHEAD[version]]
    before = to_daemon(veths, "a")
    send_bulk(veths, "g1", "g2", "10.0.0.2")
    assert to_daemon(veths, "a") - before < FEW
    # `Routes.widened` must notice by polling that the kernel has forgotten the path MTU, because the kernel sends no
    # notification.
    with inside(f"{veths.name}-a"), closing(Routes()) as routes:
        remote = ip_address(form.format(2, 2)).packed
        assert routes.find(remote).mtu == 1400 and not routes.widened()
        ip(veths, "a", f"-{version} route flush cache")
        assert routes.widened() and routes.find(remote).mtu == 1500


def test_cached_route_is_updated_when_its_nexthop_object_is_deleted(veths):
    veths.namespace("b")
    cable(veths, "a", "b", "wide")
    cable(veths, "a", "b", "narrow", 1300)
    ip(
        veths,
        "a",
        "addr add 192.0.2.1 dev lo",
        "nexthop add id 5 dev wide",
        "route add 192.0.2.2 nhid 5",
        "route add default dev narrow",
    )
    with inside(f"{veths.name}-a"), closing(Routes()) as routes:
        remote = ip_address("192.0.2.2").packed
        assert routes.find(remote).mtu == 1500
        ip(veths, "a", "nexthop del id 5")
        assert routes.changed() and routes.find(remote).mtu == 1300


def test_oversized_packet_is_counted_as_dropped_and_not_as_sent(veths):
    connect(veths)
    ip(veths, "g1", "neigh add 10.0.0.9 lladdr 02:00:00:00:00:09 dev eth0")
    veths.program("ovs_ofctl", "add-flow", "br0", "priority=1,actions=drop", host="a")
    veths.program("ovs_ofctl", "add-flow", "br0", "icmp,in_port=g1,actions=output:tun", host="a")
    before, _ = sent(veths)
    veths.run(
        "ping", "-c", "3", "-i", "0.01", "-W", "0.1", "-s", "1472", "-M", "dont", "10.0.0.9", host="g1", check=False
    )
    eventually(lambda: sent(veths) == (before, 3))
    # A packet that exceeds the MTU of a port's device is counted in the same way.
    veths.guest("a", "g3", "10.0.0.3")
    ip(veths, "a", "link set g3 mtu 1000")
    veths.program("ovs_ofctl", "add-flow", "br0", "icmp,in_port=g1,actions=output:g3", host="a")
    veths.run("ping", "-c", "1", "-W", "0.1", "-s", "1400", "10.0.0.9", host="g1", check=False)
    eventually(lambda: "tx pkts=0, bytes=0, drop=1," in veths.program("ovs_ofctl", "dump-ports", "br0", "g3", host="a"))
