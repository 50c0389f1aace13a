"""Runs state machines on byte streams: carries out their `Open` and `Close` effects, sends their bytes, and delivers
the streams' events.

When too many bytes wait to be sent, the machine receives `Slow`. A server then reads no more requests until its peer
has caught up. A client keeps reading, because both would otherwise wait for each other.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Protocol

from pyovn.core.machine import Close, Closed, Machine, Open, Opened, Progress, Reading, Slow
from pyovn.core.paths import in_folder
from pyovn.core.remote import Remote, RemoteError, parse_remote
from pyovn.core.transport import ByteStream, StreamListener, Transport
from pyovn.ovsdb.protocol.reconnect import shuffled


class Link:
    """A task that connects a state machine to one stream.

    The machine either opens the stream with the `Open` effect, or is given an accepted stream through `serve`. `on_end`
    is called when the stream ends. Effects other than `Open`, `Close`, `Reading` and bytes go to `carry`.
    """

    def __init__(self, network: Transport, machine: Machine, carry: Callable[[Any], None] | None = None) -> None:
        self.machine = machine
        self.stream: ByteStream | None = None
        self.on_end: Callable[[], None] | None = None
        self.read_size = 0
        """If set, the maximum number of bytes that the machine receives in one loop iteration."""
        self.is_server = False
        """Whether the machine answers its peer's requests."""
        self._network = network
        self._carry = carry
        self._slow = False
        self._has_input = False

    def serve(self, stream: ByteStream) -> None:
        """Use an accepted stream."""
        self.stream = stream
        self.is_server = True
        stream.user = self
        stream.begin()

    def close(self) -> None:
        """Close the stream and stop the machine."""
        self._network.loop.remove(self)
        self._disconnect()

    def turn(self, now: float) -> bool:
        """Run the machine's timers and carry out its effects.

        Returns whether the machine received input during this call, and so needs another loop iteration. Input from
        before this call needs none, because the other tasks also run in the current iteration.
        """
        self._has_input = False
        if self.machine.due() <= now:
            # Read the clock again: earlier tasks may have taken long, and a probe's timeout must start when it is
            # really sent.
            self.machine.tick(max(now, self._network.loop.now()))
        self._watch_backlog(now)
        effects = self.machine.take()
        for effect in effects:
            self._carry_out(effect, now)
        if effects and self.stream is not None:
            self.stream.flush()
        return self._has_input

    def due(self) -> float:
        return self.machine.due()

    def opened(self, stream: ByteStream) -> None:
        stream.on_progress = lambda: self._deliver(Progress())
        stream.read_size = self.read_size or stream.read_size
        self._deliver(Opened(stream.name, stream.certified_name))

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        self._deliver(data)

    def closed(self, stream: ByteStream, reason: str) -> None:
        self.stream = None
        self._slow = False
        self._deliver(Closed(reason))
        self._end()

    def _deliver(self, event: object) -> None:
        self.machine.receive(None, event, self._network.loop.now())
        self._has_input = True

    def is_slow(self) -> bool:
        """Whether output is queued faster than the peer reads it."""
        return self._slow

    def _watch_backlog(self, now: float) -> None:
        if self.stream is not None and self._slow != (slow := self.stream.is_slow(was_slow=self._slow)):
            self._slow = slow
            self.stream.want_reading(not (slow and self.is_server))
            self.machine.receive(None, Slow(slow), now)

    def _carry_out(self, effect: Any, now: float) -> None:
        if isinstance(effect, (bytes, bytearray)):
            if self.stream is not None:
                self.stream.send(bytes(effect))
        elif isinstance(effect, Open):
            self._disconnect()
            try:
                self.stream = dial(self._network, effect.remote, self)
            except RemoteError as error:
                self.machine.receive(None, Closed(str(error)), now)
                self._has_input = True
        elif isinstance(effect, Close):
            self._disconnect()
            self._end()
        elif isinstance(effect, Reading):
            if self.stream is not None:
                self.stream.want_reading(effect.wanted)
        else:
            assert self._carry is not None, f"{effect!r} has no handler"
            self._carry(effect)

    def _disconnect(self) -> None:
        if self.stream is not None:
            self.stream.close()
            self.stream = None
        self._slow = False

    def _end(self) -> None:
        if self.on_end is not None:
            self.on_end()


class Sessions(Protocol):
    """A state machine with many streams.

    `port` is a session's number, and effects are `(port, bytes | Close | Reading)`.
    """

    def receive(self, port: Any, data: Any, now: float) -> None: ...

    def tick(self, now: float) -> None: ...

    def due(self) -> float: ...

    def take(self) -> list[tuple[int, Any]]: ...


