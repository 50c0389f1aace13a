"""The rules by which the daemons connect and use hosts.

The diagnostics call them too, so this module imports nothing of a daemon.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import NamedTuple

from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.sb_settings import PortOptions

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


def needs_tunnel(port: sb.PortBinding, *, always_tunnel: bool) -> bool:
    """Whether packets for a port on another host take a tunnel even if its switch has a localnet port.

    If a port is on several hosts, the physical network would deliver a frame to only one of them.
    """
    return always_tunnel or bool(port.additional_chassis) or SwitchPortOptions.is_nf(port.options)


def is_bridged(redirect: sb.PortBinding) -> bool:
    """Whether packets for a chassisredirect port on another host take the gateway's physical network instead of a
    tunnel.
    """
    return redirect.options.get(PortOptions.redirect_type) == "bridged"


def gateway_between(port: sb.PortBinding, peer: sb.PortBinding) -> str:
    """The name of the chassisredirect port whose host passes packets from a patch port to its peer; empty if every host
    does.
    """
    return PortOptions.chassis_redirect_port(peer.options) or PortOptions.chassis_redirect_port(port.options)


class Member(NamedTuple):
    """A member of an HA chassis group."""

    priority: int
    name: str
    chassis: str


def by_preference(members: Iterable[Member]) -> tuple[Member, ...]:
    """The order in which members become active.

    Among those of equal priority, the one whose name sorts last is preferred.
    """
    return tuple(sorted(members, reverse=True))


def is_distributed_nat(kind: str, logical_port: str | None, external_mac: str | None) -> bool:
    """Whether a NAT rule is configured to apply on its VM's host, and not on the gateway chassis."""
    return kind == "dnat_and_snat" and bool(logical_port and external_mac)
