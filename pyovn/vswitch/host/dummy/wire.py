"""Streams and capture files of dummy devices. On a stream, a two-byte length precedes each frame."""

from __future__ import annotations

import contextlib
import logging
import os
from collections.abc import Callable
from typing import NamedTuple

from pyovn.core.machine import Close, Closed, Open, Opened
from pyovn.core.remote import RemoteError
from pyovn.core.transport import ByteStream, StreamListener
from pyovn.daemons.link import Link, listen_on
from pyovn.daemons.real.program import Process
from pyovn.ovsdb.protocol.reconnect import Action, Reconnect
from pyovn.packet import pcap
from pyovn.runtime.io.loop import wall_s

log = logging.getLogger("netdev_dummy")

MIN_FRAME = 14
SOON_S = 0.1
"""The initial delay before a failed connection is retried. It doubles with each failure."""


class Arrived(NamedTuple):
    """The effect by which `FrameStream` delivers a received frame."""

    frame: bytes


class FrameStream:
    """A state machine that exchanges frames on one stream, and reconnects if it has a remote."""

    def __init__(self, target: str = "") -> None:
        self.connected = False
        self._life = Reconnect((target,) if target else (), 0.0, min_backoff_s=SOON_S)
        self._buffer = bytearray()
        self._effects: list[object] = []

    def send(self, frame: bytes) -> None:
        """Send a frame; it is lost without a connection."""
        if self.connected:
            self._effects.append(len(frame).to_bytes(2, "big") + frame)

    def receive(self, port: object, data: object, now: float) -> None:
        if isinstance(data, bytes):
            self._buffer += data
            self._read(now)
        elif isinstance(data, Opened):
            self.connected = True
            self._life.opened(now)
        elif isinstance(data, Closed):
            self._lose(now)

    def tick(self, now: float) -> None:
        if self._life.run(now) is Action.CONNECT:
            self._effects.append(Open(self._life.remote))

    def due(self) -> float:
        return self._life.due()

    def take(self) -> list[object]:
        effects, self._effects = self._effects, []
        return effects

    def _read(self, now: float) -> None:
        buffer = self._buffer
        while len(buffer) >= 2:
            size = int.from_bytes(buffer[:2], "big")
            if size < MIN_FRAME:
                self._lose(now)
                self._effects.append(Close(f"a frame of {size} bytes"))
            elif len(buffer) < 2 + size:
                return
            else:
                self._effects.append(Arrived(bytes(buffer[2 : 2 + size])))
                del buffer[: 2 + size]

    def _lose(self, now: float) -> None:
        self.connected = False
        self._buffer.clear()
        if self._life.remotes:
            self._life.closed(now)


class Wire:
    """The streams of one device: an outgoing one (`stream`), or all incoming ones (`pstream`)."""

    def __init__(self, process: Process, stream: str, pstream: str, receive_frame: Callable[[bytes], None]) -> None:
        self.is_active = bool(stream) and not pstream
        self._process = process
        self._receive = receive_frame
        self._links: dict[FrameStream, Link] = {}
        self._listener: StreamListener | None = None
        if stream and pstream:
            log.warning("Open failed: both %s and %s are configured", pstream, stream)
        elif stream:
            self._add(FrameStream(stream))
        else:
            try:
                self._listener = listen_on(process.network, pstream, self._accept)
            except RemoteError as error:
                log.warning("%s: open failed (%s)", pstream, error)

    @property
    def connected(self) -> bool:
        """Whether the other end is connected."""
        return any(machine.connected for machine in self._links)

    def send(self, frame: bytes) -> None:
        """Send a frame on all streams."""
        for machine in self._links:
            machine.send(frame)

    def close(self) -> None:
        """Close all streams and stop listening."""
        if self._listener is not None:
            self._listener.close()
        for link in list(self._links.values()):
            link.close()
        self._links.clear()

    def _add(self, machine: FrameStream) -> Link:
        link = self._links[machine] = Link(self._process.network, machine, lambda arrived: self._receive(arrived.frame))
        self._process.loop.add(link)
        return link

    def _accept(self, stream: ByteStream) -> None:
        machine = FrameStream()
        link = self._add(machine)

        def end() -> None:
            self._process.loop.remove(link)
            self._links.pop(machine, None)

        link.on_end = end
        link.serve(stream)


class CaptureFile:
    """A capture file to which frames are appended."""

    def __init__(self, name: str) -> None:
        self._fd = os.open(name, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o666)
        if not os.fstat(self._fd).st_size:
            os.write(self._fd, pcap.HEADER)

    @property
    def is_deleted(self) -> bool:
        return not os.fstat(self._fd).st_nlink

    def write(self, frame: bytes) -> None:
        """Append a frame; it is lost if the disk is full."""
        with contextlib.suppress(OSError):
            os.write(self._fd, pcap.record(pcap.Capture(wall_s(), frame)))

    def close(self) -> None:
        os.close(self._fd)


def open_capture(name: str) -> CaptureFile | None:
    """Open the capture file `name` for appending; None without a name or if it cannot be written, which is logged."""
    if not name:
        return None
    try:
        return CaptureFile(name)
    except OSError as error:
        log.warning("%s: could not open capture file (%s)", name, error.strerror)
        return None
