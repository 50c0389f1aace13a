"""The HTTP server of `pyovn metrics`."""

from __future__ import annotations

from collections.abc import Callable, Collection

from pyovn.core.management import Later
from pyovn.diagnostics.tools.web.http import Request, Response
from pyovn.diagnostics.tools.web.prometheus import CONTENT_TYPE
from pyovn.diagnostics.tools.web.server import NOT_FOUND, Server


class Exporter(Server):
    """Serves `/metrics`. `collect` starts a collection in the background and must enforce its own timeout.

    Only one collection runs at a time, and its result goes to all waiting requests.
    """

    def __init__(self, collect: Callable[[], Later], names: Collection[str] = ()) -> None:
        super().__init__(names)
        self._collect = collect
        self._collection: Later | None = None
        self._waiting: list[Callable[[Response], None]] = []

    def _answer(self, port: int, request: Request) -> None:
        if request.path == "/metrics":
            self._waiting.append(self._defer(port))
            self._collection = self._collection or self._collect()
        else:
            self._send(port, NOT_FOUND)

    def tick(self, now: float) -> None:
        """Send the result of a collection that has ended."""
        if (ended := self._collection) is not None and ended.done:
            problem = f"The metrics could not be collected: {ended.problem}\n"
            response = (
                Response(problem.encode(), status=503) if ended.problem else Response(ended.text.encode(), CONTENT_TYPE)
            )
            waiting, self._waiting, self._collection = self._waiting, [], None
            for respond in waiting:
                respond(response)
        super().tick(now)

    def due(self) -> float:
        return 0.0 if self._collection is not None and self._collection.done else super().due()
