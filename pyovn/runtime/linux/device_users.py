"""Finds the upper devices, such as VLAN and macvlan devices, of the host's devices, and reports changes of them and of
tc filters.

An upper device is often in a container's namespace. The host then gets no notification about it, but only one about the
lower device, which does not say what has changed. So any notification about a link starts a new search of all
namespaces.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from enum import IntEnum
from typing import NamedTuple

from pyovn.core.machine import NEVER
from pyovn.packet.flow import ETH_VLAN
from pyovn.runtime.linux import links
from pyovn.runtime.linux.namespaces import OWN, id_of, other_namespaces, within
from pyovn.runtime.linux.netlink import DUMP, LINKS, TRAFFIC_CONTROL, Netlink, Watch, attributes

TYPE_AND_VLAN_ID = 0xFFFF0FFF
"""The bits of a VLAN tag that select the VLAN device: the Ethernet type and the VLAN id, without the priority."""
PAUSE_FACTOR = 20
"""After a search, the next one waits this many times as long as it took. That bounds the cost on a host with many
containers.
"""

_DELETE_QDISC = 37
_NEW_FILTER = 44
_DELETE_FILTER = 45
_VLAN_ID = 1
_VLAN_PROTOCOL = 5


class Sharing(IntEnum):
    """What Linux must still get of a device's frames, besides those of its VLAN devices.

    A higher value includes the lower ones.
    """

    NONE = 0
    FOR_OTHER_HOSTS = 1
    """All frames, marked as `PACKET_OTHERHOST`. macvlan devices accept them, and the host's own network
    stack does not.
    """
    UNCHANGED = 2
    """All frames, unchanged. The host's own network stack then receives them too."""


_SHARING = {
    b"macvlan\0": Sharing.FOR_OTHER_HOSTS,
    b"macvtap\0": Sharing.FOR_OTHER_HOSTS,
    b"ipvlan\0": Sharing.UNCHANGED,
    b"ipvtap\0": Sharing.UNCHANGED,
    b"macsec\0": Sharing.UNCHANGED,
}


class Uppers(NamedTuple):
    """What the upper devices of one device need."""

    tags: frozenset[int] = frozenset()
    """The Ethernet type and VLAN id of each VLAN device, as four bytes of a frame."""
    sharing: Sharing = Sharing.NONE


class DeviceUsers:
    """Tracks the upper devices and tc filters of the host's devices."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._watch = Watch(LINKS | TRAFFIC_CONTROL)
        self._uppers: dict[int, Uppers] = {}
        self._is_outdated = True
        self._paused_until = 0.0

    def fileno(self) -> int:
        """The descriptor to watch for changes."""
        return self._watch.fileno()

    def uppers(self, ifindex: int) -> Uppers:
        return self._uppers.get(ifindex, Uppers())

    def due(self) -> float:
        """When `changed` must be called even without a notification."""
        return self._paused_until if self._is_outdated else NEVER

    def changed(self) -> set[int] | None:
        """The indexes of the devices whose upper devices or tc filters may have changed since the last call; None if
        any may have.
        """
        news = self._watch.news()
        changed = set()
        for reply in news or ():
            if reply.kind in (_DELETE_QDISC, _NEW_FILTER, _DELETE_FILTER):
                changed.add(links.parse(reply.body).ifindex)
        if news is None or any(reply.kind in (links.RTM_NEWLINK, links.RTM_DELLINK) for reply in news):
            self._is_outdated = True
        if self._now() >= self.due():
            changed |= self._search()
        return None if news is None else changed

    def _search(self) -> set[int]:
        """Read the upper devices again; returns the indexes of the devices for which the result has changed."""
        started = self._now()
        old = self._uppers
        new = dict[int, Uppers]()
        for link in _upper_links():
            lower = link.number(links.IFLA_LINK)
            tags, sharing = new.get(lower, Uppers())
            if (kind := link.info[links.IFLA_INFO_KIND]) in _SHARING:
                new[lower] = Uppers(tags, max(sharing, _SHARING[kind]))
            else:
                new[lower] = Uppers(tags | {_tag_of(link)}, sharing)
        self._uppers = new
        self._is_outdated = False
        self._paused_until = self._now() + PAUSE_FACTOR * (self._now() - started)
        return {ifindex for ifindex in old.keys() | new.keys() if old.get(ifindex) != new.get(ifindex)}

    def close(self) -> None:
        self._watch.close()


def _upper_links() -> Iterator[links.Link]:
    """The devices of all namespaces that receive frames from a device of this namespace."""
    with closing(Netlink()) as netlink:
        yield from (link for link in _stacked_links(netlink) if links.IFLA_LINK_NETNSID not in link.attributes)
    for namespace in other_namespaces():
        with suppress(OSError):
            yield from _upper_links_in(namespace)


def _upper_links_in(namespace: str) -> list[links.Link]:
    with within(namespace):
        netlink = Netlink()
    with closing(netlink):
        stacked = [link for link in _stacked_links(netlink) if links.IFLA_LINK_NETNSID in link.attributes]
        # Ask for the id only after the dump, which assigns it.
        own_id = id_of(netlink, OWN) if stacked else b""
    return [link for link in stacked if link.attributes[links.IFLA_LINK_NETNSID] == own_id]


def _stacked_links(netlink: Netlink) -> Iterator[links.Link]:
    """The upper devices in a socket's namespace, wherever their lower devices are."""
    for reply in netlink.request(links.RTM_GETLINK, links.by_index(), DUMP):
        # Most devices are of other kinds, and parsing takes longer than this test.
        if b"vlan\0" in reply.body or any(kind in reply.body for kind in _SHARING):
            link = links.parse(reply.body)
            if link.info.get(links.IFLA_INFO_KIND) in (b"vlan\0", *_SHARING) and links.IFLA_LINK in link.attributes:
                yield link


def _tag_of(vlan: links.Link) -> int:
    data = dict(attributes(vlan.info[links.IFLA_INFO_DATA]))
    return int.from_bytes(data.get(_VLAN_PROTOCOL, ETH_VLAN.to_bytes(2))) << 16 | int.from_bytes(
        data[_VLAN_ID], sys.byteorder
    )
