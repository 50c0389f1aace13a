"""The link process, which runs BFD and LACP for ovs-vswitchd. `link_worker.py` starts it, and explains the design.

It needs no privileges, because it is given its sockets. It is lean (`core/role.py`) to save memory, so it can import
only the standard library and pyovn.
"""

from __future__ import annotations

import os
import select
import signal
import socket
import time
from collections import defaultdict, deque
from collections.abc import Hashable
from contextlib import suppress
from typing import Any, NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet import bfd
from pyovn.runtime.process.child_channel import ChildChannel
from pyovn.runtime.process.title import set_title
from pyovn.vswitch.host.link_messages import (
    REPORT_INTERVAL_S,
    CloseInlet,
    Crashed,
    DeviceRoute,
    Identified,
    NoRoute,
    OpenInlet,
    Progress,
    Refresh,
    Report,
    Stray,
    Traffic,
    TunnelRoute,
)
from pyovn.vswitch.host.link_sockets import Inlet, Routes, new_buffer
from pyovn.vswitch.model.bfd_monitor import InterfaceSession
from pyovn.vswitch.model.link_sessions import BondSession, LinkSessions, Received, SetBfd, State

TITLE = "pyovn-links"
HIGHEST_PRIORITY = -20
MAX_WAITING = 1024
"""The maximum number of received packets, and of frames to send, that wait for the main loop. The latest are kept."""
MAX_ORIGINS = 65536
MAX_DRAINING_READS = 64
"""The number of batches that are read from a flooded socket before a timeout may take effect."""
MIN_REST_S = 0.001
PAUSE_S = 0.05
"""The interval at which the process checks whether a stopped ovs-vswitchd has continued."""


def main(channel: int, parent_stat: int) -> None:
    """Run until ovs-vswitchd ends. The arguments are descriptors: a socket to ovs-vswitchd, and its /proc/PID/stat."""
    set_title(TITLE)
    # A gateway that is late with three packets loses its routers, so no other load on the host may delay them.
    with suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, HIGHEST_PRIORITY)
    # These signals often go to a whole process group or service. Leave it to ovs-vswitchd to end this process.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    to_parent = ChildChannel(socket.socket(fileno=channel))
    try:
        LinkProcess(to_parent, parent_stat).run()
    except Exception as error:
        # This is also the normal end: the channel raises an exception when ovs-vswitchd has gone.
        with suppress(OSError):
            to_parent.send(Crashed(repr(error)))
            to_parent.flush()
    os._exit(0)


class _Heard(NamedTuple):
    """All frames that arrived before `until` are known, as soon as a report from `report_at` or later has been
    answered.
    """

    until: float
    report_at: float


