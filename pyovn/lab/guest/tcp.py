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
    if distance >= _WRAP // 2:
        distance -= _WRAP
    return reference + distance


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
    _out_of_order: dict[int, tuple[bytes, bool]] = field(default_factory=dict)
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
    _congestion_window: float = 0.0
    """The congestion window, in bytes."""
    _threshold: float = float(WINDOW)
    """The slow start threshold, in bytes."""
    _peer_window: int = WINDOW
    """The peer's receive window."""
    _duplicates: int = 0
    _recover: int | None = None
    """NewReno's recovery point, during fast recovery. A partial acknowledgment below it indicates another loss."""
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
        return min(self._congestion_window, self._peer_window)

    @property
    def unsent(self) -> int:
        """The number of bytes not acknowledged yet, including those not sent."""
        return len(self._data)

    @property
    def _end(self) -> int:
        """The sequence number after the last byte of data, which FIN takes."""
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
        in_flight = max(self._next - self._start, 0)
        del self._data[in_flight:]

    def abort(self) -> None:
        """Abort the connection with a reset."""
        self._send(RST | ACK, self._next, b"")
        self._finish(State.CLOSED)

    def push(self, now: float) -> None:
        """Send as much data as the windows allow."""
        if not self._congestion_window:
            self._congestion_window = float(FIRST_SEGMENTS * self.mss)
        if self._next == 0 and not self.over:
            flags = SYN | ACK if self.state is State.SYN_RECEIVED else SYN
            self._transmit(flags, 0, b"", now)
        if self.state is not State.ESTABLISHED:
            return

        while self._next < self._end:
            payload = self._payload_at(self._next)
            payload_end = self._next + len(payload)
            # One segment may always be in flight, even if the window is closed.
            if self._next > self.acked and payload_end > self.acked + self.room:
                break
            flags = ACK | PSH if payload_end == self._end else ACK
            self._transmit(flags, self._next, payload, now)

        if self.done and self._next == self._end:
            self._transmit(ACK | FIN, self._next, b"", now)

    def tick(self, now: float) -> None:
        """On a retransmission time-out, resend from the first unacknowledged byte, or give up."""
        if now < self.due:
            return
        self.tries += 1
        if self.tries == MAX_TRIES:
            self._finish(State.LOST)
            return

        self._lower_threshold()
        self._congestion_window = float(self.mss)
        self._next = self.acked
        self._recover = None
        self._timed = None
        self.repeated += 1
        self.push(now)
        self.due = now + self._retransmission_timeout() * 2**self.tries

    def receive(self, segment: Tcp, now: float) -> None:
        """Process a segment from the peer, and queue the answers in `segments`."""
        if segment.flags & RST:
            if self.state is State.SYN_SENT:
                self._finish(State.REFUSED)
            elif self.peer_done:
                self._finish(State.CLOSED)
            else:
                self._finish(State.RESET)
            return

        has_syn = bool(segment.flags & SYN)
        has_fin = bool(segment.flags & FIN)
        if has_syn:
            self.open(segment)
        if segment.flags & ACK:
            self._peer_window = segment.window
            self._receive_ack(segment, now)

        if self.expected and (segment.payload or has_syn or has_fin):
            payload_seq = segment.seq + 1 if has_syn else segment.seq
            self._receive_data(near(self.expected, payload_seq), segment.payload, has_fin)
            if self.state is not State.SYN_RECEIVED:
                self._send(ACK, self._next, b"")

        self.push(now)
        if self.done and self.peer_done and self.acked > self._end:
            self._finish(State.CLOSED)

    def open(self, segment: Tcp) -> None:
        """Record the peer's initial sequence number and MSS."""
        if not self.expected:
            self.expected = segment.seq + 1
        at = segment.options.find(_MSS)
        if at >= 0:
            peer_mss = int.from_bytes(segment.options[at + 2 : at + 4], "big")
            if peer_mss:
                self.mss = min(self.mss, peer_mss)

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
            self._finish(State.UNREACHABLE)
            self.failure = why

    def vanish(self) -> None:
        """End the connection without telling the peer."""
        self._finish(State.CLOSED)

    def _finish(self, state: State) -> None:
        """Enter a final state, and stop the retransmission timer."""
        self.state = state
        self.due = NEVER

    def _lower_threshold(self) -> None:
        """After a loss, set the slow start threshold to half of the data in flight."""
        in_flight = self._sent - self.acked
        self._threshold = max(in_flight / 2, 2 * self.mss)

    def _receive_ack(self, segment: Tcp, now: float) -> None:
        """Process a segment's acknowledgment number. The third duplicate starts fast retransmit."""
        ack = near(self.acked, segment.ack)
        if ack > self._sent or self.over:
            return
        if ack > self.acked:
            self._receive_new_ack(ack, now)
        elif ack == self.acked < self._sent and not segment.payload and not segment.flags & (SYN | FIN):
            self._duplicates += 1
            if self._duplicates == DUPLICATES and self._recover is None:
                self._lower_threshold()
                self._congestion_window = self._threshold
                self._recover = self._sent
                self._retransmit()

    def _receive_new_ack(self, ack: int, now: float) -> None:
        """Process an acknowledgment of new data."""
        if self.state in (State.SYN_SENT, State.SYN_RECEIVED):
            self.state = State.ESTABLISHED

        size = min(ack, self._end) - self._start
        del self._data[:size]
        self._start += size
        self.acked = ack
        self._next = max(self._next, ack)
        self._duplicates = 0
        self.tries = 0

        if self._timed is not None:
            timed_seq, sent_at = self._timed
            if ack > timed_seq:
                self._update_rtt(now - sent_at)

        if self._recover is None:
            is_slow_start = self._congestion_window < self._threshold
            if is_slow_start:
                self._congestion_window += self.mss
            else:
                self._congestion_window += self.mss * self.mss / self._congestion_window
        elif ack >= self._recover:
            self._congestion_window = self._threshold
            self._recover = None
        else:
            self._retransmit()

        self.due = now + self._retransmission_timeout() if ack < self._sent else NEVER

    def _receive_data(self, seq: int, payload: bytes, has_fin: bool) -> None:
        """Accept in-order data, and out-of-order data once the gap before it is filled."""
        self._out_of_order[seq] = payload, has_fin
        for seq in sorted(self._out_of_order):
            if seq > self.expected:
                return
            payload, has_fin = self._out_of_order.pop(seq)
            end = seq + len(payload)
            if end >= self.expected and not self.peer_done:
                self.received += payload[self.expected - seq :]
                self.expected = end + 1 if has_fin else end
                self.peer_done = has_fin

    def _payload_at(self, seq: int) -> bytes:
        """The payload of the segment that starts at a sequence number."""
        offset = seq - self._start
        return bytes(self._data[offset : offset + self.mss])

    def _retransmit(self) -> None:
        """Send the first unacknowledged segment again."""
        self._timed = None
        self.repeated += 1
        if self.acked < self._end:
            self._send(ACK, self.acked, self._payload_at(self.acked))
        elif self.done:
            self._send(ACK | FIN, self.acked, b"")

    def _transmit(self, flags: int, seq: int, payload: bytes, now: float) -> None:
        """Send a segment that consumes sequence numbers, and so must be acknowledged."""
        self._send(flags, seq, payload)
        self._next = seq + len(payload)
        if flags & (SYN | FIN):
            self._next += 1
        if self._next > self._sent:
            self._sent = self._next
            if self._timed is None:
                self._timed = seq, now
        if self.due == NEVER:
            self.due = now + self._retransmission_timeout()

    def _send(self, flags: int, seq: int, payload: bytes) -> None:
        options = _MSS + self.mss.to_bytes(2, "big") if flags & SYN else b""
        ack = self.expected % _WRAP if flags & ACK else 0
        ports = self.ends.local_port, self.ends.remote_port
        self.segments.append(Tcp(*ports, seq % _WRAP, ack, flags, WINDOW, payload, options))

    def _update_rtt(self, rtt: float) -> None:
        """Smooth the round-trip time (RFC 6298, 2)."""
        self._timed = None
        if self._rtt:
            self._deviation += (abs(self._rtt - rtt) - self._deviation) / 4
            self._rtt += (rtt - self._rtt) / 8
        else:
            self._rtt = rtt
            self._deviation = rtt / 2

    def _retransmission_timeout(self) -> float:
        if not self._rtt:
            return FIRST_RETRY_S
        return max(self._rtt + 4 * self._deviation, MIN_RETRY_S)
