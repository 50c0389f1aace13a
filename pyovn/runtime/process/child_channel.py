"""Passes Python objects and descriptors between a daemon and a child process that it trusts.

Neither end ever blocks.
"""

from __future__ import annotations

import os
import pickle
import socket
from array import array
from collections import deque
from struct import Struct

_LENGTH = Struct("=I")
_READ_SIZE = 65536


class ChildChannel:
    """One end of a pair of Unix stream sockets.

    `flush` and `receive` raise `OSError` once the other process has ended.
    """

    def __init__(self, sock: socket.socket) -> None:
        sock.setblocking(False)
        self._sock = sock
        self._unsent: deque[tuple[bytes, int | None]] = deque()
        self._unread = bytearray()
        self.descriptors: deque[int] = deque()
        """The received descriptors, in order. Each arrives no later than its message."""

    def fileno(self) -> int:
        return self._sock.fileno()

    @property
    def backlog(self) -> int:
        """The number of messages that wait for `flush`."""
        return len(self._unsent)

    def send(self, message: object, descriptor: int | None = None) -> None:
        """Queue a message. The channel closes `descriptor` when it has passed it on."""
        data = pickle.dumps(message, pickle.HIGHEST_PROTOCOL)
        self._unsent.append((_LENGTH.pack(len(data)) + data, descriptor))

    def flush(self) -> None:
        """Send as much as the socket takes."""
        while self._unsent:
            data, descriptor = self._unsent[0]
            rights = [] if descriptor is None else [(socket.SOL_SOCKET, socket.SCM_RIGHTS, array("i", [descriptor]))]
            try:
                sent = self._sock.sendmsg([data], rights, socket.MSG_NOSIGNAL)
            except BlockingIOError:
                return
            self._unsent.popleft()
            if descriptor is not None:
                os.close(descriptor)
            if sent < len(data):
                self._unsent.appendleft((data[sent:], None))

    def receive(self) -> list[object]:
        """Read once, and return the messages that are now complete."""
        try:
            data, ancillary, flags, _ = self._sock.recvmsg(
                _READ_SIZE, socket.CMSG_SPACE(_LENGTH.size), socket.MSG_CMSG_CLOEXEC
            )
        except BlockingIOError:
            return []
        for _, _, rights in ancillary:
            self.descriptors += array("i", rights)
        if not data or flags & socket.MSG_CTRUNC:
            raise ConnectionError("a descriptor was lost" if data else "the connection was closed")
        self._unread += data
        messages = []
        at = 0
        while at + _LENGTH.size <= len(self._unread):
            end = at + _LENGTH.size + _LENGTH.unpack_from(self._unread, at)[0]
            if end > len(self._unread):
                break
            messages.append(pickle.loads(self._unread[at + _LENGTH.size : end]))
            at = end
        del self._unread[:at]
        return messages

    def close(self) -> None:
        for descriptor in (*self.descriptors, *(descriptor for _, descriptor in self._unsent)):
            if descriptor is not None:
                os.close(descriptor)
        self.descriptors.clear()
        self._unsent.clear()
        self._sock.close()
