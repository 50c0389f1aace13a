"""The faults that are named for this host's own stack are those for which Linux loses the packets."""

import os
import subprocess

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.command_io.local_system import LocalSystem
from pyovn.diagnostics.tools.doctor.firewall import Datagram
from pyovn.diagnostics.tools.doctor.host_stack import arrival_fault
from pyovn.diagnostics.tools.doctor.node import Node
from tests.integration import needs

WIRING = """
ip link add near up type veth peer name eth0 netns {vm}
ip link add far up type veth peer name eth0 netns {server}
ip address add 10.0.1.1/24 dev near; ip address add 10.0.2.1/24 dev far; ip link set lo up
ip -n {vm} link set eth0 up; ip -n {vm} address add 10.0.1.2/24 dev eth0; ip -n {vm} route add default via 10.0.1.1
ip -n {server} link set eth0 up; ip -n {server} address add 10.0.2.2/24 dev eth0
ip -n {server} route add default via 10.0.2.1
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.near.rp_filter=0
"""
OWN = "10.0.1.1"
BEYOND = "10.0.2.2"


def chain(hook, rules):
    return f"nft 'table inet guard {{ chain {hook} {{ type filter hook {hook} priority 0; {rules}; }}; }}'"


def sh(line):
    subprocess.run(["sh", "-ec", line], check=True)


@pytest.fixture
def pings(own_namespace, request):
    """Tells whether a machine behind the device `near` gets a reply from an address."""
    needs.need("nft")
    names = {kind: f"py{kind}{os.getpid()}" for kind in ("vm", "server")}
    for name in names.values():
        sh(f"ip netns add {name}")
        request.addfinalizer(lambda name=name: sh(f"ip netns del {name}"))
    sh(WIRING.format(**names))

    def ping(address, wait_s):
        words = ["ip", "netns", "exec", names["vm"], "ping", "-c1", f"-W{wait_s}", address]
        return subprocess.run(words, capture_output=True, check=False).returncode == 0

    return ping


@pytest.mark.parametrize(
    ("target", "mistake", "named"),
    [
        (BEYOND, "true", ""),
        (BEYOND, chain("forward", "policy drop; ct state established accept; icmp type echo-request accept"), ""),
        (BEYOND, chain("input", "policy drop"), ""),
        (BEYOND, chain("forward", "policy drop; tcp dport 22 accept"), "does not forward the packets"),
        (BEYOND, chain("forward", "iifname near oifname far drop"), "the chain forward of the nftables table"),
        (BEYOND, "sysctl -qw net.ipv4.ip_forward=0", "is the next hop 10.0.1.1, but does not forward"),
        (BEYOND, "ip route del 10.0.2.0/24", "has no route for packets from 10.0.1.2 to 10.0.2.2"),
        (OWN, chain("input", "icmp type echo-request drop"), "the chain input of the nftables table"),
        (OWN, "ip route add 10.0.1.2 dev far", "has no route to 10.0.1.2 through near"),
        (OWN, "ip route add 10.0.1.2 dev far; sysctl -qw net.ipv4.conf.all.rp_filter=1", "the reverse path filter"),
    ],
)
def test_fault_is_named_only_if_linux_loses_the_packet_and_its_fix_lets_it_in(pings, target, mistake, named):
    def examine():
        packet = Datagram("10.0.1.2", target, 0, "near", is_outgoing=False, protocol="icmp")
        return arrival_fault(Node(LocalSystem(60), {"OVS_RUNDIR": "/nonexistent"}, {}), "this host", packet)

    sh(mistake)
    fault = examine()
    if not named:
        assert fault is None
        assert pings(target, 60)
        return
    assert named in fault.sentence
    assert not pings(target, 0.1)
    if not fault.fix:
        return
    sh(line_of(fault.fix))
    if "reverse" in named:
        # The route back is a second fault, which the filter has hidden.
        assert "through near" in examine().sentence
    else:
        assert pings(target, 60)
