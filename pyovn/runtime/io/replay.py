"""Records everything that a process receives, and replays it without a network (`--record`, `--replay`).

The same input at the same times leads to the same behavior. So a recording is one sequence of entries, each written
where input enters the program and read back at the same point. Times are recorded too, so probes and time-outs are
replayed. Random numbers follow from the recorded seed. Files are not recorded, so the database files must be as they
were when the recording began.

An entry is a line of JSON, followed by its data.
"""

from __future__ import annotations

import contextlib
import json
import os
import time
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from pyovn.runtime.io.private_files import open_private

FORMAT = "pyovn tape 1"
FILE = "tape"


class TapeError(Exception):
    """A recording cannot be written or read, or belongs to a program that behaved differently; the text is the message
    for the user.
    """


class Replayed(Protocol):
    """A stream during a replay."""

    def now_open(self, certified_name: str) -> None:
        """The connection was established."""

    def deliver(self, data: bytes) -> None:
        """Data arrived."""

    def progress(self) -> None:
        """The peer has read some of the buffered output."""

    def fail(self, reason: str) -> None:
        """The connection ended."""


class Recorder:
    """Writes a recording; `now` is the time of the latest event, which is also the program's time."""

    def __init__(self, folder: str) -> None:
        try:
            self._file = open(f"{folder}/{FILE}", "wb", buffering=1 << 16, opener=open_private)  # noqa: SIM115 (kept open for as long as the process lives)
        except OSError as error:
            raise TapeError(f"{error.filename}: {error.strerror}") from None
        self.seed = int.from_bytes(os.urandom(8))
        self.now = time.monotonic()
        self._streams = self._listeners = 0
        self.write(FORMAT, self.seed, self.now)

    def stamp(self) -> float:
        """Read the clock, and use that time for the following entries."""
        self.now = time.monotonic()
        return self.now

    def turn(self) -> float:
        """Record that this iteration's input is complete and the tasks will run; returns the time at which they run."""
        self.write("turn", self.stamp())
        self.flush()
        return self.now

    def flush(self) -> None:
        """Write buffered entries, so that they survive a crash."""
        self._file.flush()

    def number(self) -> int:
        """Allocate the number that identifies a new stream in the recording."""
        self._streams += 1
        return self._streams

    def write(self, kind: str, *words: object, data: bytes = b"") -> None:
        self._file.write(json.dumps([kind, len(data), *words]).encode() + b"\n" + data)

    @contextlib.contextmanager
    def asking(self, kind: str, errors: type[Exception]) -> Iterator[None]:
        """Record whether the block raises one of `errors`, and with which text, so that `Player.asked` can
        replay it.
        """
        try:
            yield
        except errors as error:
            self.write(kind, str(error))
            raise
        self.write(kind, "")

    def listening(self, port: int) -> int:
        """Record the port of a new listener; returns the listener's number."""
        self._listeners += 1
        self.write("port", port)
        return self._listeners - 1

    def close(self) -> None:
        self._file.close()


class Player:
    """Reads a recording; `now` is the time of the latest entry."""

    def __init__(self, folder: str) -> None:
        try:
            self._file = open(f"{folder}/{FILE}", "rb")  # noqa: SIM115 (kept open for as long as the process lives)
        except OSError as error:
            raise TapeError(f"{error.filename}: {error.strerror}") from None
        begin = self._read()
        if begin is None or begin[0] != FORMAT:
            raise TapeError(f"{folder}/{FILE}: not a recording of this release")
        self.seed, self.now = begin[2:]
        self._next = self._read()
        self._streams: dict[int, Replayed] = {}
        self._listeners: list[Callable[[str], object]] = []

    def add(self, stream: Replayed) -> int:
        """Register a new stream, so that its recorded events are delivered to it; returns its number."""
        number = len(self._streams) + 1
        self._streams[number] = stream
        return number

    def listening(self, accept: Callable[[str], object]) -> int:
        """Register a listener, whose `accept` is called with the names of recorded connections; returns its port."""
        self._listeners.append(accept)
        return int(self._take("port")[0])

    def asked(self, kind: str, error: type[Exception]) -> None:
        """Replay the outcome that `Recorder.asking` recorded: raise `error` if the call failed."""
        problem = self._take(kind)[0]
        if problem:
            raise error(problem)

    def entry(self) -> list[Any] | None:
        """The next entry: kind, data, arguments; None at the end."""
        entry, self._next = self._next, None if self._next is None else self._read()
        return entry

    def happened(self, kind: str, number: int) -> list[Any] | None:
        """If the next entry has this kind and stream number, consume it and return its arguments; otherwise None."""
        if self._next is None or self._next[0] != kind or self._next[2] != number:
            return None
        return self._take(kind)

    def play_until_turn(self) -> bool:
        """Replay the input of one loop iteration, up to the point where the tasks ran.

        Returns False at the end of the recording.
        """
        while self._next is not None:
            kind, data, *words = self._next
            if kind == "turn":
                self.now = words[0]
                self._next = self._read()
                return True
            self._next = self._read()
            if kind != "wait":
                self._play(kind, data, *words)
        return False

    def _play(self, kind: str, data: bytes, number: int, *words: Any) -> None:
        self.now = words[0]
        if kind == "accepted":
            self._listeners[number](words[1])
        elif kind == "opened":
            self._streams[number].now_open(words[1])
        elif kind == "data":
            self._streams[number].deliver(data)
        elif kind == "progress":
            self._streams[number].progress()
        elif kind == "closed":
            self._streams[number].fail(words[1])
        else:
            raise TapeError(
                f"replay diverged: the recording has '{kind}' for stream {number}, which the program does "
                "not expect here"
            )

    def close(self) -> None:
        self._file.close()

    def _take(self, kind: str) -> list[Any]:
        if self._next is None or self._next[0] != kind:
            raise TapeError(
                f"replay diverged: the recording has '{self._next and self._next[0]}', but the program expects '{kind}'"
            )
        _, _, *words = self._next
        self._next = self._read()
        return words

    def _read(self) -> list[Any] | None:
        """The next entry with its data.

        Returns None at the end, or at a truncated entry, which a killed process leaves.
        """
        line = self._file.readline()
        if not line.endswith(b"\n"):
            return None
        try:
            kind, length, *words = json.loads(line)
        except ValueError:
            raise TapeError("the recording is damaged") from None
        data = self._file.read(length)
        return [kind, data, *words] if len(data) == length else None
