"""Byte streams between simulated processes, with latency, limited speed, stalls and connection resets.

Only sockets are simulated: the streams, `Link`s and `Service`s above them are the daemons' real code. A process listens
on `ptcp:PORT`, and others reach it at `tcp:HOST:PORT`. Each host has a certificate with its name.
"""

from __future__ import annotations

import runpy
from collections import defaultdict, deque
from dataclasses import dataclass
from pathlib import Path

from pyovn.core.machine import NEVER
from pyovn.core.remote import RemoteError
from pyovn.daemons.link import Link
from pyovn.runtime.io import stream as stream_module
from pyovn.runtime.io.network import Network

Stream = runpy.run_path(str(Path(stream_module.__file__).with_name("stream.py")))["Stream"]
"""Always from the source, because the compiled class accepts only real loops and sockets. All layers above it may be
compiled.
"""

BUFFER_SIZE = 64 * 1024
"""How many unread bytes a connection holds in each direction."""

SEGMENT_SIZE = 16 * 1024
LATENCIES_S = (0.0, 0.001, 0.001, 0.005, 0.02)


@dataclass(eq=False)
class Path:
    """The network path between two hosts."""

    stalled: bool = False
    bytes_per_s: float = NEVER


class Wires:
    """The simulated network, with all hosts' listeners and paths."""

    def __init__(self, simulation):
        self.simulation = simulation
        self.listeners = {}
        self._paths = defaultdict(Path)

    def network_of(self, process):
        """The simulated `Network` for the tasks of a process."""
        return _Network(process, "", wires=self)

    def link(self, process, machine, carry=None):
        """Run a state machine that opens a stream, such as a `Replica`, in a simulated process.

        Returns the state machine.
        """
        process.add(Link(self.network_of(process), machine, carry))
        return machine

    def path(self, one, other):
        """The `Path` between two hosts. Data sent while it is stalled arrives when the stall ends."""
        return self._paths[frozenset((one, other))]

    def cut(self, one, other):
        """Reset the connections between two hosts. Data in flight is lost."""
        for process in self.simulation.processes:
            for socket in process.sockets:
                if isinstance(socket, _Socket) and socket.path is self.path(one, other):
                    socket.reset()


class _Socket:
    """One end of a connection.

    `incoming` queues (arrival time, segment); a segment of b"" means end of stream, and None a reset.
    """

    def __init__(self, process, path):
        self.process = process
        self.path = path
        self.peer = None
        self.incoming = deque()
        self.unread = 0
        process.sockets[self] = None

    def fileno(self):
        return self

    def readable_at(self):
        return self.incoming[0][0] if self.incoming and not self.path.stalled else NEVER

    def is_writable(self):
        return self.peer.unread < BUFFER_SIZE

    def sendmsg(self, parts):
        return self.send(b"".join(parts))

    def send(self, data):
        if not self.is_writable():
            raise BlockingIOError
        data = bytes(data[: min(SEGMENT_SIZE, BUFFER_SIZE - self.peer.unread)])
        random = self.process.simulation.random
        if random.random() < 0.1:
            data = data[: random.randint(1, len(data))]
        self.peer.unread += len(data)
        self.peer.expect(data)
        return len(data)

    def expect(self, data):
        simulation = self.process.simulation
        earliest = max(
            simulation.now + simulation.random.choice(LATENCIES_S), self.incoming[-1][0] if self.incoming else 0.0
        )
        self.incoming.append((earliest + len(data or b"") / self.path.bytes_per_s, data))
        self.process.wake(self.readable_at())

    def recv_into(self, buffer, size):
        _, data = self.incoming.popleft()
        if data is None:
            raise ConnectionResetError(104, "Connection reset by peer")
        while data and self.readable_at() <= self.process.now() and self.incoming[0][1]:
            data += self.incoming.popleft()[1]
        if self.unread >= BUFFER_SIZE:
            self.peer.process.wake(self.process.now())
        self.unread -= len(data)
        buffer[: len(data)] = data
        return len(data)

    def reset(self):
        self.incoming.clear()
        self.expect(None)

    def close(self, *, silently=False):
        self.process.sockets.pop(self, None)
        if self.peer is not None and not silently:
            self.unread = -NEVER
            self.peer.expect(b"")


class _Stream(Stream):
    """A stream whose peer presents a certificate with its host's name."""

    def _name_shown(self):
        return self._sock.peer.process.host


class _Attempt:
    """A connection that is being opened.

    It poses as a socket that becomes readable as soon as the path is not stalled.
    """

    def __init__(self, wires, stream, remote):
        self._wires = wires
        self._stream = stream
        self._remote = remote
        self._process = stream._loop
        self._path = wires.path(self._process.host, remote.host)
        self._arrival = self._process.now() + wires.simulation.random.choice(LATENCIES_S)
        self._process.sockets[self] = None
        self._process.watch_read(self, self._arrive)

    def readable_at(self):
        return NEVER if self._path.stalled else self._arrival

    def close(self, *, silently=False):
        self._process.sockets.pop(self, None)
        self._process.forget(self)

    def _arrive(self):
        self.close()
        listener = self._wires.listeners.get((self._remote.host, self._remote.port))
        if listener is None:
            self._stream.fail("Connection refused")
        elif self._stream.user is not None:
            near = _Socket(self._process, self._path)
            far = _Socket(listener.process, self._path)
            near.peer = far
            far.peer = near
            listener.process.post(lambda: listener.accept(far))
            self._stream._sock = near
            self._stream.begin()


class _Listener:
    """A port on which a process listens."""

    def __init__(self, wires, process, port, accept):
        if (process.host, port) in wires.listeners:
            raise RemoteError("Address already in use")
        self._wires = wires
        self.process = process
        self.port = port
        self._accept = accept
        wires.listeners[process.host, port] = self
        process.sockets[self] = None

    def accept(self, socket):
        if self in self.process.sockets:
            self._accept(_Stream(self.process, socket, f"tcp:{socket.peer.process.host}"))
        else:
            socket.close()

    def close(self, *, silently=False):
        del self._wires.listeners[self.process.host, self.port], self.process.sockets[self]


@dataclass(frozen=True, kw_only=True)
class _Network(Network):
    wires: Wires

    def open_stream(self, remote, name, user):
        stream = _Stream(self.loop, None, name, user)
        _Attempt(self.wires, stream, remote)
        return stream

    def listen(self, remote, accept):
        return _Listener(self.wires, self.loop, remote.port, accept)
