"""Path MTU discovery (RFC 1191, RFC 8201) for the tunnel datagrams that the eBPF datapath sends.

The kernel learns a path MTU only from ICMP errors about a socket's packets, and these datagrams have no socket. So this
module opens a raw UDP socket, which the kernel treats as the sender of every UDP datagram. A filter keeps that socket
from receiving data.
"""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress

from pyovn.runtime.linux.socket_filter import RETURN, attach_filter

_RECEIVE_ERRORS = {socket.AF_INET: (socket.IPPROTO_IP, 11), socket.AF_INET6: (socket.IPPROTO_IPV6, 25)}
"""For each address family, the socket option (level, name) IP_RECVERR or IPV6_RECVERR."""
_ERRNO = struct.Struct("=I")
"""The errno field at the start of struct sock_extended_err."""
MAX_ERRORS = 64
"""The number of errors that are read at a time."""


class PathMtuWatch:
    """Makes the kernel learn path MTUs from ICMP errors about UDP, and reports the affected hosts."""

    def __init__(self) -> None:
        self._sockets: list[socket.socket] = []
        for family in _RECEIVE_ERRORS:
            # Skip an address family that the kernel lacks, such as IPv6.
            with suppress(OSError):
                self._sockets.append(_error_socket(family))

    def filenos(self) -> list[int]:
        """The descriptors to watch."""
        return [sock.fileno() for sock in self._sockets]

    def narrowed(self) -> set[bytes]:
        """The destinations for which a datagram has exceeded the path MTU since the last call."""
        return {host for sock in self._sockets for host in _too_long_for(sock)}

    def close(self) -> None:
        for sock in self._sockets:
            sock.close()


def _too_long_for(sock: socket.socket) -> Iterator[bytes]:
    with suppress(OSError):
        for _ in range(MAX_ERRORS):
            _, control, _, address = sock.recvmsg(0, 256, socket.MSG_ERRQUEUE)
            if any(_ERRNO.unpack_from(data) == (errno.EMSGSIZE,) for _, _, data in control):
                yield socket.inet_pton(sock.family, address[0].partition("%")[0])
    # Clear a pending error that did not fit into the error queue, because it would keep the descriptor readable.
    sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)


def _error_socket(family: socket.AddressFamily) -> socket.socket:
    sock = socket.socket(family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_UDP)
    attach_filter(sock, [(RETURN, 0, 0, 0)])
    # Discard datagrams that arrived before the filter was attached.
    with suppress(BlockingIOError):
        while sock.recv(1):
            pass
    sock.setsockopt(*_RECEIVE_ERRORS[family], 1)
    return sock
