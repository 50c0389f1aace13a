"""Receives or sends many messages on a socket with one system call (`recvmmsg`, `sendmmsg`), which Python's sockets do
not offer.
"""

from __future__ import annotations

import ctypes
import mmap
import socket
from array import array
from collections.abc import Sequence
from functools import cache
from itertools import accumulate

from pyovn.runtime.libc import libc

NUMBER = 64
MAX_FRAME = 65536 + 4096
"""Room for the longest packet, and for the headers and the flow key that precede it in an upcall."""
_BESIDE = 64
_PLACES = [(number * MAX_FRAME, number * _BESIDE) for number in range(NUMBER)]


class _Head(ctypes.Structure):
    """Linux's `struct msghdr`."""

    _fields_ = (
        ("sender", ctypes.c_void_p),
        ("sender_size", ctypes.c_uint32),
        ("pieces", ctypes.c_void_p),
        ("piece_count", ctypes.c_size_t),
        ("beside", ctypes.c_void_p),
        ("beside_size", ctypes.c_size_t),
        ("flags", ctypes.c_int),
    )


class _Message(ctypes.Structure):
    """Linux's `struct mmsghdr`."""

    _fields_ = (("head", _Head), ("size", ctypes.c_uint32))


_STEP = ctypes.sizeof(_Message)
_WORD = ctypes.sizeof(ctypes.c_size_t)
_SIZE_AT = _Message.size.offset
_BESIDE_SIZE_AT = _Head.beside_size.offset


class Batch:
    """Preallocated buffers for `recvmmsg`."""

    def __init__(self) -> None:
        self._receive = libc().recvmmsg
        self._room, self._beside = (mmap.mmap(-1, NUMBER * size, mmap.MAP_PRIVATE) for size in (MAX_FRAME, _BESIDE))
        at = [ctypes.addressof(ctypes.c_char.from_buffer(each)) for each in (self._room, self._beside)]
        self._pieces = (ctypes.c_size_t * (2 * NUMBER))(
            *(word for n in range(NUMBER) for word in (at[0] + n * MAX_FRAME, MAX_FRAME))
        )
        piece = 2 * _WORD
        pieces = ctypes.addressof(self._pieces)
        heads = (_Head(None, 0, pieces + n * piece, 1, at[1] + n * _BESIDE, _BESIDE, 0) for n in range(NUMBER))
        messages = (_Message * NUMBER)(*(_Message(head, 0) for head in heads))
        self._at = ctypes.byref(messages)
        self._messages = memoryview(messages).cast("B")
        self._fresh = bytes(self._messages)
        self._sizes = self._messages.cast("I")[_SIZE_AT // 4 :: _STEP // 4]
        self._beside_sizes = self._messages.cast("P")[_BESIDE_SIZE_AT // _WORD :: _STEP // _WORD]

    def receive(self, descriptor: int, head: int) -> list[tuple[bytes, bytes, bytes]]:
        """Receive up to `NUMBER` waiting messages.

        Each is returned as (its first `head` bytes, the rest, raw control messages).
        """
        count = self._receive(descriptor, self._at, NUMBER, socket.MSG_DONTWAIT, None)
        if count <= 0:
            return []
        room = self._room
        beside = self._beside
        found = [
            (room[at : at + head], room[at + head : at + size], beside[beside_at : beside_at + beside_size])
            for (at, beside_at), size, beside_size in zip(_PLACES[:count], self._sizes, self._beside_sizes)
        ]
        self._messages[: count * _STEP] = self._fresh[: count * _STEP]
        return found


@cache
def shared() -> Batch:
    """The receive buffers that all sockets of this process share."""
    return Batch()


class SendBatch:
    """Preallocated message headers for `sendmmsg`."""

    def __init__(self) -> None:
        self._send = libc().sendmmsg
        self._pieces = (ctypes.c_size_t * (2 * NUMBER))()
        self._words = memoryview(self._pieces).cast("B").cast("L")
        heads = (_Head(None, 0, ctypes.addressof(self._pieces) + 2 * n * _WORD, 1, None, 0, 0) for n in range(NUMBER))
        self._messages = (_Message * NUMBER)(*(_Message(head, 0) for head in heads))

    def send(self, descriptor: int, messages: Sequence[bytes]) -> int:
        """Send up to `NUMBER` messages, not all of them empty; returns how many the kernel took before it
        refused one.
        """
        room = bytearray().join(messages)
        sizes = array("L", map(len, messages))
        start = ctypes.addressof(ctypes.c_char.from_buffer(room))
        self._words[0 : 2 * len(sizes) : 2] = array("L", accumulate(sizes[:-1], initial=start))
        self._words[1 : 2 * len(sizes) : 2] = sizes
        return max(0, int(self._send(descriptor, self._messages, len(sizes), 0)))


@cache
def shared_sender() -> SendBatch:
    """The `SendBatch` that all sockets of this process share."""
    return SendBatch()
