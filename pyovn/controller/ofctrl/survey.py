"""Compares the bridge's flows at the start of a session with the desired flows, so that only differences are sent after
a restart.

The flows that the switch has learned are not desired ones, but sessions depend on them. They stay if the flows whose
`learn` actions made them are unchanged.
"""

from __future__ import annotations

from collections.abc import Callable

from pyovn.controller.ofctrl.desired import Content, Desired, content_of, contents_of
from pyovn.controller.rule import RuleKey
from pyovn.logical.tables import Table
from pyovn.openflow.action import Learn
from pyovn.openflow.large_groups import safe_description_requests
from pyovn.openflow.message import (
    FlowStats,
    FlowStatsReply,
    FlowStatsRequest,
    GroupDesc,
    GroupDescReply,
    GroupMod,
    GroupStatsReply,
    GroupStatsRequest,
    Message,
    MeterConfigReply,
    MeterConfigRequest,
)

LEARNED = (
    Table.CHECK_LB_HAIRPIN_REPLY,
    Table.ECMP_NEXT_HOP_MAC,
    Table.ECMP_NEXT_HOP,
    Table.CHECK_LB_AFFINITY,
    Table.GET_REMOTE_FDB,
)
"""The tables to which the switch adds flows by `learn` actions."""


class Survey:
    """Requests all flows, groups and meters, and collects the replies. The desired flows must not change meanwhile."""

    def __init__(self, desired: Desired, send_request: Callable[[Message], int]) -> None:
        self._desired = desired
        self.missing = set(desired.rules)
        """The keys (table, priority, match) of the desired flows that the bridge lacks."""
        self.surplus: list[RuleKey] = []
        self.outdated: list[FlowStats] = []
        """The bridge's flows that are unwanted, or have other actions than they should. Learned flows are left out."""
        self.groups: dict[int, GroupDesc | None] = {}
        """The bridge's groups. One that is too large to be read has None."""
        self.meters: set[int] = set()
        self._learned: dict[tuple[int, int], list[RuleKey]] = {}
        """The flows that may have been learned, by table and cookie."""
        self._send_request = send_request
        self.asked = {
            send_request(request) for request in (MeterConfigRequest(), GroupStatsRequest(), FlowStatsRequest())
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
        elif isinstance(reply, GroupStatsReply):
            self.groups |= dict.fromkeys(group.group_id for group in reply.groups)
            self.asked.update(map(self._send_request, safe_description_requests(reply.groups)))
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
        if wanted is None and flow.table in LEARNED:
            self._learned.setdefault((flow.table, flow.cookie), []).append(key)
        elif wanted is None:
            self.surplus.append(key)
            self.outdated.append(flow)
        elif wanted.actions != flow.actions:
            self.outdated.append(flow)
        elif wanted == Content(flow.actions, flow.cookie) and not (flow.idle_timeout or flow.hard_timeout):
            self.missing.discard(key)

    def judge_learned_flows(self) -> None:
        """Add the outdated learned flows to `surplus`. Call it after the last reply."""
        if not self._learned:
            return
        unchanged: set[tuple[int, int]] = set()
        changed: set[tuple[int, int]] = set()
        for key, content in contents_of(self._desired):
            for action in content.actions:
                if isinstance(action, Learn):
                    origins = changed if key in self.missing else unchanged
                    origins.add((action.table, action.cookie))
        for origin, keys in self._learned.items():
            if origin in changed or origin not in unchanged:
                self.surplus += keys

    def has_group(self, wanted: GroupMod) -> bool:
        """Whether the bridge already has this OpenFlow group with exactly the wanted settings."""
        selection = wanted.selection_method, wanted.selection_param, wanted.selection_fields
        return self.groups.get(wanted.group_id) == GroupDesc(wanted.group_id, wanted.type, wanted.buckets, *selection)
