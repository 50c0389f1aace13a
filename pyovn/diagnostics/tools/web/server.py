"""A read-only HTTP server, as a state machine with a stream for each client.

Cross-site requests and requests for another hostname are refused, so other web pages cannot read the network through a
user's browser.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Any

from pyovn.core.machine import NEVER, Close, Closed, Opened
from pyovn.diagnostics.tools.web.http import BadRequest, Connection, Request, Response

FIELDS = {
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        "form-action 'none'; frame-ancestors 'none'"
    ),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""The header fields of every response."""

MAX_STREAMS, IDLE_S = 200, 60.0
"""The maximum number of clients, and the idle timeout in seconds."""

NOT_FOUND = Response(b"There is no such page.\n", status=404)


@dataclass(slots=True)
class Stream:
    """A client's connection. `heard` is the time at which it last sent data."""

    heard: float
    connection: Connection = field(default_factory=Connection)
    is_waiting: bool = False
    """Whether a response is pending, in which case the idle timeout does not apply."""


class Server(ABC):
    """An HTTP server. `names` are the hostnames that it accepts in the `Host` field, in addition to IP addresses."""

    def __init__(self, names: Collection[str]) -> None:
        self._names = frozenset(name.lower() for name in ("localhost", *names))
        self._streams: dict[int, Stream] = {}
        self._effects: list[tuple[int, Any]] = []

    @abstractmethod
    def _answer(self, port: int, request: Request) -> None:
        """Answer a request that has passed the hostname and origin checks, with `_send` or `_defer`.

        `port` identifies the client's connection.
        """

    # The `Machine` interface

    def receive(self, port: int, data: Any, now: float) -> None:
        """Handle a new connection, a closed connection, or bytes from a client."""
        if isinstance(data, Opened):
            if len(self._streams) >= MAX_STREAMS:
                self._effects.append((port, Close("there are too many connections")))
            else:
                self._streams[port] = Stream(now)
        elif isinstance(data, Closed):
            self._streams.pop(port, None)
        elif isinstance(data, bytes) and port in self._streams:
            stream = self._streams[port]
            stream.heard = now
            stream.connection.receive(data)
            self._serve(port, stream)

    def tick(self, now: float) -> None:
        """Disconnect idle clients."""
        for port in [port for port, stream in self._streams.items() if self._ends(stream) <= now]:
            self._leave(port, "silent")

    def due(self) -> float:
        return min(map(self._ends, self._streams.values()), default=NEVER)

    def take(self) -> list[tuple[int, Any]]:
        taken, self._effects = self._effects, []
        return taken

    @staticmethod
    def _ends(stream: Stream) -> float:
        return NEVER if stream.is_waiting else stream.heard + IDLE_S

    def _leave(self, port: int, reason: str) -> None:
        self._streams.pop(port, None)
        self._effects.append((port, Close(reason)))

    # Serving requests

    def _serve(self, port: int, stream: Stream) -> None:
        """Answer the requests that have arrived, one after the other."""
        try:
            while port in self._streams and (request := stream.connection.take_request()):
                if reason := self._refusal(request.headers):
                    self._send(port, Response(f"{reason}\n".encode(), status=403))
                else:
                    self._answer(port, request)
        except BadRequest as error:
            fields = FIELDS | {"Connection": "close"} | ({"Allow": "GET, HEAD"} if error.status == 405 else {})
            self._effects.append(
                (port, stream.connection.respond(Response(f"{error}\n".encode(), status=error.status), fields))
            )
            self._leave(port, str(error))

    def _defer(self, port: int) -> Callable[[Response], None]:
        """A function that sends the response later, unless the client has disconnected."""
        stream = self._streams[port]
        stream.is_waiting = True

        def respond(response: Response) -> None:
            if self._streams.get(port) is stream:
                stream.is_waiting = False
                self._send(port, response)
                self._serve(port, stream)

        return respond

    def _send(self, port: int, response: Response) -> None:
        connection = self._streams[port].connection
        self._effects.append((port, connection.respond(response, FIELDS)))
        if connection.is_over:
            self._leave(port, "served")

    def _refusal(self, headers: Mapping[str, str]) -> str:
        """The reason for refusing a request. Empty if the request is allowed."""
        host = headers.get("host", "")
        if not self._is_own(name_of(host)):
            return "This server does not accept this hostname. Start it with --name=NAME to allow it."
        if (
            headers.get("sec-fetch-site", "none") not in ("none", "same-origin")
            or headers.get("origin", f"http://{host}") != f"http://{host}"
        ):
            return "This page does not accept requests from other sites. Type its address."
        return ""

    def _is_own(self, name: str) -> bool:
        """Whether a request's hostname is this server's.

        An IP address is always accepted, because DNS rebinding needs a name.
        """
        try:
            ip_address(name)
        except ValueError:
            return name in self._names
        return True


def name_of(host: str) -> str:
    """The name or address in a `Host` field, without the port."""
    if host.startswith("["):
        return host[1:].partition("]")[0]
    return host.partition(":")[0].lower()
