"""The state machine of a BFD session in asynchronous mode (RFC 5880, 6.8). It receives and produces control packets;
the caller adds the UDP and IP headers. Times are in seconds.

The jitter that the RFC requires is derived from the discriminator, so a run can be repeated exactly.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet.bfd import ADMIN_DOWN, DOWN, FINAL, INIT, POLL, UP, Bfd

NO_DIAGNOSTIC, EXPIRED, _, SIGNALED, _, PATH_DOWN, CONCATENATED, ADMINISTRATIVE, REVERSE_CONCATENATED = range(9)
DIAGNOSTICS = (
    "No Diagnostic", "Control Detection Time Expired", "Echo Function Failed", "Neighbor Signaled Session Down",
    "Forwarding Plane Reset", "Path Down", "Concatenated Path Down", "Administratively Down",
    "Reverse Concatenated Path Down",
)  # fmt: skip
"""Diagnostics by number (RFC 5880, 4.1)."""

STATES = ("admin_down", "down", "init", "up")
PATH_IS_DOWN = (PATH_DOWN, CONCATENATED, REVERSE_CONCATENATED)
"""The diagnostic codes with which a peer whose session is up says that it cannot forward traffic."""

SLOW_US = 1_000_000
"""The minimum transmit interval, in microseconds, while a session is not up (RFC 5880, 6.8.3)."""
SHORTEST_US = 1000
LONGEST_US = 0xFFFFFFFF
MAX_MULTIPLIER = 255

_NEXT_STATE = {
    (DOWN, DOWN): INIT,
    (DOWN, INIT): UP,
    (INIT, INIT): UP,
    (INIT, UP): UP,
    (UP, DOWN): DOWN,
    (UP, ADMIN_DOWN): DOWN,
    (INIT, ADMIN_DOWN): DOWN,
}
"""The next state, keyed by (local state, peer's state) (RFC 5880, 6.2). Other combinations keep the state."""


class Terms(NamedTuple):
    """The configured parameters of the local end of a BFD session: minimum transmit and receive intervals, detection
    multiplier, and diagnostic.
    """

    min_tx_us: int = 100_000
    min_rx_us: int = 1_000_000
    multiplier: int = 3
    diagnostic: int = NO_DIAGNOSTIC
    """If nonzero, this diagnostic is sent instead of the reason why the session last went down."""

    def clamped(self) -> Terms:
        """The nearest terms that fit into a packet. The databases allow any number."""
        min_tx_us = min(max(self.min_tx_us, SHORTEST_US), LONGEST_US)
        min_rx_us = min(max(self.min_rx_us, 0), LONGEST_US)
        return Terms(min_tx_us, min_rx_us, min(max(self.multiplier, 1), MAX_MULTIPLIER), self.diagnostic)


UNHEARD = Bfd(DOWN, 0, 0, 0, 0, 1)
"""The parameters assumed for the peer until its first packet arrives."""

DEFAULT_TERMS = Terms()


def _ignore() -> None:
    """The default of `Session.on_change`. Unlike a lambda, it can be pickled."""


@dataclass(slots=True, eq=False)
class Session:
    """The local end of a BFD session."""

    discriminator: int
    terms: Terms = DEFAULT_TERMS
    state: int = DOWN
    diagnostic: int = NO_DIAGNOSTIC
    remote: Bfd = UNHEARD
    """The peer's last packet."""
    on_change: Callable[[], None] = _ignore
    """Called when a state or diagnostic of either end changes."""
    next_at: float = 0.0
    sent_at: float = 0.0
    expires_at: float = NEVER
    is_polling: bool = False
    _sent: int = 0
    _packets: list[Bfd] = field(default_factory=list)
    sent_flags: int = 0
    _offered: Terms = DEFAULT_TERMS
    """The terms whose intervals the packets carry. They lag behind `terms` until an earlier poll sequence has ended."""
    _confirmed: Terms = DEFAULT_TERMS
    """The terms whose intervals the peer is known to have. They lag behind `_offered` during a poll sequence."""

    def __post_init__(self) -> None:
        self._offered = self._confirmed = self.terms = self.terms.clamped()

    def receive(self, packet: Bfd, now: float) -> None:
        """Receive a control packet (6.8.6); packets of other sessions are ignored."""
        if packet.your_discriminator not in (0, self.discriminator):
            return
        if not packet.your_discriminator and packet.state not in (DOWN, ADMIN_DOWN):
            return
        before = (self.remote.state, self.remote.diagnostic)
        self.remote = packet
        if packet.flags & FINAL:
            self.is_polling = False
            self._confirmed = self._offered
        self.expires_at = now + self.detection_s
        self._become(_NEXT_STATE.get((self.state, packet.state), self.state), SIGNALED, now)
        if not self.is_polling and self._offered != self.terms:
            self._poll(now)
        if packet.flags & POLL:
            self._send(FINAL, now)
        elif self.next_at > now + self.interval_s:
            self.next_at = now + self.interval_s
        if (packet.state, packet.diagnostic) != before:
            self.on_change()

    def tick(self, now: float, *, may_expire: bool = True) -> None:
        """Send a packet if one is due, and take the session down if the detection time has expired (RFC
        5880, 6.8.4).
        """
        if may_expire and now >= self.expires_at:
            self.expires_at = NEVER
            self.remote = UNHEARD
            self._become(DOWN, EXPIRED, now)
            self.on_change()
        if now >= self.next_at and self.remote.min_rx_us:
            self._send(POLL if self.is_polling else 0, now)

    def due(self) -> float:
        """The time of the next transmission or of the detection timeout.

        Nothing is sent periodically if the peer's `min_rx_us` is 0.
        """
        if self._packets:
            return 0.0
        return min(self.next_at if self.remote.min_rx_us else NEVER, self.expires_at)

    def take(self) -> list[Bfd]:
        """The packets to send."""
        packets, self._packets = self._packets, []
        return packets

    def offer(self, terms: Terms, now: float) -> None:
        """Change the local parameters.

        If the session is up, start a poll sequence so that the peer confirms them (RFC 5880, 6.8.3).
        """
        terms = terms.clamped()
        if terms == self.terms:
            return
        if terms.diagnostic != self.terms.diagnostic:
            self.diagnostic = terms.diagnostic
        self.terms = terms
        if self.state != UP:
            self._offered = self._confirmed = terms
        elif self.is_polling:
            # New intervals wait, because the answer to the running poll would be taken for their confirmation.
            self.next_at = now
        else:
            self._poll(now)

    def _poll(self, now: float) -> None:
        before = self.detection_s
        self._offered = self.terms
        self.is_polling = True
        self.next_at = now
        # A peer that is asked to send less often does so at once.
        self.expires_at += self.detection_s - before

    @property
    def forwarding(self) -> bool:
        """Whether the peer is alive and can forward traffic."""
        return self.state == UP and self.remote.diagnostic not in PATH_IS_DOWN

    @property
    def min_tx_us(self) -> int:
        """The current minimum send interval. A longer one applies only when the peer has confirmed it (6.8.3)."""
        return self._slowed(min(self._offered.min_tx_us, self._confirmed.min_tx_us))

    @property
    def min_rx_us(self) -> int:
        """The current minimum receive interval. A shorter one applies only when the peer has confirmed it (6.8.3)."""
        return max(self._offered.min_rx_us, self._confirmed.min_rx_us)

    def _slowed(self, interval_us: int) -> int:
        return interval_us if self.state == UP else max(interval_us, SLOW_US)

    @property
    def interval_s(self) -> float:
        """Seconds between packets, before jitter."""
        return max(self.min_tx_us, self.remote.min_rx_us) / 1e6

    @property
    def detection_s(self) -> float:
        """The detection time: the session goes down after this many seconds without a packet from the peer."""
        return self.remote.multiplier * max(self.min_rx_us, self.remote.min_tx_us) / 1e6

    def _become(self, state: int, diagnostic: int, now: float) -> None:
        if state == self.state:
            return
        if state == UP:
            # The transmit interval may get shorter, so start a poll sequence to notify the peer first.
            self.is_polling = True
        elif state == DOWN:
            self.diagnostic = self.terms.diagnostic or diagnostic
            self.is_polling = False
            self._offered = self._confirmed = self.terms
        self.state = state
        self.next_at = min(self.next_at, now)
        self.on_change()

    def _send(self, flags: int, now: float) -> None:
        min_tx_us = self._slowed(self._offered.min_tx_us)
        min_rx_us = self._offered.min_rx_us
        packet = Bfd(
            self.state,
            self.terms.multiplier,
            self.discriminator,
            self.remote.my_discriminator,
            min_tx_us,
            min_rx_us,
            flags=flags,
            diagnostic=self.diagnostic,
        )
        self._packets.append(packet)
        self.sent_at = now
        self.sent_flags = flags
        self._sent = self._sent + 1
        self.next_at = now + self.interval_s * self._jitter()

    def _jitter(self) -> float:
        """The random factor for the transmit interval: 0.75 to 1, or to 0.9 with a detection multiplier of
        1 (6.8.7).
        """
        spread = (self.discriminator * 2654435761 + self._sent * 40503 >> 4) % 1000 / 1000
        return 0.75 + spread * (0.15 if self.terms.multiplier == 1 else 0.25)
