"""Connects command lines to OpenFlow switches, and provides their clock."""

from __future__ import annotations

from time import time

from pyovn.cli.client import Unreachable
from pyovn.command_io.blocking import ConnectError, dial

TYPE_CHECKING = False
if TYPE_CHECKING:
    from _socket import socket
    from collections.abc import Mapping

PORT = 6653


def now() -> float:
    """The time in seconds since 1970."""
    return time()


def dial_switch(remote: str, tls: Mapping[str, str]) -> socket:
    """Connect a blocking socket to a switch; raises `Unreachable`."""
    secure = None
    if remote.startswith("ssl:"):
        from pyovn.command_io.ctl_tls import secure_with

        secure = secure_with(dict(tls))
    try:
        return dial(remote, default_port=PORT, secure=secure)
    except ConnectError as error:
        raise Unreachable(remote, str(error)) from None
