"""A ping in the background, for scripts: `guest.start_ping(Options("10.0.0.2", count=40))`."""

from __future__ import annotations

from dataclasses import dataclass

from pyovn.lab.guest.echo import LINGER_S, Answer, Ping


@dataclass(frozen=True, slots=True)
class Options:
    """The options of ping; times in seconds, sizes in bytes."""

    destination: str
    count: int = 4
    interval: float = 1.0
    linger: float = LINGER_S
    ttl: int = 64
    size: int = 56


class RunningPing:
    """A ping that runs in the background, with its requests and replies so far."""

    def __init__(self, options: Options, ping: Ping) -> None:
        self.options = options
        self.started = ping.started
        self.sent = ping.sent
        self._ping = ping
        self.answers: list[Answer] = ping.answers

    @property
    def finished(self) -> float | None:
        """The time at which the ping ended; None while it runs."""
        return self._ping.finished

    def received(self) -> int:
        """How many requests were answered."""
        return self._ping.received

    def status(self) -> int:
        """The exit status: 0 if anything was answered."""
        return 0 if self.received() else 1
