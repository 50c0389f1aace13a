"""The output of the network tools in guests, on two hosts with a router between them."""

from __future__ import annotations

import json
import re

import pytest

from pyovn.lab import Network
from tests.lab.routed import routed


@pytest.fixture(scope="module")
def net() -> Network:
    net, _, _ = routed()
    records = "records:vm2='10.0.2.1 fd00:2::1' records:1.2.0.10.in-addr.arpa=vm2"
    net.must("node1", f"ovn-nbctl --id=@d create DNS {records} -- set logical_switch net1 dns_records=@d")
    net.must("node1", "ovn-nbctl --wait=hv sync")
    return net


def run(net: Network, vm: int, line: str) -> tuple[int, str]:
    """The exit status and everything that is printed."""
    outcome = net.sh(f"node{vm}", f"ip netns exec vm{vm} {line}")
    return outcome.status, outcome.out + outcome.err


@pytest.mark.parametrize(
    ("line", "status", "expected"),
    [
        ("ping -c1 -q 10.0.2.1", 0, "1 packets transmitted, 1 received, 0% packet loss, time 0ms"),
        ("ping -6 -c 1 fd00:2::1", 0, "64 bytes from fd00:2::1: icmp_seq=1 ttl=63 time=… ms"),
        ("ping -6 10.0.2.1", 2, "ping: 10.0.2.1: Address family for hostname not supported"),
        ("ping -4 fd00:2::1", 2, "ping: fd00:2::1: Address family for hostname not supported"),
        (
            "ping -Z 10.0.2.1",
            2,
            "ping: invalid option -- 'Z'; in the lab it takes -4 -6 -I -M -W -b -c -f -i -n -q -s -t -w",
        ),
        ("ping", 1, "ping: usage error: Destination address required"),
        ("ping -cx 10.0.2.1", 2, "ping: invalid argument: 'x'"),
        ("ping -c1 -M do -s 1600 10.0.2.1", 1, "ping: local error: message too long, mtu=1500"),
        ("ping -I eth9 10.0.2.1", 2, "ping: SO_BINDTODEVICE eth9: No such device"),
        ("ping -c1 vm2", 2, "ping: vm2: Temporary failure in name resolution"),
        ("traceroute -n 10.0.2.1", 0, " 2  10.0.2.1  … ms  … ms  … ms"),
        ("traceroute fd00:2::1", 0, " 1  fd00:1::fe (fd00:1::fe)  … ms  … ms  … ms"),
        ("tracepath 10.0.2.1", 0, "     Resume: pmtu 1500 hops 2 back 2"),
        ("arping -c1 10.0.1.254", 0, "Unicast reply from 10.0.1.254 [02:00:00:00:01:01]  …ms"),
        ("arping -c1 -I vm1 10.0.1.77", 1, "Received 0 response(s)"),
        ("dig @10.0.1.254 vm2", 0, "vm2.			3600	IN	A	10.0.2.1"),
        ("dig +short aaaa vm2 @10.0.1.254", 0, "fd00:2::1"),
        ("dig -x 10.0.2.1 @10.0.1.254", 0, "1.2.0.10.in-addr.arpa.	3600	IN	PTR	vm2."),
        ("host 10.0.2.1 10.0.1.254", 0, "1.2.0.10.in-addr.arpa domain name pointer vm2."),
        ("nslookup vm2 10.0.1.254", 0, "Address: fd00:2::1"),
        ("host nosuch 10.0.2.1", 1, ";; connection timed out; no servers could be reached"),
        ("nc -zv 10.0.2.1 9", 1, "nc: connect to 10.0.2.1 port 9 (tcp) failed: Connection refused"),
        ("curl -m 2 10.0.2.1:99", 7, "curl: (7) Failed to connect to 10.0.2.1 port 99 after … ms: Connection refused"),
        (
            "curl http://[fd00:2::1]:99/",
            7,
            "curl: (7) Failed to connect to fd00:2::1 port 99 after … ms: Connection refused",
        ),
        ("curl -m 5 10.0.1.77", 7, "curl: (7) Failed to connect to 10.0.1.77 port 80 after 3000 ms: No route to host"),
        ("curl nosuch", 6, "curl: (6) Could not resolve host: nosuch"),
        ("iperf3 -c 10.0.2.1", 1, "iperf3: error - unable to connect to server: Connection refused"),
        ("tcpdump -i eth9", 1, "tcpdump: eth9: No such device exists"),
    ],
)
def test_guest_network_tools_print_the_expected_line_and_exit_status(
    net: Network, line: str, status: int, expected: str
) -> None:
    got, printed = run(net, 1, line)
    pattern = re.escape(expected).replace("…", "[0-9.]+")
    assert got == status and re.search(f"^{pattern} *$", printed, re.MULTILINE), printed


