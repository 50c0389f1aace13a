"""The order in which the actions of an action set run (OpenFlow 1.5.1, 5.6)."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.openflow.action import (
    Action,
    Actions,
    Ct,
    DecMplsTtl,
    DecTtl,
    Group,
    Move,
    Output,
    OutputField,
    PopMpls,
    PopVlan,
    PushMpls,
    PushVlan,
    Resubmit,
    SetField,
    SetQueue,
    SetTunnel,
    SetVlanPcp,
    SetVlanVid,
)

_FIRST: tuple[type[object], ...] = (PopVlan, PopMpls, PushMpls, PushVlan, DecTtl, DecMplsTtl)
"""The actions that run first, in this order. Only the last of each kind is executed."""

_SETS = (SetField, Move, SetTunnel, SetVlanVid, SetVlanPcp)
_LAST: tuple[type[object], ...] = (Group, Output, OutputField, Resubmit, Ct)
"""The output actions: only the first kind that is present runs."""


def in_order(action_set: Sequence[Action]) -> Actions:
    """The actions of a set in order of execution."""
    ordered: list[Action] = []
    for kind in _FIRST:
        ordered.extend([action for action in action_set if isinstance(action, kind)][-1:])
    ordered.extend(action for action in action_set if isinstance(action, _SETS))
    ordered.extend([action for action in action_set if isinstance(action, SetQueue)][-1:])
    for kind in _LAST:
        where = [action for action in action_set if isinstance(action, kind)][-1:]
        if where:
            return (*ordered, *where)
    return tuple(ordered)
