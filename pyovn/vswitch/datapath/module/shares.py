"""Keeps one guest from filling Linux's connection table, by the rule of fair shares that the other datapaths apply to
each new connection (`ebpf/program/connections.py`).

The module's own zone limits would be exact, but are too expensive to be a default. Linux keeps a list of a limited
zone's connections, and looks each of them up again for a new one. The list also grows with each packet that it refuses.

So the switch reads the table's size once a second, and does no more while there is room. In a crowded table, a sample
shows who holds it. Suppose that the table takes 262,144 connections and has 220,000, and that 95 % of the sample come
from 10.0.0.2 in zone 7. That client's load is 5 times 209,000, which exceeds 16 times the 42,144 free entries.
Translation then drops its new connections (`xlate/tracking.py`), until enough of its old ones have ended.

A fast client can fill the rest of the table before that takes effect. Then some of its connections are deleted.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Collection, Iterable
from contextlib import closing
from itertools import islice

from pyovn.core.coverage import counter
from pyovn.packet.address import format_ipv4, format_ipv6
from pyovn.runtime.io.worker import Chore, in_worker
from pyovn.vswitch.conntrack.key import Key
from pyovn.vswitch.datapath.ebpf.program.connections import CLIENT_WEIGHT, SHARE
from pyovn.vswitch.datapath.interface import Connection, Status
from pyovn.vswitch.datapath.module.conntrack import KernelConnections
from pyovn.vswitch.datapath.module.families import Families
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.model.changes import invalidate_all
from pyovn.vswitch.model.ofproto import Client

log = logging.getLogger("dpif_netlink")

CHECK_S = 1.0
SAMPLE_SIZE = 1024
SHARE_TO_RETURN = SHARE * 3 // 4
"""The smaller share below which a refused client may open connections again. Each change revalidates all megaflows."""
RESERVE = 1 / 128
"""The table counts as full if less than this part is free. A client's share is never computed from less room, because
everybody would be over it.
"""
LARGE_CLIENT = 1 / 16
"""Only a client that holds this part of the table is singled out. A sample says too little about smaller ones."""
LARGE_ZONE = 1 / 8
"""Only a zone that holds this part of the table loses connections."""
HOST_ZONE = 0
"""The zone that also has the host's own connections. They are never deleted."""

DELETED = counter("conntrack_over_share_deleted")


class Census:
    """An estimate of who holds the table, from a random sample of its `count` connections.

    Only assured connections count, because Linux evicts the others when it needs room.
    """

    def __init__(self, sample: Collection[Connection], count: int, limit: int) -> None:
        held = [each.original for each in sample if Status.ASSURED in each.status]
        self._limit = limit
        self._scale = count / len(sample) if sample else 0.0
        self._zones = Counter(key.zone for key in held)
        self._clients = Counter(map(_client_of, held))
        self._free = limit - self._scale * len(held)

    def over_share(self, before: Collection[Client]) -> frozenset[Client]:
        """The clients that may open no connection. `before` has those that may open none now."""
        free = max(self._free, RESERVE * self._limit)

        def is_over(client: Client, load: int) -> bool:
            return self._scale * load >= (SHARE_TO_RETURN if client in before else SHARE) * free

        found = set()
        others = self._zones.copy()
        for client, own in self._clients.items():
            is_large = own * self._scale >= LARGE_CLIENT * self._limit
            if is_large and is_over(client, self._zones[client.zone] + CLIENT_WEIGHT * own):
                found.add(client)
                others[client.zone] -= own
        # A zone's other clients answer only for their own connections, however far a large one has overshot.
        found.update(Client(zone) for zone, load in others.items() if is_over(Client(zone), load))
        return frozenset(found)

    @property
    def excess(self) -> int:
        """The number of connections that must go, so that a full table has twice its reserve."""
        reserve = RESERVE * self._limit
        return round(2 * reserve - self._free) if self._free < reserve else 0

    def heaviest(self) -> set[Client]:
        """In each large zone, the client with most of its connections, or else all of its clients."""
        found = set()
        for zone, in_zone in self._zones.items():
            if zone == HOST_ZONE or in_zone * self._scale < LARGE_ZONE * self._limit:
                continue
            majority = [each for each, own in self._clients.items() if each.zone == zone and 2 * own > in_zone]
            found.update(majority or [Client(zone)])
        return found


def _client_of(key: Key) -> Client:
    return Client(key.zone, key.family, key.src)


def _is_among(key: Key, clients: Collection[Client]) -> bool:
    return Client(key.zone) in clients or _client_of(key) in clients


def enforce(table: KernelConnections, before: frozenset[Client]) -> frozenset[Client]:
    """Find the clients that are over their share, and make room in a full table. This blocks."""
    count, limit = table.usage()
    highest_load = (1 + CLIENT_WEIGHT) * count
    if not limit or highest_load < SHARE_TO_RETURN * (limit - count):
        return frozenset()

    with closing(table.walk()) as connections:
        census = Census(list(islice(connections, SAMPLE_SIZE)), count, limit)
    # Delete only once the clients are refused, or they would take the room again.
    heaviest = census.heaviest() if census.excess and before else set()
    if heaviest:
        with closing(table.walk()) as connections:
            # Each sample comes from the table's beginning, which must stay typical of the whole.
            behind_sample = islice(connections, min(SAMPLE_SIZE, count // 2), None)
            victims = list(islice(_keys_of(behind_sample, heaviest), census.excess))
        table.delete(victims)
        DELETED.count += len(victims)
    return census.over_share(before)


def _keys_of(connections: Iterable[Connection], clients: Collection[Client]) -> Iterable[Key]:
    return (each.original for each in connections if _is_among(each.original, clients))


class ShareWatch:
    """Keeps `Ofproto.over_share` up to date."""

    def __init__(self, context: ProviderContext, families: Families) -> None:
        self._ofproto = context.switch.ofproto
        self._table = KernelConnections(families)
        """The worker's own socket."""
        self._checking = Chore(context.worker, self._check, interval_s=CHECK_S)

    async def _check(self) -> None:
        before = self._ofproto.over_share
        clients = await in_worker(enforce, self._table, before)
        for client in sorted(clients - before):
            log.warning(
                "%s has used its share of the conntrack table, so its new connections are dropped; "
                "the sysctl net.netfilter.nf_conntrack_max enlarges the table",
                _describe(client),
            )
        self._refuse(clients)

    def _refuse(self, clients: frozenset[Client]) -> None:
        if clients != self._ofproto.over_share:
            self._ofproto.over_share = clients
            invalidate_all(self._ofproto.changes)

    def close(self) -> None:
        self._checking.cancel()
        self._refuse(frozenset())
        self._table.close()


def _describe(client: Client) -> str:
    if not client.family:
        return f"zone {client.zone}"
    address = format_ipv4(client.address) if client.family == 4 else format_ipv6(client.address)
    return f"{address} in zone {client.zone}"
