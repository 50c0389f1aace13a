"""Recirculation points: the pipeline states in which packets enter the tables, from a port or after conntrack or a hash."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from pyovn.vswitch.datapath.megaflow_cache import Cache
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.port import BridgePort


@dataclass(slots=True, eq=False)
class RecircPoint:
    """A state in which packets enter the OpenFlow tables, with the cache of their megaflows."""

    state: FrozenState
    recirc_id: int
    """The point's recirculation id in the datapath; 0 for the first pass."""
    origin: BridgePort | None = None
    """The input port of the first packet that reached this point."""
    is_packet_out: bool = False
    """Whether the packets come from a packet-out. The datapath only executes their actions, and does not install their megaflows."""
    cache: Cache[Any] = field(default_factory=Cache)
