"""Sends log lines to syslog in the formats of Open vSwitch's vlog.

A line that the receiver cannot take at once is dropped.
"""

from __future__ import annotations

import logging
import os
import socket
import time
from collections.abc import Callable
from contextlib import suppress

from pyovn.cli.ctl.vlog import SEVERITIES

SYSTEM_SOCKET = "/dev/log"
PORT = 514
DAEMON_FACILITY = 3
TARGET_PATTERN = "<%B>1 %D{%Y-%m-%dT%H:%M:%S.###Z} %E %A %P %c - \ufeff%m"
"""The format of the messages for `--syslog-target` (RFC 5424)."""


class Receiver:
    """A Unix or UDP socket of a syslog daemon.

    Each message is addressed anew, so the daemon may start later, or restart.
    """

    def __init__(self, method: str) -> None:
        """`method` is `libc`, `unix:FILE` or `udp:IP[:PORT]`. Raises `ValueError` or `OSError` if it is unusable."""
        kind, _, rest = method.partition(":")
        self.is_system = method == "libc"
        self._address: str | tuple[str, int]
        if self.is_system or (kind == "unix" and rest):
            family = socket.AF_UNIX
            self._address = os.path.abspath(rest or SYSTEM_SOCKET)
        elif kind == "udp" and rest:
            host, _, port = rest.rpartition(":") if ":" in rest.rpartition("]")[2] else (rest, "", "")
            if not 0 < (number := int(port or PORT)) < 65536:
                raise ValueError("the port must be from 1 to 65535")
            family, _, _, _, address = socket.getaddrinfo(host.strip("[]"), number, type=socket.SOCK_DGRAM)[0]
            self._address = str(address[0]), number
        else:
            raise ValueError("expected libc, null, unix:FILE or udp:IP:PORT")
        self._socket = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)

    def send(self, text: str) -> None:
        with suppress(OSError):
            self._socket.sendto(text.encode(errors="replace"), self._address)

    def close(self) -> None:
        self._socket.close()


class Syslog(logging.Handler):
    """Sends each line of a record to `receiver`, and the whole record to `target`, for which `for_target`
    formats it.
    """

    def __init__(
        self, program: str, word_of_level: dict[int, str], for_target: Callable[[logging.LogRecord], str]
    ) -> None:
        super().__init__()
        self._program = program
        self._word_of_level = word_of_level
        self._for_target = for_target
        self.receiver: Receiver | None = None
        self.target: Receiver | None = None
        self.facility = DAEMON_FACILITY

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self._send(record)
        except Exception:
            self.handleError(record)

    def _send(self, record: logging.LogRecord) -> None:
        if self.receiver:
            prefix = f"<{self.facility * 8 + SEVERITIES[self._word_of_level[record.levelno].lower()]}>"
            if self.receiver.is_system:
                prefix += f"{time.strftime('%b %e %H:%M:%S', time.localtime(record.created))} {self._program}: "
            for line in filter(None, self.format(record).split("\n")):
                self.receiver.send(prefix + line)
        if self.target:
            self.target.send(self._for_target(record))

    def close(self) -> None:
        for each in filter(None, (self.receiver, self.target)):
            each.close()
        super().close()
