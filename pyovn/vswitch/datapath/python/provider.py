"""The Python datapath behind the datapath interface."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, compress

from pyovn.openflow.message import CtFlush
from pyovn.packet import slot
from pyovn.packet.packet import Packet
from pyovn.vswitch.conntrack import entry
from pyovn.vswitch.conntrack.entry import CtEntry
from pyovn.vswitch.conntrack.key import Key, reversed_key
from pyovn.vswitch.conntrack.selection import matches
from pyovn.vswitch.datapath.actions import DpAction
from pyovn.vswitch.datapath.ebpf.program.stages import Stage, timeouts_of
from pyovn.vswitch.datapath.interface import Connection, Status, Usage, ZoneLimit
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.packet import DpPacket
from pyovn.vswitch.datapath.python import forward
from pyovn.vswitch.datapath.python.records import UserspaceRecords
from pyovn.vswitch.datapath.python.state import DatapathState, PortCache
from pyovn.vswitch.effects import CloseUdp, OpenUdp
from pyovn.vswitch.model.port import BridgePort

_TCP_STATES: dict[int, str] = {
    Stage.TCP_SYN_SENT: "SYN_SENT", Stage.TCP_SYN_RECV: "SYN_RECV", Stage.TCP_ESTABLISHED: "ESTABLISHED",
    Stage.TCP_FIN_WAIT: "FIN_WAIT_1", Stage.TCP_CLOSE_WAIT: "CLOSE_WAIT", Stage.TCP_LAST_ACK: "LAST_ACK",
    Stage.TCP_TIME_WAIT: "TIME_WAIT", Stage.TCP_CLOSE: "CLOSING", Stage.TCP_SYN_SENT2: "SYN_SENT",
}  # fmt: skip
AT_ONCE = 256
"""The number of connections that are read or deleted before yielding to the event loop."""


@dataclass(eq=False)
class UserspaceDatapath(DatapathState):
    """The `Datapath` implementation in Python.

    It updates counters and learns for each packet, so it reports no `Usage`.
    """

    description: str = "Python"
    follows_tracker: bool = True
    chooses_buckets: bool = False
    keeps_idle_megaflows: bool = False
    """Set only with real devices, because tests with dummy devices expect Open vSwitch's expiry."""
    first_id: int = 0
    kernel_table: None = None
    udp_ports: Counter[int] = field(default_factory=Counter)
    """The number of tunnels, keyed by UDP port."""

    @property
    def connections(self) -> UserspaceConnections:
        return UserspaceConnections(self)

    def add_port(self, port: BridgePort) -> None:
        self.ports[port.name] = PortCache(port, self.ofproto.ingress_ports[port.name].point)
        if port.tunnel is not None:
            self.arrivals.clear()
            self.udp_ports[port.tunnel.port] += 1
            if self.udp_ports[port.tunnel.port] == 1:
                self.ofproto.effects.append(OpenUdp(port.tunnel.port))

    def remove_port(self, port: BridgePort) -> None:
        del self.ports[port.name]
        if port.tunnel is not None:
            self.arrivals.clear()
            self.udp_ports[port.tunnel.port] -= 1
            if not self.udp_ports[port.tunnel.port]:
                self.ofproto.effects.append(CloseUdp(port.tunnel.port))

    def count_ports(self) -> None:
        """Does nothing, because this datapath's port counters are always up to date."""

    def put(self, megaflow: Megaflow, packet: DpPacket) -> None:
        """Does nothing, because packets find the megaflow in the cache of its recirculation point."""

    def modify(self, changes: Sequence[tuple[Megaflow, Megaflow]]) -> Iterable[Usage]:
        return self.delete([old for old, _ in changes])

    def delete(self, megaflows: Sequence[Megaflow]) -> Iterable[Usage]:
        self.cache.forget(megaflows)
        return ()

    def dump(self, now: float) -> Iterator[Usage | None]:
        """Add the hits of the exact-match cache to the megaflows' counters. There is no usage to report."""
        self.cache.turn(now)
        return iter(())

    def execute(self, packet: DpPacket, actions: Sequence[DpAction], now: float) -> bool:
        parsed = Packet(packet.frame, vlan_limit=self.ofproto.vlan_limit)
        parsed.flow[: slot.ETH_SRC] = packet.flow[: slot.ETH_SRC]
        forward.execute(self, parsed, actions, now)
        return True

    def tick(self, now: float) -> None:
        """Remove expired connections."""
        entry.tick(self.conntrack, now)

    def due(self) -> float:
        """The time at which `tick` must run next."""
        return self.conntrack.sweep_at


class UserspaceConnections:
    """The `Connections` interface for the Python datapath."""

    def __init__(self, datapath: DatapathState) -> None:
        self._tracker = datapath.conntrack
        self.records = UserspaceRecords(self._tracker)

    def dump(self, zone: int | None, now: float) -> Iterator[Connection | None]:
        """Yield the connections oldest first, with None where the caller may pause."""
        by_key = self._tracker.by_key if zone is None or self._tracker.zones.get(zone) else {}
        for keys, entries in zip(_slices(list(by_key)), _slices(list(by_key.values()))):
            once = (each for key, each in zip(keys, entries) if key is each.original)
            yield from (
                describe(each, now) for each in once if zone in (None, each.original.zone) and each.expires > now
            )
            yield None

    def count(self, now: float) -> Iterator[int]:
        return (sum(each.expires > now for each in some) for some in _slices(self._entries(None), 16 * AT_ONCE))

    def _entries(self, zone: int | None) -> list[CtEntry]:
        zones = self._tracker.zones
        return list(chain.from_iterable(zones.values()) if zone is None else zones.get(zone, ()))

    def has(self, key: Key, now: float) -> bool:
        return entry.find(self._tracker, key, now) is not None

    def flush(self, request: CtFlush) -> Iterator[None]:
        for some in _slices(self._entries(request.zone)):
            for each in some:
                if self._tracker.by_key.get(each.original) is each and matches(
                    request, each.original, each.reply, each.mark, each.label
                ):
                    entry.remove(self._tracker, each)
            yield

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        limits = self._tracker.limits
        default = self._tracker.default_limit
        counts = self._tracker.zone_counts
        return default, [
            ZoneLimit(zone, limits.get(zone, default), counts.get(zone, 0)) for zone in zones or sorted(limits)
        ]

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        if zone is None:
            self._tracker.default_limit = limit or 0
        elif limit is None:
            self._tracker.limits.pop(zone, None)
        else:
            self._tracker.limits[zone] = limit

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        self._tracker.policies = {zone: timeouts_of(policy) for zone, policy in policies.items()}


def _slices[Item](items: list[Item], size: int = AT_ONCE) -> Iterator[list[Item]]:
    return (items[at : at + size] for at in range(0, len(items), size))


def describe(connection: CtEntry, now: float) -> Connection:
    """Convert a conntrack entry to the `Connection` of the datapath interface."""
    states = (_TCP_STATES[connection.state],) * 3 if connection.state in _TCP_STATES else ()
    key = connection.original
    wire = reversed_key(connection.reply)
    holds = {
        Status.SEEN_REPLY: connection.replied,
        Status.ASSURED: connection.assured,
        Status.CONFIRMED: True,
        Status.SRC_NAT: (key.src, key.sport) != (wire.src, wire.sport),
        Status.DST_NAT: (key.dst, key.dport) != (wire.dst, wire.dport),
    }
    status = Status(sum(compress(holds, holds.values())))
    return Connection(
        key, connection.reply, connection.mark, connection.label, connection.expires - now, status, states
    )
