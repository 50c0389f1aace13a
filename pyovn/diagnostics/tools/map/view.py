"""The content of the page: the picture with its problems, rebuilt when rows have changed."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence

from pyovn.catalogue.fix import is_testable, line_of
from pyovn.core.printable import printable
from pyovn.diagnostics.engine.explain.result import Answer, Hop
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

    def look(self) -> int:
        """Rebuild the picture if the databases have changed, and return its version number."""
        connected = [store.connected for store in self.stores]
        if (not self._drawn and self._finder.read_changes()) or connected != self._connected:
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

    def state(self, query: Mapping[str, str]) -> bytes:
        """One view of the page, as JSON; `content.py` describes the parameters."""
        status = {"number": self.look(), "connected": all(self._connected), "live": self._is_live}
        key = frozenset(query.items())
        if key not in self._states:
            self._states = dict(list(self._states.items())[-KEPT_VIEWS:])
            self._states[key] = json.dumps(status | content(self._parts, query)).encode()
        return self._states[key]

    def search(self, query: Mapping[str, str]) -> bytes:
        """The results for the words in the parameter `q`, as JSON; with `only=ports`, only ports."""
        self._index = self._index or Index(self._parts)
        return json.dumps(self._index.search(query.get("q", ""), only_ports=query.get("only") == "ports")).encode()

    def answer(self, result: Answer, sections: Iterable[tuple[str, Sequence[str]]] = ()) -> bytes:
        """An answer with the boxes on its path, as JSON. `sections` has the labels and lines of `pyovn why`."""
        last = [] if result.reached else self._places(result.back or result.way)
        zone = f"the row is in zone {result.zone}" if result.zone else ""
        notes = (zone, *result.guesses, *result.advice, *result.incomplete, *result.notes, result.unchecked)
        fields = {
            "reached": result.reached,
            "certain": result.certain,
            "sentence": result.sentence,
            "sections": [(label, list(map(printable, lines))) for label, lines in sections],
            "way": [{"title": hop.name, "kind": hop.kind, "host": hop.host} for hop in result.way],
            "places": self._places(result.way),
            "back": self._places(result.back),
            "stop": last[-1] if last else "",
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

    def _places(self, way: Sequence[Hop]) -> list[str]:
        """The ids of the boxes on a path.

        A hop's UUID is preferred to its name, because switches and routers may share a name.
        """
        named = {(str(place.kind), place.title): place.id for place in self.picture.places}
        return [ref for hop in way if (ref := hop.uuid or named.get((PLACES.get(hop.kind, ""), hop.name)))]


def refusal(text: str) -> bytes:
    """The error message for a question that cannot be answered, as JSON."""
    return json.dumps({"refused": text}).encode()
