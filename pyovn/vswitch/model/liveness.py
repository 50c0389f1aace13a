"""The switch's side of BFD and LACP: it configures `LinkSessions`, passes frames to them, and applies the state of BFD
to the ports.

`Interface.bfd` configures a session, and `Interface.bfd_status` reports its state (ovs-vswitchd.conf.db(5)). Only the
packets of configured sessions are intercepted; all others go through the tables.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from math import ceil

from pyovn.core.machine import NEVER
from pyovn.packet import bfd
from pyovn.packet.bfd_session import DIAGNOSTICS, STATES
from pyovn.vswitch.model.bfd_monitor import Config, Monitor, is_control_frame
from pyovn.vswitch.model.bridge import Bridge, has_rules
from pyovn.vswitch.model.link_sessions import (
    Counted,
    EndBfd,
    Hold,
    LinkSessions,
    Message,
    Received,
    SetBfd,
    State,
    Transition,
)
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("bfd")

LOOK_INTERVAL_S = 0.1
GREETING_S = 4.0
"""The time in which the other gateways must answer when standby begins. Until a session is up, each end sends one
packet a second.
"""


@dataclass(slots=True, eq=False)
class Standby:
    """The state of a gateway whose OVN tunnels claim to be down, so that other gateways serve its routers."""

    until: float
    peers: tuple[str, ...]
    """The interfaces that lead to those gateways. Standby ends if one of them fails."""
    check_at: float = NEVER
    """The time of the next check of `peers`. It is set by the first `tick`, because none runs while flows are being
    restored.
    """


@dataclass(slots=True, eq=False)
class Liveness:
    """The BFD sessions and LACP aggregators of all bridges."""

    sessions: LinkSessions = field(default_factory=LinkSessions)
    """While another process runs the sessions, this is a copy: it has the same settings and the reported states, but
    runs no timers.
    """
    outbox: list[Message] | None = None
    """The messages for that process; None while the sessions run here."""
    refresh: Callable[[], None] = lambda: None
    """Brings the timers and counters of the copy up to date."""
    stall_limit_s: int = 0
    """`other_config:stall-limit`."""
    version: int = 0
    """The version of the latest settings of any session."""
    ports: dict[str, BridgePort] = field(default_factory=dict)
    """The ports with a BFD session, by name."""
    gates: dict[str, Bridge] = field(default_factory=dict)
    """The bridges that hold BFD sessions down while they have no flows, by name."""
    looking: dict[str, BridgePort] = field(default_factory=dict)
    """The ports whose counters are polled, for `forwarding_if_rx` or `decay_min_rx`."""
    looked_at: float = 0.0
    news: dict[str, None] = field(default_factory=dict)
    """The names of the interfaces whose `bfd_status` must be updated in the database."""
    standby: Standby | None = None

    @property
    def at(self) -> float:
        """The time at which `tick` must run next."""
        at = min(
            self.sessions.due() if self.outbox is None else NEVER,
            self.looked_at + LOOK_INTERVAL_S if self.looking else NEVER,
        )
        return at if self.standby is None else min(at, self.standby.check_at, self.standby.until)

    def looks_for_data(self, now: float) -> bool:
        """Whether `tick` is about to read the counters of ports, to see whether data has arrived."""
        return bool(self.looking) and now >= self.looked_at + LOOK_INTERVAL_S


def tell(liveness: Liveness, message: Message, now: float) -> None:
    """Pass a message to the sessions, wherever they run."""
    if liveness.outbox is not None:
        liveness.outbox.append(message)
    if liveness.outbox is None or not isinstance(message, Received | Counted):
        liveness.sessions.receive(message, now)
        _follow_sessions(liveness)


def take_report(liveness: Liveness, states: Iterable[State], transitions: Iterable[Transition]) -> None:
    """Apply what the other process has reported.

    A state with outdated settings is ignored, because a newer one follows.
    """
    _log(transitions)
    for state in states:
        if liveness.sessions.is_current(state):
            liveness.sessions.adopt(state, is_copy=True)
    _follow_sessions(liveness)


def _follow_sessions(liveness: Liveness) -> None:
    """Apply the changes of BFD sessions to their ports. `config/aggregators.py` does the same for LACP."""
    sessions = liveness.sessions
    if not sessions.changed_bfd:
        return
    changed = sessions.changed_bfd
    transitions = sessions.transitions
    sessions.changed_bfd = {}
    sessions.transitions = []
    if liveness.outbox is None:
        _log(transitions)
    for name in changed:
        liveness.news[name] = None
        if name in liveness.ports and (monitor := liveness.ports[name].monitor) is not None:
            monitor.state = sessions.bfd[name]
            if monitor.forwarding is not monitor.state.forwarding:
                monitor.forwarding = monitor.state.forwarding
                monitor.on_turn()


def _log(transitions: Iterable[Transition]) -> None:
    for name, before, after in transitions:
        log.info("%s: BFD state change: %s -> %s", name, _described(*before), _described(*after))


def _described(state: int, diagnostic: int) -> str:
    return f'(bfd.SessionState: {STATES[state]}, bfd.LocalDiag: "{_diagnostic(diagnostic)}")'


def configure(
    liveness: Liveness,
    port: BridgePort,
    config: Config | None,
    on_turn: Callable[[], None],
    now: float,
    *,
    gate: Bridge | None,
) -> None:
    """Start, change or end the BFD session of a port. The session is held down while the bridge `gate` has no flows."""
    if config is None:
        if port.monitor is not None:
            forget(liveness, port, now)
            on_turn()
        return
    if gate is not None:
        liveness.gates[gate.name] = gate
    if port.name in liveness.ports and liveness.ports[port.name] is not port:
        forget(liveness, liveness.ports[port.name], now)
    override = None if port.monitor is None else port.monitor.state.override
    _set_session(liveness, port, config, now, gate=gate.name if gate else "", override=override)
    liveness.looking.pop(port.name, None)
    if config.data_is_life or config.decay_min_rx_us:
        liveness.looking[port.name] = port
    if port.monitor is None:
        liveness.ports[port.name], port.monitor = port, Monitor(config, liveness.sessions.bfd[port.name], on_turn)
        on_turn()
    port.monitor.config = config


def follow_port(liveness: Liveness, port: BridgePort, now: float) -> None:
    """Update a port's BFD session, if it has one, after a change of its MAC address or tunnel, or of standby."""
    if port.monitor is not None:
        set_override(liveness, port, port.monitor.state.override, now)


