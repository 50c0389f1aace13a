"""Tunnels obey the IPsec policies of their hosts.

The tests install no keys, so a policy that requires ESP blocks all matching traffic.
"""

from __future__ import annotations

import pytest

from tests.integration import traffic
from tests.integration.two_switches import (
    UNDERLAYS,
    appctl,
    connect,
    exchange,
    into_kernel,
    ip,
    need_fast_path,
    passes,
    stop_switch,
)
from tests.integration.veths import veths as veths
from tests.waiting import PATIENCE_S, eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]

DIRECTIONS = {"a": "out", "b": "in"}
"""The IPsec policy direction that datagrams from a to b have on each host."""


@pytest.fixture
def ends(veths, version, kind):
    """Connect the hosts by a tunnel, and return their underlay addresses."""
    need_fast_path(veths)
    if veths.run("sh", "-c", "ip xfrm policy flush || echo no", host="a"):
        pytest.skip("the kernel has no IPsec policies")
    connect(veths, version, kind)
    return [UNDERLAYS[version][0].format(number) for number in (1, 2)]


def xfrm(veths, host, *lines):
    """Change IPsec policies, and wait for two iterations of ovs-vswitchd's event loop, so that it has noticed the
    change.
    """
    ip(veths, host, *(f"xfrm policy {line}" for line in lines))
    for _ in range(2):
        appctl(veths, host, "version")


@pytest.mark.parametrize(("host", "version", "kind"), [("a", 4, "geneve"), ("b", 6, "geneve"), ("a", 6, "vxlan")])
def test_ipsec_policy_blocks_an_established_ebpf_tunnel_flow_until_it_is_removed(veths, ends, host):
    a, b = ends
    way = DIRECTIONS[host]
    network = "192.0.2.0/24" if "." in a else "fd00::/64"
    policies = (
        f"src {a} dst {b} dir {way} tmpl proto esp",
        f"src {network} dst {network} proto udp dport 4789 dir {way} tmpl proto esp",
        f"dst {b} proto udp dir {way} action block",
    )
    with exchange(veths, "g1", "g2", "10.0.0.2") as (near, far):
        for policy in policies:
            xfrm(veths, host, f"add {policy}")
            assert not any(passes(near, far) for _ in range(3)), policy
            xfrm(veths, host, "flush")
            into_kernel(veths, near, far)
        xfrm(veths, host, f"setdefault {way} block")
        assert not passes(near, far)


@pytest.mark.parametrize(("version", "kind"), [(4, "geneve")])
def test_ipsec_policies_for_other_traffic_do_not_take_tunnels_off_the_fast_path(veths, ends):
    a, b = ends
    others = (
        f"src {a} dst {b}9 dir out tmpl proto esp",
        f"src {a} dst {b} proto tcp dir out tmpl proto esp",
        f"src {a} dst {b} proto udp dport 500 dir out tmpl proto esp",
        f"src {a} dst {b} dir fwd tmpl proto esp",
        f"src {a} dst {b} dir out action allow",
    )
    xfrm(veths, "a", *(f"add {policy}" for policy in others))
    with exchange(veths, "g1", "g2", "10.0.0.2") as (near, far):
        assert traffic.answered(near, far, PATIENCE_S)


@pytest.mark.parametrize("kind", ["geneve"])
@pytest.mark.parametrize(("host", "version", "is_stopped"), [("a", 6, True), ("b", 4, False)])
def test_ipsec_policy_also_blocks_the_megaflows_left_by_a_previous_daemon(veths, ends, host, is_stopped):
    """The bridge has no flows after the restart, so the previous daemon's megaflows would otherwise stay
    for a while.
    """
    policy = "add src {} dst {} dir {} tmpl proto esp".format(*ends, DIRECTIONS[host])
    with exchange(veths, "g1", "g2", "10.0.0.2") as (near, far):
        stop_switch(veths, host)
        veths.vsctl(host, "--no-wait", "set-fail-mode", "br0", "secure")
        eventually(lambda: passes(near, far))
        if is_stopped:
            ip(veths, host, f"xfrm policy {policy}")
        veths.start_switch(host)
        if not is_stopped:
            xfrm(veths, host, policy)
        assert not passes(near, far)
