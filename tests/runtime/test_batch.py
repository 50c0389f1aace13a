"""`recvmmsg` and `sendmmsg` batches: messages arrive complete and in order, with their control messages."""

from __future__ import annotations

import socket

from pyovn.runtime.linux.batch import NUMBER, Batch, SendBatch
from tests.waiting import eventually

IP_RECVTTL = 12
SO_MEMINFO = 55


def queued(receiver):
    """The bytes of memory that a socket's waiting datagrams use."""
    return receiver.getsockopt(socket.SOL_SOCKET, SO_MEMINFO)


def test_recvmmsg_batch_returns_the_datagrams_unchanged_and_in_order():
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
    with near, far:
        batch = Batch()
        assert batch.receive(far.fileno(), 0) == []
        sent = [bytes((number,)) * size for number, size in enumerate((1, 65536, 0, 66, 5))]
        for data in sent:
            near.send(data)
        assert batch.receive(far.fileno(), 0) == [(b"", data, b"") for data in sent]
        near.send(b"again")
        assert batch.receive(far.fileno(), 2) == [(b"ag", b"ain", b"")]


def test_messages_beyond_the_batch_arrive_in_the_next_call():
    receiver, sender = (socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2))
    with receiver, sender:
        receiver.bind(("127.0.0.1", 0))
        receiver.setsockopt(socket.IPPROTO_IP, IP_RECVTTL, 1)
        sender.connect(receiver.getsockname())
        for number in range(NUMBER + 1):
            before = queued(receiver)
            sender.send(bytes((number,)))
            eventually(lambda before=before: queued(receiver) > before)
        batch = Batch()
        first, second = ([(data, beside) for _, data, beside in batch.receive(receiver.fileno(), 0)] for _ in range(2))
        assert [data for data, _ in (*first, *second)] == [bytes((number,)) for number in range(NUMBER + 1)]
        assert len(second) == 1 and all(beside for _, beside in first), "each message must have its TTL control message"


def test_send_batch_stops_at_the_first_message_that_the_kernel_refuses():
    near, far = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
    with near, far:
        batch = SendBatch()
        too_long = bytes(near.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF))
        assert batch.send(near.fileno(), [b"one", b"", b"three", too_long, b"five"]) == 3
        assert batch.send(near.fileno(), [too_long, b"five"]) == 0
        assert [data for _, data, _ in Batch().receive(far.fileno(), 0)] == [b"one", b"", b"three"]
