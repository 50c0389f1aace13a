"""The OpenFlow sessions of ovs-vswitchd with their settings, and the requests that arrive in them."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pyovn.core.budget import Steps
from pyovn.core.fair_queue import FairQueue
from pyovn.openflow import message as of
from pyovn.openflow.channel import Channel
from pyovn.openflow.error import Fault, OpenFlowError
from pyovn.openflow.flow_runs import FlowRun
from pyovn.openflow.message import Message
from pyovn.vswitch.model.bridge import Bridge
from pyovn.vswitch.model.ofproto import Ofproto
from pyovn.vswitch.sessions.flow_mod_log import FlowModLog
from pyovn.vswitch.xlate.packet_ins import Punt

MAX_PACKET_INS = 1024
MAX_WITHHELD = 10_000
"""The number of a session's replies that may wait for the revalidator while the session goes on."""


class Committed(Message, frozen=True):
    """A marker at the head of a session's queue. Its reply is that of a commit, which is withheld like a barrier's."""

    bundle_id: int


TABLE_REQUESTS = frozenset(
    (of.FlowMod, of.GroupMod, of.MeterMod, of.BundleControl, of.BundleAdd, FlowRun, Committed, of.BarrierRequest)
)
"""The requests that do not depend on megaflows, so that they need not wait for the revalidation of earlier ones."""
PACKET_REQUESTS = frozenset((of.PacketOut, of.Resume))


class Withheld(NamedTuple):
    """A reply that waits until the megaflows and devices reflect `version`, a value of `Changes.version`."""

    version: int
    xid: int
    reply: Message


@dataclass(eq=False)
class OpenBundle:
    """The messages of a bundle that is not committed yet."""

    flags: int
    xid: int
    """The transaction id of the message that opened the bundle."""
    used: float
    messages: deque[tuple[int, Any]] = field(default_factory=deque)
    closed: bool = False
    has_packets: bool = False


@dataclass(eq=False)
class Session:
    """The session of a controller, or of a management client (`service`)."""

    channel: Channel
    bridge: str
    service: bool = False
    epoch: int = -1
    role: of.Role = of.Role.EQUAL
    controller_id: int = 0
    miss_send_len: int = 0
    async_config: of.AsyncConfig = field(default_factory=of.AsyncConfig)
    bundles: dict[int, OpenBundle] = field(default_factory=dict)
    monitors: dict[int, of.FlowMonitor] = field(default_factory=dict)
    held: dict[Hashable, of.FlowUpdate] | None = None
    """While the monitors are paused: the latest update of each flow."""
    table_features: dict[int, of.TableFeatures] = field(default_factory=dict)
    """The parts of a multipart table features request that have arrived so far, by table."""
    target: str = ""
    """The `Controller.target` of a configured controller; empty for an accepted connection."""
    waiting: deque[tuple[int, Message]] = field(default_factory=deque)
    """Received messages that have not been processed yet."""
    resumed: deque[tuple[int, Message]] = field(default_factory=deque)
    """Packet-out and resume messages that arrived during a long request. Like packets from ports, they do not wait for
    that request.
    """
    packet_ins: FairQueue[tuple[str | None, Punt, int]] = field(default_factory=lambda: FairQueue(MAX_PACKET_INS))
    """Packet-ins that are held while the peer is behind, each with its port and reason."""
    is_slow: Callable[[], bool] = bool
    """Whether the peer reads slower than the switch sends."""
    is_congested: Callable[[], bool] = bool
    """Whether the peer has not yet read the last few messages."""
    changed: int = 0
    """The value of `Changes.version` after the session's last request that affected megaflows."""
    round: int = 0
    """The number of the first revalidator round that begins after the session's last statistics request."""
    is_blocked: Callable[[], bool] | None = None
    """Whether the first queued message must still wait for the counters; None until its wait begins."""
    withheld: deque[Withheld] = field(default_factory=deque)
    """The replies to barriers and commits that wait for the revalidator, and all later replies."""
    peer: str = "local"
    flow_mods: FlowModLog = field(default_factory=FlowModLog)

    @property
    def is_ready(self) -> bool:
        """Whether the session has a waiting message that need not wait for the revalidator."""
        if not self.waiting:
            return False
        if self.withheld:
            _xid, message = self.waiting[0]
            return type(message) in TABLE_REQUESTS and len(self.withheld) < MAX_WITHHELD
        return not (self.is_blocked and self.is_blocked())

    @property
    def awaits_revalidator(self) -> bool:
        return self.is_blocked is not None or bool(self.withheld)

    def log_flow_mods(self, now: float) -> None:
        """Log how many flows the session has changed since the last log line."""
        self.flow_mods.write(f"{self.bridge}<->{self.target or self.peer}", now)

    def notify(self, message: Message, xid: int = 0) -> None:
        """Send an asynchronous message, if the session's version can express it."""
        try:
            self.channel.send(message, xid)
        except OpenFlowError:
            return


