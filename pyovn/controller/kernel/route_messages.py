"""The kernel's netlink messages about routes (rtnetlink(7))."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator
from ipaddress import ip_address, ip_network
from typing import NamedTuple

from pyovn.controller.routing import Route
from pyovn.runtime.linux.netlink import attribute, attributes

NEW_ROUTE = 24
DELETE_ROUTE = 25
GET_ROUTE = 26
OVN, STATIC = 84, 4
"""Route protocol numbers (rt_protos). OVN marks its routes with 84; routing daemons use numbers above `STATIC`."""
FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
_ROUTE = struct.Struct("=BBBBBBBBI")
_NEXT_HOP = struct.Struct("=HBBi")
_NUMBER = struct.Struct("=I")
_DESTINATION = 1
_DEVICE = 4
_GATEWAY = 5
_METRIC = 6
_SEVERAL = 9
_TABLE = 15
_VIA = 18
_NEXT_HOP_ID = 30
_UNICAST = 1
_BLACKHOLE = 6


class Place(NamedTuple):
    """The fields by which the kernel decides which route a new one replaces."""

    prefix: str
    tos: int
    metric: int


class Entry(NamedTuple):
    """The rest of a route. A hop is the address of a next hop, which may be empty, and the index of its device."""

    protocol: int
    hops: tuple[tuple[str, int], ...]
    next_hop_id: int
    """The kernel's next hop object that has the hops, or 0."""


def table_of(body: bytes) -> int:
    """The number of the table that a route's message is about."""
    for kind, data in attributes(body[_ROUTE.size :]):
        if kind == _TABLE:
            return int(_NUMBER.unpack(data)[0])
    return body[4]


def decode(body: bytes) -> tuple[Place, Entry]:
    family, length, _, tos, _, protocol, _, _, _ = _ROUTE.unpack_from(body)
    attrs = dict(attributes(body[_ROUTE.size :]))
    address = socket.inet_ntop(family, attrs.get(_DESTINATION, bytes(4 if family == socket.AF_INET else 16)))
    metric, next_hop_id = (_NUMBER.unpack(attrs.get(kind, bytes(4)))[0] for kind in (_METRIC, _NEXT_HOP_ID))
    return Place(f"{address}/{length}", tos, metric), Entry(protocol, tuple(sorted(_hops(attrs))), next_hop_id)


def _hops(attrs: dict[int, bytes]) -> Iterator[tuple[str, int]]:
    if _DEVICE in attrs or _GATEWAY in attrs or _VIA in attrs:
        yield _address(attrs), _NUMBER.unpack(attrs.get(_DEVICE, bytes(4)))[0]
    several = attrs.get(_SEVERAL, b"")
    at = 0
    while at + _NEXT_HOP.size <= len(several):
        size, _, _, index = _NEXT_HOP.unpack_from(several, at)
        yield _address(dict(attributes(several[at + _NEXT_HOP.size : at + size]))), index
        at += max(size, _NEXT_HOP.size) + 3 & ~3


def _address(attrs: dict[int, bytes]) -> str:
    packed = attrs.get(_GATEWAY) or attrs.get(_VIA, b"")[2:]
    return str(ip_address(packed)) if packed else ""


def dump_request(family: int, table: int) -> bytes:
    return _ROUTE.pack(family, 0, 0, 0, 0, 0, 0, 0, 0) + attribute(_TABLE, _NUMBER.pack(table))


def encode(table: int, route: Route) -> bytes:
    """The body of a request to add or delete one of OVN's routes."""
    prefix = ip_network(route.prefix)
    kind = _BLACKHOLE
    body = attribute(_TABLE, _NUMBER.pack(table)) + attribute(_METRIC, _NUMBER.pack(route.metric))
    body += attribute(_DESTINATION, prefix.network_address.packed)
    if route.next_hop:
        hop = ip_address(route.next_hop)
        kind = _UNICAST
        other = struct.pack("=H", FAMILIES[hop.version]) + hop.packed
        body += attribute(_GATEWAY, hop.packed) if hop.version == prefix.version else attribute(_VIA, other)
    return _ROUTE.pack(FAMILIES[prefix.version], prefix.prefixlen, 0, 0, 0, OVN, 0, kind, 0) + body