class Service:
    """A task that connects a `Sessions` state machine to its streams. Sessions are numbered from 1."""

    def __init__(self, network: Transport, machine: Sessions) -> None:
        self.machine = machine
        self._network = network
        self._streams: dict[int, ByteStream] = {}
        self._numbers: dict[ByteStream, int] = {}
        self._slow: set[int] = set()
        self._held: set[int] = set()
        """Sessions from which the machine wants no more input at present."""
        self._watched: set[int] = set()
        self._count = 0
        self._has_input = False
        self.on_closed: Callable[[int], None] | None = None
        """Called with the number of a session that ended because of its peer or an error."""
        self.is_answering: Callable[[int], bool] = lambda number: False
        """Tells whether the machine still owes a session output for its requests. Such a session outlasts the end of
        its input.
        """

    def accept(self, stream: ByteStream) -> int:
        """Start a session on an accepted stream; returns its number."""
        stream.user = self
        number = self._enter(stream)
        stream.begin()
        return number

    def connect(self, remote: str) -> int:
        """Open a stream and start a session on it; returns its number. `RemoteError` if it fails immediately."""
        return self._enter(dial(self._network, remote, self))

    def _enter(self, stream: ByteStream) -> int:
        self._count += 1
        self._streams[self._count] = stream
        self._numbers[stream] = self._count
        return self._count

    def drop(self, number: int, reason: str = "") -> None:
        """End a session, and deliver `Closed` to the machine."""
        self._close(number)
        self.machine.receive(number, Closed(reason), self._network.loop.now())

    def _close(self, number: int) -> None:
        stream = self._streams.pop(number, None)
        if stream is not None:
            del self._numbers[stream]
            self._forget(number)
            stream.close()

    def _forget(self, number: int) -> None:
        for numbers in (self._slow, self._held, self._watched):
            numbers.discard(number)

    def turn(self, now: float) -> bool:
        """Run the machine's timers and carry out its effects. The result is as for `Link.turn`."""
        self._has_input = False
        if self.machine.due() <= now:
            # Read the clock again: earlier tasks may have taken long, and a probe's timeout must start when it is
            # really sent.
            self.machine.tick(max(now, self._network.loop.now()))
        touched: dict[int, None] = {}
        for number, effect in self.machine.take():
            if isinstance(effect, Close):
                self._close(number)
                self._deliver_closed(number)
            elif (stream := self._streams.get(number)) is None:
                continue
            elif isinstance(effect, Reading):
                (self._held.discard if effect.wanted else self._held.add)(number)
                self._choose_reading(number, stream)
            else:
                stream.send(effect)
                touched[number] = None
        for number in touched:
            if (stream := self._streams.get(number)) is not None:
                # Add the session to `_watched` before flushing, because a flush that finds the peer gone removes it
                # from that set.
                self._watched.add(number)
                stream.flush()
        self._watch_backlogs(now)
        news, self._has_input = self._has_input, False
        return news

    def due(self) -> float:
        return self.machine.due()

    def opened(self, stream: ByteStream) -> None:
        stream.on_progress = lambda: self._deliver(stream, Progress())
        stream.expects_output = partial(self.is_answering, self._numbers[stream])
        self._deliver(stream, Opened(stream.name, stream.certified_name))

    def arrived(self, stream: ByteStream, data: bytes) -> None:
        self._deliver(stream, data)

    def closed(self, stream: ByteStream, reason: str) -> None:
        number = self._numbers.pop(stream)
        del self._streams[number]
        self._forget(number)
        self._has_input = True
        self.machine.receive(number, Closed(reason), self._network.loop.now())
        self._deliver_closed(number)

    def _deliver_closed(self, number: int) -> None:
        if self.on_closed is not None:
            self.on_closed(number)

    def _deliver(self, stream: ByteStream, event: object) -> None:
        self.machine.receive(self._numbers[stream], event, self._network.loop.now())
        self._has_input = True

    def _choose_reading(self, number: int, stream: ByteStream) -> None:
        stream.want_reading(number not in self._slow and number not in self._held)

    def _watch_backlogs(self, now: float) -> None:
        """Update which sessions are slow.

        Only streams with new output or a backlog can have changed, so only these are checked.
        """
        for number in tuple(self._watched):
            stream = self._streams[number]
            slow = stream.is_slow(was_slow=number in self._slow)
            if slow != (number in self._slow):
                (self._slow.add if slow else self._slow.discard)(number)
                self._choose_reading(number, stream)
                self.machine.receive(number, Slow(slow), now)
                self._has_input = True
            if not stream.backlog:
                self._watched.discard(number)


def dial(network: Transport, remote: str, user: Link | Service) -> ByteStream:
    """Connect to an active `remote`; `RemoteError` if it fails immediately."""
    parsed = _locate(network, parse_remote(remote, default_port=network.default_port))
    if parsed.passive:
        raise RemoteError("Operation not supported")
    return network.open_stream(parsed, remote, user)


def listen_on(network: Transport, remote: str, accept: Callable[[ByteStream], object]) -> StreamListener:
    """Listen on a passive `remote`; `RemoteError` if that fails."""
    parsed = _locate(network, parse_remote(remote, default_port=network.default_port))
    return network.listen(parsed, accept)


def _locate(network: Transport, remote: Remote) -> Remote:
    return Remote(remote.scheme, file=in_folder(network.rundir, remote.file)) if remote.file else remote


def remotes_of(text: str, salt: str) -> Sequence[str]:
    """The remotes in a comma-separated list, in an order that `salt` determines.

    Clients with random salts thus spread over the servers.
    """
    remotes = [part for part in text.split(",") if part]
    return tuple(shuffled(remotes, salt) if len(remotes) > 1 else remotes)
