"""Recirculation points: the pipeline states in which packets enter the tables, from a port or after conntrack or a
hash.
"""

from __future__ import annotations

from typing import Any, final

from pyovn.vswitch.datapath.megaflow_cache import Cache
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.port import BridgePort


@final
class RecircPoint:
    """A state in which packets enter the OpenFlow tables, with the cache of their megaflows."""

    def __init__(
        self, state: FrozenState, recirc_id: int, origin: BridgePort | None = None, *, is_packet_out: bool = False
    ) -> None:
        self.state = state
        self.recirc_id = recirc_id
        """The point's recirculation id in the datapath; 0 for the first pass."""
        self.origin = origin
        """The input port of the first packet that reached this point."""
        self.is_packet_out = is_packet_out
        """Whether the packets come from a packet-out. The datapath only executes their actions, and does not install
        their megaflows.
        """
        self.cache: Cache[Any] = Cache()
