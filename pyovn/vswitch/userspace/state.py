"""The data of the Python datapath. Its megaflows are those in the caches of the recirculation points."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.vswitch.conntrack.entry import Conntrack
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.fastpath.course import Courses
from pyovn.vswitch.fastpath.openings import Openings
from pyovn.vswitch.fastpath.shortcut import Shortcut, Shortcuts, Trail
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.ofproto import Ofproto, tunnels_from
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.tunnel.arrivals import Arrival


@dataclass(slots=True, eq=False)
class PortCache:
    """A port with what is cached for the packets that it receives."""

    port: BridgePort
    point: RecircPoint
    shortcuts: dict[bytes, Shortcut]
    """By `exact_key`."""
    courses: Courses = field(default_factory=dict)
    """For packets without a shortcut."""


@dataclass(eq=False)
class DatapathState:
    """Connections, and the caches in front of the megaflows."""

    ofproto: Ofproto
    conntrack: Conntrack = field(default_factory=Conntrack)
    ports: dict[str, PortCache] = field(default_factory=dict)
    shortcuts: Shortcuts = field(default_factory=Shortcuts)
    openings: Openings = field(default_factory=Openings)
    trail: Trail | None = None
    """The trail of the current packet, if it may become a shortcut."""
    arrivals: dict[tuple[object, ...], Arrival] = field(default_factory=dict)
    """Cached tunnel ports for datagrams."""

    def tunnels_from(self, remote: int) -> list[tuple[Bridge, BridgePort]]:
        """The tunnel ports that may receive datagrams from an address."""
        return [(each.bridge, each.port) for each in tunnels_from(self.ofproto, remote)]
