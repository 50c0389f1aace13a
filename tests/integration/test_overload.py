"""During a flood, the eBPF datapath reserves slow-path capacity for other guests and for BFD.

It also selects load balancer backends without upcalls.
"""

from __future__ import annotations

import re
import socket
from contextlib import closing
from ipaddress import ip_address

import pytest

from pyovn.packet.udp import Udp, build
from pyovn.vswitch.datapath.ebpf.program.upcall import BUDGET
from pyovn.vswitch.host.devices import open_packet
from tests.integration.ebpf_hosts import counter, hosts, set_flows  # noqa: F401
from tests.integration.traffic import inside
from tests.integration.two_switches import FRAME, appctl, connect, silent_port
from tests.integration.veths import stalled
from tests.integration.veths import veths as veths
from tests.vswitch.board import ipv6, udp
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]


@pytest.fixture
def wire(hosts):  # noqa: F811
    """A packet socket on the veth peer of port p1."""
    silent_port(hosts, "p1")
    with inside(f"{hosts.name}-a"), closing(open_packet("p1-peer", send_only=True)) as end:
        yield end


def packets_of(hosts, match):  # noqa: F811
    return sum(
        map(int, re.findall(r"n_packets=(\d+)", hosts.program("ovs_ofctl", "dump-flows", "br0", match, host="a")))
    )


def test_flood_to_one_guest_leaves_upcall_capacity_for_another_guest_and_for_bfd(hosts, wire):  # noqa: F811
    hosts.vsctl("a", "set", "interface", "p1", "bfd:enable=true")
    set_flows(hosts, "a", [f"udp,nw_dst=10.0.0.{guest} actions=drop" for guest in (2, 3)])
    bfd = udp("169.254.1.0", "10.0.0.2", 49152, 3784)
    eventually(lambda: wire.write(bfd) and counter(hosts, "ebpf_upcall_protocol"))
    eventually(lambda: "slow_path(bfd)" in appctl(hosts, "a", "dpctl/dump-flows"))
    with stalled(hosts):
        for port in range(3 * BUDGET):
            wire.write(udp("10.0.0.1", "10.0.0.2", port, 9))
        for port in range(20):
            wire.write(udp("10.0.0.1", "10.0.0.3", port, 9))
            wire.write(udp("169.254.1.0", "169.254.1.1", 49152, 3784))
    eventually(lambda: packets_of(hosts, "udp,nw_dst=10.0.0.3") == 20)
    eventually(
        lambda: (
            counter(hosts, "ebpf_lost_over_budget") == 3 * BUDGET - packets_of(hosts, "udp,nw_dst=10.0.0.2") > BUDGET
        )
    )
    assert counter(hosts, "ebpf_upcall_protocol") > 20


def udp6(source, target, source_port, port):
    return ipv6(
        source, target, 17, build(Udp(source_port, port, b""), int(ip_address(source)), int(ip_address(target)))
    )


def test_ebpf_datapath_hashes_select_group_fields_like_the_python_datapath(hosts, wire):  # noqa: F811
    buckets = "".join(
        f",bucket=bucket_id:{each},actions=ct(commit,zone=1,exec(set_field:{each}->ct_mark))" for each in range(1, 28)
    )
    group = (
        "group_id=1,type=select,selection_method=hash,fields(ip_src,ip_dst,ipv6_src,ipv6_dst,nw_proto,udp_src,"
        f"udp_dst){buckets}"
    )
    hosts.program("ovs_ofctl", "-O", "OpenFlow15", "add-group", "br0", group, host="a")
    set_flows(
        hosts, "a", [f"{kind} actions=ct(zone=1,table=1)" for kind in ("udp", "udp6")] + ["table=1,ip actions=group:1"]
    )
    hosts.program("ovs_ofctl", "-O", "OpenFlow15", "add-flow", "br0", "table=1,ipv6 actions=group:1", host="a")
    frames = [udp(f"10.0.{number}.1", "10.0.0.2", 1000 + number, 9) for number in range(50)]
    frames += [udp6(f"fd00:{number}::1", "fd00::2", 1024 + number, 9) for number in range(50)]

    def choices():
        appctl(hosts, "a", "dpctl/flush-conntrack")
        assert all(map(wire.write, frames))
        eventually(lambda: appctl(hosts, "a", "dpctl/ct-get-nconns") == "100\n")
        return sorted(appctl(hosts, "a", "dpctl/dump-conntrack").splitlines())

    in_kernel = choices()
    assert len(appctl(hosts, "a", "dpctl/dump-flows").splitlines()) <= 2 * (2 + 27)
    hosts.vsctl("a", "set", "open_vswitch", ".", "other_config:datapath-provider=python")
    assert choices() == in_kernel
    assert len({line.rpartition("mark=")[2] for line in in_kernel}) > 20


def test_upcalls_dropped_in_a_tunnel_flood_are_counted_on_the_tunnel_port(hosts):  # noqa: F811
    connect(hosts)
    if "vxlan_sys_4789" not in hosts.run("ip", "link", host="a"):
        pytest.skip("the kernel has no VXLAN devices")
    set_flows(hosts, "a", ["actions=drop"])
    hosts.run("ping", "-c", "1", "-w", "60", "192.0.2.1", host="b")
    with inside(f"{hosts.name}-b"), socket.socket(type=socket.SOCK_DGRAM) as peer, stalled(hosts):
        for _ in range(2 * BUDGET):
            peer.sendto(bytes.fromhex("0800000000000500") + FRAME, ("192.0.2.1", 4789))
    eventually(lambda: f"drop={BUDGET}," in hosts.program("ovs_ofctl", "dump-ports", "br0", "tun", host="a"))
