"""Sends probes, repeats them while they are unanswered, and collects the places at which they and their replies are
seen.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.diagnostics.model.network.errors import CannotCheck
from pyovn.diagnostics.tools.probe.headers import Headers, headers_of, tunneled
from pyovn.diagnostics.tools.probe.host import Capture, Entrance, Field, Frame, Pattern, ProbeHost, VmPort, Watched
from pyovn.diagnostics.tools.probe.packets import Probe, Reply, ReplyKind, Syn, has_wrong_checksum
from pyovn.packet import icmp6
from pyovn.packet.flow import ETH_ARP

WAITS_S = (0.4, 0.6, 1.0)
"""The time that each try waits for the reply."""
SHORT_WAITS_S = (0.3, 0.3, 0.6)
"""The same for a neighbor or a host, which are one hop away."""
SOURCE_PORTS = range(49152, 61000)
"""The ports that both Linux and Windows use for clients, so that filters treat a probe like their traffic."""
HOP_MARK = 0x9F0B
"""The mark of the pings that test one hop."""
_MARK_OFFSETS = range(38, 164, 2)
"""The offsets that a mark can have: from the L4 header of a plain IPv4 frame, to that of IPv6 in a tagged
IPv6 tunnel.
"""
_DISCOVERY_TYPES = frozenset({icmp6.NEIGHBOR_SOLICIT << 8, icmp6.NEIGHBOR_ADVERT << 8})
_NEIGHBOR_FIELDS = (
    *(Field(offset, frozenset({ETH_ARP})) for offset in (12, 16)),
    *(Field(offset, _DISCOVERY_TYPES) for offset in (54, 58)),
)


class Sighting(NamedTuple):
    """A packet on a device."""

    device: str
    is_outgoing: bool
    packet: Headers
    outer: Headers | None
    """The tunnel's headers, if the packet is inside one."""

    def shortened(self, length: int) -> Sighting:
        """Without the bytes that follow the first ones after each IP header."""
        outer = self.outer and self.outer._replace(body=self.outer.body[:length])
        return self._replace(packet=self.packet._replace(body=self.packet.body[:length]), outer=outer)


def sighting_of(frame: Frame) -> Sighting | None:
    headers = headers_of(frame.data)
    if headers is None:
        return None
    if inner := tunneled(headers):
        return Sighting(frame.device, frame.is_outgoing, inner, headers)
    return Sighting(frame.device, frame.is_outgoing, headers, None)


def patterns_for(probes: Collection[Probe]) -> list[Pattern]:
    """The patterns by which a capture finds some probes and their replies among the other traffic."""
    marks = frozenset(mark for probe in probes for mark in probe.marks)
    if not marks:
        return [(field,) for field in _NEIGHBOR_FIELDS]
    return [(Field(offset, marks),) for offset in _MARK_OFFSETS]


@dataclass(eq=False)
class Trial:
    """One probe and its results."""

    probe: Probe
    entrance: Entrance
    ends: Collection[str]
    """The devices on which a reply counts."""
    tries: int = 0
    reply: Reply | None = None
    requests: list[Sighting] = field(default_factory=list)
    replies: list[Sighting] = field(default_factory=list)
    """The sightings of replies anywhere, also of those that do not get to the `ends`."""

    @property
    def is_answered(self) -> bool:
        """Whether the target itself has replied."""
        return self.reply is not None and self.reply.kind in (ReplyKind.ANSWER, ReplyKind.RESET)

    def take(self, sighting: Sighting, *, has_checksum: bool) -> None:
        packet = sighting.packet
        if self.probe.is_request(packet):
            self.requests.append(sighting)
            return
        if self.probe.is_reply(packet):
            self.replies.append(sighting)
        if self.reply or sighting.outer or sighting.device not in self.ends:
            return
        self.reply = self.probe.reply_in(packet)
        if self.reply and has_checksum and has_wrong_checksum(packet):
            self.reply = Reply(ReplyKind.DAMAGED, f"{self.reply.text} with a wrong checksum")


def from_vm(vm: VmPort, probe: Probe) -> Trial:
    """A trial that begins and ends at a VM's port."""
    assert vm.device is not None
    return Trial(probe, vm.entrance, [vm.device.name])


class Exchange:
    """Some trials that are sent together, with their capture. That stays open, so that a late reply still counts."""

    def __init__(self, host: ProbeHost, trials: Sequence[Trial], capture: Capture) -> None:
        self._host = host
        self._trials = trials
        self._capture = capture

    def send(self, waits_s: Sequence[float]) -> None:
        """Send the unanswered probes once for each of these times, and wait that long for their replies."""
        for wait_s in waits_s:
            self._host.keep_connections()
            self._collect(0)
            pending = self._pending()
            if not pending:
                return
            self._host.send([(trial.entrance, trial.probe.frame()) for trial in pending])
            for trial in pending:
                trial.tries += 1
            end = self._host.now() + wait_s
            while self._pending() and (left_s := end - self._host.now()) > 0:
                self._collect(left_s)
        self._collect(0)

    def _pending(self) -> list[Trial]:
        return [trial for trial in self._trials if trial.reply is None]

    def _collect(self, wait_s: float) -> None:
        for frame in self._capture.frames(wait_s):
            if sighting := sighting_of(frame):
                for trial in self._trials:
                    trial.take(sighting, has_checksum=frame.has_checksum)

    def close(self) -> None:
        """End the capture, and reset the connections that targets have accepted."""
        self._capture.close()
        resets = []
        for trial in self._trials:
            if isinstance(trial.probe, Syn) and trial.reply and trial.reply.kind is ReplyKind.ANSWER:
                resets.append((trial.entrance, trial.probe.reset()))
        if resets:
            self._host.send(resets)


class Session:
    """All probes of one command."""

    def __init__(self, host: ProbeHost) -> None:
        self.host = host
        self.steps: list[str] = []
        """A sentence for each probe that the user should know about."""
        self._exchanges: list[Exchange] = []
        self._free_ports: dict[str, Iterator[int]] = {}

    def free_port(self, vm: VmPort, routers: Collection[str] = ()) -> int:
        """A source port that neither a tracked connection nor an earlier probe has."""
        if vm.name not in self._free_ports:
            tracked = self.host.tracked_ports(vm.name, routers)
            first = int(self.host.now() * 1000) % len(SOURCE_PORTS)
            ports = [*SOURCE_PORTS[first:], *SOURCE_PORTS[:first]]
            self._free_ports[vm.name] = (port for port in ports if port not in tracked)
        for port in self._free_ports[vm.name]:
            return port
        raise CannotCheck(f"the connections of {vm.name} use all source ports")

    def run(
        self, trials: Sequence[Trial], devices: Collection[Watched], waits_s: Sequence[float] = WAITS_S
    ) -> Exchange:
        capture = self.host.capture(devices, patterns_for([trial.probe for trial in trials]))
        exchange = Exchange(self.host, trials, capture)
        self._exchanges.append(exchange)
        exchange.send(waits_s)
        return exchange

    def close(self) -> None:
        while self._exchanges:
            self._exchanges.pop().close()
