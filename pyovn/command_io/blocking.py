"""A JSON-RPC client for command lines: one connection, one call at a time.

It imports almost nothing (only the C parts of `os`, `signal` and `socket`), because it determines how fast short
commands start. OpenFlow clients also use `dial`, so the JSON modules are imported only when needed.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import posix
from _socket import AF_UNIX, SOCK_STREAM, gaierror, socket

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Protocol

    class SocketLike(Protocol):
        """The socket methods that a client uses.

        `Taped`, which records or replays a connection, implements them too.
        """

        def recv(self, size: int, /) -> bytes: ...
        def sendall(self, data: bytes, /) -> None: ...
        def settimeout(self, seconds: float | None, /) -> None: ...
        def gettimeout(self) -> float | None: ...
        def fileno(self) -> int: ...
        def close(self) -> None: ...

    Secure = Callable[[socket, str], socket]
    """Wraps a connected socket in TLS."""

CHUNK = 256 * 1024
QUIET_S = 0.005
TIMED_OUT = "Connection timed out"
UNKNOWN_REMOTE = posix.strerror(97)
_ENDS = (b"}", b"\n")


class ConnectError(Exception):
    """The connection failed or has ended. The text is the reason, as it appears in `database connection failed (…)`."""

    def __init__(self, text: str, log: tuple[tuple[str, str, str], ...] = ()) -> None:
        super().__init__(text)
        self.log = log
        """Log entries about the failure, as (module, level, text)."""


class CallError(Exception):
    """The server replied with an error; `error` is its JSON value."""

    def __init__(self, error: object) -> None:
        super().__init__(error)
        self.error = error


class BlockingClient:
    """A connection to a database server or other JSON-RPC peer; `notifications` are in the order of arrival."""

    def __init__(self, sock: SocketLike) -> None:
        self.notifications: list[tuple[str, object]] = []
        self._sock = sock
        self._text = bytearray()
        self._next_id = 0

    def call(self, method: str, params: object, timeout_s: float | None = None) -> object:
        """Send a request and wait for the reply; `CallError` if it is an error, `ConnectError` if the
        connection ends.
        """
        return self.answer(self.ask(method, params), timeout_s)

    def ask(self, method: str, params: object) -> int:
        """Send a request; returns its number for `answer`."""
        self._next_id += 1
        self._send({"id": self._next_id - 1, "method": method, "params": params})
        return self._next_id - 1

    def answer(self, ident: int, timeout_s: float | None = None) -> object:
        """Wait for the reply to a request; see `call`."""
        self._sock.settimeout(timeout_s)
        while True:
            message = self._receive()
            if "method" not in message and message.get("id") == ident:
                if message.get("error") is not None:
                    raise CallError(message["error"])
                return message.get("result")
            self._take_unasked(message)

    def wait(self, seconds: float) -> None:
        """Return when a notification has arrived, or after `seconds`."""
        if self.notifications:
            return
        self._sock.settimeout(max(seconds, 0.0) or 1e-6)
        try:
            message = self._receive()
        except TimeoutError:
            return
        self._take_unasked(message)

    def take(self) -> list[tuple[str, object]]:
        """Remove and return the notifications that have arrived, without waiting."""
        while True:
            known = len(self.notifications)
            self._sock.settimeout(1e-6)
            try:
                message = self._receive()
            except TimeoutError:
                break
            self._take_unasked(message)
            if len(self.notifications) == known and not self._text:
                break
        taken, self.notifications = self.notifications, []
        return taken

    def fileno(self) -> int:
        """The descriptor to watch for input."""
        return self._sock.fileno()

    def close(self) -> None:
        self._sock.close()

    def _take_unasked(self, message: dict[str, object]) -> None:
        if message.get("method") == "echo":
            self._send({"id": message.get("id"), "result": message.get("params"), "error": None})
        elif "method" in message:
            self.notifications.append((str(message["method"]), message.get("params")))

    def _send(self, message: object) -> None:
        from pyovn.core.json_values import text_of

        try:
            self._sock.settimeout(None)
            self._sock.sendall(text_of(message).encode(errors="surrogateescape"))
        except OSError as error:
            raise self._tls_alert() or _lost(error) from None

    def _tls_alert(self) -> ConnectError | None:
        """The TLS alert with which the peer has closed the connection, if there is one."""
        try:
            self._sock.settimeout(QUIET_S)
            self._sock.recv(CHUNK)
        except OSError as error:
            return _lost(error) if getattr(error, "reason", None) else None
        return None

    def _receive(self) -> dict[str, object]:
        """Wait for the next message.

        Parsing always restarts at the beginning of the buffer, so a long message is parsed again only when the buffer
        has doubled or no more data arrives.
        """
        tried = 0
        while True:
            if self._text.endswith(_ENDS):
                if len(self._text) < 2 * tried and not self._is_quiet():
                    continue
                message = self._parse()
                if message is not None:
                    return message
                tried = len(self._text)
            self._text += self._recv()

    def _is_quiet(self) -> bool:
        """Wait up to `QUIET_S` for more data and buffer it; returns True if none came."""
        timeout = self._sock.gettimeout()
        self._sock.settimeout(QUIET_S)
        try:
            self._text += self._recv()
        except TimeoutError, ConnectError:
            # The connection may have ended right after a complete message, so let the caller parse the buffer.
            return True
        finally:
            self._sock.settimeout(timeout)
        return False

    def _parse(self) -> dict[str, object] | None:
        from pyovn.core.json_values import value_at

        try:
            text = self._text.decode().lstrip()
            message, end = value_at(text)
        except ValueError:
            return None
        self._text = bytearray(text[end:].lstrip().encode())
        if not isinstance(message, dict):
            raise ConnectError("Protocol error")
        return message

    def _recv(self) -> bytes:
        try:
            data = self._sock.recv(CHUNK)
        except TimeoutError:
            raise
        except OSError as error:
            raise _lost(error) from None
        if not data:
            raise ConnectError("End of file")
        return data


def _lost(error: OSError) -> ConnectError:
    """Convert a socket error to a `ConnectError`.

    A TLS error has no errno, but a `reason` such as an expired certificate.
    """
    reason = getattr(error, "reason", None)
    if not reason and type(error).__module__ == "ssl":
        return ConnectError("End of file")
    return ConnectError(
        f"Protocol error: {reason.lower().replace('_', ' ')}" if reason else posix.strerror(error.errno or 0)
    )


def end_after(seconds: int, handler: Callable[[int, object], None] | None = None) -> None:
    """End this process by SIGALRM after this many seconds, as Open vSwitch's programs do.

    A `handler` must end it instead.
    """
    _signal.signal(_signal.SIGALRM, _signal.SIG_DFL if handler is None else handler)
    _signal.alarm(seconds)


def connect(
    remote: str, *, default_port: int = 6640, secure: Secure | None = None, timeout_s: float | None = None
) -> BlockingClient:
    """Connect to the first reachable remote in a comma-separated list of `unix:FILE`, `tcp:HOST:PORT` and, with
    `secure`, `ssl:HOST:PORT`. For `punix:FILE` and `ptcp:PORT[:HOST]`, wait for the server to connect. `ConnectError`
    has the last remote's reason. `timeout_s` limits the TCP and TLS handshakes.
    """
    return BlockingClient(dial(remote, default_port=default_port, secure=secure, timeout_s=timeout_s))


def dial(remote: str, *, default_port: int, secure: Secure | None = None, timeout_s: float | None = None) -> socket:
    """The socket to the first reachable remote; see `connect`."""
    reason = UNKNOWN_REMOTE
    for part in remote.split(","):
        try:
            return _dial(part, default_port, secure, timeout_s)
        except TimeoutError:
            reason = TIMED_OUT
        except OSError as error:
            reason = (
                posix.strerror(error.errno)
                if error.errno and not isinstance(error, gaierror)
                else error.strerror or str(error)
            )
        except ValueError:
            reason = UNKNOWN_REMOTE
    raise ConnectError(reason)


def _dial(remote: str, default_port: int, secure: Secure | None, timeout_s: float | None) -> socket:
    scheme, _, rest = remote.partition(":")
    if scheme in ("punix", "ptcp") and rest:
        return _accept(scheme, rest)
    if scheme == "unix" and rest:
        sock = socket(AF_UNIX, SOCK_STREAM)
        _connect_unix(sock, rest)
        return sock
    if not rest or not (scheme == "tcp" or (scheme == "ssl" and secure)):
        raise ValueError(remote)
    host, _, port = rest[1:].partition("]") if rest.startswith("[") else rest.partition(":")
    number = int(port.removeprefix(":") or default_port)
    if number > 65535:
        raise ValueError(remote)
    sock = _dial_tcp(host, number, timeout_s)
    return secure(sock, host) if scheme == "ssl" and secure else sock


def _accept(scheme: str, place: str) -> socket:
    """Listen at `place`, which is a socket file or PORT[:HOST], and return the first connection."""
    from socket import create_server
    from socket import socket as full_socket

    if scheme == "punix":
        listener = full_socket(AF_UNIX, SOCK_STREAM)
        listener.bind(place)
        listener.listen(1)
    else:
        port, _, host = place.partition(":")
        listener = create_server((host, int(port)))
    try:
        return listener.accept()[0]
    finally:
        listener.close()
        if scheme == "punix":
            posix.unlink(place)


def _dial_tcp(host: str, port: int, timeout_s: float | None) -> socket:
    from socket import IPPROTO_TCP, TCP_NODELAY, create_connection

    sock = create_connection((host, port), timeout_s)
    sock.setsockopt(IPPROTO_TCP, TCP_NODELAY, 1)
    return sock


def _connect_unix(sock: socket, file: str) -> None:
    """Connect to a unix socket. A path that is too long for the kernel is opened through its directory."""
    if len(file.encode(errors="surrogateescape")) <= 107:
        sock.connect(file)
        return
    import os

    directory = os.open(os.path.dirname(file), os.O_PATH | os.O_DIRECTORY)
    try:
        sock.connect(f"/proc/self/fd/{directory}/{os.path.basename(file)}")
    finally:
        os.close(directory)
