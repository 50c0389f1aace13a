"""Finds the VLAN devices that the host has on top of other devices, and reports changes of VLAN devices and tc filters."""

from __future__ import annotations

import sys
from contextlib import closing

from pyovn.packet.flow import ETH_VLAN
from pyovn.runtime.linux import links
from pyovn.runtime.linux.netlink import DUMP, LINKS, TRAFFIC_CONTROL, Netlink, Reply, Watch, attributes

TYPE_AND_VLAN_ID = 0xFFFF0FFF
"""The bits of a VLAN tag that select the VLAN device: the Ethernet type and the VLAN id, without the priority."""

_DELETE_QDISC, _NEW_FILTER, _DELETE_FILTER = 37, 44, 45
_VLAN_ID, _VLAN_PROTOCOL = 1, 5


class DeviceUsers:
    """Tracks the VLAN devices and tc filters on the host's devices. A *tag* is a VLAN device's Ethernet type and VLAN id, as four bytes of
    a frame.
    """

    def __init__(self) -> None:
        self._watch = Watch(LINKS | TRAFFIC_CONTROL)
        self._vlans: dict[int, tuple[int, int]] = {}
        """The parent's index and the tag of each VLAN device, by the VLAN device's index."""
        self._read_all()

    def _read_all(self) -> None:
        self._vlans.clear()
        with closing(Netlink()) as netlink:
            for reply in netlink.request(links.RTM_GETLINK, links.by_index() + links.link_info(b"vlan"), DUMP):
                self._note(reply)

    def fileno(self) -> int:
        """The descriptor to watch for changes."""
        return self._watch.fileno()

    def tags(self, ifindex: int) -> frozenset[int]:
        """The tags of the VLAN devices on a device."""
        return frozenset(tag for parent, tag in self._vlans.values() if parent == ifindex)

    def changed(self) -> set[int] | None:
        """The indexes of the devices whose VLAN devices or tc filters may have changed since the last call; None if any may have."""
        news = self._watch.news()
        if news is None:
            self._read_all()
            return None
        return {ifindex for reply in news for ifindex in self._note(reply)}

    def _note(self, reply: Reply) -> list[int]:
        link = links.parse(reply.body)
        if reply.kind in (_DELETE_QDISC, _NEW_FILTER, _DELETE_FILTER):
            return [link.ifindex]
        # Skip the messages of a Linux bridge about its ports, which have their own address family.
        if reply.kind not in (links.RTM_NEWLINK, links.RTM_DELLINK) or link.family:
            return []
        old, new = self._vlans.pop(link.ifindex, None), _vlan_in(link) if reply.kind == links.RTM_NEWLINK else None
        if new is not None:
            self._vlans[link.ifindex] = new
        return [] if old == new else [each[0] for each in (old, new) if each is not None]

    def close(self) -> None:
        self._watch.close()


def _vlan_in(link: links.Link) -> tuple[int, int] | None:
    if link.info.get(links.IFLA_INFO_KIND) != b"vlan\0" or links.IFLA_LINK_NETNSID in link.attributes:
        return None
    data = dict(attributes(link.info[links.IFLA_INFO_DATA]))
    tag = int.from_bytes(data.get(_VLAN_PROTOCOL, ETH_VLAN.to_bytes(2))) << 16 | int.from_bytes(data[_VLAN_ID], sys.byteorder)
    return link.number(links.IFLA_LINK), tag
