"""BFD on interfaces, independent of the flow tables.

`Interface.bfd` configures a session, and `Interface.bfd_status` reports its state (ovs-vswitchd.conf.db(5)). Only the packets of
configured sessions are intercepted; all others go through the tables.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from heapq import heappop, heappush
from math import ceil
from zlib import crc32

from pyovn.core.machine import NEVER
from pyovn.packet import bfd, ethernet, ipv4, slot, udp
from pyovn.packet.bfd_session import CONCATENATED, DIAGNOSTICS, NO_DIAGNOSTIC, STATES, Session, Terms
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.flow import parse_flow
from pyovn.packet.ipv4 import Ipv4
from pyovn.packet.malformed import Malformed
from pyovn.packet.udp import Udp
from pyovn.vswitch.model.bfd_monitor import Monitor, is_control, read_config
from pyovn.vswitch.model.port import BridgePort

log = logging.getLogger("bfd")

INTERNETWORK_CONTROL, HOPS = 0xC0, 255
FIRST_SOURCE_PORT, SOURCE_PORTS = 49152, 16384
CONTROL_AT_LEAST = 100
"""With `forwarding_if_rx`, the number of receive intervals that may pass without a control packet."""
MIN_SILENCE_S = 2.0
"""The minimum time without data before `decay_min_rx` slows a session down, or `forwarding_if_rx` stops counting the data."""

LOOK_INTERVAL_S = 0.1
MAX_SESSIONS = 100
"""The maximum number of BFD sessions that run in one event loop iteration."""


@dataclass(slots=True, eq=False)
class Liveness:
    """The BFD sessions of all bridges, keyed by port."""

    monitors: dict[BridgePort, Monitor] = field(default_factory=dict)
    ports: dict[Monitor, BridgePort] = field(default_factory=dict)
    looking: set[Monitor] = field(default_factory=set)
    """The BFD sessions that poll their port's counters, for `forwarding_if_rx` or `decay_min_rx`."""
    queue: list[tuple[float, str, int, Monitor]] = field(default_factory=list)
    """A heap of the sessions' deadlines. Only the entry that equals a session's `Monitor.at` is valid."""
    news: dict[str, None] = field(default_factory=dict)
    """The names of the interfaces whose `bfd_status` must be updated in the database."""

    @property
    def at(self) -> float:
        """The next deadline of any session."""
        return self.queue[0][0] if self.queue else NEVER

    def looks_for_data(self, now: float) -> bool:
        """Whether a BFD session is about to read its port's counters, to see whether data has arrived."""
        return now >= self.at and any(now >= _next_look(monitor) for monitor in self.looking)


def configure(liveness: Liveness, port: BridgePort, bfd_column: Mapping[str, str], on_turn: Callable[[], None], now: float) -> None:
    """Start, change or end the session of a port according to its interface's row."""
    config = read_config(bfd_column)
    if config is None:
        if port.monitor is not None:
            forget(liveness, port)
            on_turn()
        return
    if port.monitor is None:
        session = Session(crc32(port.name.encode(), port.mac & 0xFFFFFFFF) | 1, next_at=now)
        notify = partial(_report, liveness, port)
        monitor = Monitor(config, session, notify, on_turn, now=now, looked_at=now, busy_at=now, seen=port.rx_packets)
        session.on_change = monitor.changed
        port.monitor = liveness.monitors[port] = monitor
        liveness.ports[monitor] = port
        notify()
        on_turn()
    if config.decay_min_rx_us != port.monitor.config.decay_min_rx_us:
        port.monitor.idle, port.monitor.busy_at = False, now
    port.monitor.config = config
    port.monitor.session.offer(_terms(port.monitor), now)
    port.monitor.note(now)
    (liveness.looking.discard if _next_look(port.monitor) == NEVER else liveness.looking.add)(port.monitor)
    _plan(liveness, port.monitor, now)


def _report(liveness: Liveness, port: BridgePort) -> None:
    """Schedule the update of a session's `bfd_status`, and log a change of its state."""
    liveness.news[port.name] = None
    if (monitor := port.monitor) is None:
        return
    before, monitor.logged = monitor.logged, (monitor.session.state, monitor.session.diagnostic)
    if before != monitor.logged:
        log.info("%s: BFD state change: %s -> %s", port.name, _described(*before), _described(*monitor.logged))


def _described(state: int, diagnostic: int) -> str:
    return f'(bfd.SessionState: {STATES[state]}, bfd.LocalDiag: "{_diagnostic(diagnostic)}")'


def forget(liveness: Liveness, port: BridgePort) -> None:
    """End the session of a port, if it has one."""
    port.monitor = None
    if (monitor := liveness.monitors.pop(port, None)) is not None:
        del liveness.ports[monitor]
        liveness.looking.discard(monitor)
        liveness.news[port.name] = None


def _plan(liveness: Liveness, monitor: Monitor, at: float) -> None:
    if at < monitor.at and monitor in liveness.ports:
        monitor.at = at
        heappush(liveness.queue, (at, liveness.ports[monitor].name, id(monitor), monitor))


def _terms(monitor: Monitor) -> Terms:
    config = monitor.config
    min_rx = config.decay_min_rx_us if monitor.idle and config.decay_min_rx_us else config.min_rx_us
    return Terms(config.min_tx_us, min_rx, config.multiplier, CONCATENATED if config.path_down else NO_DIAGNOSTIC)


