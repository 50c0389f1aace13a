"""The map's HTTP endpoints: the page, its views, and reachability questions.

A page asks for `/status` every second. It keeps no request open, because a browser has only six connections to a
server for all its tabs.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Protocol

from pyovn.diagnostics.tools.map.files import FILES
from pyovn.diagnostics.tools.map.view import refusal
from pyovn.diagnostics.tools.web.http import Request, Response
from pyovn.diagnostics.tools.web.prometheus import CONTENT_TYPE
from pyovn.diagnostics.tools.web.server import NOT_FOUND, Server

JSON = "application/json"
SVG = "image/svg+xml"

Then = Callable[[bytes], None]
Ask = Callable[[str, str, str, Then], bool]
"""Submits a reachability question: source, destination, traffic, and a callback for the answer. Returns False if the
queue is full.
"""


class Seen(Protocol):
    """The methods of `View` that `Site` calls."""

    def status(self) -> bytes:
        """The versions of the picture and of the rows, as JSON."""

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

    def _answer(self, port: int, request: Request) -> None:
        if request.path == "/why":
            self._question(port, request)
        else:
            self._send(port, self._page(request.path, request.query))

    def _page(self, path: str, query: Mapping[str, str]) -> Response:
        if path == "/status":
            return Response(self._view.status(), JSON)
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
        if not ask(asked[0], asked[1], asked[2], lambda answer: respond(Response(answer, JSON))):
            self._streams[port].is_waiting = False
            self._send(port, Response(refusal("Too many requests are waiting. Try again in a moment."), JSON, 503))
