"""What the switch asks of a datapath. There are three providers: Linux's openvswitch module, eBPF, and Python.

A provider passes packets without a megaflow, and those of `Userspace` actions, to `Switch.receive` as `DpPacket`s. It opens and closes
devices when the switch's effects say so. It may hold back what `put` and `execute` ask for until the effects are taken.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import IntFlag, auto
from typing import Any, NamedTuple, Protocol

from pyovn.openflow.message import CtFlush
from pyovn.packet.flow import Flow
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.actions import DpAction
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.model.port import BridgePort


class DatapathError(Exception):
    """The datapath cannot do something; the text says why."""


class TunnelKey(NamedTuple):
    """The outer headers of a received packet; addresses are numbers, options (class, type, data)."""

    family: int
    remote: int
    local: int
    key: int
    tos: int = 0
    ttl: int = 0
    oam: bool = False
    options: tuple[tuple[int, int, bytes], ...] = ()


class DpPacket(NamedTuple):
    """A packet between the datapath and the switch."""

    frame: bytes
    flow: Flow
    """Its headers, `pkt_mark`, `dp_hash` and conntrack fields, as the datapath matches on them. The switch adds the tunnel's fields."""
    port: str = ""
    """The datapath port that received it (`dp_ports.datapath_name`); "" if the switch made it."""
    recirc_id: int = 0
    userdata: int = 0
    """That of a `Userspace` action; 0 for a miss."""
    tunnel: TunnelKey | None = None
    handle: Any = None
    """The datapath's own notes, which come back to `put` and `execute`."""


class Usage(NamedTuple):
    """The packets that the datapath has forwarded by a megaflow since it last said so, and when the last one came."""

    megaflow: Megaflow
    packets: int
    bytes: int
    used: float


class Status(IntFlag):
    """Of a connection: Linux's bits, by Open vSwitch's names."""

    EXPECTED = auto()
    SEEN_REPLY = auto()
    ASSURED = auto()
    CONFIRMED = auto()
    SRC_NAT = auto()
    DST_NAT = auto()
    SEQ_ADJUST = auto()
    SRC_NAT_DONE = auto()
    DST_NAT_DONE = auto()
    DYING = auto()
    FIXED_TIMEOUT = auto()


class Connection(NamedTuple):
    """A tracked connection."""

    original: Key
    reply: Key
    mark: int
    label: int
    timeout_s: float
    status: Status
    tcp_states: tuple[str, ...] = ()
    """The connection's, then those of the original and reply directions, by Open vSwitch's names."""
    helper: str = ""


class ZoneLimit(NamedTuple):
    """The maximum number of connections in a zone (0: none), and their number."""

    zone: int
    limit: int
    connections: int


class Connections(Protocol):
    """A datapath's connection tracking. Walks over the table are generators, which pause after at most a few milliseconds of work."""

    def dump(self, zone: int | None, now: float) -> Iterator[Connection | None]:
        """The connections of a zone, or of all. The caller may pause at each None."""

    def count(self, now: float) -> Iterator[int]:
        """Numbers whose sum is the number of connections. The caller may pause at each."""

    def has(self, key: Key, now: float) -> bool:
        """Whether a connection has this key in either direction."""

    def flush(self, request: CtFlush) -> Iterator[None]:
        """Delete the connections that match (`conntrack.selection.matches`). The caller may pause at each None."""

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        """The default limit, and the limits of these zones; without zones, of those that have their own."""

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        """Set or remove (None) the limit of a zone, or the default (None)."""

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """Replace the timeout policies: by zone, seconds by the keys of `CT_Timeout_Policy.timeouts`. All megaflows are removed next."""


class Datapath(Protocol):
    """A provider."""

    @property
    def description(self) -> str:
        """Which provider it is, and why; for operators."""

    @property
    def follows_tracker(self) -> bool:
        """Whether the settings of the Python datapath's `Conntrack` hold for it: the table's size, sweeps, checks and fragments."""

    @property
    def chooses_buckets(self) -> bool:
        """Whether it has `Recirc.choice`."""

    @property
    def first_id(self) -> int:
        """Recirculation ids and userdata are this plus 1 to 2**24 - 1. Flows that a previous process has left use others."""

    @property
    def connections(self) -> Connections:
        """Its connection tracking."""

    def add_port(self, port: BridgePort) -> None:
        """A device, which is open, or a tunnel or patch port joins a bridge; `DatapathError` if it cannot."""

    def remove_port(self, port: BridgePort) -> None:
        """It leaves."""

    def count_ports(self) -> None:
        """Bring the counters of these ports up to date, except those of patch ports."""

    def put(self, megaflow: Megaflow, packet: DpPacket) -> None:
        """Forward the packets like this miss by the megaflow, or a part of them that includes it: one megaflow may be put several times.
        In the first pass they have the same port and tunnel. If the datapath cannot, they go on missing."""

    def modify(self, changes: Sequence[tuple[Megaflow, Megaflow]]) -> Iterable[Usage]:
        """Replace megaflows by ones with the same key and mask, or else delete them; the last usage of the old ones."""

    def delete(self, megaflows: Sequence[Megaflow]) -> Iterable[Usage]:
        """No packet follows these megaflows once this returns; their last usage."""

    def dump(self, now: float) -> Iterator[Usage | None]:
        """The usage of all megaflows; also updates the counters of meters. The caller may pause at each None."""

    def execute(self, packet: DpPacket, actions: Sequence[DpAction], now: float) -> bool:
        """Carry out actions on a packet. False, with nothing done, if the datapath lacks one of them. It has at least `Output`,
        `TunnelOutput`, `Ct`, `Recirc` and `CheckPktLen`."""
