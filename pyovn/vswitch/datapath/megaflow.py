"""A megaflow: its match, its actions, its dependencies, and the counters that its packets update."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple, final

from pyovn.core.coverage import Counter
from pyovn.openflow.message import FlowMod
from pyovn.packet import slot
from pyovn.packet.flow import PacketFields
from pyovn.packet.membership import Membership
from pyovn.vswitch.datapath.actions import DpAction, Meter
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


class LearnGroups(NamedTuple):
    """Apply an IGMP or MLD message that a port has received."""

    bridge: Bridge
    vlan: int
    port: BridgePort
    message: Membership


class ShortenTimeouts(NamedTuple):
    """Reduce the timeouts of a flow whose TCP connection ends (`fin_timeout`).

    A value of 0 leaves that timeout unchanged.
    """

    bridge: Bridge
    rule: Rule
    idle_timeout: int
    hard_timeout: int


type Learning = LearnRule | LearnAddress | LearnGroups | ShortenTimeouts
"""A side effect of a megaflow's packets. The datapath does not apply it, so ovs-vswitchd repeats it whenever the
megaflow has counted packets.
"""


RECORDED_SLOTS: Final = frozenset((
    slot.IN_PORT, slot.METADATA, *range(slot.REG0, REGISTERS_END), slot.CT_STATE, slot.ETH_SRC, slot.ETH_DST,
    slot.ETH_TYPE, slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST, slot.NW_PROTO, slot.TP_SRC, slot.TP_DST,
    slot.ND_TARGET,
))  # fmt: skip
"""The packet fields for which `Megaflow.writes` records every change. Translation may change them in no other way,
except to clear them.
"""
UNKNOWN: Final = -1
"""The value in `Megaflow.writes` for a field whose new value is not known."""


@final
class Megaflow:
    """The actions for the packets that reach recirculation point `point` and equal `key` under `mask`."""

    def __init__(self, point: RecircPoint, key: PacketFields, mask: Terms, actions: tuple[DpAction, ...]) -> None:
        self.point = point
        self.key = key
        """The fields of the packet whose miss created the megaflow."""
        self.mask = mask
        """The bits of the packet's fields that translation has read, as (index in `PacketFields`, bits)."""
        self.actions = actions
        self.policers: tuple[MeterState, ...] = ()
        """The meters of the input port, which apply before the actions."""
        self.is_slow = False
        """Whether every packet takes the slow path, because an OpenFlow flow requires it or the datapath has refused
        the megaflow.
        """
        self.slow_reason = ""
        """Why the datapath has installed no flow for the latest miss: "action", "match", "limit" or "refused"."""
        self.learning: Sequence[Learning] = ()
        self.dependencies: tuple[Dependency, ...] = ()
        self.rules: tuple[Rule, ...] = ()
        """The OpenFlow flows that translation matched, for their counters. A flow that was matched twice is listed
        twice.
        """
        self.tallies: Sequence[Tally | Mirror] = ()
        """The counters of the groups, buckets and mirrors that its packets pass."""
        self.patches: Sequence[tuple[BridgePort, BridgePort]] = ()
        """The pairs of patch ports that its packets cross."""
        self.partitions: tuple[Partition, ...] = ()
        """The table partitions that translation searched."""
        self.missed: tuple[Classifier, ...] = ()
        """The tables in which translation matched no flow."""
        self.writes: tuple[int, ...] = ()
        """The values that translation has written to fields, as one sequence: a field's index, its value, the next
        index, and so on.
        """
        self.version = 0
        """The latest `Changes.version` for which the megaflow is known to be correct."""
        self.drops: Counter | None = None
        """The drop counter, if the megaflow drops its packets."""
        self.origin: BridgePort | None = None
        """The input port whose share of the flow limit the megaflow counts against."""
        self.packets = 0
        self.bytes = 0
        """With `packets`, the hits that have not been added to port, group and mirror counters yet."""
        self.settled_packets = 0
        self.settled_bytes = 0
        """With `settled_packets`, the hits that `counters.settle` has already distributed."""
        self.first_bytes = 0
        """The length of the first packet."""
        self.used = 0.0
        self.handle: Any = None
        """Private data of the datapath provider."""

    def metered_actions(self) -> tuple[DpAction, ...]:
        """The actions for a datapath: the input port's meters, and then `actions`."""
        return (*map(Meter, self.policers), *self.actions) if self.policers else self.actions


def hit(unsettled: list[Megaflow], megaflow: Megaflow, packets: int, length: int, now: float) -> None:
    """Count packets of `length` bytes in total. The megaflow is added to `unsettled`, the list of megaflows whose hits
    `counters.settle` must distribute.
    """
    if not megaflow.packets:
        unsettled.append(megaflow)
    megaflow.packets += packets
    megaflow.bytes += length
    megaflow.used = max(megaflow.used, now)