def set_override(liveness: Liveness, port: BridgePort, override: bool | None, now: float) -> None:
    """Decide for a port's BFD session whether the port may forward; None leaves it to the session."""
    state = liveness.sessions.bfd[port.name]
    _set_session(liveness, port, state.config, now, gate=state.bridge, override=override)


def _set_session(
    liveness: Liveness, port: BridgePort, config: Config, now: float, *, gate: str, override: bool | None
) -> None:
    liveness.version += 1
    is_on_standby = bool(gate) and liveness.standby is not None
    tell(
        liveness,
        SetBfd(port.name, liveness.version, config, port.mac, gate, override, port.rx_packets, is_on_standby),
        now,
    )


def begin_standby(liveness: Liveness, peers: Iterable[str], seconds: float, now: float) -> None:
    """Let the sessions of OVN's tunnels claim to be down for at most `seconds`, while those on the interfaces `peers`
    work.
    """
    liveness.standby = Standby(now + seconds, tuple(peers))
    log.info("on standby for at most %g s", seconds)
    for port in liveness.ports.values():
        follow_port(liveness, port, now)


def end_standby(liveness: Liveness, reason: str, now: float) -> None:
    """Announce the real state of all sessions at once.

    If they came up one by one, this gateway would take the routers of a preferred gateway that it does not see yet.
    """
    liveness.standby = None
    log.info("standby has ended: %s", reason)
    for port in liveness.ports.values():
        follow_port(liveness, port, now)


def _check_standby(liveness: Liveness, standby: Standby, now: float) -> None:
    if now >= standby.until:
        end_standby(liveness, "its time limit has passed", now)
    elif standby.check_at == NEVER:
        standby.check_at = now + GREETING_S
    elif now >= standby.check_at:
        standby.check_at = now + LOOK_INTERVAL_S
        sessions = liveness.sessions.bfd
        if failed := [name for name in standby.peers if name not in sessions or not sessions[name].forwarding]:
            end_standby(liveness, f"the gateway behind {failed[0]} has failed", now)


def forget(liveness: Liveness, port: BridgePort, now: float) -> None:
    """End the BFD session of a port, if it has one."""
    if port.monitor is not None:
        port.monitor = None
        del liveness.ports[port.name]
        liveness.looking.pop(port.name, None)
        liveness.news[port.name] = None
        tell(liveness, EndBfd(port.name), now)
    if not liveness.ports:
        liveness.gates.clear()


