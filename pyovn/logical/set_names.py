"""The names of the address sets that `ovn-northd` generates, and that have no northbound row."""

from __future__ import annotations

GENERATED_SETS = ("rtr_lb_", "svc_monitor", "lrp_")
"""The beginnings of the names of all such sets, apart from those of port groups."""


def group_of_set(name: str) -> tuple[str, int] | None:
    """The port group and the IP version whose addresses a set like `web_ip4` has; None for any other name."""
    group, _, family = name.rpartition("_")
    return (group, int(family[-1])) if family in ("ip4", "ip6") else None
