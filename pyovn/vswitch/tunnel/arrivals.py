"""Finds the tunnel port for a received datagram, and caches it by the datagram's headers."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cached_property

from pyovn.vswitch.effects import Datagram
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel.encap import Decapsulated, TunnelError, decode


@dataclass(eq=False)
class Arrival:
    """The cached result for datagrams with the same outer addresses and tunnel header: the tunnel port that receives
    them.
    """

    bridge: Bridge
    port: BridgePort
    got: Decapsulated
    """The decoded header, without the frame."""
    header: bytes
    remote: int
    local: int
    family: int
    tos: int

    @cached_property
    def size(self) -> int:
        """The length of the headers before the frame."""
        return len(self.header)

    @cached_property
    def is_steady(self) -> bool:
        """Whether all datagrams of this tunnel have the same, short header, so that the port lookup can be cached.

        GRE may have sequence numbers.
        """
        return self.size <= PREFIX_SIZE and not self.port.kind.is_gre

    @cached_property
    def prefix(self) -> bytes:
        """The prefix of the exact-match key for these datagrams: tunnel header, outer addresses and type of service."""
        return self.header + self.remote.to_bytes(16, "big") + self.local.to_bytes(16, "big") + bytes((self.tos,))


PREFIX_SIZE = 16
"""The length of OVN's tunnel headers. The port lookup for a datagram with a longer header is not cached."""
MAX_ARRIVALS = 20_000


def arrival_of(
    tunnels: Callable[[int], Iterable[tuple[Bridge, BridgePort]]],
    known: dict[tuple[object, ...], Arrival],
    datagram: Datagram,
) -> Arrival | None:
    """Find the tunnel port that best matches a datagram, among those that `tunnels` returns for its sender.

    `known` is the cache.
    """
    sender = (datagram.port, datagram.remote, datagram.local, datagram.tos, datagram.payload[:PREFIX_SIZE])
    arrival = known.get(sender)
    if arrival is not None:
        return arrival
    best = -1
    for bridge, port in tunnels(datagram.remote):
        if port.tunnel is None or port.tunnel.port != datagram.port:
            continue
        try:
            decoded = decode(port.kind, datagram.payload)
        except TunnelError:
            continue
        fit = accepts(port, datagram.remote, datagram.local, decoded.key)
        if fit is not None and fit > best:
            header = datagram.payload[: len(datagram.payload) - len(decoded.frame)]
            ends = datagram.remote, datagram.local, datagram.family, datagram.tos
            best = fit
            arrival = Arrival(bridge, port, decoded._replace(frame=b""), header, *ends)
    if arrival is not None and arrival.is_steady:
        if len(known) >= MAX_ARRIVALS:
            known.clear()
        known[sender] = arrival
    return arrival


def accepts(port: BridgePort, remote: int, local: int, key: int) -> int | None:
    """How well a tunnel port matches a datagram; None if it does not. More specific ports win."""
    config = port.tunnel
    if config is None or (config.in_key is not None and config.in_key != key):
        return None
    if config.remote and config.remote != remote:
        return None
    if config.local and config.local != local:
        return None
    return 4 * (config.in_key is not None) + 2 * bool(config.remote) + bool(config.local)