def follow_flows(liveness: Liveness, now: float) -> None:
    """Tell the sessions if a bridge has received its first flow, or lost its last."""
    if liveness.gates:
        empty = frozenset(name for name, bridge in liveness.gates.items() if not has_rules(bridge))
        if empty != liveness.sessions.held:
            tell(liveness, Hold(empty), now)


def receive_frame(liveness: Liveness, monitor: Monitor, frame: bytes, tunnel_key: int, now: float) -> bool:
    """Handle a frame that arrives on a port with a BFD session.

    Returns whether the frame was a BFD packet for that session.
    """
    if not is_control_frame(monitor.config, frame, tunnel_key):
        return False
    follow_flows(liveness, now)
    tell(liveness, Received(monitor.state.name, "bfd", frame), now)
    return True


def tick(liveness: Liveness, now: float) -> list[tuple[str, bytes]]:
    """Run the sessions that are due, if they run here.

    Returns the frames to send, each with the name of its interface.
    """
    if now < liveness.at:
        return []
    if liveness.standby is not None:
        _check_standby(liveness, liveness.standby, now)
    if liveness.looks_for_data(now):
        liveness.looked_at = now
        tell(liveness, Counted({name: port.rx_packets for name, port in liveness.looking.items()}), now)
    if liveness.outbox is None:
        liveness.sessions.tick(now)
        _follow_sessions(liveness)
    return liveness.sessions.take()


def status(monitor: Monitor | None) -> dict[str, str]:
    """The contents of `Interface.bfd_status`; empty without a session."""
    if monitor is None:
        return {}
    session = monitor.state.session
    state, diagnostic = monitor.state.announced
    return {
        "diagnostic": _diagnostic(diagnostic),
        "flap_count": str(monitor.state.flaps),
        "forwarding": _bool(monitor.forwarding),
        "remote_diagnostic": _diagnostic(session.remote.diagnostic),
        "remote_state": STATES[session.remote.state],
        "state": STATES[state],
    }


def _diagnostic(number: int) -> str:
    return DIAGNOSTICS[number] if number < len(DIAGNOSTICS) else "Unknown Diagnostic"


def _bool(value: bool) -> str:
    return "true" if value else "false"


def show(monitor: Monitor, now: float) -> str:
    """A session as `bfd/show` prints it."""
    session = monitor.state.session
    remote = monitor.state.session.remote
    state, diagnostic = monitor.state.announced

    def from_now(at: float) -> str:
        return f"now {0 if at == NEVER else round((at - now) * 1000):+d}ms"

    lines = [
        f"Forwarding: {_bool(monitor.forwarding)}",
        f"Detect Multiplier: {session.terms.multiplier}",
        f"Concatenated Path Down: {_bool(monitor.config.path_down)}",
        f"TX Interval: Approx {round(session.interval_s * 1000)}ms",
        f"RX Interval: Approx {max(session.min_rx_us, remote.min_tx_us) // 1000}ms",
        f"Detect Time: {from_now(session.expires_at)}",
        f"Next TX Time: {from_now(session.next_at)}",
        f"Last TX Time: {from_now(session.sent_at)}",
        "",
        f"Local Flags: {_flags(bfd.POLL * session.is_polling)}",
        f"Local Session State: {STATES[state]}",
        f"Local Diagnostic: {_diagnostic(diagnostic)}",
        f"Local Discriminator: {session.discriminator:#x}",
        f"Local Minimum TX Interval: {session.min_tx_us // 1000}ms",
        f"Local Minimum RX Interval: {session.min_rx_us // 1000}ms",
        "",
        f"Remote Flags: {_flags(remote.flags)}",
        f"Remote Session State: {STATES[remote.state]}",
        f"Remote Diagnostic: {_diagnostic(remote.diagnostic)}",
        f"Remote Discriminator: {remote.my_discriminator:#x}",
        f"Remote Minimum TX Interval: {remote.min_tx_us // 1000}ms",
        f"Remote Minimum RX Interval: {ceil(remote.min_rx_us / 1000)}ms",
        f"Remote Detect Multiplier: {remote.multiplier}",
    ]
    return "".join(f"  {line}\n" if line else "\n" for line in lines)


_FLAG_NAMES = (
    (bfd.MULTIPOINT, "multipoint"),
    (bfd.DEMAND, "demand"),
    (bfd.AUTHENTICATED, "auth"),
    (bfd.INDEPENDENT, "ctl"),
    (bfd.FINAL, "final"),
    (bfd.POLL, "poll"),
)


def _flags(flags: int) -> str:
    return " ".join(name for bit, name in _FLAG_NAMES if flags & bit) or "none"
