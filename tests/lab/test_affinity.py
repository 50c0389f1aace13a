"""Session affinity answers a client's first packet, and keeps its backend through a restart of ovn-controller."""

from __future__ import annotations

import pytest

from tests.lab.nat_networks import device, serve
from tests.lab.provider import provider_network, settle

pytestmark = pytest.mark.ci_only


@pytest.mark.parametrize(("client", "attach"), [("vm1", "ls-lb-add net"), ("out", "lr-lb-add r1")])
def test_each_request_gets_an_answer_from_the_same_backend(client, attach):
    net = provider_network()
    serve(net, "vm1", "vm2")
    vips = [f"192.0.2.{number}" for number in range(101, 109)]
    net.must("node1", "ovn-nbctl lrp-del-gateway-chassis r1-up node1 -- set Logical_Router r1 options:chassis=node1")
    for vip in vips:
        net.must("node1", f"ovn-nbctl lb-add shop {vip}:80 10.0.0.1:80,10.0.0.2:80 udp")
    net.must("node1", f"ovn-nbctl set Load_Balancer shop options:affinity_timeout=600 -- {attach} shop")
    settle(net)

    def backends():
        replies = [device(net, client).ask_udp(vip, 80, b"?", timeout=3) for vip in vips]
        assert all(replies)
        return [reply.payload.split()[0] for reply in replies]

    first = backends()
    assert len(set(first)) == 2 and backends() == first
    net.stop("node1", "ovn-controller")
    net.start("node1", "ovn-controller")
    settle(net)
    assert backends() == first
