"""Resolves flow collisions in favor of bound ports.

If an unbound port has the same address as a running VM, both have flows with the same match. The VM's flows must be
installed.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from functools import partial
from itertools import chain

from pyovn.controller.addresses import first_mac
from pyovn.controller.binding.local_datapaths import datapath_key, is_local
from pyovn.controller.binding.ports import VIF
from pyovn.controller.ofctrl.desired import Desired, put_last
from pyovn.controller.rule import Rule, RuleKey, put
from pyovn.controller.tables import OUTPORT
from pyovn.logical.actions.nested import NESTED_VERSION
from pyovn.logical.actions.userdata import Opcode
from pyovn.openflow.action import Action, Controller
from pyovn.openflow.actions.codec import decode_actions
from pyovn.packet import slot
from pyovn.query import Engine, each, some
from pyovn.schemas import sb

DeadEnd = tuple[int | None, Action]
"""A datapath key (None for all datapaths) and an action that directs packets to an unbound port in that datapath."""


def _is_unbound(row: sb.PortBinding) -> bool:
    return row.type == VIF and row.chassis is None


def _dead_ends(db: Engine, ref: str) -> Iterator[DeadEnd]:
    row = db.get(sb.PortBinding, ref)
    key = datapath_key(db, row.datapath) if row and is_local(db, row.datapath) else None
    if row is None or key is None:
        return
    yield key, put(OUTPORT, row.tunnel_key)
    for mac in filter(None, (first_mac((addresses,)) for addresses in row.mac)):
        # The port's MAC address is the source of the logical switch's ARP and ND replies, and the destination when a
        # router forwards to the port.
        yield key, put("eth_src", mac)
        yield None, put("eth_dst", mac)


DEAD_ENDS = each((some(sb.PortBinding, _is_unbound), _dead_ends))


class Collisions:
    """Among flows with the same table, priority and match, gives the lowest preference to the flows of
    unbound ports.
    """

    def __init__(self, db: Engine) -> None:
        self._db = db
        self._actions: dict[RuleKey, frozenset[Action]] = {}
        """For each table, priority and match that several flows share, the actions of all those flows."""

    def resolve(self, desired: Desired) -> None:
        """Reorder the colliding flows that have changed, or whose ports have been bound or released."""
        keys, desired.reshared = desired.reshared, {}
        for key in list(keys):
            if key in desired.shared:
                self._actions[key] = frozenset(action for rule in desired.shared[key] for action in _actions(rule))
            else:
                del keys[key]
                self._actions.pop(key, None)
        if not self._actions:
            return
        if changed := {action for _, action in chain(*self._db.take(DEAD_ENDS))}:
            keys |= {key: None for key, actions in self._actions.items() if not changed.isdisjoint(actions)}
        put_last(desired, keys, partial(leads_nowhere, self._db.items(DEAD_ENDS)))


def leads_nowhere(dead_ends: Container[DeadEnd], rule: Rule) -> bool:
    """Whether a flow directs packets to an unbound port."""
    datapaths = (None, rule.match.at(slot.METADATA))
    return any((datapath, action) in dead_ends for action in _actions(rule) for datapath in datapaths)


def _actions(rule: Rule) -> Iterator[Action]:
    """The actions of a flow, including the nested actions of an `nd_na` that it sends to ovn-controller."""
    for action in rule.actions:
        yield action
        if isinstance(action, Controller) and int.from_bytes(action.userdata[:4]) == Opcode.ND_NA:
            yield from decode_actions(action.userdata[8:], NESTED_VERSION)
