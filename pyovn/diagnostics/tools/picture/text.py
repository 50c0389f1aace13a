"""Writes a picture as a tree of text, for terminals."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator

from pyovn.catalogue.fault import Fault
from pyovn.core.printable import printable
from pyovn.diagnostics.tools.picture.picture import Element, Picture, limit_of, lines
from pyovn.diagnostics.tools.picture.tree import Trees, trees

BOLD = "\x1b[1m"
DIM = "\x1b[2m"
RED = "\x1b[31m"
YELLOW = "\x1b[33m"
END = "\x1b[0m"
KINDS = {"physical network": "33", "switch": "34", "router": "35", "host": "32"}
"""The ANSI color code for each kind of box."""


def text(picture: Picture, *, color: bool = False) -> str:
    """Format a picture as text. With `color`, it contains ANSI escape sequences."""
    paint = _painted if color else _plain
    limit = limit_of(picture)
    network = [place for place in picture.places if place.kind != "host"]
    hosts = [place for place in picture.places if place.kind == "host"]
    shown = list(_tree(trees(network, picture.links), limit, paint))
    if network and hosts:
        shown.append("")
    for place in hosts:
        shown += _place(place, 0 if network else limit, ("", "  "), paint)
    return "".join(f"{line}\n" for line in shown)


def _painted(code: str, words: str) -> str:
    return f"{code}{words}{END}" if words else ""


def _plain(_: str, words: str) -> str:
    return words


Paint = Callable[[str, str], str]
Indent = tuple[str, str]
"""The prefix of a box's first line, and the prefix of its other lines."""


def _tree(forest: Trees, limit: int, paint: Paint) -> Iterator[str]:
    """List each box under its parent. Links that are not tree edges are mentioned by name."""
    also = defaultdict[str, list[str]](list)
    for one, other in (link.ends for link in forest.others):
        also[one].append(f"also linked to {forest.places[other].kind} {forest.places[other].title}")
    waiting = [(ref, ("", "")) for ref in reversed(forest.roots)]
    while waiting:
        ref, (first, rest) = waiting.pop()
        below = forest.below.get(ref, [])
        place = forest.places[ref]
        shown = place._replace(notes=(*place.notes, *also[ref]))
        yield from _place(shown, limit, (first, rest + ("│ " if below else "  ")), paint)
        for child in reversed(below):
            is_last = child == below[-1]
            waiting.append((child, (rest + ("└ " if is_last else "├ "), rest + ("  " if is_last else "│ "))))


def _place(place: Element, limit: int, indent: Indent, paint: Paint) -> Iterator[str]:
    first, rest = indent
    notes = ", ".join(map(printable, place.notes))
    title = paint(f"{BOLD}\x1b[{KINDS[place.kind]}m", printable(place.title))
    yield f"{first}{place.kind} {title}  {paint(DIM, notes)}".rstrip()
    yield from (f"{rest}{_warning(problem, paint)}" for problem in place.problems)
    listed = lines(place, limit)
    width = max((len(printable(line.title)) for line in listed if not line.uuid), default=0)
    for line in listed:
        name = f"{line.state} {line.title}" if line.uuid else line.title
        yield f"{rest}{printable(name):{width}}  {paint(DIM, printable(line.detail))}".rstrip()
        yield from (f"{rest}  {_warning(problem, paint)}" for problem in line.problems)


def _warning(problem: Fault, paint: Paint) -> str:
    return paint(YELLOW if problem.is_warning else RED, f"! {printable(problem.text)}")
