"""The action `learn`: adds a flow derived from a packet."""

from __future__ import annotations

from pyovn.openflow.action import Action, FinTimeout, Learn, LearnLoad, LearnMatch, Output, SetField
from pyovn.openflow.fields import Field, Subfield
from pyovn.openflow.match import Match
from pyovn.openflow.message import FlowCommand, FlowMod
from pyovn.openflow.text.action_text import format_actions
from pyovn.openflow.text.match_text import format_match
from pyovn.vswitch.datapath.megaflow import LearnRule
from pyovn.vswitch.model.bridge import cookie_of
from pyovn.vswitch.tables.lifetimes import may_learn
from pyovn.vswitch.xlate.context import Xlate, depend, read, remark, write


def learn(xlate: Xlate, action: Learn) -> None:
    """Build the learned flow from this packet. Every packet that matches the megaflow then adds or refreshes it."""
    bridge = xlate.bridge
    command = _rule(xlate, action)
    xlate.learning.append(LearnRule(bridge, command, action.limit))
    if xlate.events is not None:
        remark(
            xlate,
            f"table={command.table} {format_match(command.match, command.priority)} "
            f"actions={format_actions(command.actions)}",
        )
    if action.result is not None:
        bridge.counted_cookies.add(action.cookie)
        depend(xlate, cookie_of(bridge, action.cookie))
        write(xlate, action.result, may_learn(bridge, command, action.limit))


def _rule(xlate: Xlate, action: Learn) -> FlowMod:
    match: dict[Field, tuple[int, int]] = {}
    actions: list[Action] = []
    if action.fin_idle_timeout or action.fin_hard_timeout:
        actions.append(FinTimeout(action.fin_idle_timeout, action.fin_hard_timeout))
    for spec in action.specs:
        if isinstance(spec, LearnMatch):
            value, mask = match.get(spec.target.field, (0, 0))
            bits = _value(xlate, spec.source) << spec.target.offset
            match[spec.target.field] = (value & ~spec.target.mask | bits & spec.target.mask, mask | spec.target.mask)
        elif isinstance(spec, LearnLoad):
            bits = _value(xlate, spec.source) << spec.target.offset
            actions.append(SetField(spec.target.field, bits & spec.target.mask, spec.target.mask, load=True))
        else:
            actions.append(Output(_value(xlate, spec.source) & 0xFFFF))
    return FlowMod(
        Match.of(match),
        tuple(actions),
        FlowCommand.ADD,
        action.table,
        action.priority,
        action.cookie,
        idle_timeout=action.idle_timeout,
        hard_timeout=action.hard_timeout,
        flags=action.flags & 1,
    )


def _value(xlate: Xlate, source: Subfield | int) -> int:
    return source if isinstance(source, int) else read(xlate, source)
