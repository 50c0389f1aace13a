"""Where packets enter the tables: first by a port, and again after connection tracking or a hash (recirculation)."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from pyovn.vswitch.datapath.megaflow_cache import Cache
from pyovn.vswitch.model.frozen_state import FrozenState
from pyovn.vswitch.model.port import BridgePort


@dataclass(slots=True, eq=False)
class RecircPoint:
    """A state of the pipeline, with the megaflows of the packets that enter in it."""

    state: FrozenState
    recirc_id: int
    """What the datapath knows it by; 0 for the first pass."""
    origin: BridgePort | None = None
    """The port that received the first packet which came here."""
    is_packet_out: bool = False
    """Whether the packets come from a controller. The datapath gets only their actions, not their megaflows."""
    cache: Cache[Any] = field(default_factory=Cache)
    """Its `Megaflow`s."""
