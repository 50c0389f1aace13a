"""The data of the Python datapath. Its megaflows are those in the caches of the recirculation points."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.datapath.python.exact_match import Entry, ExactMatchCache, Trail
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.ofproto import Ofproto, tunnels_from
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel.arrivals import Arrival


@dataclass(slots=True, eq=False)
class PortCache:
    """A port, with the cache for the packets that it receives."""

    port: BridgePort
    point: RecircPoint
    entries: dict[bytes, Entry] = field(default_factory=dict)
    """The exact-match entries, keyed by `exact_key`."""


@dataclass(eq=False)
class DatapathState:
    """The state of the Python datapath: its connections, its ports, and the exact-match cache."""

    ofproto: Ofproto
    conntrack: Conntrack = field(default_factory=Conntrack)
    ports: dict[str, PortCache] = field(default_factory=dict)
    cache: ExactMatchCache = field(init=False)
    trail: Trail | None = None
    """The record of the current packet's path through the megaflows, if the packet may get an exact-match entry."""
    arrivals: dict[tuple[object, ...], Arrival] = field(default_factory=dict)
    """A cache of the tunnel port and decoded tunnel header for each kind of received datagram."""

    def __post_init__(self) -> None:
        self.cache = ExactMatchCache(self.ofproto)

    def tunnels_from(self, remote: int) -> list[tuple[Bridge, BridgePort]]:
        """The tunnel ports that may receive datagrams from an address."""
        return [(each.bridge, each.port) for each in tunnels_from(self.ofproto, remote)]
