"""The rules by which ovn-controller connects hosts. The diagnostics call them too, so this module imports nothing of the daemon."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import NamedTuple

TUNNEL_TYPES = ("geneve", "vxlan")
"""The supported tunnel types, best first."""
GATEWAY_TYPES = ("chassisredirect", "external")
"""The port types that are bound to the active chassis of an HA chassis group."""


def listed(text: str | None) -> tuple[str, ...]:
    """The distinct elements of a comma-separated setting, in order."""
    return tuple(dict.fromkeys(part.strip() for part in (text or "").split(",") if part.strip()))


def parse_bridge_mappings(text: str | None) -> tuple[tuple[str, str], ...]:
    """The valid (physical network, bridge) pairs in a value of `ovn-bridge-mappings`."""
    pairs = (part.partition(":") for part in listed(text))
    return tuple((network, bridge) for network, _, bridge in pairs if network and bridge)


def share_zone(ours: Collection[str], theirs: Collection[str]) -> bool:
    """Whether two chassis share a transport zone. Chassis without zones are in the default zone."""
    return not set(ours).isdisjoint(theirs) or not (ours or theirs)


def best_type(ours: Collection[str], theirs: Collection[str]) -> str | None:
    """The type of the tunnel between two chassis that support these types; None if they share none."""
    return next((kind for kind in TUNNEL_TYPES if kind in ours and kind in theirs), None)


class Member(NamedTuple):
    """A member of an HA chassis group."""

    priority: int
    name: str
    chassis: str


def by_preference(members: Iterable[Member]) -> tuple[Member, ...]:
    """The order in which members become active. Among those of equal priority, the one whose name sorts last is preferred."""
    return tuple(sorted(members, reverse=True))
