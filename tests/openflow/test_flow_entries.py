"""Splitting a flow statistics reply agrees with the general decoder and encoder."""

from __future__ import annotations

import pytest

from pyovn.core.value import replace
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message import FlowStats, FlowStatsReply
from pyovn.openflow.message_registry import encode
from pyovn.openflow.messages.flow_entries import flow_entries
from pyovn.openflow.text.flow_parse import parse_flow
from pyovn.openflow.versions import OF13, OF14, OF15

LINES = (
    "table=0,actions=drop",
    "table=3,priority=7,cookie=9,idle_timeout=1,hard_timeout=2,importance=4,tcp,reg1=5,actions=1,goto_table:4",
)
FLOWS = [parse_flow(line)[0] for line in LINES]
KEPT = "match", "actions", "table", "priority", "cookie", "idle_timeout", "hard_timeout", "importance"


def reply(version, idle_s=None):
    flows = tuple(
        FlowStats(**{name: getattr(flow, name) for name in KEPT}, flags=1, packets=8, idle_s=idle_s) for flow in FLOWS
    )
    return encode(FlowStatsReply(flows), version, 1)


@pytest.mark.parametrize(("version", "idle_s"), [(OF13, None), (OF14, None), (OF15, None), (OF15, 3)])
def test_entries_give_the_requests_that_add_their_flows(version, idle_s):
    entries = list(flow_entries(reply(version, idle_s)))
    assert [entry.decoded() for entry in entries] == [
        replace(flow, importance=0) if version == OF13 else flow for flow in FLOWS
    ]
    assert [entry.addition(5, entry.flags) for entry in entries] == [
        encode(replace(flow, flags=1), version, 5) for flow in FLOWS
    ]


@pytest.mark.parametrize("data", [reply(OF13)[:-1], reply(OF15)[:20], reply(OF14)[:16] + bytes(56)])
def test_wrong_length_is_an_error(data):
    with pytest.raises(OpenFlowError):
        list(flow_entries(data))
