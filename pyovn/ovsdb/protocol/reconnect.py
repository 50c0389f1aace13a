"""The state machine of a connection: when to connect, probe, give up and back off.

The first attempt is immediate. With several remotes, all are tried before backing off. The backoff doubles each time
all remotes have failed, and is reset by a connection that lasted at least the minimum backoff.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from hashlib import blake2b

from pyovn.core.coverage import counter
from pyovn.core.machine import NEVER
from pyovn.core.number import whole_number

MIN_BACKOFF_S = 1.0
MAX_BACKOFF_S = 8.0
PROBE_INTERVAL_S = 5.0
MIN_PROBE_S = 1.0
LATE_S = 1.0
"""If the timeout of an inactivity probe is noticed more than this many seconds late, this process was stalled and may
not have read the reply. It then probes once more instead of disconnecting.
"""

ATTEMPTS = counter("reconnect_attempt")


def shuffled(remotes: Sequence[str], salt: str) -> list[str]:
    """Shuffle the remotes deterministically by `salt`, so that clients with random salts spread evenly over the
    servers.
    """
    return sorted(remotes, key=lambda remote: blake2b(f"{salt} {remote}".encode(errors="replace")).digest())


class State(Enum):
    """The state of a connection. PROBED means connected, but waiting for the reply to an inactivity probe."""

    BACKOFF = "backoff"
    CONNECTING = "connecting"
    ACTIVE = "active"
    PROBED = "probed"


class Action(Enum):
    """The action that the caller must take now."""

    CONNECT = "connect"
    PROBE = "probe"
    DISCONNECT = "disconnect"


@dataclass(slots=True)
class Reconnect:
    """Decides when to connect to, probe and drop one of `remotes`.

    A `probe_interval_s` of 0 disables inactivity probes. `since` is the time of the last state change, and `active_at`
    that of the peer's last activity.
    """

    remotes: Sequence[str]
    probe_interval_s: float = PROBE_INTERVAL_S
    min_backoff_s: float = MIN_BACKOFF_S
    max_backoff_s: float = MAX_BACKOFF_S
    state: State = State.BACKOFF
    since: float = 0.0
    backoff_s: float = 0.0
    active_at: float = 0.0
    failures: int = 0
    index: int = -1
    probed_again: bool = False
    patience: int = 1
    """A factor for the probe interval, while the peer is expected to be busy."""

    @property
    def remote(self) -> str:
        """The remote in use or tried last."""
        return self.remotes[max(self.index, 0)]

    def probe_every(self, setting: str) -> None:
        """Set the inactivity probe interval from an option's value in milliseconds.

        The minimum is 1000, and 0 disables probes. If the option is unset, Unix sockets are not probed: a local peer
        that dies closes the socket, so silence only means that it is busy.
        """
        interval_ms = whole_number(setting, -1)
        if interval_ms >= 0:
            self.probe_interval_s = max(interval_ms / 1000, MIN_PROBE_S) if interval_ms else 0.0
        else:
            self.probe_interval_s = (
                0.0 if all(remote.startswith("unix:") for remote in self.remotes) else PROBE_INTERVAL_S
            )

    @property
    def connected(self) -> bool:
        return self.state in (State.ACTIVE, State.PROBED)

    def due(self) -> float:
        """The time at which `run` must next be called, or `NEVER`."""
        if not self.remotes:
            return NEVER
        if self.state is State.BACKOFF:
            return self.since + self.backoff_s
        if self.state is State.CONNECTING:
            return self.since + max(self.backoff_s, self.min_backoff_s)
        if not self.probe_interval_s:
            return NEVER
        return (self.active_at if self.state is State.ACTIVE else self.since) + self.probe_interval_s * self.patience

    def run(self, now: float) -> Action | None:
        """Return the action that is due at `now`, if any. `DISCONNECT` also starts the backoff."""
        if now < self.due():
            return None
        if self.state is State.BACKOFF:
            self.index = (self.index + 1) % len(self.remotes)
            self._become(State.CONNECTING, now)
            ATTEMPTS.count += 1
            return Action.CONNECT
        is_late = self.state is State.PROBED and not self.probed_again and now > self.due() + LATE_S
        if self.state is State.ACTIVE or is_late:
            self.probed_again = is_late
            self._become(State.PROBED, now)
            return Action.PROBE
        self.closed(now)
        return Action.DISCONNECT

    def opened(self, now: float) -> None:
        """Record that the connection was established."""
        self.active_at = now
        self._become(State.ACTIVE, now)

    def activity(self, now: float) -> None:
        """Record that the peer is alive: it sent data, or read pending output."""
        self.active_at = now
        if self.state is State.PROBED:
            self.state = State.ACTIVE

    def closed(self, now: float) -> None:
        """Record that the connection was closed or could not be opened, and choose the backoff."""
        if self.connected:
            # Reopen a long-lived connection at once. Back off after a short-lived connection, to avoid retrying in a
            # busy loop.
            self.backoff_s = 0.0 if now - self.since >= self.min_backoff_s else self.min_backoff_s
            self.failures = 0
        else:
            self.failures += 1
            rounds = self.failures // len(self.remotes)
            whole_round = self.failures % len(self.remotes) == 0
            self.backoff_s = (
                min(self.min_backoff_s * 2 ** min(rounds - 1, 16), self.max_backoff_s) if whole_round else 0.0
            )
        self._become(State.BACKOFF, now)

    def skip(self, now: float) -> None:
        """Leave this remote for the next one, for example because it is not the leader.

        It has answered, so the backoff does not grow, even if another remote is down.
        """
        self._become(State.BACKOFF, now)
        self.failures = (self.failures + 1) % len(self.remotes)
        self.backoff_s = 0.0 if self.failures else self.min_backoff_s

    def refuse(self, now: float) -> None:
        """Leave a remote that may stay unusable for long. That counts as a failed attempt, so the backoff grows."""
        self._become(State.BACKOFF, now)
        self.closed(now)

    def _become(self, state: State, now: float) -> None:
        self.state = state
        self.since = now
