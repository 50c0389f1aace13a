"""Exchanges routes with routing daemons through the kernel's routing tables: writes OVN's routes, and reads the
daemons' routes.

A table is read once, and its copy then follows the kernel's notifications. It is read again only if those leave a
doubt: when some were lost, when several routes share a `Place`, and when a device, address or next hop object of its
routes changes, because Linux then deletes routes without a notification.
"""

from __future__ import annotations

import errno
import logging
import os
import socket
import struct
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_network

from pyovn.controller.kernel import route_messages as messages
from pyovn.controller.kernel.route_messages import DELETE_ROUTE, NEW_ROUTE, Entry, Place
from pyovn.controller.routing import KernelRoute, KernelTable, Route, Table
from pyovn.runtime.linux import links, netlink
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, REPLACE, Netlink, Reply, Watch, attribute, attributes
from pyovn.runtime.linux.socket_buffers import set_buffer_size

log = logging.getLogger("route_exchange_netlink")

_GROUPS = (
    netlink.IPV4_ROUTES
    | netlink.IPV6_ROUTES
    | netlink.LINKS
    | netlink.IPV4_ADDRESSES
    | netlink.IPV6_ADDRESSES
    | netlink.NEXTHOPS
)
_BUFFER_SIZE = 8 << 20
"""Room for the notifications of some thousand routes."""
_NEW_ADDRESS = 20
_DELETE_ADDRESS = 21
_NEW_NEXT_HOP = 104
_DELETE_NEXT_HOP = 105
_NUMBER = struct.Struct("=I")
_VRF_TABLE = _NEXT_HOP_ID = 1
_LOOPBACK = 1


class _Copy:
    """The routes in one of the kernel's tables."""

    def __init__(self) -> None:
        self.entries: dict[Place, tuple[Entry, ...]] = {}
        self.ours: set[Route] = set()
        self.uses: Counter[tuple[str, int]] = Counter()
        """The number of routes with each ("device", index) and ("next hop", id)."""
        self.changed: set[Place] = set()
        """The places whose routes have not been reported yet."""
        self.is_doubtful = True
        self.needs_writing = True
        self.refused: set[Route] = set()

    def put(self, place: Place, entries: tuple[Entry, ...]) -> None:
        old = self.entries.pop(place, ())
        if entries:
            self.entries[place] = entries
        if entries == old:
            return
        self.uses.subtract(used for entry in old for used in _used_by(entry))
        self.uses.update(used for entry in entries for used in _used_by(entry))
        self.ours.difference_update(_ours(place, old))
        self.ours.update(_ours(place, entries))
        self.changed.add(place)
        self.needs_writing |= bool(self.refused) or any(entry.protocol == messages.OVN for entry in (*old, *entries))

    def hear(self, news: Reply) -> None:
        """Apply a notification about a route. It may be older than the copy."""
        place, entry = messages.decode(news.body)
        old = self.entries.get(place, ())
        if old in ((), (entry,)) or (len(old) == 1 and news.kind == NEW_ROUTE and news.flags & REPLACE):
            self.put(place, (entry,) if news.kind == NEW_ROUTE else ())
        else:
            self.is_doubtful = True


def _used_by(entry: Entry) -> list[tuple[str, int]]:
    return [("next hop", entry.next_hop_id), *(("device", index) for _, index in entry.hops)]


def _ours(place: Place, entries: tuple[Entry, ...]) -> Iterator[Route]:
    for entry in entries:
        if entry.protocol == messages.OVN:
            yield Route(str(ip_network(place.prefix)), place.metric, entry.hops[0][0] if entry.hops else "")


