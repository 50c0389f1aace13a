"""Classifies switch ports as VM, nested container or virtual ports.

A port whose kind changes is released and bound again.
"""

from __future__ import annotations


def port_kind(type_: str, parent: str | None) -> str:
    """`machine` (a VM), `container` or `virtual`; empty for ports of other types."""
    if type_ == "virtual":
        return "virtual"
    if type_:
        return ""
    return "container" if parent else "machine"


def needs_release(before: str, after: str) -> bool:
    """Whether a port must be released by its chassis when its `port_kind` changes from `before` to `after`."""
    return before != after and ("virtual" in (before, after) or "" not in (before, after))
