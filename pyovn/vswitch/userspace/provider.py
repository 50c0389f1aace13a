"""The Python datapath behind the datapath interface."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from pyovn.openflow.message import CtFlush
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.entry import SILENCE_S, CtEntry
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.conntrack.tcp import Phase
from pyovn.vswitch.datapath.actions import DpAction
from pyovn.vswitch.datapath.interface import Connection, DpPacket, Usage, ZoneLimit
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.effects import CloseUdp, OpenUdp
from pyovn.vswitch.fastpath import carry
from pyovn.vswitch.fastpath.shortcut import drop, drop_chain
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.userspace import forward
from pyovn.vswitch.userspace.state import DatapathState, PortCache

_TCP_STATES = {
    Phase.CLOSED: "CLOSED", Phase.SYN_SENT: "SYN_SENT", Phase.ESTABLISHED: "ESTABLISHED", Phase.FIN_SENT: "CLOSING",
    Phase.FIN_ACKED: "FIN_WAIT_2", Phase.RESET: "TIME_WAIT",
}  # fmt: skip


@dataclass(eq=False)
class UserspaceDatapath(DatapathState):
    """See `Datapath`. It counts and learns for each packet, so it reports no usage."""

    description: str = "Python"
    first_id: int = 0
    udp_ports: Counter[int] = field(default_factory=Counter)
    """The number of tunnels by their UDP port."""

    @property
    def connections(self) -> UserspaceConnections:
        """See `Datapath`."""
        return UserspaceConnections(self)

    def add_port(self, port: BridgePort) -> None:
        """See `Datapath`."""
        self.ports[port.name] = PortCache(port, self.ofproto.ingress_ports[port.name].point, self.shortcuts.by_port.setdefault(port, {}))
        if port.tunnel is not None:
            self.arrivals.clear()
            self.udp_ports[port.tunnel.port] += 1
            if self.udp_ports[port.tunnel.port] == 1:
                self.ofproto.effects.append(OpenUdp(port.tunnel.port))

    def remove_port(self, port: BridgePort) -> None:
        """See `Datapath`."""
        for shortcut in tuple(self.ports.pop(port.name).shortcuts.values()):
            drop(self.shortcuts, shortcut)
        del self.shortcuts.by_port[port]
        if port.tunnel is not None:
            self.arrivals.clear()
            self.udp_ports[port.tunnel.port] -= 1
            if not self.udp_ports[port.tunnel.port]:
                self.ofproto.effects.append(CloseUdp(port.tunnel.port))

    def count_ports(self) -> None:
        """They are always up to date."""

    def put(self, megaflow: Megaflow, packet: DpPacket) -> None:
        """Packets find it in its point's cache."""

    def modify(self, changes: Sequence[tuple[Megaflow, Megaflow]]) -> Iterable[Usage]:
        """See `Datapath`."""
        return self.delete([old for old, _ in changes])

    def delete(self, megaflows: Sequence[Megaflow]) -> Iterable[Usage]:
        """Remove the shortcuts that were made of them."""
        for megaflow in megaflows:
            for chain in tuple(megaflow.handle or ()):
                drop_chain(self.shortcuts, chain)
        carry.settle(self)
        return ()

    def dump(self, now: float) -> Iterator[Usage | None]:
        """Add the packets of shortcuts to their megaflows."""
        rules = (rule for bridge in self.ofproto.bridges.values() for rule in bridge.timed)
        if now >= self.ofproto.rules_at and any(0 < rule.idle_timeout < 3 and now >= rule.expires for rule in rules):
            # The kernel's counters are up to a second old, which is too much for these.
            carry.collect_all(self, now)
        carry.settle(self)
        return iter(())

    def execute(self, packet: DpPacket, actions: Sequence[DpAction], now: float) -> bool:
        """See `Datapath`."""
        parsed = Packet(packet.frame, vlan_limit=self.ofproto.vlan_limit)
        parsed.flow[: slot.ETH_SRC] = packet.flow[: slot.ETH_SRC]
        forward.execute(self, parsed, actions, now)
        return True

    def tick(self, now: float) -> None:
        """Remove idle shortcuts and expired connections."""
        carry.tick(self, now)
        entry.tick(self.conntrack, now)
        carry.sweep(self)

    def due(self) -> float:
        """When `tick` is needed next."""
        return min(self.shortcuts.look_at, self.conntrack.sweep_at)


class UserspaceConnections:
    """See `Connections`."""

    def __init__(self, datapath: DatapathState) -> None:
        self._tracker = datapath.conntrack

    def dump(self, zone: int | None, now: float) -> Iterable[Connection]:
        """See `Connections`."""
        return [_connection(each, now) for each in entry.connections(self._tracker) if zone in (None, each.key.zone)]

    def flush(self, request: CtFlush) -> None:
        """See `Connections`."""
        if request.zone is None or request.zone in self._tracker.zone_counts:
            entry.flush(self._tracker, lambda each: matches(request, each.key, each.answer, each.mark, each.label))

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        """See `Connections`."""
        limits, default, counts = self._tracker.limits, self._tracker.default_limit, self._tracker.zone_counts
        return default, [ZoneLimit(zone, limits.get(zone, default), counts.get(zone, 0)) for zone in zones or sorted(limits)]

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        """See `Connections`."""
        if zone is None:
            self._tracker.default_limit = limit or 0
        elif limit is None:
            self._tracker.limits.pop(zone, None)
        else:
            self._tracker.limits[zone] = limit

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """See `Connections`."""
        self._tracker.policies = {zone: {**SILENCE_S, **policy} for zone, policy in policies.items()}


def _connection(connection: CtEntry, now: float) -> Connection:
    progress = connection.progress
    phases = () if progress is None else (max(progress.first, progress.second), progress.first, progress.second)
    states = tuple(_TCP_STATES[phase] for phase in phases)
    return Connection(connection.key, connection.answer, connection.mark, connection.label, connection.expires - now, states)
