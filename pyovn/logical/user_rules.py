"""The tags of the logical flows whose match comes from a user's rule, such as an ACL or a routing policy.

`ovn-northd` writes them (`northd/rule_matches.py`). Upstream's programs ignore them.
"""

from __future__ import annotations

from collections.abc import Mapping

from pyovn.logical.widening import Check, widen

ORIGINAL_MATCH = "original_match"
"""The tag of a flow whose rule is faulty. It has the match that the flow would have with the rule's own text."""
DROPS_WITHIN = "drops_within"
"""The tag of a flow that drops packets, and whose match has template variables.

If a host cannot compile that match, it drops what the valid conditions select, within the match in this tag. No other
flow is ever widened by a host, because a flow of a newer `ovn-northd` must not cut it off.
"""


def original_match(match: str, tags: Mapping[str, str]) -> str:
    """A flow's match as upstream's `ovn-northd` writes it."""
    return tags.get(ORIGINAL_MATCH, match)


def confined(match: str, within: str) -> str:
    """The match for the packets that two matches both select."""
    if within == "1":
        return match
    return within if match == "1" else f"{within} && ({match})"


def valid_match(match: str, within: str, check: Check) -> str:
    """The match that a host uses for a flow with the tag `DROPS_WITHIN`. `match` has the host's template variables."""
    if not check(match):
        return match
    return confined(widen(match, check).match, within)
