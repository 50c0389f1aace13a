"""Tests `never` lines whose target is the next hop of a route, and so receives packets for other addresses."""

from __future__ import annotations

import pytest

from pyovn.diagnostics.tools.policy.expectations import check, parse_expectations
from pyovn.lab import load
from tests.diagnostics.reach.networks import read

OK = "ok"
FAILED = "failed"
ONLY_BEHIND_VPN = """acl-add s0 to-lport 1 'outport == "vpn"' drop
-- acl-add s0 to-lport 2 'outport == "vpn" && ip4.dst == 192.168.5.0/24' allow"""


def campus(vms: int, commands: str):
    """A router with the VM vpn on the switch s0, and with other VMs on s1, each of which has a floating IP."""
    lab = load("hosts: 1")
    lines = ["lr-add r -- set Logical_Router r options:chassis=node1"]
    for n, subnet in enumerate(("10.0.0", "10.0.1", "172.16.0")):
        lines.append(f"ls-add s{n} -- lrp-add r r{n} 02:00:00:00:01:0{n} {subnet}.1/24")
        lines.append(f"lsp-add-router-port s{n} s{n}-r r{n}")
    lines.append("lsp-add s0 vpn -- lsp-set-addresses vpn '02:00:00:00:02:01 10.0.0.2'")
    for n in range(10, 10 + vms):
        addresses = f"'02:00:00:00:03:{n} 10.0.1.{n}'"
        lines.append(f"lsp-add s1 v{n} -- lsp-set-addresses v{n} {addresses} -- lsp-set-port-security v{n} {addresses}")
        lines.append(f"lr-nat-add r dnat_and_snat 172.16.0.{n} 10.0.1.{n}")
    lines += [" ".join(ONLY_BEHIND_VPN.split()), commands]
    lab.must("node1", f"ovn-nbctl --wait=sb {' -- '.join(lines)}")
    return read(lab)


def result_of(network, line: str) -> str:
    return check(network, parse_expectations("", line)[0], False).result


@pytest.mark.parametrize(
    ("commands", "result"),
    [
        ("lr-route-add r 192.168.5.0/24 10.0.0.2", FAILED),
        ("lr-route-add r 192.168.6.0/24 10.0.0.2", OK),
        ("lr-route-add r 192.168.5.0/24 10.0.0.3", OK),
        ("lr-route-add r 192.168.6.0/24 10.0.0.2 -- lr-route-add r 192.168.5.7/32 10.0.0.2", FAILED),
        ("lr-route-add r 0.0.0.0/0 10.0.0.2", FAILED),
        ("--policy=src-ip lr-route-add r 10.0.1.10/32 10.0.0.2", FAILED),
        ("lr-route-add r 192.168.5.0/24 10.0.0.3 -- lr-policy-add r 1 ip4 reroute 10.0.0.2", FAILED),
    ],
)
def test_packets_are_followed_to_a_next_hop(commands, result):
    assert result_of(campus(1, commands), "never v10 vpn tcp/22") == result


def test_work_for_a_next_hop_is_proportional_to_the_floating_ips_of_other_vms():
    def steps(vms: int) -> int:
        network = campus(vms, "lr-route-add r 192.168.6.0/24 10.0.0.2")
        assert result_of(network, "never any vpn tcp/22") == OK
        return network.steps

    assert steps(40) < 4 * steps(10)
