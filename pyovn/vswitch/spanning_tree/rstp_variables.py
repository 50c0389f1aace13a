"""The variables of RSTP's state machines (IEEE 802.1D-2004, 17.17 to 17.20), with the values that BEGIN gives them."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum, auto

from pyovn.packet.bpdu import Bpdu, PriorityVector, Times
from pyovn.vswitch.spanning_tree.tree import BridgeSettings, Flush, PortSettings, Role, Send, State

MIGRATE_TIME = 3
MAX_SETBACKS, SETBACK_TIME = 2, 4
"""How often the path to the root may become worse before the bridge assumes a count to infinity, and the seconds
without such a change that reset the count.
"""


class InfoIs(Enum):
    """Where a port's priority vector comes from."""

    DISABLED = auto()
    AGED = auto()
    MINE = auto()
    RECEIVED = auto()


class Migration(Enum):
    """The states of the Port Protocol Migration machine."""

    CHECKING_RSTP = auto()
    SELECTING_STP = auto()
    SENSING = auto()


class TopologyChange(Enum):
    """The stable states of the Topology Change machine."""

    INACTIVE = auto()
    LEARNING = auto()
    ACTIVE = auto()


TIMERS = (
    "agree_while", "edge_delay_while", "fd_while", "hello_when", "mdelay_while", "rb_while", "rcvd_info_while",
    "rr_while", "tc_while", "tx_count",
)  # fmt: skip
"""The port variables that are decremented once per second."""


@dataclass(slots=True, eq=False)
class RstpPort:
    """The variables of a port; timers count seconds."""

    name: str
    settings: PortSettings
    send_rstp: bool
    oper_edge: bool

    edge_delay_while: float = MIGRATE_TIME
    fd_while: float = 0
    hello_when: float = 0
    mdelay_while: float = MIGRATE_TIME
    rb_while: float = 0
    rcvd_info_while: float = 0
    rr_while: float = 0
    tc_while: float = 0
    tx_count: int = 0
    agree_while: float = 0
    """Not in the standard: a timer that runs after the port has sent an agreement."""

    migration: Migration = Migration.CHECKING_RSTP
    mcheck: bool = False
    rcvd_rstp: bool = False
    rcvd_stp: bool = False

    rcvd_msg: Bpdu | None = None
    info_is: InfoIs = InfoIs.DISABLED
    port_priority: PriorityVector = field(default_factory=PriorityVector)
    port_times: Times = field(default_factory=Times)
    designated_priority: PriorityVector = field(default_factory=PriorityVector)
    designated_times: Times = field(default_factory=Times)
    updt_info: bool = False
    new_info: bool = True

    selected_role: Role = Role.DISABLED
    role: Role = Role.DISABLED
    learn: bool = False
    forward: bool = False
    proposing: bool = False
    proposed: bool = False
    agree: bool = False
    agreed: bool = False
    disputed: bool = False
    sync: bool = False
    synced: bool = False
    re_root: bool = False

    topology_change: TopologyChange = TopologyChange.INACTIVE
    rcvd_tc: bool = False
    rcvd_tcn: bool = False
    rcvd_tc_ack: bool = False
    tc_prop: bool = False
    tc_ack: bool = False

    @property
    def state(self) -> State:
        if not self.settings.port_enabled:
            return State.DISABLED
        if self.forward:
            return State.FORWARDING
        return State.LEARNING if self.learn else State.DISCARDING

    @property
    def hello_time(self) -> float:
        """The standard's HelloTime for this port, in seconds."""
        return self.designated_times.hello_time

    @property
    def fwd_delay(self) -> float:
        """The standard's FwdDelay: the root bridge's forward delay, in seconds."""
        return self.designated_times.forward_delay

    @property
    def forward_delay(self) -> float:
        """The standard's forwardDelay: the time that a port without an agreement spends discarding, and
        again learning.
        """
        return self.hello_time if self.send_rstp else self.fwd_delay


@dataclass(eq=False)
class RstpBridge:
    """The variables of a bridge."""

    settings: BridgeSettings
    ports: dict[str, RstpPort] = field(default_factory=dict)
    root_priority: PriorityVector = field(default_factory=PriorityVector)
    root_times: Times = field(default_factory=Times)
    root_port: str | None = None
    reselect: bool = True
    """Set if any port needs a new role. Roles are selected before other machines run, so the standard's `selected` is
    always true for them.
    """
    effects: list[Send | Flush] = field(default_factory=list)
    setbacks: int = 0
    """How often the path to the root has become worse, with less than `SETBACK_TIME` between any two such events."""
    setback_while: int = 0

    @property
    def is_counting(self) -> bool:
        """Whether the bridge may be counting to infinity: BPDUs for a root that is gone still circulate in a cycle,
        with a rising cost.

        Agreements can then be outdated when they arrive, and under the standard's rules alone all ports of the cycle
        can end up forwarding. As an addition to the standard, such a bridge blocks its designated ports, except edge
        ports, until the path has settled.
        """
        return self.setbacks > MAX_SETBACKS
