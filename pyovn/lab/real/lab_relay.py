"""Carries bytes between real sockets and a simulated network, and advances simulated time with the real clock
meanwhile.
"""

from __future__ import annotations

import selectors
import socket
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass

from pyovn.core.transport import ByteStream
from pyovn.lab.daemons.streams import LabListener, LabStream, Way
from pyovn.lab.world import World

STEP_S = 0.01
"""The interval in seconds at which simulated time catches up with the real clock while a client is connected."""
LONGEST_STEP_S = 0.1
IDLE_S = 1.0
READ_SIZE = 256 * 1024
MAX_BACKLOG = 256 * 1024 * 1024
"""A client that leaves more bytes than this unread is disconnected."""
BACKLOG = 128


class Client(ABC):
    """A real client's connection. `waiting` holds the output that its socket has not accepted yet."""

    moves_clock = False
    """Whether simulated time passes while this client is connected."""

    def __init__(self) -> None:
        self.waiting = bytearray()

    @property
    def is_open(self) -> bool:
        """Whether more output may come."""
        return True

    @abstractmethod
    def hear(self, data: bytes) -> None:
        """Handle the client's bytes."""

    @abstractmethod
    def close(self) -> None:
        """The connection has ended."""


class DaemonClient(Client):
    """A connection to a simulated daemon. It owns and uses one end of a `LabStream`."""

    moves_clock = True

    def __init__(self, world: World, find_listener: Callable[[], LabListener | None]) -> None:
        super().__init__()
        self.streams: dict[LabStream, None] = {}
        self._stream = LabStream(self, Way(world), "unix", self)
        listener = find_listener()
        if listener is None:
            self._stream.close()
        else:
            # The server sends no inactivity probes to a Unix socket. Over TCP, they would end the session whenever the
            # lab skips time.
            listener.connect(self._stream, "unix")

    @property
    def is_open(self) -> bool:
        return bool(self.streams)

    def hear(self, data: bytes) -> None:
        if self.is_open:
            self._stream.send(data)
            self._stream.flush()

    def close(self) -> None:
        self._stream.close()

    def post(self, call: Callable[[], None]) -> None:
        call()

    def opened(self, stream: ByteStream) -> None: ...

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        self.waiting += data

    def closed(self, stream: ByteStream, reason: str) -> None: ...


@dataclass(slots=True)
class _Connection:
    client: Client
    listener: socket.socket
    is_reading: bool = True
    """False once the client has stopped sending. It still gets the replies that are ready."""


class Relay:
    """An event loop for real sockets.

    It holds `lock` while it works, and another thread must hold it to call any method but `stop`.
    """

    def __init__(self, world: World, lock: AbstractContextManager[object]) -> None:
        self._world = world
        self._lock = lock
        self._selector = selectors.DefaultSelector()
        self._listeners: dict[socket.socket, Callable[[], Client]] = {}
        self._connections: dict[socket.socket, _Connection] = {}
        self._is_stopped = False
        self._waker, self._alarm = socket.socketpair()
        self._selector.register(self._alarm, selectors.EVENT_READ)

    def listen(self, listener: socket.socket, new_client: Callable[[], Client]) -> None:
        """Accept connections on a bound socket, which now belongs to the relay."""
        listener.listen(BACKLOG)
        listener.setblocking(False)
        self._listeners[listener] = new_client
        self._selector.register(listener, selectors.EVENT_READ)

    def withdraw(self, listener: socket.socket) -> None:
        """Close a listening socket. Its connections end as soon as they have had their output."""
        del self._listeners[listener]
        self._selector.unregister(listener)
        listener.close()

    def stop(self) -> None:
        """Make `run` return."""
        self._is_stopped = True
        with suppress(OSError):
            self._waker.send(b"!")

    def run(self, goes_on: Callable[[], bool] = lambda: True, before_turn: Callable[[], None] = lambda: None) -> None:
        """Serve until `stop`, or until `goes_on` returns False. All connections then end, also after an exception."""
        before = time.monotonic()
        try:
            while not self._is_stopped and goes_on():
                events = self._selector.select(STEP_S if self._is_busy() else IDLE_S)
                with self._lock:
                    before_turn()
                    now = time.monotonic()
                    self._turn([key.fileobj for key, _ in events], min(now - before, LONGEST_STEP_S))
                    before = now
        finally:
            with self._lock:
                self._close_sockets()

    def close(self) -> None:
        """Free everything, once `run` has returned."""
        self._close_sockets()
        self._selector.close()
        self._waker.close()
        self._alarm.close()

    def _close_sockets(self) -> None:
        for sock in list(self._connections):
            self._end(sock)
        for listener in list(self._listeners):
            self.withdraw(listener)

    def _is_busy(self) -> bool:
        return any(each.client.moves_clock or each.client.waiting for each in self._connections.values())

    def _turn(self, readable: list[object], seconds: float) -> None:
        for sock in readable:
            assert isinstance(sock, socket.socket)
            if sock in self._listeners:
                self._accept(sock)
            elif sock in self._connections:
                self._receive(sock)
        if any(each.client.moves_clock for each in self._connections.values()):
            self._world.run(seconds)
        for sock in list(self._connections):
            self._send(sock)

    def _accept(self, listener: socket.socket) -> None:
        try:
            sock, _ = listener.accept()
        except OSError:
            # The client has gone, or the process has no descriptor left. In that case the listener stays readable.
            time.sleep(STEP_S)
            return
        sock.setblocking(False)
        if sock.family != socket.AF_UNIX:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._selector.register(sock, selectors.EVENT_READ)
        self._connections[sock] = _Connection(self._listeners[listener](), listener)

    def _receive(self, sock: socket.socket) -> None:
        connection = self._connections[sock]
        try:
            data = sock.recv(READ_SIZE)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if data:
            connection.client.hear(data)
        else:
            connection.is_reading = False
            self._selector.unregister(sock)

    def _send(self, sock: socket.socket) -> None:
        connection = self._connections[sock]
        waiting = connection.client.waiting
        try:
            while waiting:
                del waiting[: sock.send(waiting, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            if len(waiting) > MAX_BACKLOG:
                self._end(sock)
            return
        except OSError:
            self._end(sock)
            return
        if not (connection.is_reading and connection.client.is_open and connection.listener in self._listeners):
            self._end(sock)

    def _end(self, sock: socket.socket) -> None:
        connection = self._connections.pop(sock)
        if connection.is_reading:
            self._selector.unregister(sock)
        sock.close()
        connection.client.close()
