"""Frames that arrive at a switch port do not reach the host's own network stack, with either datapath."""

from __future__ import annotations

import pytest

from tests.integration.host_stack import PROTOCOLS, answered, machine
from tests.integration.two_switches import stop_switch
from tests.integration.veths import veths as veths
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.long]


@pytest.mark.parametrize("kind", ["veth", "card"])
@pytest.mark.parametrize("fast", ["true", "false"])
def test_host_stack_receives_no_frames_from_a_device_while_it_is_a_switch_port(veths, fast, kind):
    veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
    end = machine(veths, kind)
    mac = int(veths.run("ip", "-br", "link", "show", "nic", host="a").split()[2].replace(":", ""), 16)
    try:
        eventually(lambda: answered(end, mac) == PROTOCOLS)
        veths.vsctl("a", "add-port", "br0", "nic")
        assert answered(end, mac) == set()
        # The host's stack must still get no frames after its nftables rules are flushed, and while ovs-vswitchd
        # restarts.
        veths.run("nft", "flush", "ruleset", host="a", check=False)
        assert answered(end, mac) == set()
        stop_switch(veths, "a")
        assert answered(end, mac) == set()
        veths.start_switch("a")
        veths.vsctl("a", "del-port", "nic")
        eventually(lambda: answered(end, mac) == PROTOCOLS)
        veths.vsctl("a", "add-port", "br0", "nic")
        assert answered(end, mac) == set()
        stop_switch(veths, "a", "--cleanup")
        eventually(lambda: answered(end, mac) == PROTOCOLS)
    finally:
        end.close()


def test_host_stack_receives_no_frames_of_a_switch_port_when_the_datapath_is_changed(veths):
    """The datapath is switched to Python and back while the daemon runs."""
    end = machine(veths, "veth")
    mac = int(veths.run("ip", "-br", "link", "show", "nic", host="a").split()[2].replace(":", ""), 16)
    try:
        veths.vsctl("a", "add-port", "br0", "nic")
        for fast in ("false", "true"):
            veths.vsctl("a", "set", "open_vswitch", ".", f"other_config:fast-path={fast}")
            assert answered(end, mac) == set()
        veths.vsctl("a", "del-port", "nic")
        eventually(lambda: answered(end, mac) == PROTOCOLS)
    finally:
        end.close()
