"""Sends IPFIX messages. The sockets stay open, because a collector associates an exporter's templates with its source port."""

from __future__ import annotations

import socket

from pyovn.core.coverage import counter
from pyovn.vswitch.effects import Export

UNSENT = counter("ipfix_unsent")


class Collectors:
    """A socket for each address family, opened at its first use."""

    def __init__(self) -> None:
        self._sockets: dict[int, socket.socket] = {}

    def send(self, export: Export) -> None:
        """Send a message. A failure is only counted, in `ipfix_unsent`."""
        family = socket.AF_INET6 if ":" in export.address else socket.AF_INET
        try:
            if family not in self._sockets:
                self._sockets[family] = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            self._sockets[family].sendto(export.payload, (export.address, export.port))
        except OSError:
            UNSENT.count += 1

    def close(self) -> None:
        for each in self._sockets.values():
            each.close()
