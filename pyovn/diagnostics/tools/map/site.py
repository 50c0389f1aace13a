"""The map's HTTP endpoints: the page, its views, reachability questions, and change notifications."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Protocol

from pyovn.core.machine import NEVER
from pyovn.diagnostics.tools.map.files import FILES
from pyovn.diagnostics.tools.map.view import refusal
from pyovn.diagnostics.tools.web.http import Request, Response
from pyovn.diagnostics.tools.web.prometheus import CONTENT_TYPE
from pyovn.diagnostics.tools.web.server import FIELDS, NOT_FOUND, Server

JSON = "application/json"
SVG = "image/svg+xml"
EVENTS = "text/event-stream"

LOOK_S, BEAT_S = 1.0, 20.0
"""The seconds between checks for a changed picture, and between keepalives on an event stream."""

Then = Callable[[bytes], None]
Ask = Callable[[str, str, str, Then], bool]
"""Submits a reachability question: source, destination, traffic, and a callback for the answer. Returns False if the
queue is full.
"""


class Seen(Protocol):
    """The methods of `View` that `Site` calls."""

    def look(self) -> int:
        """Update the picture and return its version number."""

    def state(self, query: Mapping[str, str]) -> bytes:
        """The view of the page that the parameters choose, as JSON."""

    def search(self, query: Mapping[str, str]) -> bytes:
        """The results of a search, as JSON."""


class Site(Server):
    """The HTTP server of `pyovn map`: serves the page's files, the `View`, reachability answers and metrics."""

    def __init__(
        self,
        view: Seen,
        ask: Ask,
        metrics: Callable[[], str],
        names: Collection[str] = (),
        ask_briefly: Ask | None = None,
    ) -> None:
        """`ask_briefly` answers without testing the fix."""
        super().__init__(names)
        self._ask_briefly = ask_briefly or ask
        self._view = view
        self._ask = ask
        self._metrics = metrics
        self._watchers: dict[int, int] = {}
        """The connections that have requested `/events`, each with the last picture version that was sent to it."""
        self._look_at = self._beat_at = 0.0

    def tick(self, now: float) -> None:
        """Send the picture's version to the event streams if it has changed or a keepalive is due, and disconnect idle
        clients.
        """
        self._watchers = {port: sent_version for port, sent_version in self._watchers.items() if port in self._streams}
        if self._watchers and now >= self._look_at:
            self._look_at = now + LOOK_S
            number = self._view.look()
            is_beat = now >= self._beat_at
            self._beat_at = now + BEAT_S if is_beat else self._beat_at
            for port, sent_version in self._watchers.items():
                if sent_version != number or is_beat:
                    self._watchers[port] = number
                    self._effects.append((port, self._streams[port].connection.more(f"data: {number}\n\n".encode())))
        super().tick(now)

    def due(self) -> float:
        return min(self._look_at if self._watchers.keys() & self._streams.keys() else NEVER, super().due())

    def _answer(self, port: int, request: Request) -> None:
        if request.path == "/events" and request.method == "GET":
            stream = self._streams[port]
            self._watchers[port] = -1
            stream.is_waiting = True
            self._effects.append((port, stream.connection.begin(200, FIELDS | {"Content-Type": EVENTS})))
        elif request.path == "/why":
            self._question(port, request)
        else:
            self._send(port, self._page(request.path, request.query))

    def _page(self, path: str, query: Mapping[str, str]) -> Response:
        if path == "/state":
            return Response(self._view.state(query), JSON)
        if path == "/search":
            return Response(self._view.search(query), JSON)
        if path == "/metrics":
            return Response(self._metrics().encode(), CONTENT_TYPE)
        if path in FILES:
            return Response(*FILES[path])
        return NOT_FOUND

    def _question(self, port: int, request: Request) -> None:
        asked = [request.query.get(name, "").strip() for name in ("from", "to", "traffic")]
        if not asked[0] or not asked[1]:
            self._send(port, Response(refusal("Choose a source and a destination."), JSON))
            return
        respond = self._defer(port)
        ask = self._ask_briefly if request.query.get("preview") == "no" else self._ask
        if not ask(asked[0], asked[1], asked[2] or "icmp", lambda answer: respond(Response(answer, JSON))):
            self._streams[port].is_waiting = False
            self._send(port, Response(refusal("Too many requests are waiting. Try again in a moment."), JSON, 503))
