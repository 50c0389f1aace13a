"""The server of the map, as a machine with a stream for each browser.

It only shows. A request that another site caused, or that is for another host name, is refused, so no page that somebody visits can read
the network through the browser.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Any, Protocol

from pyovn.core.machine import NEVER, Close, Closed, Opened
from pyovn.map.files import FILES
from pyovn.map.http import BadRequest, Connection, Request, Response
from pyovn.map.view import refusal

JSON, SVG, EVENTS = "application/json", "image/svg+xml", "text/event-stream"
FIELDS = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}
"""The header fields of every response."""

MAX_STREAMS, IDLE_S, LOOK_S, BEAT_S = 200, 60.0, 1.0, 20.0
"""How many browsers there can be, when a silent one is left, and how often watchers are told of changes, or that there are none."""

Then = Callable[[bytes], None]
Ask = Callable[[str, str, str, Then], bool]
"""Asks whether the first reaches the second with some traffic, and passes on the answer; False if too many questions wait."""


class Seen(Protocol):
    """What the site shows."""

    def look(self) -> int:
        """The number of the picture, which changes with it."""

    def state(self, query: Mapping[str, str]) -> bytes:
        """The view of the page that the parameters choose, as JSON."""

    def search(self, query: Mapping[str, str]) -> bytes:
        """The results of a search, as JSON."""


@dataclass(slots=True)
class _Stream:
    """A browser's connection."""

    heard: float
    connection: Connection = field(default_factory=Connection)
    asks: Request | None = None
    """The question whose answer it waits for."""
    watches: int | None = None
    """The number of the picture that it was last told of, if it follows changes."""


class Site:
    """Serves a view to browsers. `names` are the host names, besides addresses of this machine, under which it is asked for."""

    def __init__(self, view: Seen, ask: Ask, metrics: Callable[[], str], names: Collection[str] = ()) -> None:
        self._view = view
        self._ask = ask
        self._metrics = metrics
        self._names = frozenset(name.lower() for name in ("localhost", *names))
        self._streams: dict[int, _Stream] = {}
        self._effects: list[tuple[int, Any]] = []
        self._look_at = self._beat_at = 0.0

    # The machine

    def receive(self, port: int, data: Any, now: float) -> None:
        """Take what a browser sends."""
        if isinstance(data, Opened):
            if len(self._streams) >= MAX_STREAMS:
                self._effects.append((port, Close("there are too many connections")))
            else:
                self._streams[port] = _Stream(now)
        elif isinstance(data, Closed):
            self._streams.pop(port, None)
        elif isinstance(data, bytes) and port in self._streams:
            stream = self._streams[port]
            stream.heard = now
            stream.connection.receive(data)
            self._serve(port, stream)

    def tick(self, now: float) -> None:
        """Tell watchers of changes, and leave those that are silent."""
        watchers = [(port, stream) for port, stream in self._streams.items() if stream.watches is not None]
        if watchers and now >= self._look_at:
            self._look_at = now + LOOK_S
            number, is_beat = self._view.look(), now >= self._beat_at
            self._beat_at = now + BEAT_S if is_beat else self._beat_at
            for port, stream in watchers:
                if stream.watches != number or is_beat:
                    stream.watches = number
                    self._effects.append((port, stream.connection.more(f"data: {number}\n\n".encode())))
        for port in [port for port, stream in self._streams.items() if self._ends(stream) <= now]:
            self._leave(port, "silent")

    def due(self) -> float:
        """See `Machine`."""
        watched = self._look_at if any(stream.watches is not None for stream in self._streams.values()) else NEVER
        return min(watched, *(self._ends(stream) for stream in self._streams.values()), NEVER)

    def take(self) -> list[tuple[int, Any]]:
        """See `Machine`."""
        taken, self._effects = self._effects, []
        return taken

    @staticmethod
    def _ends(stream: _Stream) -> float:
        return NEVER if stream.watches is not None or stream.asks is not None else stream.heard + IDLE_S

    def _leave(self, port: int, reason: str) -> None:
        self._streams.pop(port, None)
        self._effects.append((port, Close(reason)))

    # Requests

    def _serve(self, port: int, stream: _Stream) -> None:
        """Answer the requests that have arrived, one after the other."""
        try:
            while port in self._streams and (request := stream.connection.take_request()):
                self._answer(port, stream, request)
        except BadRequest as error:
            fields = FIELDS | {"Connection": "close"} | ({"Allow": "GET, HEAD"} if error.status == 405 else {})
            self._effects.append((port, stream.connection.respond(Response(f"{error}\n".encode(), status=error.status), fields)))
            self._leave(port, str(error))

    def _answer(self, port: int, stream: _Stream, request: Request) -> None:
        said = self._refusal(request.headers)
        if said:
            self._send(port, Response(f"{said}\n".encode(), status=403))
        elif request.path == "/events" and request.method == "GET":
            stream.watches = -1
            self._effects.append((port, stream.connection.begin(200, FIELDS | {"Content-Type": EVENTS})))
        elif request.path == "/why":
            self._question(port, stream, request)
        else:
            self._send(port, self._page(request.path, request.query))

    def _page(self, path: str, query: Mapping[str, str]) -> Response:
        if path == "/state":
            return Response(self._view.state(query), JSON)
        if path == "/search":
            return Response(self._view.search(query), JSON)
        if path == "/metrics":
            return Response(self._metrics().encode(), "text/plain; version=0.0.4; charset=utf-8")
        if path in FILES:
            return Response(*FILES[path])
        return Response(b"There is no such page.\n", status=404)

    def _question(self, port: int, stream: _Stream, request: Request) -> None:
        asked = [request.query.get(name, "").strip() for name in ("from", "to", "traffic")]
        if not asked[0] or not asked[1]:
            self._send(port, Response(refusal("Choose a source and a destination."), JSON))
            return
        stream.asks = request

        def then(answer: bytes) -> None:
            if self._streams.get(port) is stream:
                stream.asks = None
                self._send(port, Response(answer, JSON))
                self._serve(port, stream)

        if not self._ask(asked[0], asked[1], asked[2] or "icmp", then):
            stream.asks = None
            self._send(port, Response(refusal("Too many requests are waiting. Try again in a moment."), JSON, 503))

    def _send(self, port: int, response: Response) -> None:
        connection = self._streams[port].connection
        self._effects.append((port, connection.respond(response, FIELDS)))
        if connection.is_over:
            self._leave(port, "served")

    def _refusal(self, headers: Mapping[str, str]) -> str:
        """Why a request gets nothing; empty if it does."""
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
        """Whether a name in a request is this server's. An address always is: no other site can take one as its name."""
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
