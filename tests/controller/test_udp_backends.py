"""Tests when the connections of a removed UDP backend are flushed.

`tests/lab/test_udp_backends.py` tests the effect on packets.
"""

from __future__ import annotations

import pytest

from pyovn.openflow.message import CtFlush
from pyovn.ovsdb.operation import EVERY, Delete, Insert, Update
from pyovn.schemas import sb, vswitch
from tests.controller.host import Host
from tests.controller.small_network import network


def host_that_loses_a_udp_backend(datapath_version: str, *, answers: bool = True) -> Host:
    host = Host()
    host.run()
    host.configure(Update(vswitch.Bridge, EVERY, {"datapath_version": datapath_version}))
    network(host)
    host.plug("tap1", "p1", 5)
    datapaths = tuple(host.sb.rows(sb.DatapathBinding))
    host.network(
        Insert(sb.LoadBalancer, {"vips": {"10.0.0.9:53": "10.0.0.2:53"}, "protocol": "udp", "datapaths": datapaths})
    )
    host.run()
    host.switch.answers = answers
    host.network(Delete(sb.LoadBalancer, EVERY))
    host.run()
    return host


@pytest.mark.parametrize(("datapath_version", "flushes"), [("<built-in>", 1), ("<unknown>", 0)])
def test_udp_backend_is_not_flushed_on_the_kernel_module(datapath_version: str, flushes: int) -> None:
    host = host_that_loses_a_udp_backend(datapath_version)
    assert sum(isinstance(message, CtFlush) for message in host.switch.heard) == flushes


@pytest.mark.parametrize(("is_confirmed", "flushes"), [(True, 1), (False, 2)])
def test_flush_is_repeated_in_a_new_session_unless_the_switch_has_confirmed_it(
    is_confirmed: bool, flushes: int
) -> None:
    host = host_that_loses_a_udp_backend("<built-in>", answers=is_confirmed)
    host.switch.answers = True
    host.channel.epoch += 1
    host.run()
    assert sum(isinstance(message, CtFlush) for message in host.switch.heard) == flushes
