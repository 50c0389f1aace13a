"""Hosts with real daemons on the eBPF datapath, and checks of what it forwards."""

from __future__ import annotations

import pytest

from tests.integration.two_switches import appctl, need_fast_path
from tests.vswitch.board import udp


@pytest.fixture
def hosts(veths):
    need_fast_path(veths)
    return veths


def set_flows(hosts, host, lines):
    path = hosts.folder / "flows"
    path.write_text("\n".join(lines) + "\n")
    bridge = f"unix:{hosts.folder}/{host}/br0.mgmt"
    hosts.program("ovs_ofctl", "-O", "OpenFlow15", "--bundle", "replace-flows", bridge, str(path), host=host)


def counter(hosts, name):
    return int(appctl(hosts, "a", "coverage/read-counter", name))


def assert_forwarded(near, far, ports):
    for port in ports:
        near.send(udp("10.0.0.1", "10.0.0.2", port, 2))
        assert far.recv(100) == udp("10.0.0.1", "10.0.0.2", port, port)


@pytest.fixture
def pair(veths):
    """Two guests, one on a veth and one on an internal port, on the eBPF datapath."""
    veths.guest("a", "g1", "10.0.0.1")
    veths.machine("a", "m2", "10.0.0.2")
    need_fast_path(veths)
    return veths


def add_second_host(pair):
    """Add host b with the guest g3, and connect both hosts by the veth pair `wire`."""
    pair.namespace("b")
    pair.start("b")
    pair.vsctl("b", "add-br", "br0")
    pair.guest("b", "g3", "10.0.0.3")
    pair.run("ip", "link", "add", "wire", "type", "veth", "peer", "name", "wire", "netns", f"{pair.name}-b", host="a")
