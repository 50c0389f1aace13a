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
    for each in megaflow.learning:
        if not isinstance(each, LearnRule) or not each.limit:
            continue
        if not is_learned(each.bridge, each.rule) and may_learn(each.bridge, each.rule, each.limit):
            return True
    return False


def _learn_address(ofproto: Ofproto, seen: LearnAddress, now: float) -> None:
    macs = seen.bridge.macs
    changed_keys = mac_learning.learn(macs, seen.vlan, seen.address, seen.port, now=now)
    if seen.hold and mac_learning.hold(macs, seen.vlan, seen.address, now):
        changed_keys = (*changed_keys, (seen.vlan, seen.address))
    for vlan, address in changed_keys:
        invalidate(ofproto.changes, mac_of(seen.bridge, vlan, address), MAC_LEARNED)
