"""The flows of a simulated host, in a form that does not depend on its history."""

from __future__ import annotations

import re

from pyovn.openflow.action_text import format_actions
from pyovn.openflow.match_text import format_match
from pyovn.openflow.message import FlowStatsReply, FlowStatsRequest, GroupDescReply, GroupDescRequest

VARIES = re.compile("priority=180,conj_id|table=(66|67|69|79),")
"""Any router on a physical network may win the flow of priority 180. The four tables have what was learned from packets."""


def _ask(node, request, reply):
    """The replies of a host's switch, without time passing."""
    channel, replies = node.switch.open_channel("br-int"), []
    channel.send(request)
    while not replies or replies[-1].more:
        node.switch.tick(node.world.now)
        replies += [message for _, message in channel.take() if isinstance(message, reply)]
    channel.close()
    node.switch_bell()
    return replies


def flows_of(node):
    """The flows of a host's integration bridge."""
    return [flow for reply in _ask(node, FlowStatsRequest(), FlowStatsReply) for flow in reply.flows]


class Tables:
    """A host's flows and groups at one moment."""

    def __init__(self, node):
        self._flows = {(flow.table, flow.priority, flow.match, flow.actions) for flow in flows_of(node)}
        groups = (group for reply in _ask(node, GroupDescRequest(), GroupDescReply) for group in reply.groups)
        self._groups = {group.group_id: f"{group.type} {group.buckets}" for group in groups}

    def missing_from(self, other):
        """What only these tables have. Groups and conjunctions count by their contents, because their numbers depend on history."""
        same = self._flows & other._flows if self._groups == other._groups else set()
        return sorted(self._texts(same) - other._texts(same))

    def _texts(self, but):
        return {text for text in map(self._text, self._flows - but) if not VARIES.search(text)} | set(self._groups.values())

    def _text(self, flow):
        table, priority, match, actions = flow
        text = f"table={table}, {format_match(match, priority)} actions={format_actions(actions)}"
        text = re.sub(r"group:(\d+)", lambda found: self._groups[int(found[1])], text)
        text = re.sub(r"(?<=conj_id=)\d+|(?<=conjunction\()\d+", "", text)
        return re.sub(r"(conjunction\(.*\))$", lambda found: " ".join(sorted(re.findall(r"conjunction\(.*?\)", found[1]))), text)
