"""One end of a link: the state machines of an Aggregation Port (IEEE 802.1AX-2014, 6.4.12 to 6.4.16, and 6.5.4)."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from enum import Enum, auto

from pyovn.core.machine import NEVER
from pyovn.packet import lacp
from pyovn.packet.lacp import (
    ACTIVITY,
    AGGREGATION,
    COLLECTING,
    DISTRIBUTING,
    SYNCHRONIZATION,
    TIMEOUT,
    Lacpdu,
    Marker,
    PortInfo,
)
from pyovn.packet.malformed import Malformed

FAST_PERIODIC_TIME = 1.0
SLOW_PERIODIC_TIME = 30.0
SHORT_TIMEOUT_TIME = 3.0
LONG_TIMEOUT_TIME = 90.0
MAX_LACPDUS = 3
"""The maximum number of LACPDUs in one `FAST_PERIODIC_TIME`."""

PARTNER_ADMIN = PortInfo()
"""The default partner, until a LACPDU is received."""


class Receive(Enum):
    """The states of the Receive machine."""

    PORT_DISABLED = auto()
    EXPIRED = auto()
    DEFAULTED = auto()
    CURRENT = auto()


@dataclass(slots=True)
class Statistics:
    """The counters that `lacp/show-stats` prints for a link."""

    tx_pdus: int = 0
    rx_pdus: int = 0
    rx_bad_pdus: int = 0
    rx_markers: int = 0
    expired: int = 0
    defaulted: int = 0
    carrier_changes: int = 0


@dataclass(slots=True, eq=False)
class AggregationPort:
    """A link of an aggregator."""

    admin: PortInfo
    """The actor as it is configured, with the bits ACTIVITY, TIMEOUT and AGGREGATION."""
    partner: PortInfo = PARTNER_ADMIN
    receive_state: Receive = Receive.PORT_DISABLED
    defaulted: bool = True
    selected: bool = False
    current_while: float = NEVER
    """When the partner's information expires."""
    ntt: bool = False
    """Whether a LACPDU must be sent soon (the standard's Need To Transmit flag)."""
    last_sent: PortInfo | None = None
    """The actor information in the last LACPDU that was sent."""
    sent_at: deque[float] = field(default_factory=lambda: deque([-NEVER] * MAX_LACPDUS, MAX_LACPDUS))
    responses: list[Marker] = field(default_factory=list)
    statistics: Statistics = field(default_factory=Statistics)

    @property
    def actor(self) -> PortInfo:
        """The actor's operational values.

        The Mux machine has no state of its own: it follows from `selected` and the partner's state.
        """
        state = (
            self.admin.state | lacp.DEFAULTED * self.defaulted | lacp.EXPIRED * (self.receive_state is Receive.EXPIRED)
        )
        if self.selected:
            state |= SYNCHRONIZATION
            if self.partner.state & SYNCHRONIZATION:
                state |= COLLECTING | DISTRIBUTING
        return self.admin._replace(state=state)

    @property
    def is_current(self) -> bool:
        """Whether the partner's last LACPDU has not timed out."""
        return self.receive_state is Receive.CURRENT

    def configure(self, admin: PortInfo, *, port_enabled: bool, now: float) -> None:
        """Apply the settings and the link state."""
        before, self.admin = self.admin, admin
        if not _is_same_port(before, admin):
            self._set_partner_state(clear=SYNCHRONIZATION)
        if (before.state ^ admin.state) & TIMEOUT and self.is_current:
            self.current_while = now + self.timeout_time
        if port_enabled == (self.receive_state is not Receive.PORT_DISABLED):
            return
        self.statistics.carrier_changes += self.last_sent is not None
        if port_enabled:
            self._expire(now)
            self.ntt = True
        else:
            # Forget the partner, because the cable may be plugged into another system next.
            self._record_default(Receive.PORT_DISABLED)

    def receive(self, frame: bytes, now: float) -> None:
        """Receive a Slow Protocols frame."""
        try:
            pdu = lacp.parse(frame)
        except Malformed:
            self.statistics.rx_bad_pdus += 1
            return
        if isinstance(pdu, Marker) and not pdu.is_response:
            self.statistics.rx_markers += 1
            self.responses.append(pdu._replace(is_response=True))
        elif isinstance(pdu, Lacpdu) and self.receive_state is not Receive.PORT_DISABLED:
            self.statistics.rx_pdus += 1
            self._update_ntt(pdu)
            self._record_pdu(pdu)
            self.receive_state, self.current_while = Receive.CURRENT, now + self.timeout_time

    def tick(self, now: float) -> None:
        """Run the timer of the Receive machine."""
        if now < self.current_while:
            return
        if self.is_current:
            self.statistics.expired += 1
            self._expire(now)
        else:
            self.statistics.defaulted += 1
            self._record_default(Receive.DEFAULTED)

    def transmit(self, now: float) -> list[Lacpdu | Marker]:
        """The PDUs to send now."""
        pdus: list[Lacpdu | Marker] = [*self.responses]
        self.responses.clear()
        if now >= self.transmit_at:
            self.last_sent = self.actor
            self.ntt = False
            self.sent_at.append(now)
            self.statistics.tx_pdus += 1
            pdus.append(Lacpdu(self.last_sent, self.partner))
        return pdus

    def due(self) -> float:
        """The time at which `tick` or `transmit` must run next."""
        return min(self.current_while, self.transmit_at)

    @property
    def transmit_at(self) -> float:
        """The next transmission time, from the Periodic Transmission machine and the Transmit machine's rate limit.

        An unknown partner is polled at the actor's own rate.
        """
        if self.receive_state is Receive.PORT_DISABLED or not (self.admin.state | self.partner.state) & ACTIVITY:
            return NEVER
        is_fast = (self.partner.state | (self.admin.state if self.defaulted else 0)) & TIMEOUT
        if self.ntt or self.actor != self.last_sent:
            pause = 0.0
        elif is_fast:
            pause = FAST_PERIODIC_TIME
        else:
            pause = SLOW_PERIODIC_TIME
        return max(self.sent_at[-1] + pause, self.sent_at[0] + FAST_PERIODIC_TIME, 0.0)

    @property
    def timeout_time(self) -> float:
        return SHORT_TIMEOUT_TIME if self.admin.state & TIMEOUT else LONG_TIMEOUT_TIME

    def _expire(self, now: float) -> None:
        self._set_partner_state(clear=SYNCHRONIZATION, add=TIMEOUT)
        self.receive_state = Receive.EXPIRED
        self.current_while = now + SHORT_TIMEOUT_TIME

    def _record_default(self, state: Receive) -> None:
        self.partner = PARTNER_ADMIN
        self.defaulted = True
        self.receive_state = state
        self.current_while = NEVER

    def _record_pdu(self, pdu: Lacpdu) -> None:
        """Record a LACPDU.

        The partner is in sync if it says so for this port or for an individual link, and one end is active.
        """
        self.partner = pdu.actor
        self.defaulted = False
        is_matched = _is_same_port(pdu.partner, self.admin) or not pdu.actor.state & AGGREGATION
        if not (is_matched and (pdu.actor.state | self.admin.state & pdu.partner.state) & ACTIVITY):
            self._set_partner_state(clear=SYNCHRONIZATION)

    def _update_ntt(self, pdu: Lacpdu) -> None:
        actor = self.actor
        if not _is_same_port(pdu.partner, actor) or (pdu.partner.state ^ actor.state) & (
            ACTIVITY | TIMEOUT | SYNCHRONIZATION
        ):
            self.ntt = True

    def _set_partner_state(self, *, clear: int, add: int = 0) -> None:
        self.partner = self.partner._replace(state=self.partner.state & ~clear | add)


def _is_same_port(one: PortInfo, other: PortInfo) -> bool:
    return one[:-1] == other[:-1] and not (one.state ^ other.state) & AGGREGATION
