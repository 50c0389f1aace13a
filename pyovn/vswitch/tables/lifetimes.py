"""Flows that are added and removed without a controller: learned flows, timeouts, and the cleanup for
`learn(delete_learned)`.
"""

from __future__ import annotations

from contextlib import suppress

from pyovn.core.budget import Steps
from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.openflow.error import OpenFlowError
from pyovn.openflow.message import FlowMod, RemovedReason
from pyovn.vswitch.datapath.megaflow import ShortenTimeouts
from pyovn.vswitch.model import classifier
from pyovn.vswitch.model.bridge import Bridge, table_of
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.model.rule import Rule
from pyovn.vswitch.tables.flow_mods import change_flows, remove_flow
from pyovn.vswitch.tables.transaction import Transaction, start_timer

EXPIRED = counter("ofproto_dpif_expired")


def learn_rule(ofproto: Ofproto, bridge: Bridge, command: FlowMod, *, limit: int, now: float) -> None:
    """Add or refresh a learned flow, unless the `learn` action's limit or the table's limit is reached, or a
    transaction is changing that flow.
    """
    alike = _alike(bridge, command)
    old = next((rule for rule in alike if rule.visibility.is_visible), None)
    if old is not None and old.actions == command.actions and old.cookie == command.cookie:
        old.modified = now
    elif may_learn(bridge, command, limit) and all(
        rule.visibility.is_visible == rule.visibility.stays for rule in alike
    ):
        with suppress(OpenFlowError):
            change_flows(ofproto, bridge, command, now)


def may_learn(bridge: Bridge, command: FlowMod, limit: int) -> bool:
    """Whether a flow may be learned: it replaces an existing flow, or its table has fewer than `limit` flows with its
    cookie.
    """
    if not limit or is_learned(bridge, command):
        return True
    return (
        sum(
            rule.table == command.table and rule.visibility.is_visible
            for rule in bridge.by_cookie.get(command.cookie, ())
        )
        < limit
    )


def is_learned(bridge: Bridge, command: FlowMod) -> bool:
    """Whether the table has a flow with this match and priority."""
    return any(rule.visibility.is_visible for rule in _alike(bridge, command))


def _alike(bridge: Bridge, command: FlowMod) -> list[Rule]:
    return classifier.find(table_of(bridge, command.table), command.match, command.priority)


def shorten_timeouts(ofproto: Ofproto, op: ShortenTimeouts) -> None:
    """Carry out `fin_timeout`."""
    rule = op.rule
    if not rule.removed:
        rule.idle_timeout = min(filter(None, (rule.idle_timeout, op.idle_timeout)), default=0)
        rule.hard_timeout = min(filter(None, (rule.hard_timeout, op.hard_timeout)), default=0)
        start_timer(ofproto, op.bridge, rule)


def expire_rules(ofproto: Ofproto, now: float) -> Steps:
    """Remove the flows whose timeouts have passed. The flow counters must be up to date as of `now`."""
    ofproto.rules_at = NEVER
    for bridge in list(ofproto.bridges.values()):
        transaction = Transaction(ofproto, bridge, now)
        yield from transaction.run(_expire(transaction))


def _expire(transaction: Transaction) -> Steps:
    ofproto = transaction.ofproto
    now = transaction.now
    for rule in classifier.drain(list(transaction.bridge.timed)):
        if now < rule.expires:
            ofproto.rules_at = min(ofproto.rules_at, rule.expires)
        elif transaction.has(rule):
            EXPIRED.count += 1
            is_hard = rule.hard_timeout and now >= rule.modified + rule.hard_timeout
            remove_flow(transaction, rule, RemovedReason.HARD_TIMEOUT if is_hard else RemovedReason.IDLE_TIMEOUT)
        yield


def delete_learned(transaction: Transaction) -> Steps:
    """Remove the learned flows whose last `learn(delete_learned)` action is gone."""
    bridge = transaction.bridge
    while bridge.unused:
        learned, _ = bridge.unused.popitem()
        if learned in bridge.users:
            continue
        for rule in tuple(bridge.by_cookie.get(learned.cookie, ())):
            if rule.table == learned.table and transaction.has(rule):
                remove_flow(transaction, rule, RemovedReason.DELETE)
            yield