class LinkProcess:
    """Connects `LinkSessions` to the sockets and to ovs-vswitchd."""

    def __init__(self, channel: ChildChannel, parent_stat: int) -> None:
        self._channel = channel
        self._parent_stat = parent_stat
        self._sessions = LinkSessions(heard_until=0.0)
        self._routes = Routes()
        self._buffer = new_buffer()
        self._inlets: dict[int, Inlet] = {}
        """The sockets to read, by descriptor."""
        self._epoll = select.epoll()
        self._origins: dict[Hashable, str] = {}
        self._traffic: defaultdict[str, Traffic] = defaultdict(Traffic)
        self._strays: deque[Stray] = deque(maxlen=MAX_WAITING)
        self._unsent: deque[tuple[str, bytes]] = deque(maxlen=MAX_WAITING)
        self._reported_at = -NEVER
        self._is_answered = True
        self._progress = Progress(-NEVER, 0, 0.0)
        """The latest answer of the main loop."""
        self._heard: _Heard | None = None
        self._stall_limit_s = NEVER
        self._slack_s = 0.0
        self._slack_until = 0.0

    def run(self) -> None:
        poll = select.poll()
        is_paused = is_behind = False
        while True:
            if not is_behind and not self._channel.backlog:
                self._rest(poll)
            poll.register(self._channel, select.POLLIN | (select.POLLOUT if self._channel.backlog else 0))
            poll.register(self._epoll, 0 if is_paused else select.POLLIN)
            wait_s = PAUSE_S if is_paused else min(self._sessions.due(), self._report_due()) - time.monotonic()
            poll.poll(1000 * min(max(wait_s, 0.0), REPORT_INTERVAL_S))
            now = time.monotonic()
            for message in self._channel.receive():
                self._handle(message, now)
            is_paused = self._is_switch_down(now)
            if not is_paused:
                self._read_inlets(now)
                self._follow_progress(now)
                self._sessions.tick(now)
                self._send_frames()
                is_behind = self._sessions.due() <= now or bool(self._epoll.poll(0, 1))
            if now >= self._report_due():
                self._report(now, is_complete=False)
            self._channel.flush()

    def _rest(self, poll: select.poll) -> None:
        """Ignore frames and timers for a moment, because a wakeup costs more than a packet.

        A message from ovs-vswitchd ends the rest.
        """
        if (now := time.monotonic()) >= self._slack_until:
            self._slack_s = self._sessions.slack_s()
            self._slack_until = now + REPORT_INTERVAL_S
        if self._slack_s >= MIN_REST_S:
            poll.register(self._channel, select.POLLIN)
            poll.register(self._epoll, 0)
            poll.poll(int(1000 * self._slack_s))

    def _is_switch_down(self, now: float) -> bool:
        """Whether ovs-vswitchd is stopped, or has stalled for too long.

        The sessions then stand still, as they would inside it.
        """
        if not self._is_answered and now >= self._reported_at + self._stall_limit_s:
            return True
        state = os.pread(self._parent_stat, 64, 0).rpartition(b")")[2][1:2]
        return state in (b"T", b"t", b"Z")

    def _handle(self, message: Any, now: float) -> None:
        match message:
            case Progress(reported_at, stall_limit_s):
                self._is_answered = reported_at >= self._reported_at
                self._stall_limit_s = stall_limit_s
                self._progress = message
            case Refresh():
                self._report(now, is_complete=True)
            case Identified(origin, name):
                if len(self._origins) >= MAX_ORIGINS:
                    self._origins.clear()
                self._origins[origin] = name
            case OpenInlet(number, kind):
                inlet = Inlet(number, kind, self._channel.descriptors.popleft())
                self._inlets[inlet.sock.fileno()] = inlet
                self._epoll.register(inlet.sock, select.EPOLLIN)
            case CloseInlet(number):
                descriptor = next(descriptor for descriptor, inlet in self._inlets.items() if inlet.number == number)
                self._epoll.unregister(descriptor)
                self._inlets.pop(descriptor).sock.close()
            case DeviceRoute(name):
                self._set_route(name, socket.socket(fileno=self._channel.descriptors.popleft()))
            case TunnelRoute(name):
                self._set_route(name, message)
            case NoRoute(name):
                self._set_route(name, None)
            case InterfaceSession() | BondSession():
                self._sessions.adopt(message)
            case _:
                if isinstance(message, SetBfd):
                    # The setting `check_tnl_key` decides which origins belong to a session.
                    self._origins.clear()
                    self._slack_s = 0.0
                self._sessions.receive(message, now)

    def _set_route(self, name: str, route: socket.socket | TunnelRoute | None) -> None:
        self._routes.set(name, route)
        self._origins.clear()

    def _follow_progress(self, now: float) -> None:
        """Let the timeouts take effect that no waiting frame can prevent any more.

        The frames that the main loop has passed on may still be in the inlets. Those of unknown origins must also go
        there and back.
        """
        if self._heard is None and self._progress.passed_until > self._sessions.heard_until:
            self._drain_inlets(now)
            report_at = now if self._strays else self._reported_at
            self._heard = _Heard(self._progress.passed_until, report_at)
        if self._heard is not None and self._progress.reported_at >= self._heard.report_at:
            self._sessions.note_heard(self._heard.until)
            self._heard = None

    def _drain_inlets(self, now: float) -> None:
        for _ in range(MAX_DRAINING_READS):
            if not self._epoll.poll(0, 1):
                return
            self._read_inlets(now)

    def _read_inlets(self, now: float) -> None:
        for descriptor, _ in self._epoll.poll(0):
            for packet in self._inlets[descriptor].read(self._buffer):
                name = self._origins.get(packet.origin, "")
                if protocol := self._sessions.protocol_of(name, packet.frame):
                    self._traffic[name].rx_packets += 1
                    self._traffic[name].rx_bytes += len(packet.frame)
                    self._sessions.receive(Received(name, protocol, packet.frame), now)
                else:
                    self._strays.append(packet)

    def _send_frames(self) -> None:
        for name, frame in self._sessions.take():
            if name not in self._routes:
                self._unsent.append((name, frame))
            elif self._routes.send(name, frame, is_heard=self._is_up(name)):
                self._traffic[name].tx_packets += 1
                self._traffic[name].tx_bytes += len(frame)

    def _is_up(self, name: str) -> bool:
        return name in self._sessions.bfd and self._sessions.bfd[name].session.state == bfd.UP

    def _report_due(self) -> float:
        sessions = self._sessions
        if not self._is_answered:
            return NEVER
        has_news = (
            sessions.changed_bfd
            or sessions.changed_lacp
            or sessions.has_overdue_timeouts
            or self._strays
            or self._unsent
        )
        return 0.0 if has_news else self._reported_at + REPORT_INTERVAL_S

    def _report(self, now: float, *, is_complete: bool) -> None:
        sessions = self._sessions
        states: list[State] = [sessions.bfd[name] for name in (sessions.bfd if is_complete else sessions.changed_bfd)]
        states += [sessions.lacp[key] for key in (sessions.lacp if is_complete else sessions.changed_lacp)]
        self._channel.send(
            Report(
                now, is_complete, states, sessions.transitions, dict(self._traffic), [*self._strays], [*self._unsent]
            )
        )
        for reported in (
            sessions.changed_bfd,
            sessions.changed_lacp,
            sessions.transitions,
            self._traffic,
            self._strays,
            self._unsent,
        ):
            reported.clear()
        self._reported_at = now
        self._is_answered = False
