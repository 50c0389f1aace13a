"""Netlink sockets (rtnetlink(7)): requests with their replies, and notifications of changes.

The CNI plugin uses it, so it imports nothing that slows start-up: only the C part of `socket`, and no `typing`.
"""

from __future__ import annotations

import _socket as socket
import errno
import os
import struct
from collections import namedtuple
from collections.abc import Iterator

from pyovn.core.coverage import counter

SENT = counter("netlink_sent")
RECEIVED = counter("netlink_received")
OVERFLOWS = counter("netlink_overflow")
NOTIFICATIONS = counter("nln_changed")

REQUEST, ACK, ECHO, REPLACE, EXCLUSIVE, CREATE, DUMP = 0x1, 0x4, 0x8, 0x100, 0x200, 0x400, 0x300
"""Flags of a request."""
LINKS = 0x1
NEIGHBORS = 0x4
IPV4_ADDRESSES = 0x10
IPV4_ROUTES = 0x40
IPV4_RULES = 0x80
IPV6_ADDRESSES = 0x100
IPV6_ROUTES = 0x400
TRAFFIC_CONTROL, IPV6_RULES, NEXTHOPS = 0x8, 0x40000, 0x80000000
"""Multicast groups for `Watch`."""
NETFILTER = 12
NFTABLES = 0x40
"""The protocol family of netfilter, and its multicast group for changes to nftables."""

ERROR, DONE = 2, 3
"""The types of the messages that end a reply."""
SOL_NETLINK = 270
_GET_STRICT_CHK = 12
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")
_NESTED = 0x3FFF
"""A mask for an attribute's type without its flags."""
_MAX_REPLY = 1 << 18


class Reply(namedtuple("Reply", "kind body flags", defaults=(0,))):
    """A message from the kernel: its type, its body after the header, and its flags."""

    __slots__ = ()
    kind: int
    body: bytes
    flags: int


def attribute(kind: int, data: bytes) -> bytes:
    """An attribute (struct rtattr), padded to four bytes. `data` may consist of attributes."""
    return _ATTRIBUTE.pack(4 + len(data), kind) + data + bytes(-len(data) % 4)


def attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The attributes in a message's body after its fixed part, or in another attribute; stops at truncated data."""
    at = 0
    while at + 4 <= len(data):
        size, kind = _ATTRIBUTE.unpack_from(data, at)
        if not 4 <= size <= len(data) - at:
            return
        yield kind & _NESTED, data[at + 4 : at + size]
        at += size + 3 & ~3


def attribute_spans(data: bytes, at: int, end: int) -> Iterator[tuple[int, int, int]]:
    """Like `attributes` for a part of the data, with the start and end of each value instead of a copy."""
    for kind, value in attributes(data[at:end]):
        yield kind, at + 4, at + 4 + len(value)
        at += len(value) + 7 & ~3


def messages_in(data: bytes) -> Iterator[tuple[int, Reply]]:
    """The messages in one datagram, each with the sequence number of its request."""
    RECEIVED.count += 1
    at = 0
    while at + _HEADER.size <= len(data):
        size, kind, flags, number, _ = _HEADER.unpack_from(data, at)
        yield number, Reply(kind, data[at + _HEADER.size : at + size], flags)
        at += max(size, _HEADER.size) + 3 & ~3


def message(kind: int, flags: int, number: int, body: bytes) -> bytes:
    """A request with its header (struct nlmsghdr)."""
    SENT.count += 1
    return _HEADER.pack(_HEADER.size + len(body), kind, flags, number, 0) + body


def error_in(body: bytes) -> OSError | None:
    """The error that the last message of a reply reports, if any."""
    code = _error_code(body)
    return OSError(code, os.strerror(code)) if code else None


def _error_code(body: bytes) -> int:
    return -int(struct.unpack_from("=i", body)[0]) if len(body) >= 4 else 0


def replies_in(data: bytes, number: int) -> tuple[list[Reply], bool]:
    """The replies to request `number` in one datagram, and whether they are its last.

    Raises the `OSError` that the kernel reports.
    """
    replies: list[Reply] = []
    for own_number, reply in messages_in(data):
        if own_number != number:
            continue
        if reply.kind in (ERROR, DONE):
            # A variable with the error would make a cycle through its traceback, which a daemon may never free.
            if code := _error_code(reply.body):
                raise OSError(code, os.strerror(code))
            return replies, True
        replies.append(reply)
    return replies, False


class Netlink:
    """A netlink socket for requests to one protocol family."""

    def __init__(self, family: int = socket.NETLINK_ROUTE, *, is_strict: bool = False) -> None:
        """`is_strict`: the kernel checks the fields of dump requests and uses them as filters."""
        self._sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, family)
        if is_strict:
            self._sock.setsockopt(SOL_NETLINK, _GET_STRICT_CHK, 1)
        self._sock.bind((0, 0))
        self._number = 0

    def request(self, kind: int, body: bytes, flags: int = 0) -> list[Reply]:
        """The reply to a request; raises `OSError` for an error."""
        return self.exchange((kind, flags | (REQUEST if flags & DUMP == DUMP else REQUEST | ACK), body))

    def exchange(self, *messages: tuple[int, int, bytes]) -> list[Reply]:
        """Send several messages (type, flags, body) in one datagram; exactly one of them must produce a reply, which is
        returned.
        """
        self._number = self._number % 0xFFFFFFFF + 1
        self._sock.send(b"".join(message(kind, flags, self._number, body) for kind, flags, body in messages))
        replies: list[Reply] = []
        is_last = False
        while not is_last:
            received, is_last = replies_in(self._sock.recv(_MAX_REPLY), self._number)
            replies += received
        return replies

    def close(self) -> None:
        self._sock.close()


class Watch:
    """Receives the notifications of some multicast groups in this network namespace."""

    def __init__(self, groups: int, family: int = socket.NETLINK_ROUTE) -> None:
        self._sock = socket.socket(
            socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC, family
        )
        self._sock.bind((0, groups))

    def fileno(self) -> int:
        """The file descriptor to poll."""
        return self._sock.fileno()

    def changed(self) -> bool:
        """Whether anything has changed since the last call."""
        return self.news() != []

    def news(self) -> list[Reply] | None:
        """The notifications received since the last call; None if the kernel has dropped some."""
        news: list[Reply] = []
        is_complete = True
        while True:
            try:
                news += (reply for _, reply in messages_in(self._sock.recv(65536)))
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    NOTIFICATIONS.count += len(news)
                    return news if is_complete else None
                OVERFLOWS.count += 1
                is_complete = False

    def close(self) -> None:
        self._sock.close()
