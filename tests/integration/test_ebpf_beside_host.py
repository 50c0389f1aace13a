"""The eBPF datapath respects the host's firewall and sockets, although its packets bypass the host's IP stack."""

from __future__ import annotations

import socket
from contextlib import ExitStack

import pytest

from tests.integration import traffic
from tests.integration.ebpf_hosts import hosts, set_flows
from tests.integration.needs import need
from tests.integration.two_switches import connect, exchange, into_kernel, ip, passes, stop_switch, to_daemon
from tests.integration.veths import veths
from tests.waiting import PATIENCE_S, eventually

__all__ = ["hosts", "veths"]

pytestmark = [pytest.mark.integration, pytest.mark.long]

NODE_MAC = "02:00:00:00:00:01"
POD_MAC = "02:00:00:00:00:05"
SERVER_MAC = "02:00:00:00:00:02"


def add_rule(hosts, hook, verdict):
    chain = f"add chain inet t c {{ type filter hook {hook} priority filter; }}"
    hosts.run("nft", f"add table inet t; {chain}; add rule inet t c udp dport 4789 {verdict}", host="a")


@pytest.mark.parametrize("version", [4, 6])
@pytest.mark.parametrize("hook", ["input", "output"])
def test_firewall_rule_stops_a_tunnel_that_carries_traffic(hosts, hook, version):
    need("nft")
    connect(hosts, version, "geneve")
    with exchange(hosts, "g1", "g2", "10.0.0.2") as (near, far):
        sender, receiver = (far, near) if hook == "input" else (near, far)
        add_rule(hosts, hook, "drop")
        eventually(lambda: not any(passes(sender, receiver) for _ in range(5)))
        assert passes(receiver, sender)

        hosts.run("nft", "delete table inet t", host="a")
        eventually(lambda: passes(sender, receiver))
        into_kernel(hosts, near, far)


@pytest.mark.parametrize("hook", ["input", "output"])
def test_firewall_rule_from_the_time_without_a_daemon_takes_effect(hosts, hook):
    need("nft")
    connect(hosts, kind="geneve")
    with exchange(hosts, "g1", "g2", "10.0.0.2") as (near, far):
        sender, receiver = (far, near) if hook == "input" else (near, far)
        stop_switch(hosts, "a")
        add_rule(hosts, hook, "drop")
        hosts.start_switch("a")
        eventually(lambda: not any(passes(sender, receiver) for _ in range(5)))


@pytest.mark.parametrize("version", [4, 6])
def test_admitted_tunnel_stays_in_the_kernel_while_it_is_probed(hosts, version):
    need("nft")
    connect(hosts, version, "geneve")
    with exchange(hosts, "g1", "g2", "10.0.0.2") as (near, far):
        before = to_daemon(hosts, "a")
        add_rule(hosts, "input", "accept")
        eventually(lambda: to_daemon(hosts, "a") >= before + 4)
        stop_switch(hosts, "a")
        assert traffic.answered(near, far, PATIENCE_S)


def masquerade(hosts, node, server, pod):
    """Translate a pod's source to its node's address in zone 0, with flows like those of ovn-kubernetes."""
    protocol, options = ("ipv6", "/64 nodad") if ":" in node else ("ip", "/24")
    hosts.guest("a", "server", "10.9.0.2")
    hosts.guest("a", "pod", "10.9.0.5")
    hosts.vsctl("a", "set", "bridge", "br0", f"other_config:hwaddr={NODE_MAC}")
    for host, device, mac, own, other, other_mac in (
        ("a", "br0", NODE_MAC, node, server, SERVER_MAC),
        ("server", "eth0", SERVER_MAC, server, node, NODE_MAC),
        ("pod", "eth0", POD_MAC, pod, server, SERVER_MAC),
    ):
        link = f"link set {device} address {mac} up"
        ip(
            hosts,
            host,
            link,
            f"addr add {own}{options} dev {device}",
            f"neigh add {other} lladdr {other_mac} dev {device}",
        )
    flows = [
        "in_port=LOCAL,actions=ct(commit,zone=64000,exec(set_field:2->ct_mark)),server",
        f"in_port=pod,actions=ct(commit,zone=0,nat(src={node}),table=1)",
        "table=1,actions=ct(commit,zone=64000,exec(set_field:1->ct_mark)),server",
        "in_port=server,actions=ct(zone=64000,table=2)",
        "table=2,ct_mark=2,actions=LOCAL",
        "table=2,ct_mark=1,actions=ct(zone=0,nat,table=3)",
        f"table=3,actions=set_field:{POD_MAC}->eth_dst,pod",
    ]
    set_flows(hosts, "a", [f"{protocol},{flow}" for flow in flows])


@pytest.mark.parametrize("kind", [socket.SOCK_DGRAM, socket.SOCK_STREAM], ids=["UDP", "TCP"])
@pytest.mark.parametrize(("family", "network"), [(socket.AF_INET, "192.0.2."), (socket.AF_INET6, "fd00::")])
def test_snat_in_zone_0_leaves_the_ports_of_the_hosts_sockets_alone(hosts, family, network, kind):
    masquerade(hosts, f"{network}1", f"{network}2", f"{network}5")
    with ExitStack() as opened:

        def bound(machine, port):
            with traffic.inside(f"{hosts.name}-{machine}"):
                sock = opened.enter_context(socket.socket(family, kind))
            sock.settimeout(PATIENCE_S)
            sock.bind(("", port))
            return sock

        server = bound("server", 53)
        if kind == socket.SOCK_STREAM:
            server.listen()

        def port_seen_of(client):
            """Also checks that the client gets the answer."""
            client.connect((f"{network}2", 53))
            if kind == socket.SOCK_STREAM:
                accepted, address = server.accept()
                opened.enter_context(accepted).send(b"answer")
            else:
                client.send(b"question")
                _, address = server.recvfrom(100)
                server.sendto(b"answer", address)
            assert client.recv(100) == b"answer"
            return address[1]

        assert port_seen_of(bound("a", 40000)) == 40000
        assert port_seen_of(bound("pod", 40000)) != 40000
        assert port_seen_of(bound("pod", 40001)) == 40001
