"""Records or replays the database connection of a command-line tool (--record, --replay).

Commands from `ovs-appctl` are not recorded.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from pyovn.command_io.blocking import BlockingClient, ConnectError, dial
from pyovn.runtime.io.replay import Player, Recorder

if TYPE_CHECKING:
    from _socket import socket

    from pyovn.command_io.blocking import Secure


class Taped:
    """A socket for `BlockingClient` that either records the data received on a real socket, or replays a recording."""

    def __init__(self, tape: Recorder | Player, sock: socket | None) -> None:
        self._tape = tape
        self._sock = sock
        self._timeout: float | None = None
        self._ready: tuple[int, int] | None = None

    def recv(self, size: int) -> bytes:
        """Received data; `TimeoutError` after the time-out, `OSError` if the connection is lost, b"" if it
        was closed.
        """
        return self._play() if isinstance(self._tape, Player) else self._record(self._tape, size)

    def _record(self, tape: Recorder, size: int) -> bytes:
        assert self._sock is not None
        try:
            data = self._sock.recv(size)
        except TimeoutError:
            tape.write("quiet")
            raise
        except OSError as error:
            tape.write("failed", error.errno)
            tape.flush()
            raise
        tape.write("data", data=data)
        tape.flush()
        return data

    def _play(self) -> bytes:
        assert isinstance(self._tape, Player)
        kind, data, *words = self._tape.entry() or ["data", b""]
        if kind == "quiet":
            raise TimeoutError
        if kind == "failed":
            raise OSError(words[0], os.strerror(words[0]))
        return bytes(data)

    def sendall(self, data: bytes) -> None:
        """Send data, if there is a real socket."""
        if self._sock is not None:
            self._sock.sendall(data)

    def settimeout(self, seconds: float | None) -> None:
        self._timeout = seconds
        if self._sock is not None:
            self._sock.settimeout(seconds)

    def gettimeout(self) -> float | None:
        return self._timeout

    def fileno(self) -> int:
        """The file descriptor to watch for input; always readable during a replay."""
        if self._sock is not None:
            return self._sock.fileno()
        if self._ready is None:
            self._ready = os.pipe()
            os.write(self._ready[1], b"\0")
        return self._ready[0]

    def close(self) -> None:
        """Close the connection and end the recording."""
        if self._sock is not None:
            self._sock.close()
        self._tape.close()


def connect_taped(tape: Recorder | Player, remote: str, secure: Secure | None) -> BlockingClient:
    """Like `blocking.connect`, but records the connection or replays a recording."""
    if isinstance(tape, Player):
        tape.asked("dial", ConnectError)
        return BlockingClient(Taped(tape, None))
    with tape.asking("dial", ConnectError):
        sock = dial(remote, default_port=6640, secure=secure)
    return BlockingClient(Taped(tape, sock))
