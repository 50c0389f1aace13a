"""The Linux implementation of the `Namespace` protocol of `cli/containers/host.py`.

It manages devices, addresses and routes through rtnetlink(7).
"""

from __future__ import annotations

import errno
import os
import struct
from _socket import AF_INET, AF_INET6, inet_ntop, inet_pton
from contextlib import closing, suppress

from pyovn.cli.containers.host import Link, Route
from pyovn.runtime.linux.namespaces import OWN, within
from pyovn.runtime.linux.netlink import CREATE, DUMP, EXCLUSIVE, Netlink, attribute, attributes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator


_NEW_LINK = 16
_DELETE_LINK = 17
_GET_LINK = 18
_NEW_ADDRESS = 20
_GET_ADDRESS = 22
_NEW_ROUTE = 24
_GET_ROUTE = 26
_LINK = struct.Struct("=BxHiII")
_ADDRESS = struct.Struct("=BBBBI")
_ROUTE = struct.Struct("=BBBBBBBBI")
_NUMBER = struct.Struct("=I")
_IFLA_ADDRESS = 1
_IFLA_IFNAME = 3
_IFLA_MTU = 4
_IFLA_LINKINFO = 18
_IFLA_AF_SPEC = 26
_IFLA_NET_NS_FD = 28
_IFLA_INFO_KIND = 1
_IFLA_INFO_DATA = 2
_VETH_INFO_PEER = 1
_IFLA_INET6_ADDR_GEN_MODE = 8
_IN6_ADDR_GEN_MODE_NONE = b"\1"
_IFA_ADDRESS = 1
_IFA_LOCAL = 2
_IFA_F_NODAD = 0x2
_RTA_DST = 1
_RTA_OIF = 4
_RTA_GATEWAY = 5
_RT_TABLE_MAIN = 254
_RTPROT_BOOT = 3
_RTN_UNICAST = 1
_IFF_UP = 0x1
_LOOPBACK = 1
"""The index of the loopback device."""


