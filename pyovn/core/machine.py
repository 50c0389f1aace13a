"""The interface of all state machines: `receive`, `tick`, `due` and `take`.

A machine never blocks, reads no clock, opens no socket and has no source of randomness of its own. The caller (the
runtime, the lab or a test) passes in time and bytes, and carries out the effects that the machine returns.
"""

from __future__ import annotations

from typing import Any, Protocol

from pyovn.core.value import Value

NEVER = float("inf")
"""The result of `due` when no timer is set."""


class Machine(Protocol):
    """A state machine without I/O, such as a protocol session or a whole daemon."""

    def receive(self, port: Any, data: Any, now: float) -> None:
        """Handle an event or data that arrived on `port` at `now` (seconds)."""

    def tick(self, now: float) -> None:
        """Run the timers that are due at `now`; does nothing if there are none."""

    def due(self) -> float:
        """The absolute time, in seconds, at which `tick` next has something to do; `NEVER` if nothing is planned."""

    def take(self) -> list[Any]:
        """Return and clear the effects produced since the last call, in order."""


class Opened(Value, frozen=True):
    """An event for `receive`: the byte stream is open.

    `peer` names the other end for messages, `client` is the name on its certificate.
    """

    peer: str
    client: str = ""


class Closed(Value, frozen=True):
    """An event for `receive`: the byte stream has closed or could not be opened.

    `reason` is empty if the peer closed it normally.
    """

    reason: str


class Open(Value, frozen=True):
    """An effect: open a stream to `remote` (`unix:FILE`, `tcp:HOST:PORT`, `ssl:HOST:PORT`), answered by `Opened` or
    `Closed`.
    """

    remote: str


class Close(Value, frozen=True):
    """An effect: close the stream once its output has been sent; no `Closed` follows."""

    reason: str


class Reading(Value, frozen=True):
    """An effect: resume (`wanted`) or pause reading from a stream. Used by state machines that serve many streams."""

    wanted: bool


class Slow(Value, frozen=True):
    """An event for `receive`: the peer has fallen behind in reading (`slow`), or has caught up."""

    slow: bool


class Progress(Value, frozen=True):
    """An event for `receive`: the peer has read some of the buffered output, so it is alive."""
