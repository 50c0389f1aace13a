"""Opens connections without blocking, and resolves host names in a helper thread."""

from __future__ import annotations

import contextlib
import errno
import os
import socket
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from ipaddress import ip_address
from itertools import count

from pyovn.core.remote import Remote, RemoteError
from pyovn.runtime.io.loop import Loop
from pyovn.runtime.io.unixsocket import connect_unix

_TCP_NOTSENT_LOWAT = 25
"""Portable builds of Python, such as conda-forge's, lack this constant."""
MAX_UNSENT = 256 * 1024
"""The bytes that may wait in the kernel for a TCP peer, also on accepted sockets. With Linux's 4 MB, a peer on a slow
link would seem silent while it reads, and an inactivity probe would reach it too late.
"""

_silences = count(1)
_silent: dict[str, int] = {}
"""Addresses whose connection attempts have timed out, each with a sequence number that is higher for more recent
time-outs.
"""


def dial(remote: Remote) -> socket.socket:
    """A socket that is connected or connecting to a file or numeric address; `RemoteError` if it fails immediately."""
    if remote.scheme == "unix":
        sock = new_socket(socket.AF_UNIX)
        with closed_on_failure(sock):
            connect_unix(sock, remote.file)
        return sock
    sock = new_socket(socket.AF_INET6 if ":" in remote.host else socket.AF_INET)
    with closed_on_failure(sock):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.connect((remote.host, remote.port))
    return sock


def look_up(loop: Loop, host: str, on_result: Callable[[Sequence[str], str], None]) -> None:
    """Resolve a host name in a thread, because this may block; calls `on_result` with the addresses or an error."""

    def resolve() -> None:
        addresses: list[str] = []
        problem = ""
        try:
            addresses += dict.fromkeys(
                str(entry[4][0]) for entry in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            )
        except (OSError, UnicodeError) as error:
            problem = reason_of(error)
        # Addresses that did not answer last time are tried last.
        addresses.sort(key=lambda address: _silent.get(address, 0))
        loop.post(lambda: on_result(addresses, problem))

    threading.Thread(target=resolve, daemon=True).start()


def record_timeout(address: str) -> None:
    """Record that an address did not answer within the time-out."""
    _silent[address] = next(_silences)


def is_numeric(host: str) -> bool:
    """Whether a host is given as an address."""
    try:
        ip_address(host.partition("%")[0])
    except ValueError:
        return False
    return True


def new_socket(family: int) -> socket.socket:
    """A non-blocking stream socket; `RemoteError` if the process has too many open files."""
    try:
        sock = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    except OSError as error:
        raise RemoteError(reason_of(error)) from None
    if family != socket.AF_UNIX:
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.IPPROTO_TCP, _TCP_NOTSENT_LOWAT, MAX_UNSENT)
    return sock


@contextlib.contextmanager
def closed_on_failure(sock: socket.socket) -> Iterator[None]:
    """Close the socket and raise `RemoteError` if the block fails, unless the connection is in progress."""
    try:
        yield
    except OSError as error:
        if error.errno != errno.EINPROGRESS:
            sock.close()
            raise RemoteError(reason_of(error)) from None


def reason_of(error: Exception) -> str:
    """The message for an error: `strerror` for a system error, or else the exception's text."""
    number = (
        error.errno if isinstance(error, OSError) and not isinstance(error, (ssl.SSLError, socket.gaierror)) else None
    )
    return os.strerror(number) if number else str(error)
