"""Generic netlink: families by name, and many requests in one system call."""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from pyovn.runtime.linux.netlink import DUMP, REQUEST, attribute, attributes

NETLINK_GENERIC, SOL_NETLINK = 16, 270
_CAP_ACK, _SO_RCVBUFFORCE, _SO_SNDBUFFORCE = 10, 33, 32
_HEADER, _ERRNO = struct.Struct("=IHHII"), struct.Struct("=i")
_ERROR, _DONE = 2, 3
_CTRL, _CTRL_GETFAMILY, _CTRL_FAMILY_ID, _CTRL_FAMILY_NAME = 16, 3, 1, 2
BUFFER, BATCH = 1 << 21, 1 << 15
"""The size of socket buffers, and the bytes of requests whose replies fit into them."""

Request: TypeAlias = tuple[int, int, bytes]
"""Family, flags and body."""


def open_socket(protocol: int = NETLINK_GENERIC) -> socket.socket:
    """A bound socket with large buffers, as far as this process may have them."""
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, protocol)
    for forced, plain in ((_SO_RCVBUFFORCE, socket.SO_RCVBUF), (_SO_SNDBUFFORCE, socket.SO_SNDBUF)):
        try:
            sock.setsockopt(socket.SOL_SOCKET, forced, BUFFER)
        except PermissionError:
            sock.setsockopt(socket.SOL_SOCKET, plain, BUFFER)
    sock.setsockopt(SOL_NETLINK, _CAP_ACK, 1)
    sock.bind((0, 0))
    return sock


def _messages(data: bytes) -> Iterator[tuple[int, int, bytes]]:
    at = 0
    while at + _HEADER.size <= len(data):
        size, kind, _, number, _ = _HEADER.unpack_from(data, at)
        yield kind, number, data[at + _HEADER.size : at + size]
        at += max(size, _HEADER.size) + 3 & ~3


def _error(body: bytes) -> OSError | None:
    (code,) = _ERRNO.unpack_from(body)
    return OSError(-code, os.strerror(-code)) if code else None


class Channel:
    """A socket for requests. The kernel carries them out while they are sent, so replies never have to be waited for."""

    def __init__(self, protocol: int = NETLINK_GENERIC) -> None:
        self._protocol, self._sock = protocol, open_socket(protocol)

    def family(self, name: str) -> int:
        """The number of a family. The kernel loads its module if it can; `OSError` otherwise."""
        reply = self.request(_CTRL, 0, bytes((_CTRL_GETFAMILY, 1, 0, 0)) + attribute(_CTRL_FAMILY_NAME, name.encode() + b"\0"))
        return int(struct.unpack("=H", dict(attributes(reply[4:]))[_CTRL_FAMILY_ID])[0])

    def request(self, family: int, flags: int, body: bytes) -> bytes:
        """The reply to one request, empty if it has none; raises `OSError`."""
        reply = self.send([(family, flags, body)]).get(0, b"")
        if isinstance(reply, OSError):
            raise reply
        return reply

    def send(self, requests: Sequence[Request]) -> dict[int, bytes | OSError]:
        """Replies and errors, by the index of their request."""
        replies: dict[int, bytes | OSError] = {}
        parts: list[bytes] = []
        size = 0
        for number, (family, flags, body) in enumerate(requests):
            parts += (_HEADER.pack(_HEADER.size + len(body), family, flags | REQUEST, number, 0), body)
            size += _HEADER.size + len(body)
            if size >= BATCH or len(parts) >= 128 or number == len(requests) - 1:
                self._sock.send(b"".join(parts))
                self._collect(replies)
                parts, size = [], 0
        return replies

    def _collect(self, replies: dict[int, bytes | OSError]) -> None:
        while True:
            try:
                data = self._sock.recv(1 << 16, socket.MSG_DONTWAIT)
            except OSError as error:
                if error.errno == errno.ENOBUFS:
                    continue
                return
            for kind, number, body in _messages(data):
                if (reply := _error(body) if kind == _ERROR else body) is not None:
                    replies[number] = reply

    def dump(self, family: int, body: bytes) -> Iterator[bytes]:
        """The replies to a dump, which has a socket of its own: other requests may be sent meanwhile."""
        with open_socket(self._protocol) as sock:
            sock.send(_HEADER.pack(_HEADER.size + len(body), family, REQUEST | DUMP, 0, 0) + body)
            while True:
                replies, is_last = _parts(sock.recv(1 << 16))
                yield from replies
                if is_last:
                    return

    def close(self) -> None:
        """Close the socket."""
        self._sock.close()


def _parts(data: bytes) -> tuple[list[bytes], bool]:
    """The replies in a datagram of a dump, and whether they are the last."""
    found: list[bytes] = []
    for kind, _, body in _messages(data):
        if kind in (_ERROR, _DONE):
            if (error := _error(body)) is not None:
                raise error
            return found, True
        found.append(body)
    return found, False
