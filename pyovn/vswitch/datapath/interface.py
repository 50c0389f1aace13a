"""The interface between the slow path (`Switch`) and a datapath. There are three providers: Linux's openvswitch module,
eBPF, and Python.

A provider passes misses, and the packets of `Userspace` actions, to `Switch.receive` as `DpPacket`s. It opens and
closes devices as the requests in `Ofproto.effects` ask. It may delay `put` and `execute` until these effects are taken.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import IntFlag, auto
from typing import NamedTuple, Protocol

from pyovn.openflow.message import CtFlush
from pyovn.packet.connection_record import Events, Found, TableUsage
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.actions import DpAction
from pyovn.vswitch.datapath.megaflow import Megaflow
from pyovn.vswitch.datapath.packet import DpPacket
from pyovn.vswitch.model.port import BridgePort


class DatapathError(Exception):
    """A datapath operation failed. The message gives the reason."""


class PortPending(Exception):
    """The datapath cannot add a tunnel port until it has created a device. `DevicesChanged` tells when to try again."""


class Usage(NamedTuple):
    """The packets that a megaflow has forwarded since the last report, and the time of the last one."""

    megaflow: Megaflow
    packets: int
    bytes: int
    used: float


class Status(IntFlag):
    """Linux's status bits of a connection, under Open vSwitch's names."""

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
    original: Key
    reply: Key
    mark: int
    label: int
    timeout_s: float
    status: Status
    tcp_states: tuple[str, ...] = ()
    """The state of the connection, then of its original and reply direction, under Open vSwitch's names."""
    helper: str = ""


class ZoneLimit(NamedTuple):
    """A zone's connection limit (0 for unlimited) and its current number of connections."""

    zone: int
    limit: int
    connections: int


PAGE_RECORDS = 1024
MAX_EVENTS = 1500
"""The number of events that fit into one OpenFlow message."""
READER_S = 30.0
"""A table queues events for this long after they were last read."""


class Page(NamedTuple):
    """A part of a table's connections, of about `PAGE_RECORDS`."""

    records: list[bytes]
    position: int
    """The start of the next part; 0 after the last one."""


class ConnectionRecords(Protocol):
    """Reads and writes connections as the records of `packet/connection_record.py`."""

    def lasting(self, zones: Collection[bytes], position: int, now: float) -> Page:
        """The established TCP connections and the UDP streams of some zones, which are given as in a record."""

    def events(self, position: int, now: float) -> tuple[Events, int]:
        """Up to `MAX_EVENTS` events from a position on, and the next position.

        A TCP or UDP connection has an event at its first reply, and from then on whenever its stage, mark or label
        changes, until it closes. A connection that `add` has made has one too.
        """

    def usage(self) -> TableUsage: ...

    def find(self, key: bytes, now: float) -> Found | None:
        """The connection that has a tuple in either direction."""

    def add(self, record: bytes, timeout_s: int, now: float) -> bool:
        """Returns False if a tuple is in use, or if the zone or the table has no room."""

    def renew(self, record: bytes, timeout_s: int, now: float) -> None:
        """Restart the timeout of a lasting connection that `find` has just returned."""

    def remove(self, record: bytes, now: float) -> None:
        """Remove a connection that `find` has just returned."""


