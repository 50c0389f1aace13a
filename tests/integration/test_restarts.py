"""What a switch finds of its predecessor: connections in the kernel, which must come under the flows again, and the host's devices."""

from __future__ import annotations

import pytest

from pyovn.runtime import inherited
from tests.integration import traffic
from tests.integration.test_system_ports import veths as veths
from tests.integration.two_switches import exchange, need_fast_path, passes, stop_switch
from tests.waiting import eventually

pytestmark = [pytest.mark.integration, pytest.mark.slow]


@pytest.fixture
def connection(veths):
    """Both ends of a connection that is in the kernel while the switch is stopped. br0 and another bridge will start without flows."""
    need_fast_path(veths)
    veths.guest("a", "g1", "10.0.0.1")
    veths.guest("a", "g2", "10.0.0.2")
    unused = "add-br unused -- set-fail-mode unused secure -- add-port unused t -- set interface t type=vxlan options:remote_ip=127.0.0.2"
    veths.vsctl("a", *unused.split())
    with exchange(veths, "g1", "g2", "10.0.0.2") as ends:
        stop_switch(veths, "a")
        veths.vsctl("a", "--no-wait", "set-fail-mode", "br0", "secure")
        yield ends


def start_waiting(veths, seconds):
    """Start the switch with another limit for its wait for flows."""
    site = veths.folder / "site"
    site.mkdir()
    (site / "sitecustomize.py").write_text(f"import {inherited.__name__} as module; module.MAX_WAIT_S = {seconds}")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(site), prepend=":")
        veths.start_switch("a")


def test_old_connections_last_until_there_are_flows_and_then_obey_them(veths, connection):
    start_waiting(veths, 3600)
    assert traffic.answered(*connection)
    veths.program("ovs_ofctl", "add-flow", "br0", "actions=drop", host="a")
    eventually(lambda: not passes(*connection))


def test_old_connections_end_if_no_flows_come(veths, connection):
    start_waiting(veths, 0.5)
    eventually(lambda: not passes(*connection))
