"""A TCP connection (RFC 9293) with retransmission and congestion control (RFC 5681, 6298, 6582).

The sequence numbers in this module do not wrap, and the local SYN is number 0. They are reduced to 32 bits only on the
wire.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum, auto
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.lab.guest.packets import Address
from pyovn.packet.tcp import ACK, FIN, PSH, RST, SYN, Tcp

FIRST_RETRY_S = 1.0
MIN_RETRY_S = 0.2
MAX_TRIES = 6
WINDOW = 65535
FIRST_SEGMENTS = 10
"""How many segments are sent before the first acknowledgment (RFC 6928)."""
DUPLICATES = 3
"""The number of duplicate acknowledgments after which a segment counts as lost."""
NOWHERE = -1
_WRAP = 1 << 32
_MSS = b"\2\4"
"""The kind and length bytes of the TCP maximum segment size option."""


class Ends(NamedTuple):
    """Addresses and ports of a connection, the local end first."""

    local: Address
    local_port: int
    remote: Address
    remote_port: int


class State(Enum):
    """The states of a connection."""

    SYN_SENT = auto()
    SYN_RECEIVED = auto()
    ESTABLISHED = auto()
    CLOSED = auto()
    REFUSED = auto()
    RESET = auto()
    """The peer has reset the connection."""
    UNREACHABLE = auto()
    """The network reports that the peer cannot be reached."""
    LOST = auto()
    """All retransmissions have timed out."""


def near(reference: int, number: int) -> int:
    """Unwrap a 32-bit sequence number to the value nearest to `reference`."""
    distance = (number - reference) % _WRAP
    return reference + distance - (_WRAP if distance >= _WRAP // 2 else 0)


@dataclass(slots=True, eq=False)
class TcpSocket:
    """One end of a TCP connection. `mss` is its maximum segment size."""

    ends: Ends
    state: State
    mss: int = 1460
    failure: str = ""
    """The error message in the state `UNREACHABLE`."""
    segments: list[Tcp] = field(default_factory=list)
    """Segments to send."""
    due: float = NEVER
    tries: int = 0
    repeated: int = 0
    """The number of retransmissions."""

    received: bytearray = field(default_factory=bytearray)
    """The data that has arrived in order. The reader may remove it."""
    expected: int = 0
    """The next sequence number expected from the peer (RCV.NXT)."""
    peer_done: bool = False
    """Whether the peer has sent FIN."""
    _early: dict[int, tuple[bytes, bool]] = field(default_factory=dict)
    """Out-of-order data, each piece with its FIN flag."""

    done: bool = False
    """Whether the application has closed its side, so that FIN follows the remaining data."""
    acked: int = 0
    """The first unacknowledged sequence number (SND.UNA)."""
    _data: bytearray = field(default_factory=bytearray)
    """The unacknowledged data, whether sent or not."""
    _start: int = 1
    """The sequence number of the first byte of `_data`."""
    _next: int = 0
    """The next sequence number to send (SND.NXT)."""
    _sent: int = 0
    """The highest value that `_next` has had."""
    _allowed: float = 0.0
    """The congestion window, in bytes."""
    _threshold: float = float(WINDOW)
    _window: int = WINDOW
    """The peer's receive window."""
    _duplicates: int = 0
    _recover: int = NOWHERE
    """NewReno's recovery point: a partial acknowledgment below it indicates another loss."""
    _timed: tuple[int, float] | None = None
    """The sequence number of the segment that is being timed for an RTT sample, and the time at which it was sent."""
    _rtt: float = 0.0
    _deviation: float = 0.0

    @property
    def over(self) -> bool:
        """Whether the connection has ended."""
        return self.state in (State.CLOSED, State.REFUSED, State.RESET, State.UNREACHABLE, State.LOST)

    @property
    def connected(self) -> bool:
        """Whether the peer has accepted the connection, even if it has ended since."""
        return self.acked > 0

    @property
    def room(self) -> float:
        """How many bytes may be in flight."""
        return min(self._allowed, self._window)

    @property
    def unsent(self) -> int:
        """The number of bytes not acknowledged yet, including those not sent."""
        return len(self._data)

    @property
    def _end(self) -> int:
        return self._start + len(self._data)

    def send(self, data: bytes, now: float) -> None:
        """Queue data. It is sent once the connection is established and the windows allow it."""
        self._data += data
        self.push(now)

    def close(self, now: float) -> None:
        """Send FIN after the data."""
        self.done = True
        self.push(now)

    def withdraw(self) -> None:
        """Discard the data that has not been sent yet."""
        del self._data[max(self._next - self._start, 0) :]

    def abort(self) -> None:
        """Abort the connection with a reset."""
        self._send(RST | ACK, self._next, b"")
        self.state = State.CLOSED
        self.due = NEVER

    def push(self, now: float) -> None:
        """Send as much data as the windows allow."""
        self._allowed = self._allowed or float(FIRST_SEGMENTS * self.mss)
        if self._next == 0 and not self.over:
            self._transmit(SYN | (ACK if self.state is State.SYN_RECEIVED else 0), 0, b"", now)
        while self.state is State.ESTABLISHED and self._next < self._end:
            piece = self._piece(self._next)
            if self._next > self.acked and self._next + len(piece) > self.acked + min(self._allowed, self._window):
                break
            self._transmit(ACK | (PSH if self._next + len(piece) == self._end else 0), self._next, piece, now)
        if self.state is State.ESTABLISHED and self.done and self._next == self._end:
            self._transmit(ACK | FIN, self._next, b"", now)

    def tick(self, now: float) -> None:
        """On a retransmission time-out, resend from the first unacknowledged byte, or give up."""
        if now < self.due:
            return
        self.tries += 1
        if self.tries == MAX_TRIES:
            self.state = State.LOST
            self.due = NEVER
            return
        self._threshold = max((self._sent - self.acked) / 2, 2 * self.mss)
        self._allowed = float(self.mss)
        self._next = self.acked
        self._recover = NOWHERE
        self._timed = None
        self.repeated += 1
        self.push(now)
        self.due = now + self._retransmission_timeout() * 2**self.tries

    def receive(self, segment: Tcp, now: float) -> None:
        if segment.flags & RST:
            ended = State.REFUSED if self.state is State.SYN_SENT else State.CLOSED if self.peer_done else State.RESET
            self.state = ended
            self.due = NEVER
            return
        if segment.flags & SYN:
            self.open(segment)
        if segment.flags & ACK:
            self._window = segment.window
            self._acknowledged(segment, now)
        if self.expected and (segment.payload or segment.flags & (SYN | FIN)):
            self._accept(
                near(self.expected, segment.seq + bool(segment.flags & SYN)), segment.payload, bool(segment.flags & FIN)
            )
            if self.state is not State.SYN_RECEIVED:
                self._send(ACK, self._next, b"")
        self.push(now)
        if self.done and self.peer_done and self.acked > self._end:
            self.state = State.CLOSED
            self.due = NEVER

    def open(self, segment: Tcp) -> None:
        """Record the peer's initial sequence number and MSS."""
        self.expected = self.expected or segment.seq + 1
        at = segment.options.find(_MSS)
        if at >= 0:
            self.mss = min(self.mss, int.from_bytes(segment.options[at + 2 : at + 4], "big") or self.mss)

    def fit(self, mss: int, now: float) -> None:
        """Lower the MSS after a segment exceeded the path MTU, and retransmit."""
        if mss < self.mss:
            self.mss = mss
            self._next = self.acked
            self.push(now)

    def fail(self, why: str) -> None:
        """Handle an ICMP unreachable error.

        It ends a connection attempt, but an established connection keeps retransmitting.
        """
        if self.state is State.SYN_SENT:
            self.state = State.UNREACHABLE
            self.due = NEVER
            self.failure = why

    def _acknowledged(self, segment: Tcp, now: float) -> None:
        ack = near(self.acked, segment.ack)
        if ack > self._sent or self.over:
            return
        if ack > self.acked:
            self._advance(ack, now)
        elif ack == self.acked < self._sent and not segment.payload and not segment.flags & (SYN | FIN):
            self._duplicates += 1
            if self._duplicates == DUPLICATES and self._recover == NOWHERE:
                self._threshold = max((self._sent - self.acked) / 2, 2 * self.mss)
                self._allowed = self._threshold
                self._recover = self._sent
                self._repeat()

    def _advance(self, ack: int, now: float) -> None:
        """Process an acknowledgment of new data."""
        if self.state in (State.SYN_SENT, State.SYN_RECEIVED):
            self.state = State.ESTABLISHED
        gone = min(ack, self._end) - self._start
        del self._data[:gone]
        self._start += gone
        self.acked, self._next = ack, max(self._next, ack)
        self._duplicates = self.tries = 0
        if self._timed is not None and ack > self._timed[0]:
            self._measure(now - self._timed[1])
        if self._recover == NOWHERE:
            self._allowed += self.mss if self._allowed < self._threshold else self.mss * self.mss / self._allowed
        elif ack >= self._recover:
            self._allowed = self._threshold
            self._recover = NOWHERE
        else:
            self._repeat()
        self.due = now + self._retransmission_timeout() if ack < self._sent else NEVER

    def _accept(self, at: int, payload: bytes, last: bool) -> None:
        """Accept in-order data, and out-of-order data once the gap before it is filled."""
        self._early[at] = payload, last
        for at in sorted(self._early):
            if at > self.expected:
                return
            payload, last = self._early.pop(at)
            end = at + len(payload)
            if end >= self.expected and not self.peer_done:
                self.received += payload[self.expected - at :]
                self.expected = end + last
                self.peer_done = last

    def _piece(self, at: int) -> bytes:
        return bytes(self._data[at - self._start : at - self._start + self.mss])

    def _repeat(self) -> None:
        """Send the first unacknowledged segment again."""
        self._timed = None
        self.repeated += 1
        if self.acked < self._end:
            self._send(ACK, self.acked, self._piece(self.acked))
        elif self.done:
            self._send(ACK | FIN, self.acked, b"")

    def _transmit(self, flags: int, at: int, payload: bytes, now: float) -> None:
        """Send a segment that consumes sequence numbers, and so must be acknowledged."""
        self._send(flags, at, payload)
        self._next = at + len(payload) + bool(flags & (SYN | FIN))
        if self._next > self._sent:
            self._sent = self._next
            self._timed = self._timed or (at, now)
        if self.due == NEVER:
            self.due = now + self._retransmission_timeout()

    def _send(self, flags: int, at: int, payload: bytes) -> None:
        options = _MSS + self.mss.to_bytes(2, "big") if flags & SYN else b""
        ack = self.expected % _WRAP if flags & ACK else 0
        ports = self.ends.local_port, self.ends.remote_port
        self.segments.append(Tcp(*ports, at % _WRAP, ack, flags, WINDOW, payload, options))

    def _measure(self, rtt: float) -> None:
        """Smooth the round-trip time (RFC 6298, 2)."""
        self._timed = None
        if self._rtt:
            self._deviation += (abs(self._rtt - rtt) - self._deviation) / 4
            self._rtt += (rtt - self._rtt) / 8
        else:
            self._rtt = rtt
            self._deviation = rtt / 2

    def _retransmission_timeout(self) -> float:
        return max(self._rtt + 4 * self._deviation, MIN_RETRY_S) if self._rtt else FIRST_RETRY_S
