"""Compares the bridge's flows at the start of a session with the desired flows, so that only differences are sent after
a restart.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.controller.ofctrl.desired import Content, Desired, content_of
from pyovn.controller.rule import RuleKey
from pyovn.openflow.message import (
    FlowStats,
    FlowStatsReply,
    FlowStatsRequest,
    GroupDesc,
    GroupDescReply,
    GroupDescRequest,
    GroupMod,
    Message,
    MeterConfigReply,
    MeterConfigRequest,
)


class Survey:
    """Requests all flows, groups and meters, and collects the replies. The desired flows must not change meanwhile."""

    def __init__(self, desired: Desired, send_request: Callable[[Message], int]) -> None:
        self._desired = desired
        self.missing = set(desired.rules)
        """The keys (table, priority, match) of the desired flows that the bridge lacks."""
        self.surplus: list[RuleKey] = []
        self.groups: dict[int, GroupDesc] = {}
        self.meters: set[int] = set()
        self.asked = {
            send_request(request) for request in (MeterConfigRequest(), GroupDescRequest(), FlowStatsRequest())
        }
        """The transaction ids of the requests whose last replies are outstanding."""
        self.has_failed = False

    def receive(self, xid: int, reply: Message) -> None:
        """Process the reply to one of the requests.

        A reply of an unexpected type, such as an error, sets `has_failed`.
        """
        if isinstance(reply, FlowStatsReply):
            for flow in reply.flows:
                self._compare(flow)
        elif isinstance(reply, GroupDescReply):
            self.groups |= {group.group_id: group for group in reply.groups}
        elif isinstance(reply, MeterConfigReply):
            self.meters |= {meter.meter_id for meter in reply.meters}
        else:
            self.has_failed = True
        if not getattr(reply, "more", False):
            self.asked.remove(xid)

    def _compare(self, flow: FlowStats) -> None:
        key = RuleKey(flow.table, flow.priority, flow.match)
        wanted = content_of(self._desired, key)
        if wanted is None:
            self.surplus.append(key)
        elif wanted == Content(flow.actions, flow.cookie) and not (flow.idle_timeout or flow.hard_timeout):
            self.missing.discard(key)

    def has_group(self, wanted: GroupMod) -> bool:
        """Whether the bridge already has this OpenFlow group with exactly the wanted settings."""
        selection = wanted.selection_method, wanted.selection_param, wanted.selection_fields
        return self.groups.get(wanted.group_id) == GroupDesc(wanted.group_id, wanted.type, wanted.buckets, *selection)
