"""Reads the module's upcalls from their sockets and classifies them for the scheduler.

Each port has its own socket, so that a flood causes drops only on the port that it comes from. A socket is a FIFO, so
ovs-vswitchd drains it faster than it could process the upcalls. It reads only each upcall's input port and destination,
and drops the upcall if too many are already waiting for that port or destination. The limits are the same as in the
eBPF datapath.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final, final

from pyovn.core.binary import i64
from pyovn.core.caches import clearable_cache
from pyovn.packet.destination import destination_of
from pyovn.runtime.linux import batch, netdev
from pyovn.runtime.linux.genetlink import open_socket
from pyovn.runtime.linux.netlink import RECEIVED, SOL_NETLINK, attributes
from pyovn.vswitch.datapath.module.encoding import HEADER, attribute, read_u16, read_u32
from pyovn.vswitch.datapath.module.uapi import Key, PacketAttr, Tunnel

MAX_READ = 4 * batch.NUMBER
_NO_ENOBUFS = 5
_NLMSG_HEADER = 16
_FAMILY_HEADER: Final = 8
_KIND: Final = 0x3FFF
_PACKET: Final = int(PacketAttr.PACKET)
_KEY: Final = int(PacketAttr.KEY)
_USERDATA: Final = int(PacketAttr.USERDATA)
_MRU: Final = int(PacketAttr.MRU)
_HASH: Final = int(PacketAttr.HASH)
_IN_PORT: Final = int(Key.IN_PORT)
_TUNNEL: Final = int(Key.TUNNEL)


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


@final
class Upcall:
    """The parts of an upcall's message that need no analysis of its flow key. Missing parts are empty."""

    def __init__(self, message: bytes) -> None:
        self.frame = self.key = self.userdata = b""
        self.rest = b""
        """The attributes that must be passed back to execute the packet."""
        at: i64 = _FAMILY_HEADER
        while at + HEADER <= len(message):
            size = max(read_u16(message, at), HEADER)
            kind = read_u16(message, at + 2) & _KIND
            if kind == _PACKET:
                self.frame = message[at + HEADER : at + size]
            elif kind == _KEY:
                self.key = message[at + HEADER : at + size]
            elif kind == _USERDATA:
                self.userdata = message[at + HEADER : at + size]
            elif kind in (_MRU, _HASH):
                self.rest += attribute(kind, message[at + HEADER : at + size])
            at += size + 3 & ~3
        self.port = 0
        self.destination: Hashable = b""
        """For a tunnel packet, a tuple of the sending host's address, OVN's logical ports and the Ethernet
        destination.
        """
        self._classify()

    def _classify(self) -> None:
        """Find the input port and the destination.

        The kernel writes the tunnel before the port, so the scan stops at the port.
        """
        key = self.key
        tunnel = b""
        at: i64 = 0
        while at + 2 * HEADER <= len(key):
            size = max(read_u16(key, at), HEADER)
            kind = read_u16(key, at + 2) & _KIND
            if kind == _IN_PORT:
                self.port = read_u32(key, at + HEADER)
                break
            if kind == _TUNNEL:
                tunnel = key[at + HEADER : at + size]
            at += size + 3 & ~3
        self.destination = (*_logical_ports(tunnel), self.frame[:6]) if tunnel else destination_of(self.frame)


@clearable_cache(4096)
def _logical_ports(tunnel: bytes) -> tuple[int, bytes]:
    found = dict(attributes(tunnel))
    remote = found.get(Tunnel.IPV4_SRC) or found.get(Tunnel.IPV6_SRC, b"")
    return int.from_bytes(remote), found.get(Tunnel.ID, b"") + found.get(Tunnel.GENEVE_OPTS, b"")
