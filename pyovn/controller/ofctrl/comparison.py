"""Compares the bridge's flows with the desired ones on request, for `pyovn doctor`.

The flows are read through a second OpenFlow session, so updates and packet-ins do not wait behind them. Flows that
ovn-controller changes meanwhile are left out.
"""

from __future__ import annotations

from pyovn.controller.ofctrl.desired import Content, content_of
from pyovn.controller.ofctrl.installed import OpenFlowSession
from pyovn.controller.ofctrl.survey import LEARNED
from pyovn.controller.rule import RuleKey
from pyovn.openflow.action import Action, Actions, Clone, DecTtl
from pyovn.openflow.channel import Channel
from pyovn.openflow.messages.flow_stats import FlowStats, FlowStatsReply, FlowStatsRequest, format_flow_stats
from pyovn.openflow.text.match_text import format_match

MAX_TEXT = 1000
"""The number of characters of a flow that are reported."""


class Comparison:
    """One comparison.

    `result` is None until it ends. It then has an `error`, or an entry for each kind of difference that was found.
    """

    def __init__(self, switch: OpenFlowSession, channel: Channel) -> None:
        self.result: dict[str, object] | None = None
        self._switch = switch
        self._channel = channel
        self._update = switch.mark()
        self._skipped = channel.skipped
        self._epoch: int | None = None
        """The session in which the flows have been requested."""
        self._missing = set(switch.desired.rules)
        self._unexpected: dict[RuleKey, FlowStats] = {}
        switch.desired.touched = set()

    def advance(self) -> bool:
        """Request the flows once the earlier updates are confirmed, or compare those that have arrived.

        Returns whether it has sent.
        """
        switch = self._switch
        channel = self._channel
        if not switch.connected or switch.desired.touched is None:
            self.end({"error": "ovn-controller has not installed its flows"})
        elif self._epoch is None:
            if channel.connected and switch.confirmed >= self._update:
                self._epoch = channel.epoch
                channel.send(FlowStatsRequest())
                return True
        elif not channel.connected or (channel.epoch, channel.skipped) != (self._epoch, self._skipped):
            self.end({"error": "ovn-controller cannot read all flows from the switch"})
        else:
            for _, message in channel.take():
                if isinstance(message, FlowStatsReply):
                    self._compare(message)
        return False

    def end(self, result: dict[str, object]) -> None:
        self.result = result
        self._switch.desired.touched = None
        self._missing = set()
        self._unexpected = {}

    def _compare(self, reply: FlowStatsReply) -> None:
        for flow in reply.flows:
            key = RuleKey(flow.table, flow.priority, flow.match)
            self._missing.discard(key)
            wanted = content_of(self._switch.desired, key)
            is_equal = wanted is not None and _has_content(flow, wanted)
            if not is_equal and (wanted or flow.table not in LEARNED):
                self._unexpected[key] = flow
        if not reply.more:
            self.end(self._differences())

    def _differences(self) -> dict[str, object]:
        desired = self._switch.desired
        changing = {*(desired.touched or ()), *(desired.changed or ())}
        unexpected = self._unexpected.keys() - changing
        modified = {key for key in unexpected if key in desired.rules}
        kinds = {"missing": self._missing - changing, "modified": modified, "added": unexpected - modified}
        return {kind: self._summary(keys) for kind, keys in kinds.items() if keys}

    def _summary(self, keys: set[RuleKey]) -> dict[str, object]:
        """The number of flows, and the first of them as it is in the switch and as it should be."""
        key = min(keys, key=lambda each: (each.table, -each.priority))
        summary: dict[str, object] = {
            "count": len(keys),
            "match": f"table={key.table} {format_match(key.match, key.priority)}",
        }
        if key in self._unexpected:
            summary["found"] = _text(self._unexpected[key])
        if wanted := content_of(self._switch.desired, key):
            summary["expected"] = _text(FlowStats(key.match, wanted.actions, key.table, key.priority, wanted.cookie))
        return summary


def _has_content(flow: FlowStats, wanted: Content) -> bool:
    if flow.cookie != wanted.cookie or flow.idle_timeout or flow.hard_timeout:
        return False
    return flow.actions == wanted.actions or flow.actions == _restored_from_text(wanted.actions)


def _restored_from_text(actions: Actions) -> Actions:
    """The actions after upstream's `ovs-ctl restart`, in which `ovs-ofctl` reads `dec_ttl()` as `dec_ttl`."""
    restored: list[Action] = []
    for action in actions:
        if isinstance(action, Clone):
            restored.append(Clone(_restored_from_text(action.actions)))
        elif action == DecTtl(controllers=()):
            restored.append(DecTtl())
        else:
            restored.append(action)
    return tuple(restored)


def _text(flow: FlowStats) -> str:
    return format_flow_stats(flow, stats=False)[:MAX_TEXT]
