"""rtnetlink's messages about network devices (rtnetlink(7), linux/if_link.h)."""

from __future__ import annotations

import os
import struct
from _socket import AF_INET, AF_INET6
from typing import NamedTuple

from pyovn.runtime.linux.netlink import DUMP, Netlink, attribute, attributes

RTM_NEWLINK = 16
RTM_DELLINK = 17
RTM_GETLINK = 18
RTM_SETLINK = 19
IFLA_ADDRESS = 1
IFLA_IFNAME = 3
IFLA_MTU = 4
IFLA_LINK = 5
IFLA_MASTER = 10
IFLA_LINKINFO = 18
IFLA_IFALIAS = 20
IFLA_STATS64 = 23
IFLA_CARRIER = 33
IFLA_LINK_NETNSID = 37
IFLA_TARGET_NETNSID = 46
IFLA_NEW_IFINDEX = 49
IFLA_PROP_LIST = 52
IFLA_ALT_IFNAME = 53
IFLA_INFO_KIND = 1
IFLA_INFO_DATA = 2
IFF_UP = 0x1
IFF_RUNNING = 0x40
_IFINFOMSG = struct.Struct("=BxHiII")
_IFADDRMSG = struct.Struct("=4xI")
_VETH_INFO_PEER = 1
_RTM_GETADDR = 22
_IFA_ADDRESS = 1
_IFA_LOCAL = 2
_IFA_TARGET_NETNSID = 10


class Link(NamedTuple):
    """A network device as a netlink message describes it."""

    family: int
    ifindex: int
    flags: int
    attributes: dict[int, bytes]

    @property
    def info(self) -> dict[int, bytes]:
        """The attributes in IFLA_LINKINFO."""
        return dict(attributes(self.attributes.get(IFLA_LINKINFO, b"")))

    def number(self, kind: int) -> int:
        """An attribute of 32 bits; `KeyError` if it is missing."""
        return int(struct.unpack("=I", self.attributes[kind])[0])


def parse(body: bytes) -> Link:
    """Parse the body of a link message.

    This also works for the family and index of a tc message, which are at the same offsets.
    """
    family, _, ifindex, flags, _ = _IFINFOMSG.unpack_from(body)
    return Link(family, ifindex, flags, dict(attributes(body[_IFINFOMSG.size :])))


def by_index(ifindex: int = 0, flags: int = 0) -> bytes:
    """The start of a request about the device with this index, or about all for 0.

    The request sets the interface flags `flags`.
    """
    return _IFINFOMSG.pack(0, 0, ifindex, flags, flags)


def by_name(name: str, flags: int = 0) -> bytes:
    """Like `by_index`, for a device name."""
    return by_index(0, flags) + attribute(IFLA_IFNAME, os.fsencode(name) + b"\0")


def link_info(kind: bytes, data: bytes = b"") -> bytes:
    """The attribute with a device's driver and its settings."""
    return attribute(IFLA_LINKINFO, attribute(IFLA_INFO_KIND, kind) + (data and attribute(IFLA_INFO_DATA, data)))


def veth_info(peer: bytes) -> bytes:
    """Like `link_info`, for a veth pair. `peer` describes the other end, and begins like a request."""
    return link_info(b"veth", attribute(_VETH_INFO_PEER, peer))


def get(netlink: Netlink, request: bytes) -> Link:
    """Query one device with a request from `by_index` or `by_name`; raises `OSError` if it does not exist."""
    (reply,) = netlink.request(RTM_GETLINK, request)
    return parse(reply.body)


def addresses(netlink: Netlink, ifindex: int, namespace: bytes = b"") -> list[bytes]:
    """The packed IP addresses of a device, through a strict socket.

    `namespace` is an IFLA_LINK_NETNSID, or empty for the socket's own.
    """
    request = _IFADDRMSG.pack(0) + (namespace and attribute(_IFA_TARGET_NETNSID, namespace))
    bodies = (reply.body for reply in netlink.request(_RTM_GETADDR, request, DUMP))
    own = (body for body in bodies if body[0] in (AF_INET, AF_INET6) and _IFADDRMSG.unpack_from(body) == (ifindex,))
    found = (dict(attributes(body[_IFADDRMSG.size :])) for body in own)
    return [each.get(_IFA_LOCAL) or each[_IFA_ADDRESS] for each in found]
