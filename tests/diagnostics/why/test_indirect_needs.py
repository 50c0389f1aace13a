"""Tests the rows that traffic relies on although its packets do not meet them: the parent of a nested port, and health
checks.
"""

from __future__ import annotations

import pytest

from pyovn.lab import load
from tests.diagnostics.why.verdicts import TENANTS, change, gate

pytestmark = pytest.mark.ci_only

NESTED = "lsp-add blue nested a 7 -- lsp-set-addresses nested '02:00:00:00:02:09 10.0.2.9'"


@pytest.fixture
def lab():
    made = load(TENANTS)
    change(made, NESTED)
    return made


@pytest.mark.long
@pytest.mark.parametrize(
    "commands",
    [
        "lsp-del a",
        "set Logical_Switch_Port a name=renamed",
        "lsp-set-type a localport",
        "lsp-set-options a requested-chassis=node2",
        "lsp-set-options a iface-id-ver=2",
        "set Logical_Switch_Port a parent_name=c tag_request=9",
    ],
)
def test_check_refuses_a_change_that_unbinds_the_parent_of_a_nested_port(lab, commands):
    refused = gate(lab, "must nested b", commands)
    assert refused.status == 1 and "its parent a" in refused.err, refused.err
    assert gate(lab, "must c internet", f"--dry-run {commands}").status == 0


@pytest.mark.parametrize(
    "commands",
    [
        "lsp-set-options a requested-chassis=node1,node2",
        "lsp-set-addresses a unknown",
        "lsp-del a -- lsp-add blue a",
        "lsp-del c",
    ],
)
def test_check_accepts_a_change_that_leaves_the_parent_bound(lab, commands):
    accepted = gate(lab, "must nested b", commands)
    assert accepted.status == 0, accepted.err


@pytest.mark.parametrize("ends", ["nested b", "b nested"])
def test_answer_is_no_if_a_nested_port_requests_another_host_than_its_parents(lab, ends):
    assert lab.sh("node1", f"pyovn why {ends}").status == 0
    change(lab, "lsp-set-options nested requested-chassis=node2")
    # Upstream's ovn-controller releases such a port.
    lab.must("node1", "ovn-appctl -t ovn-controller debug/pause && ovn-sbctl lsp-unbind nested")
    done = lab.sh("node1", f"pyovn why --no-preview {ends}")
    assert done.status == 1 and "nested may only be on host node2, but its parent a is on node1" in done.out, done.out
    assert lab.sh("node1", "pyovn why --no-preview nested internet").status == 2


@pytest.mark.parametrize(
    ("backend", "source", "reason"),
    [
        ("10.0.2.2", "10.0.2.2", "its own address"),
        ("10.0.2.2", "10.0.2.255", "the subnet's broadcast address"),
        ("[fd00::2]", "[fd00::2]", "its own address"),
    ],
)
def test_check_refuses_health_checks_from_an_address_that_the_backend_cannot_answer(lab, backend, source, reason):
    vip, free = ("[fd01::99]", "[fd00::fa]") if ":" in backend else ("10.96.0.1", "10.0.2.250")
    change(
        lab,
        "lsp-set-addresses b '02:00:00:00:02:02 10.0.2.2 fd00::2' "
        "-- add Logical_Router_Port r2-blue networks '\"fd00::1/64\"'",
    )
    change(lab, f"lsp-set-port-security b -- lb-add web '{vip}:80' '{backend}:80' -- ls-lb-add blue web")
    check = (
        f"""-- --id=@c create Load_Balancer_Health_Check 'vip="{vip}:80"' -- set Load_Balancer web health_check=@c"""
    )
    line = f"must b {vip.strip('[]')} tcp/80"
    mapping = f"""'ip_port_mappings:"{backend}"="b:%s"'"""
    lab.must("node1", f"echo {line} | pyovn check -")
    assert gate(lab, line, f"--dry-run {check} {mapping % free}").status == 0
    refused = gate(lab, line, f"{check} {mapping % source}")
    assert refused.status == 1 and reason in refused.err, refused.err


def test_disabled_router_is_the_cause_if_its_peer_has_lost_it(lab):
    change(
        lab,
        "lrp-add r1 to-r2 02:00:00:00:08:01 10.0.8.1/30 peer=to-r1 "
        "-- lrp-add r2 to-r1 02:00:00:00:08:02 10.0.8.2/30 peer=to-r2",
    )
    change(
        lab,
        "lr-route-add r1 10.0.2.0/24 10.0.8.2 -- lr-route-add r2 10.0.1.0/24 10.0.8.1 "
        "-- set Logical_Router r2 enabled=false",
    )
    assert lab.sh("node1", "pyovn why --no-preview a b").out.startswith("no: router r2 is disabled")


def test_answer_claims_no_loss_if_the_other_ecmp_route_is_unknown(lab):
    change(lab, "lb-add forward 198.51.100.9:80 10.0.2.2:80 -- lr-lb-add r2 forward")
    change(lab, "--ecmp lr-route-add r1 198.51.100.0/24 172.16.0.11")
    change(lab, "--ecmp lr-route-add r1 198.51.100.0/24 172.16.0.1")
    done = lab.sh("node1", "pyovn why a 198.51.100.9 tcp/80")
    assert (
        done.out.startswith("yes: the configuration lets a reach 198.51.100.9, at least sometimes\n")
        and "perhaps not always: " in done.out
    ), done.out
    assert "only sometimes" not in lab.sh("node1", "echo must a 198.51.100.9 tcp/80 | pyovn check -").out


def test_check_names_a_vm_that_leaves_the_group_of_a_line(net):
    net.must(
        "node1",
        "ovn-nbctl --wait=sb pg-add clients vm1 vm3; printf 'must vm1 vm3\\nnever internet @clients\\n' > expected",
    )
    done = net.sh("node1", "ovn-nbctl --check=expected pg-set-ports clients vm1")
    assert done.status == 0 and "vm3, which would no longer be in the groups of line 2" in done.err, done


def test_check_names_the_lines_that_do_not_hold_before_the_change(lab):
    lab.must("node1", "printf 'must nested b\\nmust nobody b\\nnever nested b\\n' > expected")
    done = lab.sh("node1", "ovn-nbctl --check=expected lsp-add blue new")
    assert done.status == 0
    assert done.err.splitlines() == [
        "Not examined:",
        f"  line 2, which protects nothing: {lab.sh('node1', 'pyovn why nobody b').err.partition(': ')[2].strip()}",
        "  some traffic of line 3, which already fails: never nested b",
    ]
