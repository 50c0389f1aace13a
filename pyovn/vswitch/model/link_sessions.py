"""The BFD sessions and LACP aggregators of a switch, as one state machine that knows neither bridges nor datapaths.

It takes `Message`s, and produces frames and changed states. So it can run inside the `Switch`, or in a process of its
own (`host/link_worker.py`). That process stays small only if this module imports little.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from heapq import heappop, heappush
from typing import NamedTuple
from zlib import crc32

from pyovn.core.machine import NEVER
from pyovn.packet import lacp
from pyovn.packet.bfd_session import Session
from pyovn.vswitch.lacp.aggregator import Aggregator, LacpConfig, LinkConfig
from pyovn.vswitch.lacp.port import SHORT_TIMEOUT_TIME
from pyovn.vswitch.model.bfd_monitor import Config, InterfaceSession

MAX_SESSIONS = 100
"""The maximum number of BFD sessions that run in one `tick`."""
SLACK_PER_SESSION_S = 0.00005
MAX_SLACK_S = 0.025
SLACK_SHARE = 0.05
_LACP_ADDRESS = lacp.ADDRESS.to_bytes(6)
_LACP_TYPE = lacp.TYPE.to_bytes(2)

type BondKey = tuple[str, str]
"""The names of a bridge and of a `Port` row."""


class SetBfd(NamedTuple):
    """Start or change an interface's BFD session. See `InterfaceSession` for the fields."""

    name: str
    version: int
    config: Config
    mac: int
    bridge: str
    override: bool | None
    rx_packets: int
    is_on_standby: bool = False


class EndBfd(NamedTuple):
    name: str


class SetLacp(NamedTuple):
    """Start or change an aggregator. `links` and `macs` are keyed by interface name."""

    key: BondKey
    version: int
    config: LacpConfig
    links: Mapping[str, LinkConfig]
    macs: Mapping[str, int]


class EndLacp(NamedTuple):
    key: BondKey


class Hold(NamedTuple):
    """The bridges that have no flows. The BFD sessions that depend on them ignore their peers, and so stay down."""

    bridges: frozenset[str]


class Counted(NamedTuple):
    """The number of received packets of each interface whose session has `forwarding_if_rx` or `decay_min_rx`."""

    rx_packets: Mapping[str, int]


class Received(NamedTuple):
    """A frame of the protocol "bfd" or "lacp" has arrived on an interface."""

    name: str
    protocol: str
    frame: bytes


type Message = SetBfd | EndBfd | SetLacp | EndLacp | Hold | Counted | Received


class Transition(NamedTuple):
    """A BFD session's change of (state, diagnostic), for the log."""

    name: str
    before: tuple[int, int]
    after: tuple[int, int]


@dataclass(slots=True, eq=False)
class BondSession:
    """An aggregator with its settings."""

    settings: SetLacp
    aggregator: Aggregator


type State = InterfaceSession | BondSession