class Connections(Protocol):
    """A datapath's connection tracking.

    Walks over the table are generators, which pause after at most a few milliseconds of work.
    """

    @property
    def records(self) -> ConnectionRecords | None:
        """None for the kernel module, whose table ovn-controller reaches itself."""

    def dump(self, zone: int | None, now: float) -> Iterator[Connection | None]:
        """The connections of a zone, or of all. The caller may pause at each None."""

    def count(self, now: float) -> Iterator[int]:
        """Yields partial counts whose sum is the number of connections. The caller may pause after each."""

    def has(self, key: Key, now: float) -> bool:
        """Whether a connection has this key in either direction."""

    def flush(self, request: CtFlush) -> Iterator[None]:
        """Delete the connections that match (`conntrack.selection.matches`). The caller may pause at each None."""

    def limits(self, zones: Sequence[int]) -> tuple[int, list[ZoneLimit]]:
        """The default limit, and the limits of `zones`.

        If `zones` is empty, list the zones that have their own limit.
        """

    def set_limit(self, zone: int | None, limit: int | None) -> None:
        """Set a zone's limit. `zone=None` addresses the default limit, and `limit=None` removes the limit."""

    def set_timeouts(self, policies: Mapping[int, Mapping[str, int]]) -> None:
        """Replace the timeout policies. Each zone maps the keys of `CT_Timeout_Policy.timeouts` to seconds.

        The caller removes all megaflows afterwards.
        """


class KernelCounters(NamedTuple):
    """The counters of the kernel module's datapath, since it was created."""

    hits: int
    misses: int
    lost: int
    flows: int
    mask_lookups: int
    masks: int


class KernelTable(Protocol):
    """Reads the kernel module's own flow table for operators. Both methods may raise `OSError`."""

    def counters(self) -> KernelCounters: ...

    def lines(self, now: float) -> Iterator[str]:
        """Each flow in the syntax of `dpctl/dump-flows`, whichever program has installed it."""


class Datapath(Protocol):
    """The operations that every provider implements."""

    @property
    def description(self) -> str:
        """The provider's name and the reason for choosing it, for operators."""

    @property
    def follows_tracker(self) -> bool:
        """Whether the datapath uses the settings of the Python datapath's `Conntrack`: table size, sweep interval,
        checks and fragments.
        """

    @property
    def chooses_buckets(self) -> bool:
        """Whether the datapath supports `Recirc.choice`."""

    @property
    def keeps_idle_megaflows(self) -> bool:
        """Whether idle megaflows cost so little that they stay for long, unless `max-idle` is set (`idle.py`)."""

    @property
    def first_id(self) -> int:
        """The base of this process's recirculation ids and userdata, which are `first_id` plus 1 to 2**24 - 1.

        The flows of a previous process use other ids.
        """

    @property
    def connections(self) -> Connections: ...

    @property
    def kernel_table(self) -> KernelTable | None:
        """None unless this is the kernel module."""

    def add_port(self, port: BridgePort) -> None:
        """Add an open device, a tunnel or a patch port. Raises `DatapathError` if that fails, or `PortPending`."""

    def remove_port(self, port: BridgePort) -> None: ...

    def count_ports(self) -> None:
        """Update the counters of all ports except patch ports."""

    def put(self, megaflow: Megaflow, packet: DpPacket) -> None:
        """Install a megaflow. `packet` is the miss that needs it.

        A provider may install a flow for only some of the megaflow's packets, including the miss, so one megaflow can
        be put several times. Before recirculation, that flow matches only the port and tunnel of the miss. If the
        installation fails, the packets keep missing, and the provider sets `Megaflow.slow_reason`.
        """

    def modify(self, changes: Sequence[tuple[Megaflow, Megaflow]]) -> Iterable[Usage]:
        """Replace megaflows by ones with the same key and mask, or delete them if that fails.

        Returns the final usage of the old ones.
        """

    def delete(self, megaflows: Sequence[Megaflow]) -> Iterable[Usage]:
        """Delete megaflows, and return their final usage. No packet uses them after this returns."""

    def dump(self, now: float) -> Iterator[Usage | None]:
        """The usage of all megaflows; also updates the counters of meters. The caller may pause at each None."""

    def execute(self, packet: DpPacket, actions: Sequence[DpAction], now: float) -> bool:
        """Execute actions on a packet. Returns False, without any effect, if the datapath does not support one of them.

        Every datapath supports `Output`, `TunnelOutput`, `Ct`, `Recirc` and `CheckPktLen`.
        """
