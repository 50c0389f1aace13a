"""A flow in a flow table: match, actions and statistics."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, NamedTuple, final

from pyovn.core.machine import NEVER
from pyovn.openflow import ports
from pyovn.openflow.action import (
    DELETE_LEARNED,
    Actions,
    Clone,
    Conjunction,
    Controller,
    Ct,
    Enqueue,
    Group,
    Learn,
    Meter,
    Output,
    OutputTruncated,
    WriteActions,
)
from pyovn.openflow.match import Match
from pyovn.openflow.message import ANY_GROUP, FlowEvent, RemovedReason
from pyovn.openflow.references import nested


@dataclass(eq=False)
class Tally:
    """A packet and byte counter."""

    packets: int = 0
    bytes: int = 0


class LearnedFlows(NamedTuple):
    """The learned flows with one table and cookie.

    They are deleted when the last `learn(delete_learned)` action for this table and cookie is removed.
    """

    table: int
    cookie: int


type Use = Group | Meter | LearnedFlows
"""An object that a flow's actions refer to."""


@dataclass(eq=False)
class Visibility:
    """Whether lookups see a set of flows now (`is_visible`), and whether they will after the current transaction
    commits (`stays`).
    """

    is_visible: bool
    stays: bool


IN_EFFECT = Visibility(is_visible=True, stays=True)
GONE = Visibility(is_visible=False, stays=False)


@final
class Rule:
    """An OpenFlow flow. Times are seconds on the event loop's clock; timeouts are in seconds, with 0 for none."""

    def __init__(
        self, table: int, match: Match, priority: int, actions: Actions, cookie: int = 0, *, now: float = 0.0
    ) -> None:
        self.table = table
        self.match = match
        self.priority = priority
        self.actions = actions
        self.cookie = cookie
        self.idle_timeout = 0
        self.hard_timeout = 0
        self.flags = 0
        self.importance = 0
        self.created = now
        self.modified = now
        self.used = now
        self.packets = 0
        self.bytes = 0
        self.visibility = IN_EFFECT
        self.replacement: Rule | None = None
        """The flow that has replaced this one. It takes over the counters, including the packets that the kernel
        reports later.
        """
        self.conjunctions = conjunctions_of(actions)
        """The conjunctive matches of which the flow is a clause. Such a flow never matches by itself."""
        self.uses: tuple[Use, ...] = ()
        self.link: Any = None
        self.steps: Any = None
        """With `link`, the prepared forms of the actions (`xlate/loads.py`, `xlate/steps.py`), from the flow's first
        hit on.
        """

    @property
    def removed(self) -> bool:
        return self.visibility is GONE

    @property
    def expires(self) -> float:
        """When the flow expires. Modifying or relearning it restarts both the idle and the hard timeout."""
        hard = self.modified + self.hard_timeout if self.hard_timeout else NEVER
        return min(hard, max(self.used, self.modified) + self.idle_timeout) if self.idle_timeout else hard


def conjunctions_of(actions: Actions) -> tuple[Conjunction, ...]:
    """The `conjunction` actions, which can only be combined with notes."""
    return tuple([action for action in actions if type(action) is Conjunction])


def uses_of(actions: Actions) -> tuple[Use, ...]:
    """The groups, meters and learned flows that actions refer to."""
    if _USING.isdisjoint(map(type, actions)):
        return ()
    uses: dict[Use, None] = {}
    for action in nested(actions):
        if isinstance(action, Group | Meter):
            uses[action] = None
        elif isinstance(action, Learn) and action.flags & DELETE_LEARNED:
            uses[LearnedFlows(action.table, action.cookie)] = None
    return tuple(uses)


_USING = frozenset((Group, Meter, Learn, WriteActions, Clone))


def leads_to(actions: Actions, out_port: int, out_group: int) -> bool:
    """Whether actions output to this port and group; NONE and ANY_GROUP match all."""
    if out_port != ports.NONE and not _outputs_to(actions, out_port):
        return False
    return out_group == ANY_GROUP or Group(out_group) in uses_of(actions)


def leading_to(rules: list[Rule], out_port: int, out_group: int) -> list[Rule]:
    """The flows whose actions output to this port and group."""
    if out_port == ports.NONE and out_group == ANY_GROUP:
        return rules
    return [rule for rule in rules if leads_to(rule.actions, out_port, out_group)]


def _outputs_to(actions: Actions, port: int) -> bool:
    for action in actions:
        if isinstance(action, (Output, OutputTruncated, Enqueue)):
            if action.port == port:
                return True
        elif isinstance(action, Controller):
            if port == ports.CONTROLLER:
                return True
        elif isinstance(action, (WriteActions, Clone, Ct)) and _outputs_to(action.actions, port):
            return True
    return False


class FlowChange(NamedTuple):
    """A change of a flow, for flow monitors and flow-removed messages."""

    event: FlowEvent
    rule: Rule
    reason: RemovedReason = RemovedReason.IDLE_TIMEOUT
    old_actions: Actions = ()
