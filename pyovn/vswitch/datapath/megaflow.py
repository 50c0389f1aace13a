"""A megaflow: its match, its actions, its dependencies, and the counters that its packets update."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeAlias

from pyovn.core.coverage import Counter
from pyovn.openflow.message import FlowMod
from pyovn.packet import slot
from pyovn.packet.flow import Flow
from pyovn.vswitch.datapath.actions import DpAction
from pyovn.vswitch.datapath.recirc import RecircPoint
from pyovn.vswitch.model.bits import REGISTERS_END, Terms
from pyovn.vswitch.model.bridge import Bridge, Mirror
from pyovn.vswitch.model.changes import Dependency
from pyovn.vswitch.model.classifier import Classifier, Partition
from pyovn.vswitch.model.meters import MeterState
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.model.rule import Rule, Tally


class LearnRule(NamedTuple):
    """Add or refresh the flow of a `learn` action."""

    bridge: Bridge
    rule: FlowMod
    limit: int = 0


class LearnAddress(NamedTuple):
    """Learn an Ethernet address on a port."""

    bridge: Bridge
    vlan: int
    address: int
    port: int
    hold: bool = False
    """Whether the packet is gratuitous ARP."""


class ShortenTimeouts(NamedTuple):
    """Reduce the timeouts of a flow whose TCP connection ends; 0 keeps one."""

    bridge: Bridge
    rule: Rule
    idle_timeout: int
    hard_timeout: int


Learning: TypeAlias = LearnRule | LearnAddress | ShortenTimeouts
"""A side effect of a megaflow's packets. The datapath does not apply it, so the daemon repeats it whenever the megaflow has counted
packets."""


RECORDED_SLOTS = frozenset((
    slot.IN_PORT, slot.METADATA, *range(slot.REG0, REGISTERS_END), slot.CT_STATE, slot.ETH_SRC, slot.ETH_DST, slot.ETH_TYPE, slot.NW_SRC,
    slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.NW_PROTO, slot.TP_SRC, slot.TP_DST, slot.ND_TARGET,
))  # fmt: skip
"""The slots for which `Megaflow.writes` is complete. Translation may change them in no other way, except to clear them."""
UNKNOWN = -1
"""In `Megaflow.writes`, any value."""


@dataclass(slots=True, eq=False)
class Megaflow:
    """The actions for the packets at `point` that equal `key` under `mask`."""

    point: RecircPoint
    key: Flow
    """The fields of its first packet."""
    mask: Terms
    """The slots that translation has read, with their bits."""
    actions: tuple[DpAction, ...]
    policers: tuple[MeterState, ...] = ()
    """The meters of the input port, which apply before the actions."""
    is_slow: bool = False
    """Whether the daemon must see every packet, because a flow asks for it or the datapath has refused the megaflow."""
    learning: Sequence[Learning] = ()
    dependencies: tuple[Dependency, ...] = ()
    rules: tuple[Rule, ...] = ()
    """The flows it hit, whose counters it updates; a flow that was hit twice is listed twice."""
    tallies: Sequence[Tally | Mirror] = ()
    """The counters of the groups, buckets and mirrors that its packets pass."""
    patches: Sequence[tuple[BridgePort, BridgePort]] = ()
    """The pairs of patch ports that its packets cross."""
    partitions: tuple[Partition, ...] = ()
    """The parts of tables in which it was looked up."""
    missed: tuple[Classifier, ...] = ()
    """The tables in which it matched no flow."""
    writes: tuple[int, ...] = ()
    """The values that translation has put into slots: a slot, its value, the next slot, and so on."""
    version: int = 0
    """The `Changes.version` for which it is known to be correct."""
    drops: Counter | None = None
    """The drop counter, if the megaflow drops its packets."""
    origin: BridgePort | None = None
    """The port against whose share of the flow limit it counts."""
    packets: int = 0
    bytes: int = 0
    """Hits that have not been added to other counters yet."""
    settled_packets: int = 0
    settled_bytes: int = 0
    """Hits that have been added to the other counters."""
    first_bytes: int = 0
    """The length of the first packet."""
    used: float = 0.0
    handle: Any = None
    """Private data of the datapath provider."""


def hit(unsettled: list[Megaflow], megaflow: Megaflow, packets: int, length: int, now: float) -> None:
    """Count packets of `length` bytes in total; `unsettled` collects the megaflows whose flows must be updated."""
    if not megaflow.packets:
        unsettled.append(megaflow)
    megaflow.packets += packets
    megaflow.bytes += length
    megaflow.used = max(megaflow.used, now)
