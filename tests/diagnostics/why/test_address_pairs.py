"""Tests `never` lines for addresses that lead to an address in a VM's `port_security`."""

from __future__ import annotations

import pytest

from pyovn.lab import load
from tests.diagnostics.why.verdicts import TENANTS, change


@pytest.fixture
def lab():
    return load(TENANTS)


@pytest.mark.long
@pytest.mark.parametrize(
    ("commands", "source", "target"),
    [
        ("lb-add lb 10.0.9.9:80 10.0.1.50:80 -- lr-lb-add r1 lb", "a", "10.0.9.9"),
        ("lr-nat-add r1 dnat_and_snat 172.16.0.50 10.0.1.50", "b", "172.16.0.50"),
        ("lr-route-add r1 10.7.0.0/24 10.0.1.50", "a", "10.7.0.7"),
    ],
)
def test_never_line_does_not_hold_if_its_target_leads_to_an_address_pair(lab, commands, source, target):
    mac = lab.must("node1", "ovn-nbctl lsp-get-addresses c").split()[0]
    change(lab, f"lsp-set-port-security c '{mac} 10.0.1.3 10.0.1.50' -- {commands}")
    done = lab.sh("node1", f"echo never {source} {target} tcp/80 | pyovn check --well-behaved -")
    assert done.status == 2 and "c@10.0.1.50" in done.out, done.out
    change(lab, """acl-add red to-lport 1000 'outport == "c" && ip' drop""")
    done = lab.sh("node1", f"echo never {source} {target} tcp/80 | pyovn check --well-behaved -")
    assert done.status == 0, done.out
