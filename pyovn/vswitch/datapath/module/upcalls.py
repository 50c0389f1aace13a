"""Reads the module's upcalls from their sockets and classifies them for the scheduler.

Each port has its own socket, so that a flood causes drops only on the port that it comes from. A socket is a FIFO, so ovs-vswitchd
drains it faster than it could process the upcalls. It reads only each upcall's input port and destination, and drops the upcall if
too many are already waiting for that port or destination. The limits are the same as in the eBPF datapath.
"""

from __future__ import annotations

from collections.abc import Hashable
from functools import lru_cache
from struct import Struct

from pyovn.packet.destination import destination_of
from pyovn.runtime.linux import batch, netdev
from pyovn.runtime.linux.genetlink import open_socket
from pyovn.runtime.linux.netlink import RECEIVED, SOL_NETLINK, attributes
from pyovn.vswitch.datapath.module.uapi import Key, PacketAttr, Tunnel

MAX_READ = 4 * batch.NUMBER
_NO_ENOBUFS, _NLMSG_HEADER, _FAMILY_HEADER = 5, 16, 8
_ATTRIBUTE, _KIND, _NUMBER = Struct("=HH"), 0x3FFF, Struct("=I")
_HEADERS = 46
"""The number of leading bytes of a frame that `destination_of` needs."""


class UpcallSocket:
    """A `Source` of upcalls, as the kernel's messages."""

    def __init__(self) -> None:
        self._sock = open_socket()
        self._sock.setsockopt(SOL_NETLINK, _NO_ENOBUFS, 1)
        self.pid: int = self._sock.getsockname()[0]

    def fileno(self) -> int:
        return self._sock.fileno()

    def read(self) -> list[bytes]:
        messages: list[bytes] = []
        while len(messages) < MAX_READ:
            some = batch.shared().receive(self._sock.fileno(), _NLMSG_HEADER)
            messages += [message for _, message, _ in some]
            if len(some) < batch.NUMBER:
                break
        RECEIVED.count += len(messages)
        return messages

    def dropped(self) -> int:
        return netdev.socket_drops(self._sock)

    def close(self) -> None:
        self._sock.close()


def classify(message: bytes) -> tuple[int, Hashable]:
    """The input port and the destination of an upcall.

    For a tunnel packet, the destination is a tuple of the sending host's address, OVN's logical ports and the Ethernet destination.
    """
    port, tunnel, frame, at = 0, b"", b"", _FAMILY_HEADER
    while at < len(message):
        size, kind = _ATTRIBUTE.unpack_from(message, at)
        if kind & _KIND == PacketAttr.KEY:
            port, tunnel = _ingress(message, at + _ATTRIBUTE.size, at + size)
        elif kind & _KIND == PacketAttr.PACKET:
            frame = message[at + _ATTRIBUTE.size : at + min(size, _ATTRIBUTE.size + _HEADERS)]
        at += max(size, _ATTRIBUTE.size) + 3 & ~3
    return port, (*_logical_ports(tunnel), frame[:6]) if tunnel else destination_of(frame)


def _ingress(message: bytes, at: int, end: int) -> tuple[int, bytes]:
    """The input port and the tunnel attribute of a key. The kernel writes the tunnel before the port, so the scan stops at the port."""
    tunnel = b""
    while at < end:
        size, kind = _ATTRIBUTE.unpack_from(message, at)
        if kind == Key.IN_PORT:
            return _NUMBER.unpack_from(message, at + _ATTRIBUTE.size)[0], tunnel
        if kind & _KIND == Key.TUNNEL:
            tunnel = message[at + _ATTRIBUTE.size : at + size]
        at += max(size, _ATTRIBUTE.size) + 3 & ~3
    return 0, tunnel


@lru_cache(maxsize=4096)
def _logical_ports(tunnel: bytes) -> tuple[int, bytes]:
    found = dict(attributes(tunnel))
    remote = found.get(Tunnel.IPV4_SRC) or found.get(Tunnel.IPV6_SRC, b"")
    return int.from_bytes(remote), found.get(Tunnel.ID, b"") + found.get(Tunnel.GENEVE_OPTS, b"")
