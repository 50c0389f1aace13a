"""Looks up the kernel's routes to other hosts of the underlay."""

from __future__ import annotations

import struct
from typing import NamedTuple

from pyovn.runtime.linux import links
from pyovn.runtime.linux.netlink import (
    IPV4_ADDRESSES,
    IPV4_ROUTES,
    IPV4_RULES,
    IPV6_ADDRESSES,
    IPV6_ROUTES,
    IPV6_RULES,
    LINKS,
    NEXTHOPS,
    Netlink,
    Watch,
    attribute,
    attributes,
)
from pyovn.runtime.linux.path_mtu import PathMtuWatch

_GET_ROUTE = 26
_ROUTE = struct.Struct("=BBBBBBBBI")
_DESTINATION = 1
_SOURCE = 2
_DEVICE = 4
_PREFERRED_SOURCE = 7
_METRICS = 8
_ROUTE_MTU = 2
_IPV4 = 2
_IPV6 = 10
_UNICAST = 1
_NUMBER = struct.Struct("=I")


class Route(NamedTuple):
    """A route to a host: device index, path MTU, and source address."""

    device: int
    mtu: int
    source: bytes
    is_narrow: bool = False
    """Whether the path MTU is less than the device's. A learned path MTU expires without a notification, so such routes
    must be polled.
    """


class Routes:
    """Looks up routes and caches them until the kernel reports a change."""

    def __init__(self) -> None:
        self._netlink = Netlink()
        self._watch = Watch(
            LINKS | IPV4_ADDRESSES | IPV4_ROUTES | IPV4_RULES | IPV6_ADDRESSES | IPV6_ROUTES | IPV6_RULES | NEXTHOPS
        )
        self._paths = PathMtuWatch()
        self._known: dict[tuple[bytes, bytes], Route | None] = {}

    def filenos(self) -> list[int]:
        """The descriptors to watch for changes."""
        return [self._watch.fileno(), *self._paths.filenos()]

    def find(self, remote: bytes, local: bytes = b"") -> Route | None:
        """The route to `remote`, from address `local` if that is given; None if there is none, or if it is a local
        address.
        """
        key = remote, local
        if key not in self._known:
            self._known[key] = self._ask(remote, local)
        return self._known[key]

    def changed(self) -> bool:
        """Whether any cached route has changed; the routes are looked up again."""
        is_news = self._watch.changed()
        narrowed = self._paths.narrowed()
        return self._differ([key for key in self._known if is_news or key[0] in narrowed])

    def widened(self) -> bool:
        """Look up the routes with a reduced MTU again; returns whether any has changed, as happens when a learned path
        MTU expires.
        """
        return self._differ([key for key, route in self._known.items() if route is not None and route.is_narrow])

    def close(self) -> None:
        self._netlink.close()
        self._watch.close()
        self._paths.close()

    def _differ(self, keys: list[tuple[bytes, bytes]]) -> bool:
        before = {key: self._known.pop(key) for key in keys}
        return any(self.find(*key) != route for key, route in before.items())

    def _ask(self, remote: bytes, local: bytes) -> Route | None:
        ends = attribute(_DESTINATION, remote) + (attribute(_SOURCE, local) if local else b"")
        question = _ROUTE.pack(_IPV4 if len(remote) == 4 else _IPV6, 8 * len(remote), 8 * len(local), 0, 0, 0, 0, 0, 0)
        try:
            (reply,) = self._netlink.request(_GET_ROUTE, question + ends)
            attrs = dict(attributes(reply.body[_ROUTE.size :]))
            if reply.body[7] != _UNICAST or _DEVICE not in attrs:
                return None
            (device,) = _NUMBER.unpack(attrs[_DEVICE])
            widest = links.get(self._netlink, links.by_index(device)).number(links.IFLA_MTU)
            metrics = dict(attributes(attrs.get(_METRICS, b"")))
            (mtu,) = _NUMBER.unpack(metrics[_ROUTE_MTU]) if _ROUTE_MTU in metrics else (widest,)
            return Route(device, min(mtu, widest), local or attrs.get(_PREFERRED_SOURCE, b""), mtu < widest)
        except OSError, ValueError, struct.error:
            return None
