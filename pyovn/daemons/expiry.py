"""Reports a daemon's certificates that expire soon."""

from __future__ import annotations

import logging

from pyovn.core.machine import NEVER
from pyovn.core.management import EXPIRING
from pyovn.daemons.process import DaemonProcess

LOG_EVERY_S = 86400.0

log = logging.getLogger("stream_ssl")


class ExpiryWatch:
    """A task that logs expiring certificates when TLS is set up and then daily.

    It also registers the unixctl command that lists them.
    """

    def __init__(self, process: DaemonProcess) -> None:
        self._process = process
        self._at = NEVER
        process.commands.register(EXPIRING, lambda _: "".join(f"{line}\n" for line in self.lines()))

    def lines(self) -> tuple[str, ...]:
        """A message for each expiring certificate."""
        tls = self._process.network.tls
        return tls.expiring(self._process.world.now_ms() / 1000) if tls.settings.certificate else ()

    def turn(self, now: float) -> bool:
        if not self._process.network.tls.settings.certificate:
            self._at = NEVER
        elif self._at == NEVER or now >= self._at:
            self._at = now + LOG_EVERY_S
            for line in self.lines():
                log.warning("%s", line)
        return False

    def due(self) -> float:
        return self._at
