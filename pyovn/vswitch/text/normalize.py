"""`ovs-dpctl normalize-actions`: prints datapath actions in a canonical form, so that two lists with the same effect
are equal.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby

from pyovn.packet.flow import TAGS, labels_of
from pyovn.vswitch.text.flow_keys import label_text, parse_flow_key, split_outside


def normalize_actions(key: str, actions: str, ports: Mapping[str, int]) -> str:
    """The actions for a packet with this flow key, grouped by the VLAN tags that the packet has at each action, with
    adjacent outputs sorted.
    """
    flow = parse_flow_key(key, ports).flow()
    tags = [f"vlan(vid={flow[at] & 0xFFF},pcp={flow[at] >> 13})" for at in TAGS if flow[at]]
    by_tags: dict[tuple[str, ...], list[str]] = {}
    for action in split_outside(actions):
        if action == "pop_vlan":
            del tags[:1]
        elif action.startswith("push_vlan("):
            tags.insert(0, action.removeprefix("push_"))
        else:
            by_tags.setdefault(tuple(tags), []).append(str(ports.get(action, action)))
    labels = "".join(f"mpls({label_text(entry)})" for entry in labels_of(flow)[:1]) or "no mpls"
    lines = [f"input flow: {key}"]
    for stack, own in sorted(by_tags.items()):
        ordered = (
            action
            for is_output, run in groupby(own, str.isdecimal)
            for action in (sorted(run, key=int) if is_output else run)
        )
        lines.append(f"{': '.join(stack) or 'no vlan'}: {labels}: {','.join(ordered)}")
    return "".join(f"{line}\n" for line in lines)
