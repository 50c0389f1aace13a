"""An LACP aggregator: the links of one `Port` row, and the selection among them (IEEE 802.1AX-2014, 6.4.14
and 6.7.1).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet.lacp import ACTIVITY, AGGREGATION, COLLECTING, DISTRIBUTING, TIMEOUT, Lacpdu, Marker, PortInfo
from pyovn.vswitch.lacp.port import AggregationPort, Receive


class LacpConfig(NamedTuple):
    """The settings of an aggregator."""

    system: int
    system_priority: int
    is_active: bool = True
    is_fast: bool = False
    is_individual: bool = False
    """Whether the port has a single link, which the partner must not aggregate with others."""
    fallback: bool = False
    """Whether links may carry traffic without LACP while no partner runs it."""


class LinkConfig(NamedTuple):
    """The settings of a link, and whether it is up."""

    key: int
    port: int
    port_priority: int = 0xFFFF
    port_enabled: bool = True


@dataclass(slots=True, eq=False)
class Aggregator:
    """The LACP state machine of a bond. It receives frames by link name and emits (link name, PDU) pairs."""

    config: LacpConfig
    ports: dict[str, AggregationPort] = field(default_factory=dict)
    _out: list[tuple[str, Lacpdu | Marker]] = field(default_factory=list)

    def configure(self, config: LacpConfig, links: Mapping[str, LinkConfig], now: float) -> None:
        """Apply new settings and links. The caller must call `tick` afterwards."""
        self.config, before, self.ports = config, self.ports, {}
        state = ACTIVITY * config.is_active | TIMEOUT * config.is_fast | AGGREGATION * (not config.is_individual)
        for name, link in sorted(links.items()):
            admin = PortInfo(config.system_priority, config.system, link.key, link.port_priority, link.port, state)
            port = self.ports[name] = before.get(name) or AggregationPort(admin)
            port.configure(admin, port_enabled=link.port_enabled, now=now)

    def receive(self, port: str, data: bytes, now: float) -> None:
        """Pass a received frame to the link named `port`. The caller must call `tick` afterwards."""
        self.ports[port].receive(data, now)

    def tick(self, now: float, heard_until: float = NEVER) -> None:
        """Run the timers.

        A partner does not time out after `heard_until`, because later frames may not have been passed on yet.
        """
        for port in self.ports.values():
            if port.current_while <= heard_until:
                port.tick(now)
        self._select()
        self._out += ((name, pdu) for name, port in self.ports.items() for pdu in port.transmit(now))

    def due(self) -> float:
        return min((port.due() for port in self.ports.values()), default=NEVER)

    def take(self) -> list[tuple[str, Lacpdu | Marker]]:
        out, self._out = self._out, []
        return out

    @property
    def is_negotiated(self) -> bool:
        """Whether a partner runs LACP on any link."""
        return not all(port.defaulted for port in self.ports.values())

    def may_enable(self, name: str) -> bool:
        """Whether a link may carry traffic.

        This requires the partner's COLLECTING bit, because a partner that no longer receives from this end is still in
        sync.
        """
        port = self.ports[name]
        if self.is_negotiated:
            return bool(port.actor.state & DISTRIBUTING and port.partner.state & COLLECTING)
        return self.config.fallback and port.receive_state is Receive.DEFAULTED

    def _select(self) -> None:
        """Select the best-ranked link, and all links that can be aggregated with it."""
        with_partner = [port for port in self.ports.values() if not port.defaulted and not _is_looped_back(port)]
        best = min(with_partner, key=_rank, default=None)
        for port in self.ports.values():
            port.selected = best is not None and port in with_partner and _lag_id(port) == _lag_id(best)


def _is_looped_back(port: AggregationPort) -> bool:
    """Whether the link's partner is this aggregator itself. Such a link is never selected."""
    return (port.partner.system, port.partner.key) == (port.admin.system, port.admin.key)


def _rank(port: AggregationPort) -> tuple[bool, tuple[int, ...]]:
    """A link's rank for selection.

    It uses the priorities of the system with the lower id, so that both ends choose the same links.
    """
    ends = ((end.system_priority, end.system, end.port_priority, end.port) for end in (port.admin, port.partner))
    return not port.is_current, min(ends)


def _lag_id(port: AggregationPort) -> tuple[int | None, ...]:
    """The key that the links of one Link Aggregation Group share (6.3.6)."""
    individual = None if port.admin.state & port.partner.state & AGGREGATION else id(port)
    return port.admin.key, port.partner.system_priority, port.partner.system, port.partner.key, individual
