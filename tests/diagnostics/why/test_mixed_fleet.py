"""Tests `never` lines for an unbound port, which may start on a host with upstream's ovn-controller or on one with
pyovn's.
"""

from __future__ import annotations

import pytest

from tests.diagnostics.why.small_network import in_lab, type_in

PORTS = "lsp-add web new -- lsp-set-addresses new '02:00:00:00:01:09 10.0.1.9' -- pg-add guests new -- pg-add nobody"
HOLDS = 0
FAILS = 1
UNCLEAR = 2


@pytest.mark.long
@pytest.mark.parametrize(
    ("direction", "match", "pair"),
    [
        ("to-lport", "outport == @guests || outport == @nobody", "vm1 new"),
        ("from-lport", "inport == {@guests, @nobody}", "new vm1"),
    ],
)
def test_allow_acl_with_an_empty_port_group_counts_while_any_host_would_apply_it(direction, match, pair):
    lab = in_lab()
    type_in(lab, f"{PORTS} -- acl-add web {direction} 1 ip drop -- acl-add web {direction} 2 '({match}) && udp' allow")

    def statuses():
        return [
            lab.sh("node1", f"echo never {pair} {traffic} | pyovn check --well-behaved -").status
            for traffic in ("udp", "tcp")
        ]

    assert statuses() == [FAILS, HOLDS]
    for host, status in (("node2", UNCLEAR), ("node1", HOLDS)):
        lab.must(host, "ovn-appctl -t ovn-controller debug/pause")
        lab.must("node1", f"ovn-sbctl remove Chassis {host} other_config is-pyovn")
        assert statuses() == [status, HOLDS]
