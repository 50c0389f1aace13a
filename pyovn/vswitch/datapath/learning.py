"""Applies the side effects of a megaflow's packets: MAC learning, multicast snooping, `learn` actions and shortened
timeouts.
"""

from __future__ import annotations

from pyovn.vswitch.datapath.megaflow import LearnAddress, LearnGroups, LearnRule, Megaflow
from pyovn.vswitch.model import mac_learning
from pyovn.vswitch.model.bridge import mac_of
from pyovn.vswitch.model.changes import MAC_LEARNED, invalidate
from pyovn.vswitch.model.ofproto import Ofproto, groups_changed
from pyovn.vswitch.tables.lifetimes import is_learned, learn_rule, may_learn, shorten_timeouts


def learn(ofproto: Ofproto, megaflow: Megaflow, now: float) -> None:
    """Apply the side effects for a packet that used the megaflow at this time."""
    for learning in megaflow.learning:
        if isinstance(learning, LearnAddress):
            _learn_address(ofproto, learning, now)
        elif isinstance(learning, LearnRule):
            learn_rule(ofproto, learning.bridge, learning.rule, limit=learning.limit, now=now)
        elif isinstance(learning, LearnGroups):
            if (snooping := learning.bridge.snooping) is not None:
                groups_changed(
                    ofproto, learning.bridge, snooping.learn(learning.vlan, learning.port, learning.message, now)
                )
        else:
            shorten_timeouts(ofproto, learning)


def needs_room(megaflow: Megaflow) -> bool:
    """Whether the megaflow's next packet would add a flow that counts towards the limit of a `learn` action."""
    limited = (each for each in megaflow.learning if isinstance(each, LearnRule) and each.limit)
    return any(not is_learned(bridge, rule) and may_learn(bridge, rule, limit) for bridge, rule, limit in limited)


def _learn_address(ofproto: Ofproto, seen: LearnAddress, now: float) -> None:
    macs = seen.bridge.macs
    key = (seen.vlan, seen.address)
    changed_keys = mac_learning.learn(macs, *key, seen.port, now=now)
    if seen.hold and mac_learning.hold(macs, *key, now):
        changed_keys = (*changed_keys, key)
    for changed in changed_keys:
        invalidate(ofproto.changes, mac_of(seen.bridge, *changed), MAC_LEARNED)
