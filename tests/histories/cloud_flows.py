"""The OpenFlow flows of a simulated host, normalized so that they do not depend on the order of earlier changes."""

from __future__ import annotations

import re

from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match
from pyovn.vswitch.model.bridge import every_rule

VARIES = re.compile("table=(66|67|69|79),")
"""Matches the flows of tables that are filled by learning from packets, and so depend on past traffic."""


def flows_of(node):
    """The flows installed in a host's integration bridge.

    They are read directly, so this works even while ovs-vswitchd is frozen.
    """
    return list(every_rule(node.switch.ofproto.bridges["br-int"]))


class Tables:
    """A host's flows and groups at one moment."""

    def __init__(self, node):
        self._flows = {(flow.table, flow.priority, flow.match, flow.actions) for flow in flows_of(node)}
        groups = (group.config for group in node.switch.ofproto.bridges["br-int"].groups.values())
        self._groups = {group.group_id: f"{group.type} {group.buckets}" for group in groups}

    def missing_from(self, other):
        """The flows and groups that `other` lacks.

        Groups and conjunctions are compared by contents, because their ids depend on the order of allocation.
        """
        same = self._flows & other._flows if self._groups == other._groups else set()
        return sorted(self._texts(same) - other._texts(same))

    def _texts(self, but):
        return {text for text in map(self._text, self._flows - but) if not VARIES.search(text)} | set(
            self._groups.values()
        )

    def _text(self, flow):
        table, priority, match, actions = flow
        text = f"table={table}, {format_match(match, priority)} actions={format_actions(actions)}"
        text = re.sub(r"group:(\d+)", lambda found: self._groups[int(found[1])], text)
        text = re.sub(r"(?<=conj_id=)\d+|(?<=conjunction\()\d+", "", text)
        return re.sub(
            r"(conjunction\(.*\))$", lambda found: " ".join(sorted(re.findall(r"conjunction\(.*?\)", found[1]))), text
        )
