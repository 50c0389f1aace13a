"""A shortcut for adding many flows in one transaction.

A flow is *plain* if nothing can refuse it, and adding it has no other effect: it is new, needs no group, meter or
tunnel option, has no `goto_table`, and its table has no limit and no monitor. `flow_mods.py` adds all other flows.
"""

from __future__ import annotations

from pyovn.openflow.action import Action, Actions, GotoTable
from pyovn.openflow.match import Match
from pyovn.openflow.message import FlowMod
from pyovn.openflow.references import options_of
from pyovn.packet import slot
from pyovn.vswitch.model.rule import Rule, uses_of
from pyovn.vswitch.tables.transaction import Transaction


class Additions:
    """Adds the plain flows of a transaction.

    The decoder shares equal actions between flows, so each is examined only once.
    """

    def __init__(self, transaction: Transaction) -> None:
        self.transaction = transaction
        self._plain_ids: set[int] = set()
        self._plain_actions: list[Action] = []
        """The actions of `_plain_ids`, so that no other object can get one of these ids."""

    def add_if_plain(self, flow: FlowMod) -> bool:
        """Add a flow of an `FlowRun`, if it is plain. Returns whether it was."""
        transaction = self.transaction
        if transaction.bridge.is_monitored:
            return False
        terms = flow.match.terms
        if terms and terms[-1][0] >= slot.TUN_METADATA0:
            return False
        actions = flow.actions
        if not self._plain_ids.issuperset(map(id, actions)) and not self._examine(actions):
            return False
        rule = Rule(flow.table, flow.match, flow.priority, actions, flow.cookie, now=transaction.now)
        return transaction.add_if_new(rule)

    def _examine(self, actions: Actions) -> bool:
        """Whether all actions are plain. If so, remember them."""
        new = tuple([action for action in actions if id(action) not in self._plain_ids])
        if GotoTable in map(type, new) or uses_of(new) or options_of(Match(), new):
            return False
        self._plain_ids.update(map(id, new))
        self._plain_actions += new
        return True
