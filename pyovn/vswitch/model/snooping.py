"""The results of a bridge's multicast snooping: the ports with listeners of each group, and the ports with multicast
routers.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.packet.membership import Membership
from pyovn.vswitch.model.port import BridgePort

ROUTER_IDLE_S = 180.0
ROUTERS = 0
"""The group under which the ports with routers are kept."""
LEARNED = counter("mcast_snooping_learned")
EXPIRED = counter("mcast_snooping_expired")

type Group = tuple[int, int]
"""A VLAN id, and an IPv4 or IPv6 address."""


class SnoopingConfig(NamedTuple):
    """The `mcast-snooping-…` settings of a bridge."""

    idle_s: float
    groups_per_port: int
    floods_unregistered: bool


class Seen(NamedTuple):
    """The last message that has put a port into a group."""

    at: float
    version: str


class GroupTable:
    """The ports of each group. The methods that change it return the groups whose ports have changed."""

    def __init__(self) -> None:
        self.seen: dict[tuple[Group, BridgePort], Seen] = {}
        """All entries, the most recently seen last."""
        self.ports: dict[Group, dict[BridgePort, None]] = {}
        self._groups: dict[BridgePort, dict[Group, None]] = {}
        """The groups of each port, the most recently seen last."""

    def add(self, group: Group, port: BridgePort, seen: Seen, limit: int) -> list[Group]:
        """Add or refresh an entry.

        A port with more than `limit` groups loses its oldest, so that it cannot displace other ports'.
        """
        is_new = self.seen.pop((group, port), None) is None
        self.seen[group, port] = seen
        self.ports.setdefault(group, {})[port] = None
        groups = self._groups.setdefault(port, {})
        groups[group] = groups.pop(group, None)
        LEARNED.count += is_new
        changed = [group] if is_new else []
        while len(groups) > limit:
            changed += self.remove(next(iter(groups)), port)
        return changed

    def remove(self, group: Group, port: BridgePort) -> list[Group]:
        if self.seen.pop((group, port), None) is None:
            return []
        del self.ports[group][port], self._groups[port][group]
        if not self.ports[group]:
            del self.ports[group]
        if not self._groups[port]:
            del self._groups[port]
        return [group]

    def remove_port(self, port: BridgePort) -> list[Group]:
        return [changed for group in list(self._groups.get(port, ())) for changed in self.remove(group, port)]

    def oldest_at(self) -> float:
        return next(iter(self.seen.values())).at if self.seen else NEVER

    def expire(self, idle_s: float, now: float, limit: int) -> list[Group]:
        """Remove at most `limit` idle entries."""
        changed: list[Group] = []
        while self.oldest_at() + idle_s <= now and len(changed) < limit:
            changed += self.remove(*next(iter(self.seen)))
        EXPIRED.count += len(changed)
        return changed


@dataclass(eq=False)
class Snooping:
    """The snooping state of one bridge. Its methods return the groups whose ports have changed."""

    config: SnoopingConfig
    listeners: GroupTable = field(default_factory=GroupTable)
    routers: GroupTable = field(default_factory=GroupTable)

    def learn(self, vlan: int, port: BridgePort, message: Membership, now: float) -> list[Group]:
        seen = Seen(now, message.version)
        limit = self.config.groups_per_port
        changed = self.routers.add((vlan, ROUTERS), port, seen, limit) if message.is_from_router else []
        for address in message.leaves:
            changed += self.listeners.remove((vlan, address), port)
        for address in filter(is_multicast, message.joins):
            changed += self.listeners.add((vlan, address), port, seen, limit)
        return changed

    def forget_port(self, port: BridgePort) -> list[Group]:
        return self.listeners.remove_port(port) + self.routers.remove_port(port)

    def expire(self, now: float, limit: int = 256) -> list[Group]:
        return self.listeners.expire(self.config.idle_s, now, limit) + self.routers.expire(ROUTER_IDLE_S, now, limit)

    def due(self) -> float:
        """The time at which the next entry expires."""
        return min(self.listeners.oldest_at() + self.config.idle_s, self.routers.oldest_at() + ROUTER_IDLE_S)


def is_multicast(address: int) -> bool:
    """Whether a number is an IPv4 or an IPv6 multicast address."""
    return address >> 28 == 0xE or address >> 120 == 0xFF
