"""Moves BFD and LACP into a process of their own, the *link process*, so that a stall of the main loop does not end
their sessions. A thread would not do, because compiled code holds the GIL.

- The sessions run inside the `Switch` until the process is ready, and return there if it ends or hangs. The `Switch`
  keeps a copy.
- The datapath lends the process the sockets on which the frames arrive (`Inlet`). The process passes the first packet
  of each origin to the main loop, which names its port.
- Some frames still arrive by the main loop, such as a miss. So a session times out only after the main loop has served
  the packets that arrived before the deadline (`Intake.catch_up`). A stalled switch could not react earlier anyway.
- The process stands still while ovs-vswitchd is stopped, or has not answered for `other_config:stall-limit`. The peers
  then time out.
"""

from __future__ import annotations

import logging
import os
import select
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from typing import NamedTuple

import pyovn
from pyovn.core.budget import Steps
from pyovn.core.failure import LeftOut
from pyovn.core.machine import NEVER
from pyovn.core.role import LEAN_OPTION
from pyovn.packet.flow import empty_flow
from pyovn.runtime.io.worker import Chore, Worker, in_worker
from pyovn.runtime.process.child_channel import ChildChannel
from pyovn.vswitch.config.link_protocols import send_frame
from pyovn.vswitch.datapath.actions import SlowPath
from pyovn.vswitch.datapath.upcalls import to_userspace
from pyovn.vswitch.host.link_messages import (
    CloseInlet,
    Crashed,
    Format,
    Identified,
    OpenInlet,
    Progress,
    Refresh,
    Report,
    Stray,
)
from pyovn.vswitch.host.link_routes import SentRoutes
from pyovn.vswitch.host.rx import Intake
from pyovn.vswitch.model import liveness
from pyovn.vswitch.model.link_sessions import Counted, Hold, Message, Received
from pyovn.vswitch.switch import Switch

log = logging.getLogger("bfd")

START_LIMIT_S, HANG_LIMIT_S = 60.0, 2.0
"""The time that the process has for its first report, and for each later one."""
FIRST_RETRY_S = 1.0
MAX_RETRY_S = 60.0
REFRESH_LIMIT_S, EXIT_LIMIT_S = 0.2, 1.0
"""How long the main loop waits for current counters, and for the release of a UDP port."""
MAX_BACKLOG = 4096
"""The number of waiting messages above which frames for the process are dropped."""
_PROGRAM = (
    "import sys; sys.path.append(sys.argv[1]); from pyovn.vswitch.host.link_process import main; "
    "main(*map(int, sys.argv[2:]))"
)


class Inlet(NamedTuple):
    """A datapath's socket with frames of BFD and LACP."""

    format: Format
    lend: Callable[[], int]
    """Stops reading the frames in the main loop, and returns a new descriptor for them. May raise `OSError`."""
    take_back: Callable[[], None]
    serve: Callable[[Stray, float], str | None]
    """Handles a packet in the main loop. Returns the port to which all packets of its origin belong, if
    there is one.
    """


@dataclass(slots=True, eq=False)
class _Child:
    """A link process."""

    process: subprocess.Popen[bytes]
    channel: ChildChannel
    routes: SentRoutes
    started_at: float
    deadline: float
    """The time by which the next report must arrive."""
    reported_at: float | None = None
    """The time of the last report, until it is answered."""
    waits_since: float = NEVER
    """The time of the oldest unanswered report, once the process has the sessions."""
    passed_until: float = 0.0
    """The time until which all packets that have arrived are served."""
    catching_up: Steps | None = None
    """The steps that advance `passed_until`."""
    lent: dict[int, Inlet] = field(default_factory=dict)