def test_names_resolve_through_the_server_in_resolv_conf(net: Network) -> None:
    net.must("node1", "mkdir -p /etc && echo nameserver 10.0.1.254 > /etc/resolv.conf")
    assert "PING vm2 (10.0.2.1)" in run(net, 1, "ping -c1 vm2")[1]
    assert "PING vm2(fd00:2::1)" in run(net, 1, "ping -6 -c1 vm2")[1]
    assert run(net, 1, "ping -c1 nosuch") == (2, "ping: nosuch: Temporary failure in name resolution\n")
    net.must("node1", "echo nothing > /etc/resolv.conf")


def test_background_capture_prints_its_packets_at_the_end(net: Network) -> None:
    run(net, 1, "tcpdump -n -i vm1 icmp")
    run(net, 1, "ping -c1 10.0.2.1")
    lines = run(net, 1, "fg")[1].splitlines()
    assert re.fullmatch(
        r"\d\d:\d\d:\d\d\.\d{6} IP 10\.0\.1\.1 > 10\.0\.2\.1: ICMP echo request, id \d+, seq 1, length 64", lines[0]
    )
    assert lines[3] == "2 packets captured"


def test_tcpdump_reads_the_capture_file_that_it_wrote(net: Network) -> None:
    run(net, 2, "tcpdump -c1 -w x.pcap icmp")
    run(net, 1, "ping -c1 10.0.2.1")
    run(net, 2, "fg")
    status, printed = run(net, 2, "tcpdump -nter x.pcap")
    assert status == 0 and "ethertype IPv4 (0x0800), length 98: 10.0.1.1 > 10.0.2.1: ICMP echo request" in printed


@pytest.mark.parametrize("flags", ["", "-u "])
def test_nc_sends_its_standard_input(net: Network, flags: str) -> None:
    run(net, 2, f"nc {flags}-l 7000")
    outcome = net.nodes["node1"].shell.call(
        ["ip", "netns", "exec", "vm1", "nc", *flags.split(), "fd00:2::1", "7000"], stdin="hello\n"
    )
    assert outcome.status == 0
    assert run(net, 2, "fg") == (0, "hello\n")


def test_iperf3_reports_the_rate_of_a_rate_limited_link(net: Network) -> None:
    run(net, 2, "iperf3 -s")
    run(net, 1, "tc qdisc add dev vm1 root netem delay 1ms rate 4mbit")
    printed = run(net, 1, "iperf3 -c 10.0.2.1 -t 2")[1]
    run(net, 1, "tc qdisc del dev vm1 root")
    rates = [float(rate) for rate in re.findall(r"([\d.]+) Mbits/sec", printed)]
    assert len(rates) == 4 and all(3.5 < rate < 4 for rate in rates)
    sent, received = re.findall(r"([\d.]+ \wBytes) .* (?:sender|receiver)", printed)
    assert sent == received
    assert "0/87 (0%)  receiver" in run(net, 1, "iperf3 -c 10.0.2.1 -u -t 1")[1]
    run(net, 2, "fg")


