"""The content of the page: the picture with its problems, rebuilt when rows have changed."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby

from pyovn.catalogue.fix import is_testable, line_of
from pyovn.core.printable import legible
from pyovn.diagnostics.engine.explain.result import Answer, Hop, Verdict
from pyovn.diagnostics.model.database.fetch import fetch_in
from pyovn.diagnostics.model.database.versions import newer_release_in
from pyovn.diagnostics.tools.map.content import content
from pyovn.diagnostics.tools.map.parts import Parts
from pyovn.diagnostics.tools.map.search import Index
from pyovn.diagnostics.tools.picture.network import picture
from pyovn.diagnostics.tools.picture.picture import Picture
from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.store import Store

PLACES = {"outside": "physical network", "switch": "switch", "router": "router"}
"""Maps each kind of hop on a packet's path to the picture's kind of box."""
KEPT_VIEWS = 16


class View:
    """The picture of the network in a northbound and a southbound database.

    Without a southbound database, there are no hosts.
    """

    def __init__(
        self, northbound: Store, southbound: Store | None, *, is_live: bool = True, drawn: Picture | None = None
    ) -> None:
        """`drawn` is the picture, if the databases never change and it has already been made."""
        self._drawn = drawn
        self.picture = Picture((), ())
        self.number = 0
        """The version number, which is incremented whenever the picture changes."""
        self._revision = 0
        """Like `number`, for any change of a row. A new route changes an answer, but not the picture."""
        self._is_live = is_live
        self._connected: list[bool] = []
        self._parts = Parts(self.picture)
        self._index: Index | None = None
        self._states: dict[frozenset[tuple[str, str]], bytes] = {}
        """The JSON of the most recent views of the current picture, keyed by query parameters."""
        self.show(northbound, southbound)

    def show(self, northbound: Store, southbound: Store | None) -> None:
        """Show the network of these databases from now on."""
        self.northbound = northbound
        self.southbound = southbound
        self.stores = [store for store in (northbound, southbound) if store is not None]
        self._finder = Finder(*self.stores)
        self._is_followed = True

    def lose_track(self) -> None:
        """Note that the databases are copies whose servers no longer answer, until the next `show`."""
        self._is_followed = False

    def look(self) -> int:
        """Rebuild the picture if the databases have changed, and return its version number."""
        connected = [store.connected and self._is_followed for store in self.stores]
        if (not self._drawn and self._finder.read_changes()) or connected != self._connected:
            self._revision += 1
            current = self._drawn or self._draw()
            if current != self.picture or connected != self._connected:
                self.number = self.number + 1
                self.picture = current
                self._connected = connected
                self._parts = Parts(current)
                self._index = None
                self._states = {}
        return self.number

    def _draw(self) -> Picture:
        return picture(
            self.northbound, self.southbound, self._finder.find(newer_release_in(map(fetch_in, self.stores)))
        )

    def is_connected(self) -> bool:
        """Whether the rows of all databases are up to date."""
        return all(store.connected for store in self.stores)

    def seen(self) -> Picture:
        """Update the picture and return it."""
        self.look()
        return self.picture

    def status(self) -> bytes:
        """The versions of the picture and of the rows, and whether they are current, as JSON."""
        return json.dumps(self._status() | {"revision": self._revision}).encode()

    def _status(self) -> dict[str, object]:
        return {"number": self.look(), "connected": all(self._connected), "live": self._is_live}

    def state(self, query: Mapping[str, str]) -> bytes:
        """One view of the page, as JSON; `content.py` describes the parameters."""
        status = self._status()
        key = frozenset(query.items())
        if key not in self._states:
            self._states = dict(list(self._states.items())[-KEPT_VIEWS:])
            self._states[key] = json.dumps(status | content(self._parts, query)).encode()
        return self._states[key]

    def search(self, query: Mapping[str, str]) -> bytes:
        """The results for the words in the parameter `q`, as JSON; with `only=ports`, only ports and services."""
        self._index = self._index or Index(self._parts)
        return json.dumps(self._index.search(query.get("q", ""), only_ports=query.get("only") == "ports")).encode()

    def answer(self, result: Answer, sections: Iterable[tuple[str, Sequence[str]]] = ()) -> bytes:
        """An answer with the boxes on its path, as JSON. `sections` has the labels and lines of `pyovn why`."""
        zone = f"the row is in zone {result.zone}" if result.zone else ""
        notes = (zone, *result.guesses, *result.advice, *result.incomplete, *result.notes, result.unchecked)
        fields = {
            "reached": result.reached,
            "certain": result.certain,
            "sentence": result.sentence,
            "sections": [(label, list(map(legible, lines))) for label, lines in sections],
            "way": [{"title": hop.name, "kind": hop.kind, "host": hop.host} for hop in result.way],
            "places": self._places(result.way),
            "back": self._places(result.back),
            "stop": self._stop(result),
            "hosts": sorted({hop.host for hop in (*result.way, *result.back)} - {""}),
            "row": f"{result.row.table} {result.row.name}, column {result.row.column}" if result.row else "",
            "uuid": result.row.uuid if result.row else "",
            "remedy": list(map(line_of, result.remedy)),
            "depends": result.depends,
            "notes": [note for note in dict.fromkeys(notes) if note],
            "owner": result.owner,
            "effect": result.effect,
            "opens": result.opens,
            "closes": result.closes,
            "testable": is_testable(result.remedy) and not result.effect,
        }
        return json.dumps(fields).encode()

    def _stop(self, result: Answer) -> str:
        """The parameter `stop` of the path's view. Empty if the traffic is not known to stop."""
        if result.reached:
            return ""
        if result.stop is None or result.stop.hop is None:
            is_of_reply = result.stop is not None and result.stop.direction == "reply" and result.back
            return f"somewhere {'reply' if is_of_reply else 'request'} 0" if result.verdict is Verdict.NO else ""
        leg, hops, last = "request", result.way, result.stop.hop
        if last >= len(hops):
            leg, hops, last = "reply", result.back, last - len(hops)
        position = len(self._places(hops[: last + 1]))
        if last and hops[last].kind == "port":
            position += 1
        return f"{'no' if result.verdict is Verdict.NO else 'unknown'} {leg} {position}"

    def _places(self, way: Sequence[Hop]) -> list[str]:
        """The ids of the boxes on a path.

        A hop's UUID is preferred to its name, because switches and routers may share a name. A transit switch counts
        once, although the packet passes its copies in two zones.
        """
        named = {(str(place.kind), place.title): place.id for place in self.picture.places}
        refs = (hop.uuid or named.get((PLACES.get(hop.kind, ""), hop.name)) for hop in way)
        return [ref for ref, _ in groupby(refs) if ref]


def table_answer(verdict: Verdict, lines: Sequence[str]) -> bytes:
    """The answer about groups or several kinds of traffic, as JSON. `lines` are those of `pyovn why`."""
    word, _, headline = lines[0].partition(": ")
    fields = {
        "reached": verdict.reached,
        "certain": verdict.certain,
        "sections": [(word, [legible(headline)])],
        "table": "\n".join(legible(line.rstrip()) for line in lines[2:]),
    }
    return json.dumps(fields).encode()


def refusal(text: str, field: str = "") -> bytes:
    """The error message for a question that cannot be answered, as JSON. `field` is the form's field with the error."""
    return json.dumps({"refused": text} | ({"field": field} if field else {})).encode()
