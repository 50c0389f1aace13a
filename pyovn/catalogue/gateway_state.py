"""The reply to ovn-controller's management command `gateway-status`, which is JSON.

`pyovn drain`, `doctor` and `metrics` read it, and may be of another release. So fields may be added, but must not
change.
"""

from __future__ import annotations

import msgspec

from pyovn.catalogue.host_facts import HostFact


class Finding(msgspec.Struct, frozen=True):
    sentence: str
    fact: HostFact
    network: str = ""
    """The physical network that has failed, if any."""


class StayingPort(msgspec.Struct, frozen=True):
    name: str
    obstacle: str
    """The reason why the port cannot move to another gateway; empty if none is known."""


class CopyingState(msgspec.Struct, frozen=True, kw_only=True):
    """The progress of `ovn-copy-connections`."""

    originals: int
    """The lasting connections of the routers that are active here."""
    copies: int
    refused: int
    """The copies that were beyond a limit, or in conflict with another connection."""
    zones_to_send: int
    zones_to_receive: int
    """The conntrack zones whose first copy is incomplete."""
    missing: int = 0
    """The originals of which the next gateway's table has no copy, because it is too full or has a conflict."""
    zones_to_hand_over: int = 0
    """The conntrack zones that have moved away, and whose new gateway has not confirmed their last connections."""
    lost: int = 0
    """The connections that did not reach their new gateway, in all moves away from this one."""


class GatewayState(msgspec.Struct, frozen=True, kw_only=True):
    is_drained: bool
    is_yielding: bool
    """Whether the gateway has yielded all its ports, as in a drain."""
    is_blocked: bool
    """Whether the gateway is drained or has lost an uplink, and does not yield."""
    has_database: bool
    has_flows: bool
    """Whether the switch has confirmed all flows."""
    findings: tuple[Finding, ...]
    ports: tuple[StayingPort, ...]
    """The gateway ports that this host serves."""
    moving_ports: tuple[str, ...]
    """The ports that have left this host or come to it, and that their new gateway has not claimed yet."""
    vm_ports: int
    copying: CopyingState | None = None
    has_handed_over: bool = False
    """Whether the gateway has yielded the ports of a physical network, because that has failed."""

    @property
    def yields_ports(self) -> bool:
        return self.is_yielding or self.has_handed_over


def encode(state: GatewayState) -> str:
    return msgspec.json.format(msgspec.json.encode(state)).decode() + "\n"


def decode(reply: str) -> GatewayState | None:
    """None if the reply is invalid."""
    try:
        return msgspec.json.decode(reply, type=GatewayState)
    except msgspec.DecodeError, UnicodeError, RecursionError:
        return None