class LinuxNamespace:
    """A network namespace, accessed through a netlink socket.

    `file` is the namespace's path; by default it is this process's namespace.
    """

    def __init__(self, file: str = "") -> None:
        self._file = file
        # Enter the namespace only to create the socket, which then stays bound to that namespace.
        with within(file):
            self._netlink = Netlink()

    def _request(self, what: str, kind: int, body: bytes, flags: int = 0) -> list[bytes]:
        try:
            return [reply.body for reply in self._netlink.request(kind, body, flags)]
        except OSError as error:
            raise OSError(error.errno, f"cannot {what}: {error.strerror}") from None

    def _index(self, name: str) -> int:
        return int(_LINK.unpack_from(self._request(f"find {name}", _GET_LINK, _named(name))[0])[2])

    def link(self, name: str, /) -> Link | None:
        try:
            return _link_in(self._request(f"find {name}", _GET_LINK, _named(name))[0])
        except OSError as error:
            if error.errno != errno.ENODEV:
                raise
            return None

    def _addresses(self) -> Iterator[tuple[int, str, int]]:
        """Yield (device index, address, prefix length) for every address."""
        for body in self._request("list addresses", _GET_ADDRESS, bytes(_ADDRESS.size), DUMP):
            family, length, _, _, index = _ADDRESS.unpack_from(body)
            attrs = dict(attributes(body[_ADDRESS.size :]))
            if family in (AF_INET, AF_INET6):
                yield index, inet_ntop(family, attrs.get(_IFA_LOCAL) or attrs[_IFA_ADDRESS]), length

    def addresses(self, name: str, /) -> list[str]:
        wanted = self._index(name)
        return [f"{address}/{length}" for index, address, length in self._addresses() if index == wanted]

    def mtu_at(self, address: str, /) -> int | None:
        """See `Namespace`.

        For an address on the loopback device the result is None, because its packets leave through other devices.
        """
        index = next((index for index, each, _ in self._addresses() if each == address), _LOOPBACK)
        return (
            None
            if index == _LOOPBACK
            else _link_in(self._request("find a device", _GET_LINK, _LINK.pack(0, 0, index, 0, 0))[0]).mtu
        )

    def routes(self, name: str, /) -> list[Route]:
        device = attribute(_RTA_OIF, _NUMBER.pack(self._index(name)))
        routes = []
        # Let the kernel filter the routes, because a host may have a million of them.
        with within(self._file), closing(Netlink(is_strict=True)) as netlink:
            for family, size in ((AF_INET, 4), (AF_INET6, 16)):
                replies = netlink.request(
                    _GET_ROUTE, _ROUTE.pack(family, 0, 0, 0, 0, 0, 0, _RTN_UNICAST, 0) + device, DUMP
                )
                routes += [_route_in(reply.body, size) for reply in replies if reply.body[0] == family]
        return routes

    def add_veth(self, name: str, peer: str, there: str, mtu: int, mac: str = "", /) -> None:
        """See `Namespace`.

        The host's end gets no IPv6 link-local address, because with one the host could reach the container directly,
        bypassing Open vSwitch.
        """
        size = attribute(_IFLA_MTU, _NUMBER.pack(mtu))
        with open(there or OWN, "rb") as namespace:
            target_namespace = attribute(_IFLA_NET_NS_FD, _NUMBER.pack(namespace.fileno()))
            other = attribute(_VETH_INFO_PEER, _named(peer) + size + _with_mac(mac) + target_namespace)
            kind = attribute(_IFLA_LINKINFO, attribute(_IFLA_INFO_KIND, b"veth") + attribute(_IFLA_INFO_DATA, other))
            self._request(
                f"make the veth pair {name} and {peer}",
                _NEW_LINK,
                _named(name, _IFF_UP) + size + kind,
                CREATE | EXCLUSIVE,
            )
        if os.path.exists(f"/proc/sys/net/ipv6/conf/{name}"):
            mode = attribute(
                _IFLA_AF_SPEC, attribute(AF_INET6, attribute(_IFLA_INET6_ADDR_GEN_MODE, _IN6_ADDR_GEN_MODE_NONE))
            )
            self._request(f"disable IPv6 link-local addresses on {name}", _NEW_LINK, _named(name) + mode)

    def delete(self, name: str, /) -> None:
        try:
            self._request(f"delete {name}", _DELETE_LINK, _named(name))
        except OSError as error:
            if error.errno != errno.ENODEV:
                raise

    def silence(self, name: str, /) -> None:
        """See `Namespace`. Errors are ignored, because /proc/sys may be read-only and IPv6 may be absent."""
        with within(self._file), suppress(OSError):
            for setting in ("accept_ra", "accept_dad"):
                with open(f"/proc/sys/net/ipv6/conf/{name}/{setting}", "wb") as file:
                    file.write(b"0")

    def set_up(self, name: str, mac: str, /) -> None:
        """See `Namespace`.

        The kernel sets the MAC address first, so the IPv6 link-local address is derived from the new one.
        """
        self._request(f"set {name} up", _NEW_LINK, _named(name, _IFF_UP) + _with_mac(mac))

    def add_address(self, name: str, address: str, /) -> None:
        family, packed, length = _packed(address)
        body = _ADDRESS.pack(family, length, _IFA_F_NODAD, 0, self._index(name)) + attribute(_IFA_LOCAL, packed)
        self._request(f"give {name} the address {address}", _NEW_ADDRESS, body, CREATE | EXCLUSIVE)

    def add_route(self, name: str, route: Route, /) -> None:
        family, destination, length = _packed(route.destination)
        body = _ROUTE.pack(family, length, 0, 0, _RT_TABLE_MAIN, _RTPROT_BOOT, 0, _RTN_UNICAST, 0) + attribute(
            _RTA_DST, destination
        )
        body += attribute(_RTA_GATEWAY, inet_pton(family, route.gateway)) + attribute(
            _RTA_OIF, _NUMBER.pack(self._index(name))
        )
        self._request(f"add the route to {route.destination} by {route.gateway}", _NEW_ROUTE, body, CREATE | EXCLUSIVE)


def _named(name: str, flags: int = 0) -> bytes:
    """The start of a link request that selects a device by name and sets these interface flags."""
    return _LINK.pack(0, 0, 0, flags, flags) + attribute(_IFLA_IFNAME, os.fsencode(name) + b"\0")


def _with_mac(mac: str) -> bytes:
    return attribute(_IFLA_ADDRESS, bytes.fromhex(mac.replace(":", ""))) if mac else b""


def _link_in(body: bytes) -> Link:
    attrs = dict(attributes(body[_LINK.size :]))
    return Link(
        attrs.get(_IFLA_ADDRESS, b"").hex(":"),
        _NUMBER.unpack(attrs[_IFLA_MTU])[0],
        bool(_LINK.unpack_from(body)[3] & _IFF_UP),
    )


def _route_in(body: bytes, address_size: int) -> Route:
    family, length = body[:2]
    attrs = dict(attributes(body[_ROUTE.size :]))
    gateway = inet_ntop(family, attrs[_RTA_GATEWAY]) if _RTA_GATEWAY in attrs else ""
    return Route(f"{inet_ntop(family, attrs.get(_RTA_DST, bytes(address_size)))}/{length}", gateway)


def _packed(network: str) -> tuple[int, bytes, int]:
    """Parse ADDRESS/LENGTH into (address family, packed address, prefix length)."""
    address, _, length = network.partition("/")
    family = AF_INET6 if ":" in address else AF_INET
    return family, inet_pton(family, address), int(length)
