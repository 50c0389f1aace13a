"""Receives the events of Linux's connection table.

Both switches ask the kernel module only for the events of creation, destruction, marks and labels. So no event says
that a connection has been established, or has closed.
"""

from __future__ import annotations

import errno
import socket

from pyovn.controller.kernel import conntrack_messages as messages
from pyovn.packet.connection_record import Events
from pyovn.runtime.linux.netlink import messages_in
from pyovn.runtime.linux.socket_buffers import set_buffer_size

NETLINK_NETFILTER = 12
_NEW, _UPDATE, _DESTROY = 1, 2, 4
BUFFER = 1 << 23


class EventSocket:
    """Raises `OSError` if this process may not listen."""

    def __init__(self) -> None:
        kind = socket.SOCK_RAW | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK
        self._sock = socket.socket(socket.AF_NETLINK, kind, NETLINK_NETFILTER)
        try:
            set_buffer_size(self._sock, socket.SO_RCVBUF, BUFFER)
            self._sock.bind((0, _NEW | _UPDATE | _DESTROY))
        except OSError:
            self._sock.close()
            raise
        self._has_overflowed = False
        """After an overflow, Linux drops all events without notice, until the socket is empty."""
        # The two kinds have different attributes, and may have the same length.
        self._decoders = {messages.NEW: messages.Decoder(), messages.DELETE: messages.Decoder()}

    def read(self, limit: int) -> tuple[Events, bool]:
        """The events in up to `limit` datagrams, and whether more may wait."""
        keys: list[bytes] = []
        ended: list[bool] = []
        for _ in range(limit):
            try:
                data = self._sock.recv(8192)
            except BlockingIOError:
                are_lost, self._has_overflowed = self._has_overflowed, False
                return Events(keys, ended, are_lost), False
            except OSError as error:
                if error.errno != errno.ENOBUFS:
                    raise
                self._has_overflowed = True
                continue
            for _, (kind, body, _) in messages_in(data):
                if kind in self._decoders and (key := self._decoders[kind].key(body)):
                    keys.append(key)
                    ended.append(kind == messages.DELETE)
        return Events(keys, ended, self._has_overflowed), True

    def close(self) -> None:
        self._sock.close()
