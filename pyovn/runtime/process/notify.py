"""Notifies systemd that a daemon is ready, and that its loop is still running (sd_notify(3),
sd_watchdog_enabled(3)).
"""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Mapping

from pyovn.core.number import whole_number

MAX_INTERVAL_S = 10.0


def notify(env: Mapping[str, str], state: str) -> None:
    """Send a state such as `READY=1`, if a service manager listens."""
    if path := env.get("NOTIFY_SOCKET"):
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
            sock.settimeout(1)
            sock.sendto(state.encode(), "\0" + path[1:] if path.startswith("@") else path)


def watchdog_s(env: Mapping[str, str]) -> float:
    """The watchdog time-out in seconds, after which systemd kills a process that sends no keep-alive; 0 if there is no
    watchdog.
    """
    is_meant = env.get("WATCHDOG_PID", str(os.getpid())) == str(os.getpid())
    return whole_number(env.get("WATCHDOG_USEC", "")) / 1e6 if is_meant else 0.0


class Watchdog:
    """A task that sends the watchdog's keep-alive messages."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._interval_s = min(watchdog_s(env) / 3, MAX_INTERVAL_S)
        self._at = 0.0

    def turn(self, now: float) -> bool:
        if now >= self._at:
            self._at = now + self._interval_s
            notify(self._env, "WATCHDOG=1")
        return False

    def due(self) -> float:
        return self._at
