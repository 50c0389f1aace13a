"""The sockets of the link process: those that a datapath lends it for receiving, and its own for sending."""

from __future__ import annotations

import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from zlib import crc32

from pyovn.packet.offload import HEADER_SIZE
from pyovn.runtime.linux.netlink import attributes
from pyovn.runtime.linux.udp import UdpError, UdpPort, open_udp
from pyovn.vswitch.datapath.module.uapi import PacketAttr
from pyovn.vswitch.host.link_messages import Format, Stray, TunnelRoute

BATCH = 64
_MAX_PACKET = 1 << 17
_MAX_ANCILLARY = 64
_UPCALL_HEADERS = 24
"""The length of the headers of netlink, generic netlink and the openvswitch module."""
_TUNNEL_HEADER = 8
_BRIDGED_ETHERNET = b"\x65\x58"
_VLAN_VALID = 0x10


class Inlet:
    """A socket on which frames of BFD and LACP arrive, among others."""

    def __init__(self, number: int, kind: Format, descriptor: int) -> None:
        self.number = number
        self._format = kind
        self.sock = socket.socket(fileno=descriptor)
        self._udp: UdpPort | None = None
        if kind is Format.TUNNEL:
            version = 6 if self.sock.family == socket.AF_INET6 else 4
            self._udp = UdpPort(self.sock, version)

    def read(self, buffer: memoryview) -> Iterator[Stray]:
        """Read a batch of packets. The origin is None if only the main loop can interpret a packet."""
        if self._udp is not None:
            for datagram in self._udp.read():
                payload = datagram.payload
                length = _TUNNEL_HEADER + (4 * (payload[0] & 0x3F) if payload[2:4] == _BRIDGED_ETHERNET else 0)
                origin = (
                    None if datagram.size else (self.number, datagram.source, datagram.destination, payload[:length])
                )
                yield Stray(self.number, origin, payload[length:], datagram)
            return
        for _ in range(BATCH):
            try:
                size, ancillary, _, _ = self.sock.recvmsg_into([buffer], _MAX_ANCILLARY, socket.MSG_DONTWAIT)
            except OSError:
                return
            yield self._parse(bytes(buffer[:size]), ancillary[0][2] if ancillary else b"")

    def _parse(self, data: bytes, ancillary: bytes) -> Stray:
        if self._format is Format.UPCALL:
            found = dict(attributes(data[_UPCALL_HEADERS:]))
            return Stray(self.number, _number(found.get(PacketAttr.USERDATA, b"")), found.get(PacketAttr.PACKET, b""))
        if self._format is Format.MARKED:
            return Stray(self.number, _number(ancillary), data)
        origin = None if _number(ancillary) & _VLAN_VALID else (self.number,)
        return Stray(self.number, origin, data[HEADER_SIZE:], (data[:HEADER_SIZE], ancillary))


def new_buffer() -> memoryview:
    """A buffer for `Inlet.read`."""
    return memoryview(bytearray(_MAX_PACKET))


def _number(data: bytes) -> int:
    return int.from_bytes(data[:4], sys.byteorder)


class Routes:
    """Sends frames without the datapath, in the same way for all datapaths."""

    def __init__(self) -> None:
        self._routes: dict[str, socket.socket | TunnelRoute] = {}
        self._udp: dict[int, UdpPort] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._routes

    def set(self, name: str, route: socket.socket | TunnelRoute | None) -> None:
        if isinstance(old := self._routes.pop(name, None), socket.socket):
            old.close()
        if route is not None:
            self._routes[name] = route

    def send(self, name: str, frame: bytes, *, is_heard: bool) -> bool:
        """Send a frame out of an interface that has a route. Returns False if the kernel refuses it.

        If the peer hears a tunnel's frames, the kernel is told so. It would otherwise probe the next hop from time to
        time, and those ARP packets may need the main loop.
        """
        route = self._routes[name]
        with suppress(OSError, UdpError):
            if isinstance(route, socket.socket):
                route.send(frame, socket.MSG_DONTWAIT)
                return True
            if route.family not in self._udp:
                self._udp[route.family] = open_udp(0, version=route.family)
            options = route.options._replace(flags=socket.MSG_CONFIRM if is_heard else 0)
            self._udp[route.family].send(route.header + frame, route.to, options, flow=crc32(name.encode()))
            return True
        return False
