"""The chain that `pyovn doctor` blames for a blocked tunnel is the one in which Linux drops its packets."""

import json
import socket
import subprocess

import pytest

from pyovn.catalogue.fix import line_of
from pyovn.diagnostics.tools.doctor.firewall import Datagram, in_iptables, in_nftables
from tests.integration import needs

INCOMING = Datagram("127.0.0.2", "127.0.0.1", 6081, "lo", is_outgoing=False)
RULESETS = {
    (
        "chain input { type filter hook input priority 0; policy drop; ct state established,related accept; "
        "tcp dport 22 accept; }"
    ): True,
    (
        "chain input { type filter hook input priority 0; policy drop; udp dport { 53, 6000-6100 } counter accept; }"
    ): False,
    "chain input { type filter hook input priority 0; udp dport 6081 ip saddr != 10.0.0.0/8 reject; }": True,
    'chain input { type filter hook input priority 0; ip6 saddr ::/0 drop; iifname "eth*" drop; }': False,
    "chain input { type filter hook input priority 0; policy drop; iif lo accept; }": False,
    (
        "chain zone { udp dport 53 accept; }; chain input { type filter hook input priority 0; jump zone; "
        "meta l4proto udp drop; }"
    ): True,
    (
        "chain zone { udp dport 6081 accept; }; chain input { type filter hook input priority 0; "
        "policy drop; goto zone; }"
    ): False,
    (
        "set p { type ipv4_addr; elements = { 127.0.0.2 }; }; chain input { type filter hook input priority 0; "
        "ip saddr @p drop; }"
    ): True,
    (
        "chain input { type filter hook input priority 0; policy drop; "
        "ct state vmap { established : accept, invalid : drop }; }"
    ): True,
    "chain early { type filter hook prerouting priority -300; th dport 6081 log drop; }": True,
    "chain input { type filter hook input priority 0; policy drop; limit rate 1000/second accept; }": False,
}


def passes():
    """Whether Linux delivers the datagram.

    On the loopback device, it does that before the call that sends it returns.
    """
    with socket.socket(type=socket.SOCK_DGRAM) as receiver, socket.socket(type=socket.SOCK_DGRAM) as sender:
        receiver.bind((INCOMING.destination, INCOMING.port))
        receiver.settimeout(0.1)
        sender.bind((INCOMING.source, 0))
        sender.sendto(b"x", (INCOMING.destination, INCOMING.port))
        try:
            return bool(receiver.recv(1))
        except TimeoutError:
            return False


@pytest.mark.parametrize(("chains", "is_blocked"), RULESETS.items())
def test_nftables_chain_is_blamed_only_if_it_drops_and_the_fix_opens_it(own_namespace, chains, is_blocked):
    needs.need("nft")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    if subprocess.run(["nft", f"table inet guard {{ {chains}; }}"], check=False).returncode:
        pytest.skip("the kernel lacks a module for these rules")
    ruleset = json.loads(subprocess.check_output(["nft", "-j", "list", "ruleset"]))["nftables"]
    block = in_nftables(ruleset, INCOMING)
    assert (block is not None, passes()) == (is_blocked, not is_blocked)
    if block:
        assert "of the nftables table inet guard" in block.title
        subprocess.run(line_of(block.fix), shell=True, check=True)
        assert passes()


@pytest.mark.parametrize(
    ("policy", "rules", "is_blocked"),
    [
        ("DROP", ["-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT", "-p tcp -m tcp --dport 22 -j ACCEPT"], True),
        ("DROP", ['-p udp -m multiport --dports 53,6000:6100 -m comment --comment "-j DROP" -j ACCEPT'], False),
        ("ACCEPT", ["-j own", "-j REJECT --reject-with icmp-host-prohibited"], True),
        ("ACCEPT", ["! -s 127.0.0.0/8 -j DROP", "-i eth+ -j DROP"], False),
        ("DROP", ["-m set --match-set peers src -j ACCEPT"], False),
    ],
)
def test_iptables_chain_is_blamed_only_if_it_certainly_drops(policy, rules, is_blocked):
    lines = [
        "*filter",
        f":INPUT {policy} [0:0]",
        ":own - [0:0]",
        *(f"-A INPUT {rule}" for rule in rules),
        "-A own -j LOG",
        "COMMIT",
    ]
    block = in_iptables("\n".join(lines), "iptables", INCOMING)
    assert bool(block) == is_blocked
    assert not block or line_of(block.fix).startswith(
        "iptables -t filter -I INPUT -s 127.0.0.2 -p udp --dport 6081 -j ACCEPT"
    )
