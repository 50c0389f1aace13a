"""The active gateway's side: it sends the lasting connections of its zones to the gateways that have subscribed."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto

from pyovn.controller.copying.items import Item, Kind
from pyovn.controller.copying.scans import Changes, Scans
from pyovn.controller.copying.zones import Zone

MAX_SUBSCRIPTIONS = 1 << 16
"""A host has no more zones than this, so a peer that asks for more is broken."""


class Subscription(Enum):
    WAITING = auto()
    """The zone is not active here, or has not been scanned yet."""
    SENT = auto()
    """The snapshot is on its way, and changes follow it."""
    COMPLETE = auto()


class Sender:
    def __init__(self, send: Callable[[str, Item], None]) -> None:
        self.scans = Scans()
        self._send = send
        self._active: dict[bytes, Zone] = {}
        self._ids: dict[int, bytes] = {}
        self._subscriptions: dict[str, dict[bytes, Subscription]] = {}
        """For each peer, its subscriptions by the id of the zone. They may arrive before this host is active."""

    def activate(self, zone: Zone, inherited: set[bytes]) -> None:
        """Begin to serve a zone with the copies that it had, or note its new role."""
        if zone.id not in self._active:
            self.scans.add(zone.number, inherited)
        self._active[zone.id] = zone
        self._ids[zone.number] = zone.id
        for peer, subscriptions in self._subscriptions.items():
            if zone.id in subscriptions and peer not in zone.role.members:
                subscriptions[zone.id] = Subscription.WAITING
        self._send_snapshots(zone)

    def deactivate(self, zone: Zone) -> set[bytes]:
        """Stop serving a zone; returns its lasting connections."""
        del self._active[zone.id]
        del self._ids[zone.number]
        for subscriptions in self._subscriptions.values():
            if zone.id in subscriptions:
                subscriptions[zone.id] = Subscription.WAITING
        return self.scans.drop(zone.number)

    def forget(self, peer: str) -> None:
        self._subscriptions.pop(peer, None)

    def receive(self, peer: str, item: Item) -> None:
        subscriptions = self._subscriptions.setdefault(peer, {})
        if item.kind is Kind.SUBSCRIBE and len(subscriptions) < MAX_SUBSCRIPTIONS:
            subscriptions[item.zone] = Subscription.WAITING
            if zone := self._active.get(item.zone):
                self._send_snapshots(zone)
        elif item.kind is Kind.UNSUBSCRIBE:
            subscriptions.pop(item.zone, None)
        elif item.kind is Kind.COMPLETE and subscriptions.get(item.zone) is Subscription.SENT:
            subscriptions[item.zone] = Subscription.COMPLETE

    def _send_snapshots(self, zone: Zone) -> None:
        """Send the zone's connections to the members of its group that wait for them."""
        records = self.scans.lasting.get(zone.number)
        if records is None:
            return
        for peer in zone.role.members:
            subscriptions = self._subscriptions.get(peer, {})
            if subscriptions.get(zone.id) is not Subscription.WAITING:
                continue
            subscriptions[zone.id] = Subscription.SENT
            self._send(peer, Item(Kind.BEGIN, zone.id))
            if records:
                self._send(peer, Item(Kind.ADD, zone.id, sorted(records)))
            self._send(peer, Item(Kind.END, zone.id))

    def publish(self, changes: Changes) -> None:
        """Send the result of a scan. An ended connection goes first, because a new one may have its tuple."""
        for kind, by_zone in ((Kind.REMOVE, changes.ended), (Kind.ADD, changes.begun)):
            for number, records in by_zone.items():
                zone_id = self._ids[number]
                for peer, subscriptions in self._subscriptions.items():
                    if subscriptions.get(zone_id, Subscription.WAITING) is not Subscription.WAITING:
                        self._send(peer, Item(kind, zone_id, records))
        for number in sorted(changes.first_scanned):
            self._send_snapshots(self._active[self._ids[number]])

    def owes_snapshot(self, zone: Zone) -> bool:
        """Whether a zone's next gateway should have copies, and has not confirmed them."""
        heir = zone.role.heir
        return heir is not None and self._subscriptions.get(heir, {}).get(zone.id) is not Subscription.COMPLETE
