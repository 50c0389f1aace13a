"""Dynamic routing with real daemons: OVN's routes are advertised to the host's kernel, and the kernel's BGP routes are
learned.
"""

from __future__ import annotations

import pytest

from tests.integration.needs import need
from tests.integration.network import network
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

NETWORK = """
underlay
central 192.168.0.1
host hv1 192.168.0.2
on central ovn-nbctl lr-add r -- set Logical_Router r options:dynamic-routing=true options:dynamic-routing-vrf-id=1337
on central ovn-nbctl ls-add net0 -- lrp-add r r-net0 02:00:00:00:00:01 10.0.0.1/24 -- lsp-add-router-port net0 net0-r r-net0
on central ovn-nbctl ls-add out -- lrp-add r r-out 02:00:00:00:00:02 10.1.0.1/24 -- lsp-add-router-port out out-r r-out
on central ovn-nbctl set Logical_Router_Port r-out options:dynamic-routing-redistribute=connected -- lrp-set-gateway-chassis r-out hv1
on central ovn-nbctl --wait=hv --timeout=120 sync
"""  # noqa: E501
TABLE = 'ip -n "$ID-hv1" route show table 1337'


def test_routes_are_exchanged_with_the_kernel(tmp_path):
    need()
    with network(tmp_path) as net:
        net.run(*NETWORK.strip().splitlines())
        eventually(lambda: "blackhole 10.1.0.0/24 proto 84 metric 1000" in net.run(f"{TABLE} || true"))
        net.run('ip -n "$ID-hv1" route add 203.0.113.0/24 via 192.168.0.1 proto bgp table 1337')
        eventually(lambda: "203.0.113.0/24" in net.run("on central ovn-sbctl list Learned_Route"))
        net.run('ip -n "$ID-hv1" route del 203.0.113.0/24 table 1337')
        eventually(lambda: not net.run("on central ovn-sbctl list Learned_Route").strip())
        net.run("on hv1 ovn-appctl -t ovn-controller exit --restart")
        assert "proto 84" in net.run(TABLE)
