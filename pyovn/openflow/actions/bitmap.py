"""The bitmaps in which a switch reports the actions that its tables and groups support."""

from __future__ import annotations

from pyovn.openflow.versions import OF12

_NUMBERS: dict[str, tuple[int | None, int | None, int | None]] = {
    "output": (0, 0, 0), "group": (None, 22, 22), "enqueue": (11, None, None), "set_field": (None, None, 25),
    "set_vlan_vid": (1, 1, None), "set_vlan_pcp": (2, 2, None), "strip_vlan": (3, 18, 18), "push_vlan": (None, 17, 17),
    "mod_dl_src": (4, 3, None), "mod_dl_dst": (5, 4, None), "mod_nw_src": (6, 5, None), "mod_nw_dst": (7, 6, None),
    "mod_nw_tos": (8, 7, None), "mod_nw_ecn": (None, 8, None), "mod_nw_ttl": (None, 23, 23), "mod_tp_src": (9, 9, None),
    "mod_tp_dst": (10, 10, None), "dec_ttl": (None, 24, 24), "set_mpls_label": (None, 13, None),
    "set_mpls_tc": (None, 14, None), "set_mpls_ttl": (None, 15, 15), "dec_mpls_ttl": (None, 16, 16),
    "push_mpls": (None, 19, 19), "pop_mpls": (None, 20, 20), "set_queue": (None, 21, 21),
}  # fmt: skip
"""Each standard action's type number in OpenFlow 1.0, 1.1 and 1.2+ (None if absent), in printing order."""


def action_types(version: int) -> dict[str, int]:
    """The type numbers of a version's standard actions, keyed by action name."""
    return {
        name: number for name, numbers in _NUMBERS.items() if (number := numbers[min(version, OF12) - 1]) is not None
    }


def all_action_bits(version: int) -> int:
    """The bitmap of all standard actions of a version."""
    return sum(1 << number for number in action_types(version).values())


def format_action_bits(bits: int, version: int) -> str:
    """The names of the actions in a bitmap."""
    return " ".join(name for name, number in action_types(version).items() if bits >> number & 1)