class RouteTables:
    """Writes the desired routes to the routing tables, and reports the routes of other programs."""

    def __init__(self) -> None:
        self._netlink = Netlink(is_strict=True)
        self._watch = Watch(_GROUPS)
        with socket.socket(fileno=os.dup(self._watch.fileno())) as same:
            set_buffer_size(same, socket.SO_RCVBUF, _BUFFER_SIZE)
        self._tables: dict[int, Table] = {}
        self._copies: dict[int, _Copy] = {}
        self._device_names: dict[int, str] = {}

    def fileno(self) -> int:
        return self._watch.fileno()

    def follow(self, wanted: Collection[Table]) -> dict[str, KernelTable | None]:
        """Update the tables. Returns the `KernelTable` facts that have changed."""
        self._read_news()
        facts: dict[str, KernelTable | None] = {}
        tables = {table.number: table for table in wanted}
        for number in self._tables.keys() - tables.keys():
            self._synchronize(Table(number, "", ()))
            copy = self._copies.pop(number)
            facts |= dict.fromkeys([str(number), *(_key(number, place) for place in (*copy.entries, *copy.changed))])
        self._change_vrfs(tables)
        for number, table in tables.items():
            if number not in self._copies:
                self._copies[number], facts[str(number)] = _Copy(), KernelTable(())
            self._synchronize(table)
            copy = self._copies[number]
            facts |= {_key(number, place): self._foreign(place, copy.entries.get(place, ())) for place in copy.changed}
            copy.changed.clear()
        self._tables = tables
        return facts

    def close(self) -> None:
        """Stop monitoring, and leave the kernel's routes unchanged."""
        self._netlink.close()
        self._watch.close()

    def _read_news(self) -> None:
        all_news = self._watch.news()
        for news in all_news or ():
            if news.kind not in (NEW_ROUTE, DELETE_ROUTE):
                self._hear_of_host(news)
            elif (copy := self._copies.get(messages.table_of(news.body))) is not None:
                copy.hear(news)
        if all_news is None:
            self._device_names.clear()
            for copy in self._copies.values():
                copy.is_doubtful = copy.needs_writing = True
                copy.changed.update(copy.entries)

    def _hear_of_host(self, news: Reply) -> None:
        """Apply a notification about a device, an address or a next hop object."""
        if news.kind in (_NEW_NEXT_HOP, _DELETE_NEXT_HOP):
            used = "next hop", _NUMBER.unpack(dict(attributes(news.body[8:]))[_NEXT_HOP_ID])[0]
        else:
            used = "device", _NUMBER.unpack_from(news.body, 4)[0]
        is_renamed = (
            used[0] == "device"
            and used[1] in self._device_names
            and self._device_names.pop(used[1]) != self._name_of(used[1])
        )
        for copy in self._copies.values():
            copy.needs_writing |= bool(copy.refused)
            if copy.uses[used]:
                copy.is_doubtful |= news.kind != _NEW_ADDRESS
                copy.changed.update(copy.entries if is_renamed else ())

    def _synchronize(self, table: Table) -> None:
        copy = self._copies[table.number]
        before = self._tables.get(table.number)
        if copy.is_doubtful:
            self._read(table.number, copy)
        if not copy.needs_writing and table == before:
            return
        wanted = set(table.routes)
        refused = set()
        for kind, routes in ((DELETE_ROUTE, copy.ours - wanted), (NEW_ROUTE, wanted - copy.ours)):
            refused |= {
                route
                for route in sorted(routes)
                if not self._change_route(kind, table.number, route, route in copy.refused)
            }
        copy.needs_writing = False
        copy.refused = refused

    def _read(self, number: int, copy: _Copy) -> None:
        # Linux announces a device's change before it deletes the routes. This request waits for the lock that it holds
        # meanwhile.
        links.get(self._netlink, links.by_index(_LOOPBACK))
        found: dict[Place, tuple[Entry, ...]] = dict.fromkeys(copy.entries, ())
        for family in messages.FAMILIES.values():
            # The kernel reports ENOENT for a table that never had a route. Treat that table as empty.
            with suppress(FileNotFoundError):
                for reply in self._netlink.request(messages.GET_ROUTE, messages.dump_request(family, number), DUMP):
                    place, entry = messages.decode(reply.body)
                    found[place] = (*found.get(place, ()), entry)
        for place, entries in found.items():
            copy.put(place, entries)
        copy.is_doubtful = False

    def _foreign(self, place: Place, entries: tuple[Entry, ...]) -> KernelTable | None:
        """The routes of routing daemons, one for each next hop. A host route is written without its prefix length."""
        hops = {
            hop for entry in entries if messages.STATIC < entry.protocol != messages.OVN for hop in entry.hops if hop[0]
        }
        if not hops or (prefix := ip_network(place.prefix)).is_link_local:
            return None
        text = str(prefix) if prefix.prefixlen < prefix.max_prefixlen else str(prefix.network_address)
        return KernelTable(tuple(KernelRoute(text, address, self._name_of(index)) for address, index in sorted(hops)))

    def _name_of(self, index: int) -> str:
        if index not in self._device_names:
            with suppress(OSError):
                self._device_names[index] = socket.if_indextoname(index)
        return self._device_names.get(index, "")

    def _change_vrfs(self, tables: dict[int, Table]) -> None:
        for number, old in self._tables.items():
            # Keep the device if the table is still wanted without one: then another program manages the device from now
            # on.
            if old.vrf and (number not in tables or tables[number].vrf not in ("", old.vrf)):
                self._change_vrf(links.RTM_DELLINK, old)
        for number, new in tables.items():
            if new.vrf and (number not in self._tables or self._tables[number].vrf != new.vrf):
                self._change_vrf(links.RTM_NEWLINK, new)

    def _change_vrf(self, kind: int, table: Table) -> None:
        """Create or delete the VRF device of a table."""
        body = links.by_name(table.vrf, links.IFF_UP)
        if kind == links.RTM_NEWLINK:
            body += links.link_info(b"vrf\0", attribute(_VRF_TABLE, _NUMBER.pack(table.number)))
        try:
            self._netlink.request(kind, body, CREATE | EXCLUSIVE if kind == links.RTM_NEWLINK else 0)
        except OSError as error:
            if error.errno not in (errno.EEXIST, errno.ENODEV):
                what = "create" if kind == links.RTM_NEWLINK else "remove"
                log.warning("Unable to %s VRF %s: %s.", what, table.vrf, os.strerror(error.errno or 0))

    def _change_route(self, kind: int, number: int, route: Route, is_logged: bool) -> bool:
        """Add or delete a route, and return whether that has worked. The copy learns of it by the notification."""
        try:
            self._netlink.request(kind, messages.encode(number, route), CREATE | EXCLUSIVE if kind == NEW_ROUTE else 0)
        except OSError as error:
            what = "Add" if kind == NEW_ROUTE else "Delete"
            hop = route.next_hop or "(blackhole)"
            if not is_logged:
                log.warning(
                    "%s route table_id=%d dst=%s nexthop=%s failed: %s", what, number, route.prefix, hop, error.strerror
                )
            return False
        return True


def _key(number: int, place: Place) -> str:
    return f"{number} {place.prefix} {place.tos} {place.metric}"
