"""A guest's neighbor table: MAC addresses by IP address of either family.

Packets wait here until the next hop has answered.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import IPv4Address
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.lab.guest.packets import Address, Packet

RETRY_S = 1.0
MAX_REQUESTS = 3
MAX_WAITING = 100
REACHABLE_S = 30.0
"""How long an entry stays reachable; after that, the neighbor is probed when it is next needed."""
DELAY_S = 5.0
"""How long a stale entry is used before the neighbor is probed."""


class Question(NamedTuple):
    """An ARP or ND request to send: the target address, and the destination MAC address (None for broadcast or
    multicast).
    """

    address: Address
    mac: int | None


@dataclass(slots=True)
class Neighbor:
    """The neighbor cache entry of one address."""

    mac: int | None = None
    confirmed: float = -NEVER
    due: float = NEVER
    """The time of the next ARP or ND request, or of giving up."""
    requests: int = 0
    waiting: list[Packet] = field(default_factory=list)
    permanent: bool = False
    router: bool = False

    def state(self, now: float) -> str:
        """The state as `ip neigh` names it."""
        if self.permanent:
            return "PERMANENT"
        if self.mac is None:
            return "INCOMPLETE" if self.due < NEVER else "FAILED"
        if now < self.confirmed + REACHABLE_S:
            return "REACHABLE"
        if self.due == NEVER:
            return "STALE"
        return "PROBE" if self.requests else "DELAY"


@dataclass(slots=True)
class Neighbors:
    """The neighbor cache, and the ARP and ND requests that are waiting to be sent."""

    known: dict[Address, Neighbor] = field(default_factory=dict)
    questions: list[Question] = field(default_factory=list)

    def resolve(self, address: Address, packet: Packet, now: float) -> int | None:
        """The MAC address of the next hop `address`.

        If it is unknown, queue `packet`, start ARP or ND, and return None.
        """
        entry = self.known.setdefault(address, Neighbor())
        if entry.mac is None:
            entry.waiting = [*entry.waiting, packet][-MAX_WAITING:]
            if entry.due == NEVER:
                self._ask(address, entry, now)
        elif entry.due == NEVER and not entry.permanent and now >= entry.confirmed + REACHABLE_S:
            entry.due = now + DELAY_S
        return entry.mac

    def mac(self, address: int) -> int | None:
        """The MAC address of an IPv4 neighbor, if it is known."""
        return self.known.get(IPv4Address(address), Neighbor()).mac

    def probe(self, address: Address, now: float) -> None:
        """Send an ARP or ND request for an address immediately."""
        entry = self.known.setdefault(address, Neighbor())
        if entry.due == NEVER:
            self._ask(address, entry, now)

    def learn(self, address: Address, mac: int, now: float, *, answered: bool, router: bool = False) -> list[Packet]:
        """Store the MAC address from a neighbor's ARP or ND message.

        `answered` means that the message was a reply. Returns the packets that were queued for this neighbor.
        """
        entry = self.known.setdefault(address, Neighbor())
        if entry.permanent:
            return []
        entry.router = entry.router or router
        if answered or entry.mac != mac:
            entry.due = NEVER
            entry.requests = 0
            entry.confirmed = now if answered else -NEVER
        entry.mac = mac
        waiting, entry.waiting = entry.waiting, []
        return waiting

    def tick(self, now: float) -> list[Packet]:
        """Repeat unanswered ARP and ND requests; returns the queued packets of neighbors that never answered."""
        lost: list[Packet] = []
        for address, entry in self.known.items():
            if entry.due > now:
                continue
            if entry.requests == MAX_REQUESTS:
                lost += entry.waiting
                entry.mac = None
                entry.due = NEVER
                entry.requests = 0
                entry.waiting = []
            else:
                self._ask(address, entry, now)
        return lost

    def due(self) -> float:
        """The earliest retransmission or time-out of an ARP or ND request."""
        return min((entry.due for entry in self.known.values()), default=NEVER)

    def take(self) -> list[Question]:
        """The requests to send."""
        questions, self.questions = self.questions, []
        return questions

    def _ask(self, address: Address, entry: Neighbor, now: float) -> None:
        self.questions.append(Question(address, entry.mac))
        entry.requests = entry.requests + 1
        entry.due = now + RETRY_S
