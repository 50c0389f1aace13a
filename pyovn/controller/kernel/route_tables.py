"""Exchanges routes with routing daemons through the kernel's routing tables: writes OVN's routes, and reads the daemons' routes."""

from __future__ import annotations

import errno
import logging
import os
import socket
import struct
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import ip_address, ip_network

from pyovn.controller.routing import KernelRoute, KernelTable, Route, Table
from pyovn.runtime.linux import links
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, IPV4_ROUTES, IPV6_ROUTES, Netlink, Watch, attribute, attributes

log = logging.getLogger("route_exchange_netlink")

_NEW_ROUTE, _DELETE_ROUTE, _GET_ROUTE = 24, 25, 26
_ROUTE, _NEXT_HOP, _NUMBER = struct.Struct("=BBBBBBBBI"), struct.Struct("=HBBi"), struct.Struct("=I")
_DESTINATION, _DEVICE, _GATEWAY, _METRIC, _SEVERAL, _TABLE, _VIA = 1, 4, 5, 6, 9, 15, 18
_VRF_TABLE = 1
OVN, STATIC = 84, 4
"""Route protocol numbers (rt_protos). OVN marks its routes with 84; routing daemons use numbers above `STATIC`."""
_UNICAST, _BLACKHOLE = 1, 6
_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}


class RouteTables:
    """Writes the desired routes to the routing tables, and reports the routes of other programs."""

    def __init__(self) -> None:
        self._netlink = Netlink(is_strict=True)
        self._watch = Watch(IPV4_ROUTES | IPV6_ROUTES)
        self._tables: dict[int, Table] = {}

    def fileno(self) -> int:
        return self._watch.fileno()

    def follow(self, wanted: Collection[Table]) -> dict[int, KernelTable] | None:
        """Update the tables; returns the other programs' routes, or None if nothing has changed."""
        tables = {table.number: table for table in wanted}
        if not self._watch.changed() and tables == self._tables:
            return None
        for number, table in self._tables.items():
            new = tables.get(number)
            if new is None:
                self._write(Table(number, "", ()), self._read(number))
            # Delete the old VRF device, unless the table is still wanted without one: then another program manages the device from now
            # on.
            if table.vrf and (new is None or (new.vrf and new.vrf != table.vrf)):
                self._change_vrf(links.RTM_DELLINK, table)
        foreign = {}
        for number, table in tables.items():
            if table.vrf and (number not in self._tables or self._tables[number].vrf != table.vrf):
                self._change_vrf(links.RTM_NEWLINK, table)
            routes = self._read(number)
            self._write(table, routes)
            foreign[number] = KernelTable(tuple(sorted({route for route in routes if isinstance(route, KernelRoute)})))
        self._tables = tables
        return foreign

    def close(self) -> None:
        """Stop monitoring, and leave the kernel's routes unchanged."""
        self._netlink.close()
        self._watch.close()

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

    def _read(self, number: int) -> list[Route | KernelRoute]:
        """The routes in a table: OVN's, and those of routing daemons."""
        routes: list[Route | KernelRoute] = []
        for version, family in _FAMILIES.items():
            question = _ROUTE.pack(family, 0, 0, 0, 0, 0, 0, 0, 0) + attribute(_TABLE, _NUMBER.pack(number))
            # The kernel reports ENOENT for a table that never had a route. Treat that table as empty.
            with suppress(FileNotFoundError):
                for reply in self._netlink.request(_GET_ROUTE, question, DUMP):
                    routes += _routes(reply.body, dict(attributes(reply.body[_ROUTE.size :])), version)
        return routes

    def _write(self, table: Table, there: Collection[Route | KernelRoute]) -> None:
        ours = {route for route in there if isinstance(route, Route)}
        for kind, routes in ((_DELETE_ROUTE, ours - {*table.routes}), (_NEW_ROUTE, {*table.routes} - ours)):
            for route in sorted(routes):
                self._change_route(kind, table.number, route)

    def _change_route(self, kind: int, number: int, route: Route) -> None:
        prefix, way = ip_network(route.prefix), _BLACKHOLE
        body = attribute(_TABLE, _NUMBER.pack(number)) + attribute(_METRIC, _NUMBER.pack(route.metric))
        body += attribute(_DESTINATION, prefix.network_address.packed)
        if route.next_hop:
            hop, way = ip_address(route.next_hop), _UNICAST
            other = struct.pack("=H", _FAMILIES[hop.version]) + hop.packed
            body += attribute(_GATEWAY, hop.packed) if hop.version == prefix.version else attribute(_VIA, other)
        header = _ROUTE.pack(_FAMILIES[prefix.version], prefix.prefixlen, 0, 0, 0, OVN, 0, way, 0)
        try:
            self._netlink.request(kind, header + body, CREATE | EXCLUSIVE if kind == _NEW_ROUTE else 0)
        except OSError as error:
            what = "Add" if kind == _NEW_ROUTE else "Delete"
            hop_text = route.next_hop or "(blackhole)"
            log.warning(
                "%s route table_id=%d dst=%s nexthop=%s failed: %s", what, number, route.prefix, hop_text, os.strerror(error.errno or 0)
            )


def _routes(body: bytes, attrs: dict[int, bytes], version: int) -> Iterator[Route | KernelRoute]:
    """Decode a netlink route message. A routing daemon's route yields one result for each next hop."""
    _, length, _, _, _, protocol, _, _, _ = _ROUTE.unpack_from(body)
    prefix = ip_network((attrs.get(_DESTINATION, bytes(4 if version == 4 else 16)), length))
    hops = list(_hops(attrs))
    if protocol == OVN:
        (metric,) = _NUMBER.unpack(attrs.get(_METRIC, bytes(4)))
        yield Route(str(prefix), metric, hops[0][0] if hops else "")
    elif protocol > STATIC and not prefix.is_link_local:
        # A host route is written without its prefix length.
        text = str(prefix) if length < prefix.max_prefixlen else str(prefix.network_address)
        yield from (KernelRoute(text, hop, device) for hop, device in hops if hop)


def _hops(attrs: dict[int, bytes]) -> Iterator[tuple[str, str]]:
    """The (next hop, device name) pairs in a route's netlink attributes."""
    if _DEVICE in attrs or _GATEWAY in attrs or _VIA in attrs:
        yield _hop(attrs), _device(*struct.unpack("=i", attrs.get(_DEVICE, bytes(4))))
    several, at = attrs.get(_SEVERAL, b""), 0
    while at + _NEXT_HOP.size <= len(several):
        size, _, _, index = _NEXT_HOP.unpack_from(several, at)
        yield _hop(dict(attributes(several[at + _NEXT_HOP.size : at + size]))), _device(index)
        at += max(size, _NEXT_HOP.size) + 3 & ~3


def _hop(attrs: dict[int, bytes]) -> str:
    packed = attrs.get(_GATEWAY) or attrs.get(_VIA, b"")[2:]
    return str(ip_address(packed)) if packed else ""


def _device(index: int) -> str:
    try:
        return socket.if_indextoname(index)
    except OSError:
        return ""