def test_ip_output_matches_iproute2(net: Network) -> None:
    lo = "1: lo: <LOOPBACK,UP,LOWER_UP> mtu 65536 qdisc noqueue state UNKNOWN group default qlen 1000\n"
    lo += "    link/loopback 00:00:00:00:00:00 brd 00:00:00:00:00:00\n"
    index = net.nodes["node1"].guests["vm1"].index
    device = (
        f"{index}: vm1: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500 qdisc noqueue state UNKNOWN group "
        "default qlen 1000\n"
    )
    mac = "    link/ether 02:00:00:00:00:01 brd ff:ff:ff:ff:ff:ff\n"
    lasting = "       valid_lft forever preferred_lft forever\n"
    lo += f"    inet 127.0.0.1/8 scope host lo\n{lasting}    inet6 ::1/128 scope host \n{lasting}"
    inet = f"    inet 10.0.1.1/24 scope global vm1\n{lasting}"
    inet6 = f"    inet6 fe80::ff:fe00:1/64 scope link \n{lasting}    inet6 fd00:1::1/64 scope global \n{lasting}"
    assert run(net, 1, "ip a") == (0, lo + device + mac + inet + inet6)
    assert run(net, 1, "ip -4 addr show dev vm1") == (0, device + inet)
    assert run(net, 1, "ip -br -6 a s vm1") == (0, "vm1              UNKNOWN        fe80::ff:fe00:1/64 fd00:1::1/64 \n")
    assert run(net, 1, "ip r") == (
        0,
        "default via 10.0.1.254 dev vm1 \n10.0.1.0/24 dev vm1 proto kernel scope link src 10.0.1.1 \n",
    )
    assert run(net, 1, "ip -6 route show default") == (0, "default via fd00:1::fe dev vm1 metric 1024 pref medium\n")
    assert run(net, 1, "ip ro get 10.0.2.1") == (0, "10.0.2.1 via 10.0.1.254 dev vm1 src 10.0.1.1 uid 0 \n    cache \n")
    run(net, 1, "ip neigh flush all")
    run(net, 1, "ping -c1 10.0.2.1")
    assert run(net, 1, "ip -4 n") == (0, "10.0.1.254 dev vm1 lladdr 02:00:00:00:01:01 REACHABLE \n")
    assert json.loads(run(net, 1, "ip -j r")[1])[0] == {
        "dst": "default",
        "gateway": "10.0.1.254",
        "dev": "vm1",
        "flags": [],
    }
    (link,) = json.loads(run(net, 1, "ip -j link show vm1")[1])
    assert (link["ifname"], link["operstate"], link["address"]) == ("vm1", "UNKNOWN", "02:00:00:00:00:01")


@pytest.mark.parametrize(
    ("line", "status", "expected"),
    [
        ("foo", 1, 'Object "foo" is unknown, try "ip help".'),
        ("addr foo", 255, 'Command "foo" is unknown, try "ip address help".'),
        ("a add 10.0.1.1/24 dev vm1", 2, "Error: ipv4: Address already assigned."),
        ("link set eth9 up", 1, 'Cannot find device "eth9"'),
        ("a add 10.0.1.1/33 dev vm1", 1, 'Error: any valid prefix is expected rather than "10.0.1.1/33".'),
        ("a del 10.0.1.9/24 dev vm1", 2, "Error: ipv4: Address not found."),
        ("r add 10.9.0.0/16 via 10.8.0.1", 2, "Error: Nexthop has invalid gateway."),
        ("r add default via 10.0.1.9", 2, "RTNETLINK answers: File exists"),
        ("r del 10.9.0.0/16", 2, "RTNETLINK answers: No such process"),
        ("l set vm1 mtu 9", 2, "Error: mtu less than device minimum."),
        ("l set vm1 address 02:zz", 1, '"02:zz" is invalid lladdr.'),
        ("r get here", 1, 'Error: any valid address is expected rather than "here".'),
    ],
)
def test_invalid_ip_command_prints_the_error_and_status_of_iproute2(
    net: Network, line: str, status: int, expected: str
) -> None:
    assert run(net, 1, f"ip {line}") == (status, expected + "\n")


def test_veth_pair_connects_a_namespace_to_the_bridge(net: Network) -> None:
    for line in (
        "ip netns add pod",
        "ip link add pod0 type veth peer name pod1",
        "ip link set pod1 netns pod",
        "ip link set pod0 up",
        "ovs-vsctl add-port br-int pod0 -- set interface pod0 external_ids:iface-id=pod",
        "ip netns exec pod ip link set pod1 address 02:00:00:00:00:09 up",
        "ip -n pod addr add 10.0.1.9/24 dev pod1",
        "ovn-nbctl --wait=hv lsp-add net1 pod -- lsp-set-addresses pod '02:00:00:00:00:09 10.0.1.9'",
    ):
        net.must("node1", line)
    assert "pod1@pod0" in net.must("node1", "ip -n pod -br link")
    assert " 0% packet loss" in net.must("node1", "ip netns exec pod ping -c1 10.0.1.1")
