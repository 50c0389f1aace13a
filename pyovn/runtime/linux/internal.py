"""Implements Open vSwitch ports of type `internal` as veth pairs.

The far end has the port's name and belongs to the user, who can give it addresses and move it to another network
namespace. The near end stays in the namespace of ovs-vswitchd, which handles it like any other device. Both ends stay
when the daemon exits, so that the next process takes them over.
"""

from __future__ import annotations

import errno
import hashlib
import os
import struct
from collections.abc import Iterator
from contextlib import suppress

from pyovn.runtime.linux import links
from pyovn.runtime.linux.links import Link, by_index, by_name
from pyovn.runtime.linux.netdev import LinkState, NetdevError, name_field, refusal, set_up, silence, unless_missing
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute

_LONGEST = 65535
"""The MTU of the near end. It is the maximum, so that only the far end's MTU limits frames."""
_PURPOSE = b"Open vSwitch's end of internal port "
_NUMBER = struct.Struct("=I")


def near_end(name: str) -> str:
    """The name of a port's near end."""
    return "ovs" + hashlib.sha256(os.fsencode(name)).hexdigest()[:12]


class InternalPorts:
    """The veth pairs of the internal ports in this network namespace."""

    def __init__(self) -> None:
        self._netlink = Netlink()

    def make(self, name: str) -> None:
        """Create a port's pair if it does not exist; `NetdevError` if another device has the name."""
        if self.state(name) is not None:
            return
        near = near_end(name)
        peer = by_index() + attribute(links.IFLA_IFNAME, name_field(name) + b"\0")
        settings = attribute(links.IFLA_MTU, _NUMBER.pack(_LONGEST)) + links.veth_info(peer)
        try:
            self._netlink.request(links.RTM_NEWLINK, by_name(near) + settings, CREATE | EXCLUSIVE)
            self._netlink.request(
                links.RTM_NEWLINK, by_name(near) + attribute(links.IFLA_IFALIAS, _PURPOSE + os.fsencode(name))
            )
        except OSError as error:
            raise refusal(error) from None
        silence(near)
        set_up(near)

    def state(self, name: str) -> LinkState | None:
        """The state of the far end, in whatever namespace it is; None if the port has no pair.

        The link is up only while both ends are, so a near end that was set down is set up again.
        """
        near = self._ask(by_name(near_end(name)))
        if near is None:
            return None
        if not near.flags & links.IFF_UP:
            with suppress(NetdevError):
                set_up(near_end(name))
        namespace = near.attributes.get(links.IFLA_LINK_NETNSID, b"")
        where = namespace and attribute(links.IFLA_TARGET_NETNSID, namespace)
        far = self._ask(by_index(near.number(links.IFLA_LINK)) + where) if links.IFLA_LINK in near.attributes else None
        if far is None:
            return None
        mac = far.attributes.get(links.IFLA_ADDRESS, b"").hex(":")
        mtu = far.number(links.IFLA_MTU)
        return LinkState(
            name, far.ifindex, mac, mtu, bool(far.flags & links.IFF_UP), bool(far.flags & links.IFF_RUNNING)
        )

    def remove(self, name: str) -> None:
        """Delete a port's pair, if it has one."""
        with suppress(OSError):
            self._netlink.request(links.RTM_DELLINK, by_name(near_end(name)))

    def names(self) -> Iterator[str]:
        """The names of the internal ports that have a veth pair in this namespace."""
        for reply in self._netlink.request(links.RTM_GETLINK, by_index(), DUMP):
            alias = links.parse(reply.body).attributes.get(links.IFLA_IFALIAS, b"").rstrip(b"\0")
            if alias.startswith(_PURPOSE):
                yield os.fsdecode(alias.removeprefix(_PURPOSE))

    def close(self) -> None:
        self._netlink.close()

    def _ask(self, request: bytes) -> Link | None:
        """Query a device over netlink; None if the device does not exist."""
        # The kernel answers EINVAL if the device's namespace has just been deleted.
        with unless_missing(errno.EINVAL):
            return links.get(self._netlink, request)
        return None