class LongRequest(NamedTuple):
    """A request that spans event loop iterations."""

    session: Session | None
    """None for the switch's own work on the tables, such as the expiry of flows."""
    steps: Steps


@dataclass(eq=False)
class Agent:
    """The OpenFlow endpoint of ovs-vswitchd: the sessions of all bridges, and the long request in progress."""

    ofproto: Ofproto
    sessions: list[Session] = field(default_factory=list)
    generation_ids: dict[str, int] = field(default_factory=dict)
    """The generation ids of role requests, keyed by bridge."""
    bundle_idle_s: float = 10.0
    now: float = 0.0
    request: LongRequest | None = None
    """The long request in progress. Until it ends, other requests wait, but packets are still processed."""
    ended: list[Session] = field(default_factory=list)
    """Closed sessions that still have unprocessed messages. These are processed before all other requests."""
    has_news: bool = False
    """Whether a session may have changed something that the database shows, such as its role. The switch resets it."""

    def start(self, steps: Steps) -> None:
        """Begin the switch's own work on the tables.

        What does not fit into one share of time becomes the long request.
        """
        assert self.request is None
        if not self.ofproto.budget.run(steps):
            self.request = LongRequest(None, steps)

    def run_alone(self, steps: Steps) -> Steps:
        """Run steps that only read the tables as the long request, so that they see no partial change.

        First wait for the current one.
        """
        while self.request is not None:
            yield
        self.request = request = LongRequest(None, steps)
        yield from steps
        if self.request is request:
            self.request = None

    def sessions_of(self, bridge: Bridge) -> list[Session]:
        """The established sessions of a bridge."""
        return [session for session in self.sessions if session.bridge == bridge.name and session.channel.connected]

    @property
    def is_behind(self) -> bool:
        """Whether messages are waiting to be processed."""
        return bool(self.request or self.ended) or any(self._has_work(session) for session in self.sessions)

    def _has_work(self, session: Session) -> bool:
        if session.is_ready or session.resumed or self.may_release(session):
            return True
        return bool(session.packet_ins) and not session.is_congested()

    def is_in_effect(self, version: int) -> bool:
        """Whether the megaflows and devices reflect all changes up to this version."""
        ofproto = self.ofproto
        return (
            ofproto.changes.revalidated >= version and not ofproto.is_taking_over() and not ofproto.is_setting_links()
        )

    def may_release(self, session: Session) -> bool:
        """Whether the first of a session's withheld replies is due."""
        return bool(session.withheld) and self.is_in_effect(session.withheld[0].version)

    def next_queue(self, session: Session) -> deque[tuple[int, Message]] | None:
        """The queue whose first message may be processed now."""
        if session.resumed or not session.is_ready:
            return session.resumed or None
        if self.request is not None and self.request.session is session:
            return None
        is_free = self.request is None and (not self.ended or self.ended[0] is session)
        return session.waiting if is_free or type(session.waiting[0][1]) in PACKET_REQUESTS else None


class Call:
    """A request with its bridge, session and transaction id."""

    def __init__(self, agent: Agent, session: Session, bridge: Bridge, xid: int, epoch: int) -> None:
        self.agent = agent
        self.ofproto = agent.ofproto
        self.session = session
        self.bridge = bridge
        self.xid = xid
        self.epoch = epoch

    def with_xid(self, xid: int) -> Call:
        return Call(self.agent, self.session, self.bridge, xid, self.epoch)

    @property
    def now(self) -> float:
        """The time of the current event loop iteration."""
        return self.agent.now

    @property
    def is_awaited(self) -> bool:
        """Whether the connection on which the request arrived still exists."""
        return self.epoch == self.session.channel.epoch and self.session.channel.connected

    def reply(self, message: Message) -> None:
        """Send a reply with the request's xid, unless the connection has been closed."""
        if not self.is_awaited:
            return
        if self.session.withheld:
            self.session.withheld.append(Withheld(0, self.xid, message))
        else:
            self.session.channel.send(message, self.xid)

    def confirm(self, message: Message) -> None:
        """Send a reply once the session's changes are in effect. One sweep can thus serve many commits."""
        if self.is_awaited and not self.agent.is_in_effect(self.session.changed):
            self.session.withheld.append(Withheld(self.session.changed, self.xid, message))
        else:
            self.reply(message)

    def refuse_secondary(self) -> None:
        """Raise an error if the controller has the secondary role, which may not change anything (OpenFlow 1.3.5,
        6.3.6).
        """
        if self.session.role is of.Role.SLAVE:
            raise OpenFlowError(Fault.OFPBRC_IS_SECONDARY, "a secondary controller may not change the switch")


type Handlers = dict[type[object], Callable[[Call, Any], Message | Steps | None]]
"""The handler for each request class. It returns the reply, None, or a generator that does the work and replies."""
