"""The fast flow printer, which works on bytes, must print the same text as the general decoder and formatter."""

from __future__ import annotations

import ipaddress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pyovn.openflow.action import Actions
from pyovn.openflow.match import Match
from pyovn.openflow.message import FlowStats, FlowStatsReply
from pyovn.openflow.message_codec import VERSIONS, decode, encode
from pyovn.openflow.messages.flow_stats import format_flow_stats
from pyovn.openflow.ports import TABLE_NAMES
from pyovn.openflow.text.flow_dump import FlowPrinter
from pyovn.packet.address import format_ipv6
from tests.openflow.sample_messages import FLOW
from tests.openflow.samples import ACTIONS, RECORDED, matches

NAMES = {1: "eth0", 2: "x-y", TABLE_NAMES + 1: "acl"}


def check(flows: list[FlowStats], version: int, stats: bool) -> None:
    data = encode(FlowStatsReply(tuple(flows)), version, 1)
    expected = [f" {format_flow_stats(flow, NAMES, stats=stats)}" for flow in decode(data)[2].flows]
    assert FlowPrinter(version, NAMES, stats=stats).lines(data).splitlines() == expected


@settings(max_examples=80)
@given(
    matches(), ACTIONS, st.lists(st.integers(0, 3), min_size=13, max_size=13), st.sampled_from(VERSIONS), st.booleans()
)
def test_fast_printer_matches_the_general_formatter_on_random_flows(
    match: Match, actions: Actions, numbers: list[int], version: int, stats: bool
) -> None:
    check([FlowStats(match, actions, *numbers), FLOW], version, stats)


@pytest.mark.parametrize("version", VERSIONS)
def test_fast_printer_matches_the_general_formatter_on_recorded_flows(version: int) -> None:
    sent = [decode(recorded.data)[2] for recorded in RECORDED]
    check([FlowStats(flow.match, flow.actions, priority=flow.priority, idle_s=0) for flow in sent], version, True)


@pytest.mark.parametrize("version", VERSIONS)
def test_corrupt_flow_does_not_hide_the_next_flow(version: int) -> None:
    one, two = (encode(FlowStatsReply((FLOW,) * count), version, 1) for count in (1, 2))
    printer = FlowPrinter(version)
    for at, byte in ((at, byte) for at in range(26, len(one)) for byte in (0, 5, 255)):
        assert printer.lines(two[:at] + bytes([byte]) + two[at + 1 :]).splitlines(True)[1:] == [printer.lines(one)]


def test_ipv6_zero_compression_matches_the_standard_library() -> None:
    for pattern in (0, 1, *range(4, 256)):
        value = sum(0xA0 << 16 * group for group in range(8) if pattern >> group & 1)
        assert format_ipv6(value) == str(ipaddress.IPv6Address(value))