class LinkWorker:
    """Runs a link process while the switch has a session of BFD or LACP. Call `turn` after each `Switch.tick`."""

    def __init__(self, worker: Worker, switch: Switch, intake: Intake, *, is_enabled: bool) -> None:
        self._intake = intake
        self._loop = worker.loop
        self._switch = switch
        self._is_enabled = is_enabled
        self._starting = Chore(worker, self._start)
        self._liveness = switch.ofproto.liveness
        self._liveness.refresh = self._refresh
        self._inlets: dict[int, Inlet] = {}
        self._numbers = count()
        self._child: _Child | None = None
        self._killed: list[subprocess.Popen[bytes]] = []
        self._start_at = 0.0
        self._retry_s = FIRST_RETRY_S

    def add_inlet(self, inlet: Inlet) -> None:
        number = next(self._numbers)
        self._inlets[number] = inlet
        if self._child is not None and self._liveness.outbox is not None:
            self._lend(self._child, number)

    def remove_inlet(self, inlet: Inlet) -> None:
        """Return a socket to the main loop for good. Call this before closing it."""
        number = next(number for number, each in self._inlets.items() if each is inlet)
        del self._inlets[number]
        if self._child is None or number not in self._child.lent:
            return
        if inlet.format is Format.TUNNEL:
            # The caller may bind the UDP port again at once, so the process must have closed its socket by then.
            with suppress(subprocess.TimeoutExpired):
                self._stop(self._child).wait(EXIT_LIMIT_S)
        else:
            self._child.lent.pop(number).take_back()
            self._child.channel.send(CloseInlet(number))

    def serve_upcall(self, stray: Stray, now: float) -> str | None:
        """`Inlet.serve` for the kernel datapaths, where the origin is the userdata of a `SlowPath` action."""
        ofproto = self._switch.ofproto
        userdata = stray.origin
        action = ofproto.by_id.get(userdata) if isinstance(userdata, int) else None
        if not isinstance(action, SlowPath):
            return None
        to_userspace(ofproto, action, empty_flow(), [stray.frame], now)
        ingress = ofproto.ingress_ports.get(action.port.name)
        return (
            action.port.name
            if action.protocol != "stp" and ingress is not None and ingress.port is action.port
            else None
        )

    def turn(self, now: float) -> None:
        if self._killed:
            self._killed = [process for process in self._killed if process.poll() is None]
        if not self._is_wanted:
            if self._child is not None:
                self._stop(self._child)
            return
        if self._child is None and now >= self._start_at:
            self._start_at = NEVER
            self._starting.request()
        if self._child is not None and now >= self._child.deadline:
            self._read()
        if (child := self._child) is None:
            return
        if now >= child.deadline:
            self._fail(child, "does not respond")
            return
        if child.reported_at is not None and self._liveness.outbox is None:
            self._hand_over(child)
        if child.catching_up is None and child.reported_at is not None:
            child.catching_up = self._catch_up(child)
        if child.catching_up is not None:
            next(child.catching_up, None)
        self._pass_messages(child, now)
        if child.reported_at is not None:
            child.channel.send(Progress(child.reported_at, self._liveness.stall_limit_s, child.passed_until))
            child.reported_at, child.deadline = None, self._loop.now() + HANG_LIMIT_S
        self._flush()
        self._log_late_answer(child)

    def _log_late_answer(self, child: _Child) -> None:
        """The process suspends its sessions while a report has waited too long for the answer that `turn` sends."""
        waited_s = self._loop.now() - child.waits_since
        child.waits_since = NEVER
        if waited_s >= self._liveness.stall_limit_s:
            log.warning("BFD and LACP were suspended, because the main loop made no progress for %d s", waited_s)

    def _catch_up(self, child: _Child) -> Steps:
        """Advance `passed_until` to the present time, once the packets that wait now have been served.

        Reports are answered meanwhile, so a backlog neither looks like a stall nor delays the states of the sessions.
        """
        began = self._loop.now()
        yield from self._intake.catch_up()
        child.passed_until = began
        child.catching_up = None

    def due(self) -> float:
        if self._child is not None:
            return 0.0 if self._liveness.outbox or self._child.reported_at is not None else self._child.deadline
        if self._is_wanted:
            return self._start_at
        return self._loop.now() + EXIT_LIMIT_S if self._killed else NEVER

    def close(self) -> None:
        if self._child is not None:
            self._stop(self._child)
        for process in self._killed:
            with suppress(subprocess.TimeoutExpired):
                process.wait(EXIT_LIMIT_S)

    @property
    def _is_wanted(self) -> bool:
        sessions = self._liveness.sessions
        if not (sessions.bfd or sessions.lacp):
            return False
        return self._is_enabled and self._liveness.stall_limit_s > 0 and not self._switch.ofproto.awaits_flows

    # Starting and stopping

    async def _start(self) -> None:
        try:
            process, channel = await in_worker(_spawn)
        except OSError as error:
            self._retry(f"cannot be started ({error.strerror})")
            return
        now = self._start_at = self._loop.now()
        self._child = _Child(process, channel, SentRoutes(channel), now, now + START_LIMIT_S)
        self._loop.watch_read(channel.fileno(), self._on_readable)

    def _hand_over(self, child: _Child) -> None:
        sessions = self._liveness.sessions
        self._liveness.outbox = []
        child.routes.update(self._switch.ofproto)
        for message in (Hold(sessions.held), *sessions.bfd.values(), *sessions.lacp.values()):
            child.channel.send(message)
        for number in self._inlets:
            self._lend(child, number)
        log.info("BFD and LACP run in process %d", child.process.pid)

    def _lend(self, child: _Child, number: int) -> None:
        inlet = self._inlets[number]
        try:
            descriptor = inlet.lend()
        except OSError as error:
            log.warning("frames of BFD and LACP must pass the main loop (%s)", error.strerror)
            return
        child.lent[number] = inlet
        child.channel.send(OpenInlet(number, inlet.format), descriptor)

    def _stop(self, child: _Child) -> subprocess.Popen[bytes]:
        """Kill the process, and continue its sessions in the `Switch`."""
        self._child = None
        child.catching_up = None
        self._loop.forget(child.channel.fileno())
        child.channel.close()
        child.process.kill()
        self._killed.append(child.process)
        for inlet in child.lent.values():
            inlet.take_back()
        if self._liveness.outbox is not None:
            self._liveness.outbox = None
            self._liveness.sessions.resume(self._loop.now())
        return child.process

    def _fail(self, child: _Child, what: str) -> None:
        self._stop(child)
        if self._loop.now() >= child.started_at + MAX_RETRY_S:
            self._retry_s = FIRST_RETRY_S
        self._retry(f"(pid {child.process.pid}) {what}")

    def _retry(self, what: str) -> None:
        log.warning(
            "the process for BFD and LACP %s; they run in the main loop until the next attempt in %d s",
            what,
            self._retry_s,
        )
        self._start_at, self._retry_s = self._loop.now() + self._retry_s, min(2 * self._retry_s, MAX_RETRY_S)

    # Messages

    def _pass_messages(self, child: _Child, now: float) -> None:
        liveness.follow_flows(self._liveness, now)
        if not self._liveness.outbox:
            return
        messages: list[Message] = self._liveness.outbox
        self._liveness.outbox = []
        if not all(isinstance(message, Received | Counted | Hold) for message in messages):
            child.routes.update(self._switch.ofproto)
        for message in messages:
            if child.channel.backlog < MAX_BACKLOG or not isinstance(message, Received):
                child.channel.send(message)

    def _flush(self) -> None:
        if (child := self._child) is None:
            return
        try:
            child.channel.flush()
        except OSError:
            self._fail(child, "has ended")
            return
        self._loop.watch_write(child.channel.fileno(), self._flush if child.channel.backlog else None)

    def _on_readable(self) -> None:
        self._read()

    def _read(self) -> bool:
        """Apply the reports that have arrived. Returns whether one of them answers `Refresh`."""
        if (child := self._child) is None:
            return False
        try:
            messages = child.channel.receive()
        except OSError:
            self._fail(child, "has ended")
            return False
        for crash in (message for message in messages if isinstance(message, Crashed)):
            log.error("the process for BFD and LACP has failed: %s", crash.error)
        reports = [message for message in messages if isinstance(message, Report)]
        for report in reports:
            child.reported_at = report.at
            if self._liveness.outbox is not None:
                child.waits_since = min(child.waits_since, report.at)
            child.deadline = NEVER
            self._apply(child, report, self._loop.now())
        return any(report.is_complete for report in reports)

    def _apply(self, child: _Child, report: Report, now: float) -> None:
        ofproto = self._switch.ofproto
        liveness.take_report(self._liveness, report.states, report.transitions)
        for name, traffic in report.traffic.items():
            if name in ofproto.ingress_ports:
                port = ofproto.ingress_ports[name].port
                port.tx_packets = port.tx_packets + traffic.tx_packets
                port.tx_bytes = port.tx_bytes + traffic.tx_bytes
                # The kernel datapaths count received frames themselves.
                if ofproto.datapath is self._switch.userspace:
                    port.rx_packets = port.rx_packets + traffic.rx_packets
                    port.rx_bytes = port.rx_bytes + traffic.rx_bytes
        # Send new settings first, because they make the process forget the origins that it knows.
        self._pass_messages(child, now)
        for stray in report.strays:
            with LeftOut(lambda: "a packet from the process for BFD and LACP"):
                owner = child.lent[stray.inlet].serve(stray, now) if stray.inlet in child.lent else None
                if owner is not None and stray.origin is not None:
                    child.channel.send(Identified(stray.origin, owner))
        for name, frame in report.unsent:
            send_frame(ofproto, name, frame, now)

    def _refresh(self) -> None:
        """Ask for the state of all sessions, and wait briefly for it. Without an answer, the last report counts."""
        if (child := self._child) is None or self._liveness.outbox is None:
            return
        end = self._loop.now() + REFRESH_LIMIT_S
        self._pass_messages(child, self._loop.now())
        child.channel.send(Refresh())
        self._flush()
        poll = select.poll()
        while child is self._child and (left_s := end - self._loop.now()) > 0:
            poll.register(child.channel, select.POLLIN)
            if poll.poll(1000 * left_s) and self._read():
                return


def _spawn() -> tuple[subprocess.Popen[bytes], ChildChannel]:
    """Start a new interpreter. A fork would keep the pages that ovs-vswitchd has changed since, and its descriptors."""
    packages = os.path.dirname(os.path.dirname(os.path.abspath(pyovn.__file__)))
    ours, theirs = socket.socketpair()
    with ours, theirs, open("/proc/self/stat", "rb") as stat:
        descriptors = theirs.fileno(), stat.fileno()
        command = [sys.executable, "-I", "-S", *LEAN_OPTION, "-c", _PROGRAM, packages, *map(str, descriptors)]
        # Do not share standard error: it may still be a pipe whose reader waits for `--detach` to close it.
        nothing = subprocess.DEVNULL
        process = subprocess.Popen(command, stdin=nothing, stdout=nothing, stderr=nothing, pass_fds=descriptors)
        return process, ChildChannel(socket.socket(fileno=ours.detach()))
