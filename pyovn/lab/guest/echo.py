"""One run of ping: the echo requests and their replies."""

from __future__ import annotations

from dataclasses import dataclass, field

from pyovn.core.machine import NEVER
from pyovn.lab.guest.packets import ICMP, ICMP6, Address, Packet
from pyovn.packet import icmp4, icmp6
from pyovn.packet.icmp6 import Icmp6

LINGER_S = 10.0
"""Seconds to wait for the reply to the last request."""
REQUEST = {4: icmp4.ECHO_REQUEST, 6: icmp6.ECHO_REQUEST}
REPLY = {4: icmp4.ECHO_REPLY, 6: icmp6.ECHO_REPLY}


@dataclass(frozen=True, slots=True)
class Answer:
    """An echo reply, or an ICMP error for a request."""

    sequence: int
    source: str
    ttl: int
    rtt: float
    """Seconds since the request was sent."""
    error: str | None = None
    """The text for an ICMP error; None for a reply."""
    size: int = 64
    """Bytes of the ICMP message."""


@dataclass(slots=True)
class Ping:
    """Echo requests to one address; times in seconds, sizes in bytes."""

    destination: Address
    count: int = 1
    interval: float = 1.0
    linger: float = LINGER_S
    ttl: int = 64
    size: int = 56
    fragments: bool = True
    """Whether requests that exceed the path's MTU are fragmented."""
    started: float = 0.0
    sent: dict[int, float] = field(default_factory=dict)
    """The time at which each sequence number was sent."""
    answers: list[Answer] = field(default_factory=list)
    finished: float | None = None
    source: Address | None = None
    """The source address; None lets routing choose it."""
    whole: bool = True
    """IPv4's "don't fragment" bit."""
    lingers_only_if_unanswered: bool = False
    """Whether it ends as the real ping does: once it has had a reply, it waits only briefly for the last one."""

    @property
    def received(self) -> int:
        """How many requests were answered."""
        return len({answer.sequence for answer in self.answers if answer.error is None})

    @property
    def lost(self) -> int:
        """How many requests were not answered."""
        return len(self.sent) - self.received

    @property
    def why(self) -> str:
        """Why no reply arrived: the last ICMP error, or a time-out. Empty if a reply arrived."""
        if self.received:
            return ""
        errors = [answer for answer in self.answers if answer.error]
        return f"from {errors[-1].source}: {errors[-1].error}" if errors else f"no answer from {self.destination}"

    def due(self) -> float:
        """The time at which the next request is sent, or at which the wait for the last reply ends."""
        if self.finished is not None:
            return NEVER
        if len(self.sent) < self.count:
            return self.started + len(self.sent) * self.interval
        return max(self.sent.values()) + self._last_wait()

    def _last_wait(self) -> float:
        times = [answer.rtt for answer in self.answers if answer.error is None]
        if times and self.lingers_only_if_unanswered:
            return max(2 * max(times), self.interval)
        return self.linger

    def tick(self, ident: int, source: Address, now: float) -> Packet | None:
        """The next echo request, if it is due.

        Marks the ping as finished when the wait for the last reply has ended.
        """
        if now < self.due():
            return None
        if len(self.sent) == self.count:
            self.finished = now
            return None
        sequence = len(self.sent) + 1
        self.sent[sequence] = now
        rest = ident << 16 | sequence & 0xFFFF
        data = bytes(n & 0xFF for n in range(self.size))
        if source.version == 4:
            return Packet(
                source,
                self.destination,
                ICMP,
                icmp4.build(icmp4.Icmp4(REQUEST[4], 0, rest, data)),
                self.ttl,
                whole=self.whole,
            )
        body = icmp6.build(Icmp6(REQUEST[6], 0, rest, data), int(source), int(self.destination))
        return Packet(source, self.destination, ICMP6, body, self.ttl)

    def answered(self, answer: Answer, now: float) -> None:
        """Record a reply or an ICMP error. The ping finishes when every request has got a reply or an error."""
        if self.finished is not None or answer.sequence not in self.sent:
            return
        self.answers.append(answer)
        if len(self.sent) == self.count == len({each.sequence for each in self.answers}):
            self.finished = now
