"""Traffic generators and sinks for network namespaces.

They batch their system calls, so that the network is the bottleneck.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import pickle
import re
import selectors
import signal
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from pyovn.runtime.process.descriptors import memfd_create
from tests.waiting import PATIENCE_S

Going = Callable[[], bool]
"""A function that returns false when a generator or sink should stop."""

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
PR_SET_PDEATHSIG = 1
SO_RCVBUFFORCE = 33
MSG_WAITFORONE = 0x10000
PIECE = 1 << 20
BATCH = 64
WAIT = struct.pack("@ll", 0, 100_000)
"""The send and receive timeout, 0.1 s as a `struct timeval`. After it, a worker checks whether to stop."""


@contextlib.contextmanager
def inside(namespace: str) -> Iterator[None]:
    """Enter a network namespace for the block. Sockets created in the block stay in that namespace."""
    with open("/proc/thread-self/ns/net") as home, open(f"/run/netns/{namespace}") as there:
        _enter(there.fileno())
        try:
            yield
        finally:
            _enter(home.fileno())


def _enter(namespace: int) -> None:
    if LIBC.setns(namespace, CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "setns")


def during(seconds: float) -> Going:
    """A `Going` that is true for the next `seconds`."""
    end = time.monotonic() + seconds
    return lambda: time.monotonic() < end


class Worker[T]:
    """Runs `work(going)` in a child process, which is killed if this process dies. `stop` returns its result."""

    def __init__(self, work: Callable[[Going], T]) -> None:
        self.pipe, theirs = os.pipe()
        # Block SIGTERM across the fork, so that the child cannot get it before it has installed its handler.
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
        self.pid = os.fork()
        if self.pid == 0:
            self._work(work, theirs)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM})
        os.close(theirs)

    def _work(self, work: Callable[[Going], T], pipe: int) -> None:
        """The body of the child process. It never returns."""
        stopped: list[int] = []
        signal.signal(signal.SIGTERM, lambda number, frame: stopped.append(number))
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM})
        LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        try:
            result: T | Exception = work(lambda: not stopped)
        except Exception as error:
            result = error
        with open(pipe, "wb") as out:
            out.write(pickle.dumps(result))
        os._exit(0)

    def stop(self) -> T:
        """Make `going` false in the child, wait for it, and return its result or raise its exception."""
        if self.pid:
            os.kill(self.pid, signal.SIGTERM)
            with open(self.pipe, "rb") as answer:
                self.result = pickle.loads(answer.read())
            os.waitpid(self.pid, 0)
            self.pid = 0
        if isinstance(self.result, Exception):
            raise self.result
        return self.result


@contextlib.contextmanager
def working(*works: Callable[[Going], object]) -> Iterator[list[Worker[Any]]]:
    """Run each function in a `Worker` during the block."""
    with contextlib.ExitStack() as stack:
        workers = [Worker(work) for work in works]
        for worker in workers:
            stack.callback(worker.stop)
        yield workers


def listening(namespace: str, address: str, port: int = 0) -> socket.socket:
    """A listening TCP socket in a namespace, by default on a free port."""
    with inside(namespace):
        return socket.create_server((address, port), backlog=512)


@contextlib.contextmanager
def connections(
    client: str, server: str, address: str, number: int = 1, port: int = 0
) -> Iterator[list[tuple[socket.socket, socket.socket]]]:
    """Open `number` TCP connections between two namespaces. Yields the client and server socket of each."""
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(listening(server, address, port))
        with inside(client):
            near = [stack.enter_context(socket.create_connection(listener.getsockname(), 120)) for _ in range(number)]
        far = {peer: stack.enter_context(end) for end, peer in (listener.accept() for _ in range(number))}
        yield [(end, far[end.getsockname()]) for end in near]


def ready(ends: Sequence[socket.socket], event: int, going: Going) -> Iterator[socket.socket]:
    """Yield sockets whenever they are ready for `event`, until `going` is false."""
    with selectors.DefaultSelector() as selector:
        for end in ends:
            end.setblocking(False)
            selector.register(end, event, end)
        while going():
            for key, _ in selector.select(0.1):
                yield key.data


def pour(ends: Sequence[socket.socket], going: Going) -> None:
    """Send on all sockets until `going` is false, with sendfile(2) to avoid copying."""
    memory = memfd_create("pour")
    os.ftruncate(memory, PIECE)
    for end in ready(ends, selectors.EVENT_WRITE, going):
        with contextlib.suppress(BlockingIOError):
            os.sendfile(end.fileno(), memory, 0, PIECE)


def drain(ends: Sequence[socket.socket], going: Going) -> int:
    """Discard the data that arrives on all sockets, and return the number of bytes."""
    room = bytearray(PIECE)
    count = 0
    for end in ready(ends, selectors.EVENT_READ, going):
        with contextlib.suppress(BlockingIOError):
            count += end.recv_into(room, PIECE, socket.MSG_TRUNC)
    return count


def knock(addresses: Sequence[str], rate: int, going: Going) -> int:
    """Start `rate` TCP connections a second without waiting for them, like a port scan: each port is tried on every
    address before the next port. Returns the number of connections.
    """
    began = time.monotonic()
    count = 0
    while going():
        while count < (time.monotonic() - began) * rate:
            port, number = divmod(count, len(addresses))
            with socket.socket() as end:
                end.setblocking(False)
                end.connect_ex((addresses[number], port % 65535 + 1))
            count += 1
        time.sleep(0.001)
    return count


class _Message(ctypes.Structure):
    """`struct mmsghdr`; its two integers are padded."""

    _fields_ = (
        ("name", ctypes.c_void_p),
        ("name_length", ctypes.c_uint32),
        ("pieces", ctypes.c_void_p),
        ("piece_count", ctypes.c_size_t),
        ("control", ctypes.c_void_p),
        ("control_length", ctypes.c_size_t),
        ("flags", ctypes.c_size_t),
        ("length", ctypes.c_size_t),
    )


class _Batch:
    """`BATCH` message headers for `sendmmsg` and `recvmmsg`, which all share one buffer."""

    def __init__(self, size: int) -> None:
        self.room = ctypes.create_string_buffer(size)
        self.piece = (ctypes.c_size_t * 2)(ctypes.addressof(self.room), size)
        self.messages = (_Message * BATCH)(
            *(_Message(pieces=ctypes.addressof(self.piece), piece_count=1) for _ in range(BATCH))
        )


@contextlib.contextmanager
def datagrams(client: str, server: str, address: str, port: int = 0) -> Iterator[tuple[socket.socket, socket.socket]]:
    """Both connected sockets of a UDP exchange that conntrack already counts as established."""
    with contextlib.ExitStack() as stack:
        ends = []
        for namespace in (client, server):
            with inside(namespace):
                ends.append(stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)))
        near, far = ends
        far.bind((address, port))
        far.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        near.connect(far.getsockname())
        assert answered(near, far, PATIENCE_S), f"no datagram comes from {server} to {client} and back"
        far.connect(near.getsockname())
        far.settimeout(PATIENCE_S)
        near.send(b"?")
        far.recv(1)
        for end in ends:
            end.settimeout(None)
            for limit in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
                end.setsockopt(socket.SOL_SOCKET, limit, WAIT)
        yield near, far


def answered(near: socket.socket, far: socket.socket, seconds: float = 10) -> bool:
    """Whether a datagram makes the round trip within `seconds`. It is retried every 50 ms."""
    near.settimeout(0.05)
    far.settimeout(0.05)
    going = during(seconds)
    while going():
        with contextlib.suppress(OSError):
            near.send(b"?")
            _, peer = far.recvfrom(1)
            far.sendto(b"!", peer)
            near.recv(1)
            return True
    return False


def shoot(end: socket.socket, size: int, going: Going) -> int:
    """Send datagrams of `size` bytes as fast as the kernel accepts them, and return their number."""
    batch = _Batch(size)
    count = 0
    while going():
        count += max(LIBC.sendmmsg(end.fileno(), batch.messages, BATCH, 0), 0)
    return count


def pace(end: socket.socket, rate: int, going: Going) -> int:
    """Send `rate` datagrams a second, and return their number."""
    began = time.monotonic()
    count = 0
    while going():
        while count < (time.monotonic() - began) * rate:
            # Ignore errors, because the device may be missing while ovs-vswitchd restarts.
            with contextlib.suppress(OSError):
                end.send(bytes(64))
            count += 1
        time.sleep(0.0005)
    return count


def catch(end: socket.socket, going: Going) -> int:
    """Count the datagrams that arrive."""
    batch = _Batch(2048)
    count = 0
    while going():
        count += max(LIBC.recvmmsg(end.fileno(), batch.messages, BATCH, MSG_WAITFORONE, None), 0)
    return count


def ping(client: str, address: str, seconds: float) -> list[float]:
    """The sorted round-trip times in µs of ping(8), at one packet per millisecond."""
    command = [
        "ip",
        "netns",
        "exec",
        client,
        "ping",
        "-n",
        "-i",
        "0.001",
        "-c",
        str(int(seconds * 1000)),
        "-W",
        "1",
        address,
    ]
    printed = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    return sorted(float(found) * 1000 for found in re.findall(r"time=([0-9.]+) ms", printed))


def carried(near, far, data):
    """Send `data` from `near`, and return the bytes that `far` receives."""

    def send():
        near.sendall(data)
        near.shutdown(socket.SHUT_WR)

    sending = threading.Thread(target=send, daemon=True)
    sending.start()
    far.settimeout(120)
    received = b"".join(iter(lambda: far.recv(1 << 16), b""))
    sending.join()
    return received
