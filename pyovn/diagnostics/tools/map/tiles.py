"""Describes groups as tiles, for a network that is too large for one picture. Each tile leads to its group's view."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pyovn.diagnostics.model.clouds.naming import QUALIFIER
from pyovn.diagnostics.tools.map.cards import notes_of
from pyovn.diagnostics.tools.map.parts import OWNERS, Group
from pyovn.diagnostics.tools.picture.network import natural

MAX_NAMES = 3


def tiles(groups: Iterable[tuple[Group, dict[str, str]]]) -> list[dict[str, Any]]:
    """The JSON objects for groups and the parameters of their views. Groups with problems come first."""
    return sorted((_tile(group, view) for group, view in groups), key=lambda tile: not tile["mistakes"])


def _tile(group: Group, view: dict[str, str]) -> dict[str, Any]:
    ports = [port for place in group.members for port in place.ports]
    switches = [place for place in group.members if place.kind == "switch" and place.id != group.id]
    switches.sort(key=lambda place: natural(place.title))
    problems = {problem for place in group.members for problem in place.all_problems()}
    if group.kind in ("switch", "host"):
        note = ", ".join(notes_of(group.members[0]))
    else:
        note = _first([place.title for place in switches])
    # The names of ports also tell apart groups that have the same name.
    is_ambiguous = QUALIFIER in group.title
    names = ""
    if is_ambiguous or group.kind != "router":
        names = _first(sorted((port.title for port in ports), key=natural))
    if is_ambiguous:
        note = ": ".join(filter(None, (note, names)))
    return {
        "kind": group.kind,
        "title": group.title,
        "view": view,
        "note": note,
        "names": names,
        "switches": [{"title": place.title, "notes": notes_of(place)} for place in switches[:MAX_NAMES]],
        "places": [] if group.kind in OWNERS else [place.id for place in group.members],
        "counts": {"switch": len(switches), "port": len(ports)},
        "down": sum(port.state == "down" for port in ports),
        "mistakes": sum(not problem.is_warning for problem in problems),
    }


def _first(names: list[str]) -> str:
    shown = ", ".join(names[:MAX_NAMES])
    return f"{shown}, …" if len(names) > MAX_NAMES else shown
