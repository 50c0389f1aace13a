"""What the page shows: the picture with its problems, made anew when rows changed."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from pyovn.northd.problems.finder import Finder
from pyovn.ovsdb.store import Store
from pyovn.picture.layout import draw
from pyovn.picture.network import METADATA, picture
from pyovn.picture.picture import Picture, RuleSet, ShownPort
from pyovn.picture.svg import svg
from pyovn.why.result import Answer, Hop

PLACES = {"outside": "physical network", "switch": "switch", "router": "router"}
"""Kinds of places on a packet's way, and how the picture calls them."""


class View:
    """The network of two databases; without a southbound database, there are no hosts."""

    def __init__(self, northbound: Store, southbound: Store | None, *, is_live: bool = True) -> None:
        self.picture = Picture((), ())
        self.number = 0
        """Changes with the picture."""
        self._is_live = is_live
        self._connected: list[bool] = []
        self._state = (-1, b"")
        self.show(northbound, southbound)

    def show(self, northbound: Store, southbound: Store | None) -> None:
        """Take other stores."""
        self.northbound, self.southbound = northbound, southbound
        self.stores = [store for store in (northbound, southbound) if store is not None]
        self._finder = Finder(*self.stores)

    def look(self) -> int:
        """Follow the databases; returns the picture's number."""
        connected = [store.connected for store in self.stores]
        if self._finder.hear() or connected != self._connected:
            found = picture(self.northbound, self.southbound, self._finder.find())
            self.number += found != self.picture or connected != self._connected
            self.picture, self._connected = found, connected
        return self.number

    def seen(self) -> Picture:
        """The picture as it is."""
        self.look()
        return self.picture

    def state(self) -> bytes:
        """Everything that the page shows, as JSON."""
        number = self.look()
        if self._state[0] != number:
            self._state = number, json.dumps(self._content()).encode()
        return self._state[1]

    def _content(self) -> dict[str, Any]:
        ports = [(port, place.id) for place in self.picture.places if place.kind == "switch" for port in place.ports]
        names = Counter(port.title for port, _ in ports if port.title != METADATA)
        hosts = {place.title: place.id for place in self.picture.places if place.kind == "host"}
        return {
            "number": self.number,
            "connected": all(self._connected),
            "live": self._is_live,
            "picture": svg(draw(self.picture)),
            "counts": Counter(place.kind for place in self.picture.places) | {"port": len(ports)},
            "ports": [
                _port(port, port.title if names[port.title] == 1 else port.name) | {"places": [switch, hosts.get(port.host, "")]}
                for port, switch in ports
            ],
            "rules": {each.id: _rules(each) for each in {each.id: each for place in self.picture.places for each in place.rules}.values()},
            "places": {place.id: [each.id for each in place.rules] for place in self.picture.places if place.rules},
            "problems": list(self._problems()),
        }

    def _problems(self) -> Iterator[dict[str, Any]]:
        """Each problem with the place that it is marked at, if there is one."""
        where = {}
        for place in self.picture.places:
            ports = () if place.kind == "host" else place.ports
            where.update({problem: place.id for port in ports for problem in port.problems} | dict.fromkeys(place.problems, place.id))
            rules = (rule for each in place.rules for rule in each.rules) if self.picture.problems else ()
            where.update({problem: place.id for rule in rules for problem in rule.problems})
        for problem in self.picture.problems:
            yield {"text": problem.text, "remedy": problem.remedy, "idle": problem.is_idle, "place": where.get(problem, "")}

    def answer(self, found: Answer) -> bytes:
        """An answer of `pyovn why` with the places on its way, as JSON."""
        way = [{"title": hop.name, "kind": hop.kind, "host": hop.host} for hop in found.way]
        last = [] if found.reached else self._places(found.back or found.way)
        return json.dumps({
            "reached": found.reached, "sentence": found.sentence, "way": way, "places": self._places(found.way),
            "row": f"{found.row.table} {found.row.name}, column {found.row.column}" if found.row else "",
            "remedy": found.remedy, "depends": found.depends, "notes": found.notes, "certain": found.certain,
            "stop": "".join(last[-1:]), "uuid": found.row.uuid if found.row else "", "owner": found.owner, "effect": found.effect,
            "opens": found.opens, "closes": found.closes,
        }).encode()  # fmt: skip

    def _places(self, way: Sequence[Hop]) -> list[str]:
        """The ids of the places on a way. Several switches or routers may have one name."""
        named = {(str(place.kind), place.title): place.id for place in self.picture.places}
        return [ref for hop in way if (ref := hop.uuid or named.get((PLACES.get(hop.kind, ""), hop.name)))]


def _port(port: ShownPort, asked: str) -> dict[str, Any]:
    """A port for the page; `asked` is the name by which it can be asked about."""
    return {
        "name": port.name, "title": port.title, "ask": asked, "switch": port.switch, "state": port.state, "addresses": port.addresses,
    }  # fmt: skip


def _rules(some: RuleSet) -> dict[str, Any]:
    return {"kind": some.kind, "title": some.title, "rules": [{"title": rule.title, "detail": rule.detail} for rule in some.rules]}


def refusal(text: str) -> bytes:
    """A question that has no answer, as JSON."""
    return json.dumps({"refused": text}).encode()