@dataclass(slots=True, eq=False)
class LinkSessions:
    """All BFD sessions and LACP aggregators. The caller clears `changed_bfd`, `changed_lacp` and `transitions`."""

    bfd: dict[str, InterfaceSession] = field(default_factory=dict)
    lacp: dict[BondKey, BondSession] = field(default_factory=dict)
    members: dict[str, BondKey] = field(default_factory=dict)
    """The aggregator of each interface that runs LACP."""
    held: frozenset[str] = frozenset()
    changed_bfd: dict[str, None] = field(default_factory=dict)
    changed_lacp: dict[BondKey, None] = field(default_factory=dict)
    transitions: list[Transition] = field(default_factory=list)
    heard_until: float = NEVER
    """All frames that arrived until this time have been received. A timeout with a later deadline waits for
    `note_heard`.
    """
    _overdue_bfd: set[str] = field(default_factory=set)
    _has_overdue_lacp: bool = False
    _summaries: dict[str | BondKey, object] = field(default_factory=dict)
    """What was last reported of each session. It is reported again when this changes."""
    _deadlines: dict[str, float] = field(default_factory=dict)
    _queue: list[tuple[float, str]] = field(default_factory=list)
    """A heap of the BFD sessions' deadlines. Only the entries that agree with `_deadlines` are valid."""
    _lacp_at: float = NEVER
    _frames: list[tuple[str, bytes]] = field(default_factory=list)

    def receive(self, message: Message, now: float) -> None:
        match message:
            case Received():
                self._receive_frame(message, now)
            case SetBfd():
                self._set_bfd(message, now)
            case EndBfd(name):
                del self.bfd[name]
                for index in (self.changed_bfd, self._deadlines):
                    index.pop(name, None)
                self._summaries.pop(name, None)
                self._overdue_bfd.discard(name)
                self._prune_queue()
            case SetLacp(key):
                bond = self.lacp.get(key) or BondSession(message, Aggregator(message.config))
                bond.settings = message
                bond.aggregator.configure(message.config, message.links, now)
                self.adopt(bond)
            case EndLacp(key):
                del self.lacp[key]
                self.changed_lacp.pop(key, None)
                self._summaries.pop(key, None)
                self._index_members()
            case Hold(bridges):
                self.held = bridges
            case Counted(rx_packets):
                for name, count in rx_packets.items():
                    self.bfd[name].count_data(count, now)
                    self._follow_bfd(self.bfd[name], now)

    def protocol_of(self, name: str, frame: bytes) -> str:
        """The protocol to which an interface's untagged frame belongs: "bfd", "lacp", or "" for none."""
        if name in self.members and frame[12:14] == _LACP_TYPE and frame[:6] == _LACP_ADDRESS:
            return "lacp"
        return "bfd" if name in self.bfd and self.bfd[name].accepts(frame) else ""

    def adopt(self, state: State, *, is_copy: bool = False) -> None:
        """Add or replace a session, for example with its state from another process.

        A copy is not scheduled until `resume`.
        """
        if isinstance(state, InterfaceSession):
            self.bfd[state.name] = state
            self.changed_bfd[state.name] = None
            self._plan(state.name, NEVER if is_copy else 0.0)
        else:
            self.lacp[state.settings.key] = state
            self.changed_lacp[state.settings.key] = None
            self._lacp_at = 0.0
            self._index_members()

    def is_current(self, state: State) -> bool:
        """Whether a state from another process has the same settings as the session here."""
        if isinstance(state, InterfaceSession):
            return state.name in self.bfd and self.bfd[state.name].version == state.version
        bond = self.lacp.get(state.settings.key)
        return bond is not None and bond.settings.version == state.settings.version

    def resume(self, now: float) -> None:
        """Continue after another process has run the sessions.

        Timeouts begin anew, because it reported only changes.
        """
        self._summaries.clear()
        for state in self.bfd.values():
            session = state.session
            session.next_at, session.expires_at = now, max(session.expires_at, now + session.detection_s)
            self._plan(state.name, now)
        for bond in self.lacp.values():
            for port in bond.aggregator.ports.values():
                port.current_while = max(
                    port.current_while, now + (port.timeout_time if port.is_current else SHORT_TIMEOUT_TIME)
                )
            self._lacp_at = 0.0

    @property
    def has_overdue_timeouts(self) -> bool:
        """Whether a timeout waits for `note_heard`."""
        return bool(self._overdue_bfd) or self._has_overdue_lacp

    def note_heard(self, until: float) -> None:
        """Advance `heard_until`."""
        self.heard_until = until
        while self._overdue_bfd:
            self._plan(self._overdue_bfd.pop(), 0.0)
        if self._has_overdue_lacp:
            self._has_overdue_lacp = False
            self._lacp_at = 0.0

    def tick(self, now: float) -> None:
        if now >= self._lacp_at:
            self._run_lacp(now)
        for _turn in range(MAX_SESSIONS):
            if not self._queue or now < self._queue[0][0]:
                return
            at, name = heappop(self._queue)
            if self._deadlines.get(name) == at:
                del self._deadlines[name]
                self._run_bfd(self.bfd[name], now)

    def due(self) -> float:
        return min(self._queue[0][0], self._lacp_at) if self._queue else self._lacp_at

    def slack_s(self) -> float:
        """How long frames and timers may wait, so that one wakeup serves many sessions.

        It is a small share of the shortest interval.
        """
        slack_s = min(len(self.bfd) * SLACK_PER_SESSION_S, MAX_SLACK_S)
        for state in self.bfd.values():
            session = state.session
            shortest_us = min(max(session.terms.min_tx_us, session.remote.min_rx_us), session.terms.min_rx_us)
            slack_s = min(slack_s, SLACK_SHARE * shortest_us / 1e6)
        return slack_s

    def take(self) -> list[tuple[str, bytes]]:
        """The frames to send, each with the name of its interface."""
        frames, self._frames = self._frames, []
        return frames

    def _receive_frame(self, received: Received, now: float) -> None:
        name, protocol, frame = received
        if protocol == "lacp" and name in self.members:
            self.lacp[self.members[name]].aggregator.receive(name, frame, now)
            self._lacp_at = 0.0
        elif protocol == "bfd" and (state := self.bfd.get(name)) is not None and state.bridge not in self.held:
            state.receive(frame, now)
            self._follow_bfd(state, now)

    def _set_bfd(self, wanted: SetBfd, now: float) -> None:
        state = self.bfd.get(wanted.name)
        if state is None:
            session = Session(crc32(wanted.name.encode(), wanted.mac & 0xFFFFFFFF) | 1, next_at=now)
            state = InterfaceSession(wanted.name, wanted.config, session, busy_at=now, seen=wanted.rx_packets)
        state.version, state.mac, state.bridge, state.override = (
            wanted.version,
            wanted.mac,
            wanted.bridge,
            wanted.override,
        )
        if state.is_on_standby != wanted.is_on_standby:
            state.is_on_standby = wanted.is_on_standby
            state.session.next_at = now
        state.configure(wanted.config, now)
        self.bfd[state.name] = state
        self.changed_bfd[state.name] = None
        self._follow_bfd(state, now)

    def _run_bfd(self, state: InterfaceSession, now: float) -> None:
        session = state.session
        session.tick(now, may_expire=session.expires_at <= self.heard_until)
        self._frames += ((state.name, frame) for frame in state.take_frames())
        if session.expires_at <= now:
            self._overdue_bfd.add(state.name)
        self._follow_bfd(state, now)

    def _follow_bfd(self, state: InterfaceSession, now: float) -> None:
        """Record what has changed in a session, and schedule its next turn."""
        name = state.name
        session = state.session
        state.update_forwarding(now)
        before, state.logged = state.logged, state.announced
        if before != state.logged:
            self.transitions.append(Transition(name, before, state.logged))
        summary = state.logged, state.flaps, session.remote, session.terms
        if self._summaries.get(name) != summary:
            self._summaries[name] = summary
            self.changed_bfd[name] = None
        if session.expires_at > now:
            self._overdue_bfd.discard(name)
        self._plan(name, state.transmit_at if name in self._overdue_bfd else session.due())

    def _plan(self, name: str, at: float) -> None:
        if at < self._deadlines.get(name, NEVER):
            self._deadlines[name] = at
            heappush(self._queue, (at, name))

    def _prune_queue(self) -> None:
        """Drop the invalid entries once they are the majority. No `tick` does that while another process runs the
        sessions.
        """
        if len(self._queue) > 2 * len(self._deadlines):
            self._queue = sorted((at, name) for name, at in self._deadlines.items())

    def _run_lacp(self, now: float) -> None:
        self._lacp_at = NEVER
        self._has_overdue_lacp = False
        for key, bond in self.lacp.items():
            aggregator = bond.aggregator
            aggregator.tick(now, self.heard_until)
            self._frames += ((name, lacp.build(pdu, bond.settings.macs[name])) for name, pdu in aggregator.take())
            for port in aggregator.ports.values():
                is_overdue = port.current_while <= now
                self._has_overdue_lacp |= is_overdue
                self._lacp_at = min(self._lacp_at, port.transmit_at if is_overdue else port.due())
            summary = [(port.actor, port.partner, port.receive_state) for port in aggregator.ports.values()]
            if self._summaries.get(key) != summary:
                self._summaries[key] = summary
                self.changed_lacp[key] = None

    def _index_members(self) -> None:
        self.members = {name: key for key, bond in self.lacp.items() for name in bond.settings.links}
