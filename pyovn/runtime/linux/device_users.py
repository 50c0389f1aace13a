"""Tells which VLAN devices the host has on top of other devices, and where these or tc filters have changed."""

from __future__ import annotations

import struct
import sys
from contextlib import closing

from pyovn.packet.flow import ETH_VLAN
from pyovn.runtime.linux.netlink import DUMP, LINKS, TRAFFIC_CONTROL, Netlink, Reply, Watch, attribute, attributes

TYPE_AND_VLAN_ID = 0xFFFF0FFF
"""The bits of a tag that decide its device."""

_NEW_LINK, _DELETE_LINK, _GET_LINK, _DELETE_QDISC, _NEW_FILTER, _DELETE_FILTER = 16, 17, 18, 37, 44, 45
_LINK = struct.Struct("=B3xi8x")
"""Family and index, which a message about tc has in the same places."""
_PARENT, _LINK_INFO, _PARENT_NAMESPACE = 5, 18, 37
_KIND, _DATA, _VLAN_ID, _VLAN_PROTOCOL = 1, 2, 1, 5


class DeviceUsers:
    """A *tag* is the Ethernet type and the VLAN id of a VLAN device, as in a frame's four bytes."""

    def __init__(self) -> None:
        self._watch = Watch(LINKS | TRAFFIC_CONTROL)
        self._vlans: dict[int, tuple[int, int]] = {}
        """Parent and tag, by the index of each VLAN device."""
        self._read_all()

    def _read_all(self) -> None:
        self._vlans.clear()
        with closing(Netlink()) as netlink:
            for reply in netlink.request(_GET_LINK, _LINK.pack(0, 0) + attribute(_LINK_INFO, attribute(_KIND, b"vlan")), DUMP):
                self._note(reply)

    def fileno(self) -> int:
        """The descriptor to watch for changes."""
        return self._watch.fileno()

    def tags(self, ifindex: int) -> frozenset[int]:
        """Those of the VLAN devices on a device."""
        return frozenset(tag for parent, tag in self._vlans.values() if parent == ifindex)

    def changed(self) -> set[int] | None:
        """The devices whose users may have changed since the last call; None for all."""
        news = self._watch.news()
        if news is None:
            self._read_all()
            return None
        return {ifindex for reply in news for ifindex in self._note(reply)}

    def _note(self, reply: Reply) -> list[int]:
        family, ifindex = _LINK.unpack_from(reply.body)
        if reply.kind in (_DELETE_QDISC, _NEW_FILTER, _DELETE_FILTER):
            return [ifindex]
        # A Linux bridge tells of its ports with a family of its own.
        if reply.kind not in (_NEW_LINK, _DELETE_LINK) or family:
            return []
        old, new = self._vlans.pop(ifindex, None), _vlan_in(reply.body) if reply.kind == _NEW_LINK else None
        if new is not None:
            self._vlans[ifindex] = new
        return [] if old == new else [each[0] for each in (old, new) if each is not None]

    def close(self) -> None:
        """Close the socket."""
        self._watch.close()


def _vlan_in(message: bytes) -> tuple[int, int] | None:
    said = dict(attributes(message[_LINK.size :]))
    info = dict(attributes(said.get(_LINK_INFO, b"")))
    if info.get(_KIND) != b"vlan\0" or _PARENT_NAMESPACE in said:
        return None
    data = dict(attributes(info[_DATA]))
    tag = int.from_bytes(data.get(_VLAN_PROTOCOL, ETH_VLAN.to_bytes(2))) << 16 | int.from_bytes(data[_VLAN_ID], sys.byteorder)
    return int.from_bytes(said[_PARENT], sys.byteorder), tag