def receive_frame(liveness: Liveness, monitor: Monitor, frame: bytes, tunnel_key: int, now: float) -> bool:
    """Handle a frame that arrives on a port with a BFD session. Returns whether the frame was a BFD packet for that session."""
    config = monitor.config
    if frame[12:14] != b"\x08\0" or frame[23:24] != b"\x11":
        return False
    flow = parse_flow(frame)
    flow[slot.TUN_ID] = tunnel_key
    if not is_control(config, flow.__getitem__):
        return False
    if monitor.is_held is not None and monitor.is_held():
        return True
    if flow[slot.NW_TTL] != HOPS:
        # Drop packets with a lower TTL, which cannot come from a direct neighbor (RFC 5881, 5).
        return True
    try:
        packet = bfd.parse(udp.parse(ipv4.parse(ethernet.parse(frame).payload).payload).payload)
    except Malformed:
        return True
    monitor.control_packets += 1
    monitor.now = now
    monitor.control_until = now + CONTROL_AT_LEAST * config.min_rx_us / 1e6
    monitor.session.receive(packet, now)
    _plan(liveness, monitor, monitor.session.due())
    return True


def tick(liveness: Liveness, send: Callable[[BridgePort, bytes, bool], None], now: float) -> None:
    """Run the sessions that are due: `send(port, frame, oam)` sends a frame, bypassing the tables."""
    for _turn in range(MAX_SESSIONS):
        if now < liveness.at:
            return
        at, _, _, monitor = heappop(liveness.queue)
        if at != monitor.at or (port := liveness.ports.get(monitor)) is None:
            continue
        monitor.now, monitor.at = now, NEVER
        _look_for_data(port, monitor, now)
        monitor.session.tick(now)
        for packet in monitor.session.take():
            send(port, build_frame(port, monitor, packet), monitor.config.oam)
        _plan(liveness, monitor, min(monitor.session.due(), _next_look(monitor)))


def _next_look(monitor: Monitor) -> float:
    """The time of the next check whether the port has received data; `NEVER` if no BFD setting needs this."""
    return monitor.looked_at + LOOK_INTERVAL_S if monitor.config.data_is_life or monitor.config.decay_min_rx_us else NEVER


def _look_for_data(port: BridgePort, monitor: Monitor, now: float) -> None:
    if now < _next_look(monitor):
        return
    config, session, data = monitor.config, monitor.session, port.rx_packets - monitor.control_packets
    came, monitor.seen = data > monitor.seen, data
    monitor.looked_at = now
    if came:
        monitor.data_until = now + max(session.detection_s, config.multiplier * config.min_rx_us / 1e6, MIN_SILENCE_S)
    if came or session.state != bfd.UP:
        monitor.busy_at = now
    monitor.idle = now - monitor.busy_at >= max(config.decay_min_rx_us / 1e6, MIN_SILENCE_S)
    session.offer(_terms(monitor), now)
    monitor.note(now)


def build_frame(port: BridgePort, monitor: Monitor, packet: bfd.Bfd) -> bytes:
    """The Ethernet frame of a control packet."""
    config = monitor.config
    source = FIRST_SOURCE_PORT + monitor.session.discriminator % SOURCE_PORTS
    datagram = udp.build(Udp(source, bfd.PORT, bfd.build(packet)), config.src_ip, config.dst_ip)
    inner = Ipv4(config.src_ip, config.dst_ip, ipv4.UDP, datagram, HOPS, INTERNETWORK_CONTROL)
    return ethernet.build(Ethernet(config.local_dst_mac, config.local_src_mac or port.mac, ethernet.TYPE_IPV4, ipv4.build(inner)))


def status(monitor: Monitor | None) -> dict[str, str]:
    """The contents of `Interface.bfd_status`; empty without a session."""
    if monitor is None:
        return {}
    session = monitor.session
    return {
        "diagnostic": _diagnostic(session.diagnostic),
        "flap_count": str(monitor.flaps),
        "forwarding": _bool(monitor.forwarding),
        "remote_diagnostic": _diagnostic(session.remote.diagnostic),
        "remote_state": STATES[session.remote.state],
        "state": STATES[session.state],
    }


def _diagnostic(number: int) -> str:
    return DIAGNOSTICS[number] if number < len(DIAGNOSTICS) else "Unknown Diagnostic"


def _bool(value: bool) -> str:
    return "true" if value else "false"


def show(monitor: Monitor, now: float) -> str:
    """A session as `bfd/show` prints it."""
    session, remote = monitor.session, monitor.session.remote

    def from_now(at: float) -> str:
        return f"now {0 if at == NEVER else round((at - now) * 1000):+d}ms"

    lines = [
        f"Forwarding: {_bool(monitor.forwarding)}",
        f"Detect Multiplier: {session.terms.multiplier}",
        f"Concatenated Path Down: {_bool(monitor.config.path_down)}",
        f"TX Interval: Approx {round(session.interval_s * 1000)}ms",
        f"RX Interval: Approx {max(session.terms.min_rx_us, remote.min_tx_us) // 1000}ms",
        f"Detect Time: {from_now(session.expires_at)}",
        f"Next TX Time: {from_now(session.next_at)}",
        f"Last TX Time: {from_now(session.sent_at)}",
        "",
        f"Local Flags: {_flags(bfd.POLL * session.is_polling)}",
        f"Local Session State: {STATES[session.state]}",
        f"Local Diagnostic: {_diagnostic(session.diagnostic)}",
        f"Local Discriminator: {session.discriminator:#x}",
        f"Local Minimum TX Interval: {session.min_tx_us // 1000}ms",
        f"Local Minimum RX Interval: {session.terms.min_rx_us // 1000}ms",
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
    (bfd.MULTIPOINT, "multipoint"), (bfd.DEMAND, "demand"), (bfd.AUTHENTICATED, "auth"),
    (bfd.INDEPENDENT, "ctl"), (bfd.FINAL, "final"), (bfd.POLL, "poll"),
)  # fmt: skip


def _flags(flags: int) -> str:
    return " ".join(name for bit, name in _FLAG_NAMES if flags & bit) or "none"
