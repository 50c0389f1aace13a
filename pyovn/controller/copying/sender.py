"""The active gateway's side: it sends the lasting connections of its zones to the gateways that have subscribed."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto

from pyovn.controller.copying.items import Item, Kind
from pyovn.controller.copying.originals import Changes, Originals
from pyovn.controller.copying.zones import Zone

MAX_SUBSCRIPTIONS = 1 << 16
"""A host has no more zones than this, so a peer that asks for more is broken."""


class Subscription(Enum):
    WAITING = auto()
    """The zone is not active here, has not been scanned yet, or the stream has no room."""
    SENT = auto()
    """The snapshot is on its way, and changes follow it."""
    COMPLETE = auto()


@dataclass(slots=True)
class _Subscriber:
    subscriptions: dict[bytes, Subscription] = field(default_factory=dict)
    """By the id of the zone. They may arrive before this host is active."""
    candidates: dict[bytes, None] = field(default_factory=dict)
    """The zones for which a snapshot may have become possible."""
    missing: dict[bytes, int] = field(default_factory=dict)
    """The number of copies that its table lacks, for the zones where it lacks any."""

    def has_stream(self, zone_id: bytes) -> bool:
        return self.subscriptions.get(zone_id, Subscription.WAITING) is not Subscription.WAITING

    def restart(self, zone_id: bytes) -> None:
        self.subscriptions[zone_id] = Subscription.WAITING
        self.missing.pop(zone_id, None)
        self.candidates[zone_id] = None


class Sender:
    def __init__(self, originals: Originals, send: Callable[[str, Item], None]) -> None:
        self._originals = originals
        self._send = send
        self._active: dict[bytes, Zone] = {}
        self._ids: dict[int, bytes] = {}
        self._subscribers: dict[str, _Subscriber] = {}

    def activate(self, zone: Zone) -> None:
        """Begin to serve a zone, or note its new role."""
        self._active[zone.id] = zone
        self._ids[zone.number] = zone.id
        for peer, subscriber in self._subscribers.items():
            if zone.id in subscriber.subscriptions and not (
                peer in zone.role.members and subscriber.has_stream(zone.id)
            ):
                subscriber.restart(zone.id)

    def deactivate(self, zone: Zone) -> set[str]:
        """Stop serving a zone; returns the peers to which all its connections have been sent."""
        del self._active[zone.id]
        del self._ids[zone.number]
        served = {peer for peer, subscriber in self._subscribers.items() if subscriber.has_stream(zone.id)}
        for peer in served:
            self._subscribers[peer].restart(zone.id)
        return served

    def forget(self, peer: str) -> None:
        self._subscribers.pop(peer, None)

    def receive(self, peer: str, item: Item) -> None:
        subscriber = self._subscribers.setdefault(peer, _Subscriber())
        subscriptions = subscriber.subscriptions
        if item.kind is Kind.SUBSCRIBE and len(subscriptions) < MAX_SUBSCRIPTIONS:
            subscriber.restart(item.zone)
        elif item.kind is Kind.UNSUBSCRIBE:
            for by_zone in (subscriptions, subscriber.candidates, subscriber.missing):
                by_zone.pop(item.zone, None)
        elif item.kind is Kind.COMPLETE and subscriptions.get(item.zone) is Subscription.SENT:
            subscriptions[item.zone] = Subscription.COMPLETE
        elif item.kind is Kind.MISSING and item.number and subscriber.has_stream(item.zone):
            subscriber.missing[item.zone] = item.number
        elif item.kind is Kind.MISSING:
            subscriber.missing.pop(item.zone, None)

    def note_first_scan(self, number: int) -> None:
        if number in self._ids:
            self.activate(self._active[self._ids[number]])

    def send_snapshot(self, peer: str) -> bool:
        """Send one of the snapshots that a peer waits for; returns whether there was one.

        The caller waits for room in the stream, so a peer that keeps subscribing gets them only one after another.
        """
        subscriber = self._subscribers.get(peer)
        while subscriber is not None and subscriber.candidates:
            zone = self._active.get(subscriber.candidates.popitem()[0])
            if zone is None or zone.number in self._originals.unscanned or peer not in zone.role.members:
                continue
            subscriber.subscriptions[zone.id] = Subscription.SENT
            self._send(peer, Item(Kind.BEGIN, zone.id))
            if records := self._originals.lasting[zone.number]:
                self._send(peer, Item(Kind.ADD, zone.id, list(records.values())))
            self._send(peer, Item(Kind.END, zone.id))
            return True
        return False

    def publish(self, number: int, changes: Changes) -> None:
        zone_id = self._ids.get(number)
        by_kind = {Kind.REMOVE: changes.ended, Kind.ADD: changes.begun, Kind.HANDOVER_ANSWERED: changes.answered}
        for peer, subscriber in self._subscribers.items():
            if zone_id is None or not subscriber.has_stream(zone_id):
                continue
            for kind, records in by_kind.items():
                if records:
                    self._send(peer, Item(kind, zone_id, records))

    def owes_snapshot(self, zone: Zone) -> bool:
        """Whether a zone's next gateway should have copies, and has not confirmed them."""
        heir = zone.role.heir
        if heir is None:
            return False
        subscriber = self._subscribers.get(heir)
        return subscriber is None or subscriber.subscriptions.get(zone.id) is not Subscription.COMPLETE

    def missing(self) -> dict[str, int]:
        """The next gateways whose tables lack copies, with their number."""
        counts = {}
        for peer, subscriber in self._subscribers.items():
            missing = subscriber.missing.items()
            if count := sum(number for zone_id, number in missing if self._active[zone_id].role.heir == peer):
                counts[peer] = count
        return counts
