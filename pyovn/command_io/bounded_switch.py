"""An OpenFlow session with a local switch that ends at a deadline, even if the switch hangs or keeps sending."""

from __future__ import annotations

import select
import time
from _socket import socket

from pyovn.cli.client import Unreachable
from pyovn.cli.ofctl.client import OpenFlowClient
from pyovn.command_io.blocking import ConnectError, dial
from pyovn.command_io.openflow_client import PORT

monotonic = time.monotonic


class BoundedSocket:
    """A connection that fails `limit_s` after it was opened or renewed."""

    def __init__(self, limit_s: int, remote: str) -> None:
        self._limit_s = limit_s
        self._remote = remote
        self.renew()
        try:
            self._socket = dial(remote, default_port=PORT, timeout_s=limit_s)
        except ConnectError as error:
            raise Unreachable(remote, str(error)) from None

    def renew(self) -> None:
        self._deadline = monotonic() + self._limit_s

    def fileno(self) -> int:
        return self._socket.fileno()

    def is_readable(self) -> bool:
        return bool(select.select([self], [], [], 0)[0])

    def handshake(self) -> OpenFlowClient:
        """Begin an OpenFlow session, or close the connection and raise `Unreachable`."""
        try:
            return OpenFlowClient(self, self._remote)
        except Unreachable:
            self.close()
            raise

    def _too_slow(self) -> TimeoutError:
        return TimeoutError(f"the switch took more than {self._limit_s} s to answer")

    def _in_time(self) -> socket:
        left_s = self._deadline - monotonic()
        if left_s <= 0:
            raise self._too_slow()
        self._socket.settimeout(left_s)
        return self._socket

    def sendall(self, data: bytes) -> None:
        try:
            self._in_time().sendall(data)
        except TimeoutError:
            raise self._too_slow() from None

    def recv(self, size: int) -> bytes:
        try:
            return self._in_time().recv(size)
        except TimeoutError:
            raise self._too_slow() from None

    def close(self) -> None:
        self._socket.close()


def open_switch(limit_s: int, remote: str) -> OpenFlowClient:
    """Open a session that may last for `limit_s`. Raises `Unreachable`."""
    return BoundedSocket(limit_s, remote).handshake()
