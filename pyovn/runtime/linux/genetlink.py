"""Netlink for the openvswitch kernel module and for conntrack: batches of requests, and long dumps that do not block
the caller.

Messages are built and parsed by `netlink.py`. The `Netlink` class there waits for each reply. That is enough for
devices and routes, and that module imports quickly enough for the CNI plugin.
"""

from __future__ import annotations

import errno
import select
import socket
import struct
from collections.abc import Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait

from pyovn.runtime.linux.netlink import (
    DUMP,
    ERROR,
    OVERFLOWS,
    REQUEST,
    SOL_NETLINK,
    attribute,
    attributes,
    error_in,
    message,
    messages_in,
    replies_in,
)
from pyovn.runtime.linux.socket_buffers import set_buffer_size

NETLINK_GENERIC = 16
_CAP_ACK = 10
_CTRL = 16
_CTRL_GETFAMILY = 3
_CTRL_FAMILY_ID = 1
_CTRL_FAMILY_NAME = 2
BUFFER, BATCH = 1 << 21, 1 << 15
"""The size of the socket buffers, and the number of request bytes sent at once, chosen so that the replies fit into the
buffer.
"""
PATIENCE_S = 0.002

type Request = tuple[int, int, bytes]
"""A generic netlink request: (family number, flags, body)."""


def open_socket(protocol: int = NETLINK_GENERIC) -> socket.socket:
    """A bound netlink socket, with buffers as large as this process is permitted to have."""
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, protocol)
    for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        set_buffer_size(sock, option, BUFFER)
    sock.setsockopt(SOL_NETLINK, _CAP_ACK, 1)
    sock.bind((0, 0))
    return sock


def is_bound(pid: int) -> bool:
    """Whether a generic netlink socket of this network namespace has this port id."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, NETLINK_GENERIC) as sock:
        try:
            sock.bind((pid, 0))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return True
    return False


class Channel:
    """A netlink socket for requests.

    The kernel processes requests during the send call, so the replies are ready without waiting.
    """

    def __init__(self, protocol: int = NETLINK_GENERIC) -> None:
        self._protocol = protocol
        self._sock = open_socket(protocol)
        self._replies = select.poll()
        """Tells whether a reply waits. Most requests have none, and a failing `recv` costs several times as much."""
        self._replies.register(self._sock, select.POLLIN)

    def family(self, name: str) -> int:
        """The number of a family. The kernel loads its module if it can; `OSError` otherwise."""
        reply = self.request(
            _CTRL, 0, bytes((_CTRL_GETFAMILY, 1, 0, 0)) + attribute(_CTRL_FAMILY_NAME, name.encode() + b"\0")
        )
        return int(struct.unpack("=H", dict(attributes(reply[4:]))[_CTRL_FAMILY_ID])[0])

    def request(self, family: int, flags: int, body: bytes) -> bytes:
        """The reply to one request, empty if it has none; raises `OSError`."""
        reply = self.send([(family, flags, body)]).get(0, b"")
        if isinstance(reply, OSError):
            # Raise a copy, because the variable would make a cycle through the error's traceback.
            raise OSError(*reply.args)
        return reply

    def send(self, requests: Sequence[Request]) -> dict[int, bytes | OSError]:
        """Replies and errors, by the index of their request.

        If the socket fails, each request without a reply gets that error.
        """
        replies: dict[int, bytes | OSError] = {}
        parts: list[bytes] = []
        size = 0
        for number, (family, flags, body) in enumerate(requests):
            parts.append(message(family, flags | REQUEST, number, body))
            size += len(parts[-1])
            if size >= BATCH or len(parts) >= 64 or number == len(requests) - 1:
                try:
                    self._sock.send(b"".join(parts))
                    self._collect(replies)
                except OSError as error:
                    replies = dict.fromkeys(range(number + 1 - len(parts), number + 1), error) | replies
                parts = []
                size = 0
        return replies

    def _collect(self, replies: dict[int, bytes | OSError]) -> None:
        """Read all waiting replies into `replies`. Raises `OSError` if some were lost to a buffer overflow."""
        if not self._replies.poll(0):
            return
        overflow = None
        while True:
            try:
                data = self._sock.recv(1 << 16, socket.MSG_DONTWAIT)
            except BlockingIOError:
                if overflow is not None:
                    raise overflow from None
                return
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                OVERFLOWS.count += 1
                overflow = error
                continue
            for number, (kind, body, _) in messages_in(data):
                if (reply := error_in(body) if kind == ERROR else body) is not None:
                    replies[number] = reply

    def dump(self, family: int, body: bytes) -> Generator[bytes]:
        """Yield the replies to a dump. It uses its own socket, so other requests may be sent in the meantime."""
        with open_socket(self._protocol) as sock:
            sock.send(message(family, REQUEST | DUMP, 0, body))
            while True:
                replies, is_last = replies_in(sock.recv(1 << 16), 0)
                yield from (reply.body for reply in replies)
                if is_last:
                    return

    def dump_in_background(self, family: int, body: bytes, needle: bytes = b"") -> Iterator[list[bytes]]:
        """Yield batches of the dump's replies that contain `needle`, or an empty batch if nothing arrives within
        `PATIENCE_S`. A thread makes the system calls, because with a filter the kernel may walk a whole table in one
        call.
        """
        with open_socket(self._protocol) as sock, ThreadPoolExecutor(1) as thread:
            request = message(family, REQUEST | DUMP, 0, body)
            is_last = False
            while not is_last:
                received = thread.submit(_exchange, sock, request)
                request = b""
                while not wait((received,), PATIENCE_S).done:
                    yield []
                replies, is_last = replies_in(received.result(), 0)
                yield [reply.body for reply in replies if needle in reply.body]

    def close(self) -> None:
        self._sock.close()


def _exchange(sock: socket.socket, request: bytes) -> bytes:
    if request:
        sock.send(request)
    return sock.recv(1 << 16)
