"""Draws one switch, router, physical network, host or VM as a card: a small box with its name and main facts.

A card counts ACLs and load balancers. The page lists them when the card is selected. All text is escaped here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence

from pyovn.core.listing import counted
from pyovn.diagnostics.tools.map.lettering import TITLE, elided, width_of, wrapped
from pyovn.diagnostics.tools.picture.network import natural
from pyovn.diagnostics.tools.picture.picture import Element, Rule, RuleKind, ShownPort
from pyovn.diagnostics.tools.picture.svg import ICONS, attribute, grade, tooltip
from pyovn.ovsdb.data.types import is_uuid

# Sizes in pixels.
MIN_WIDTH = 112
WIDE = 264
MAX_WIDTH = 340
PADDING = 10
HEAD = 32
TEXT_LINE = 17
PORT_LINE = 21
TITLE_INDENT = 28
PORT_INDENT = 13

SEPARATOR = " · "
MAX_NOTES = 6
MAX_RULE_LINES = 5

_ICONS = ICONS | {
    "router": "M8 1v14M1 8h14M6 3l2-2 2 2M6 13l2 2 2-2M3 6L1 8l2 2M13 6l2 2-2 2",
    "vm": "M2 3h12v8H2zM5 14h6M8 11v3",
    "address": "M8 2a6 6 0 100 12A6 6 0 108 2M2 8h12M8 2c-3 3-3 9 0 12c3-3 3-9 0-12",
}


class Card:
    """A box of fixed width that grows downwards as content is added. `room` is the width that its content needs."""

    def __init__(self, kind: str, title: str, room: int) -> None:
        self._kind = kind
        self._title = title
        title_room = min(TITLE_INDENT + width_of(title, TITLE), MAX_WIDTH)
        self._room = max(room, title_room, MIN_WIDTH - 2 * PADDING)
        self.width = self._room + 2 * PADDING
        self.classes = ["card", kind.replace(" ", "-")]
        self.data: dict[str, str] = {}
        """The `data-` attributes, by which the page finds the card."""
        self.tooltip = [title]
        self._body: list[str] = []
        self._bottom = HEAD

    @property
    def height(self) -> int:
        return self._bottom + (7 if self._body else 2)

    def add_text(self, style: str, phrases: Iterable[str], separator: str = SEPARATOR) -> None:
        """Add phrases with a CSS class, on as few lines as possible."""
        for line in wrapped(phrases, self._room, separator):
            self._add_line(style, line)

    def _add_line(self, style: str, line: str) -> None:
        self._body.append(_text(style, PADDING, self._bottom + 12, line))
        self._bottom += TEXT_LINE

    def add_port(self, port: ShownPort) -> None:
        """Add a line with a port's name and address."""
        self._put_port(port, 0, self._room, _address(port))
        self._bottom += PORT_LINE

    def add_names(self, ports: Sequence[ShownPort], max_lines: int) -> None:
        """Add the names of ports side by side, and the number of those that do not fit."""
        x = 0
        line = 1
        left_out = len(ports)
        for port in ports:
            width = min(PORT_INDENT + width_of(_name(port)), self._room)
            if x + width > self._room:
                if line == max_lines:
                    break
                x = 0
                line += 1
                self._bottom += PORT_LINE
            self._put_port(port, x, width, "")
            x += width + PADDING
            left_out -= 1
        if ports:
            self._bottom += PORT_LINE
        if left_out:
            self._add_line("count", f"and {left_out:,} more")

    def _put_port(self, port: ShownPort, x: int, width: int, address: str) -> None:
        address = elided(address, width - PORT_INDENT - min(width_of(_name(port)), width // 3))
        name = elided(_name(port), width - PORT_INDENT - width_of(address))
        self._body += [
            f'<g class="port {port.state}{grade(port.problems)}" data-port="{attribute(port.name)}"',
            f' transform="translate({PADDING + x} {self._bottom})">',
            tooltip(port.title, *_port_facts(port), *(problem.text for problem in port.problems)),
            f'<rect class="row" x="-5" width="{width + 10}" height="{PORT_LINE}" rx="4"/>',
            '<circle cx="4" cy="11" r="3.5"/>',
            _text("name", PORT_INDENT, 15, name),
            _text("detail", width, 15, address),
            "</g>",
        ]

    def add_rule(self, kind: RuleKind, rule: Rule) -> None:
        """Add an ACL with its match, or a load balancer with its backends."""
        lines = wrapped(rule.detail.split(), self._room, " ")
        if len(lines) > MAX_RULE_LINES:
            lines[MAX_RULE_LINES - 1 :] = ["…"]
        height = TEXT_LINE * (1 + len(lines)) + 8
        self._body += [
            f'<g class="rule decides" data-uuid="{attribute(rule.uuid)}">',
            tooltip(f"{kind} {rule.title}", rule.detail),
            f'<rect class="row" x="5" y="{self._bottom + 3}" width="{self.width - 10}" height="{height}" rx="4"/>',
        ]
        self._bottom += 8
        self._add_line("name", elided(f"{kind} {rule.title}", self._room))
        for line in lines:
            self._add_line("match", line)
        self._bottom += 7
        self._body.append("</g>")

    def svg(self, x: int, y: int) -> str:
        """The card with its top left corner at a position."""
        data = "".join(f' data-{name}="{attribute(value)}"' for name, value in self.data.items())
        title = elided(self._title, self._room - TITLE_INDENT, TITLE)
        parts = [
            f'<g class="{" ".join(self.classes)}"{data} transform="translate({x} {y})">',
            tooltip(*self.tooltip),
            f'<rect class="box" width="{self.width}" height="{self.height}" rx="8"/>',
            f'<rect class="badge" x="8" y="6" width="22" height="22" rx="{11 if self._kind == "router" else 5}"/>',
            f'<path class="icon" transform="translate(11 9)" d="{_ICONS[self._kind]}"/>',
            _text("title", PADDING + TITLE_INDENT, 22, title),
            *self._body,
            "</g>",
        ]
        return "".join(parts)


def _text(style: str, x: int, y: int, text: str) -> str:
    return f'<text class="{style}" x="{x}" y="{y}">{attribute(text)}</text>' if text else ""


def summary_card(place: Element, pinned: Collection[str], *, lists_ports: bool) -> Card:
    """The card of a switch, router or physical network. The `pinned` ports and rules are always listed."""
    ports = [port for port in place.ports if lists_ports or port.name in pinned]
    rules = rules_among(place, pinned)
    counts = list(_counts(place))
    lines = [f"{_name(port)}       {_address(port)}" for port in ports]
    card = _place_card(place, max(_room_for([SEPARATOR.join(counts[:2]), *counts, *lines]), _room_for_rules(rules)))
    card.add_text("count", counts)
    _add_problems(card, place)
    for port in ports:
        card.add_port(port)
    for kind, rule in rules:
        card.add_rule(kind, rule)
    return card


def host_card(host: Element, width: int, max_lines: int) -> Card:
    """The card of a host, with the names of its VMs."""
    card = _place_card(host, width - 2 * PADDING)
    _add_problems(card, host)
    card.add_names(sorted(host.ports, key=lambda port: natural(port.title)), max_lines)
    return card


def hop_card(place: Element, row: str, stop: str) -> Card:
    """The card of a box on a path. It shows only the rule with the UUID `row`, and the text `stop` if the path ends."""
    rules = rules_among(place, [row])
    card = _place_card(place, max(_room_for_rules(rules), width_of(stop, TITLE)))
    card.classes.append("way")
    for kind, rule in rules:
        card.add_rule(kind, rule)
    return _with_stop(card, stop)


def end_card(end: ShownPort | str, stop: str) -> Card:
    """The card of a path's source or destination: a port, or else the text of the question."""
    if isinstance(end, str):
        return _with_stop(Card("address", end, width_of(stop, TITLE)), stop)
    facts = _abridged(list(_port_facts(end)))
    card = Card("vm", end.title, max(_room_for(facts), width_of(stop, TITLE)))
    card.classes.append("port")
    card.data["port"] = end.name
    card.add_text("note", facts)
    return _with_stop(card, stop)


def _with_stop(card: Card, stop: str) -> Card:
    if stop:
        card.classes.append("stop")
        card.add_text("drops", [stop])
    return card


def rules_among(place: Element, uuids: Collection[str]) -> list[tuple[RuleKind, Rule]]:
    """The ACLs and load balancers of a box that have one of the UUIDs."""
    found = [(rule_set.kind, rule) for rule_set in place.rules for rule in rule_set.rules if rule.uuid in uuids]
    return list(dict.fromkeys(found))


def notes_of(place: Element) -> list[str]:
    """The facts below a box's name. A switch's IPv4 subnets come first, and single addresses last."""
    notes = dict.fromkeys((*place.dhcp_subnets, *place.notes))
    return sorted(notes, key=lambda note: ("/" not in note, note.endswith(("/32", "/128")), ":" in note))


def _place_card(place: Element, room: int) -> Card:
    notes = notes_of(place)
    room = max(room, _room_for(notes), WIDE - 2 * PADDING if len(notes) > 3 else 0)
    card = Card(place.kind, place.title, room)
    card.classes.append("place")
    card.data["id"] = place.id
    card.tooltip = [f"{place.kind} {place.title}", *notes]
    card.add_text("note", _abridged(notes))
    return card


def _abridged(notes: list[str]) -> list[str]:
    if len(notes) <= MAX_NOTES:
        return notes
    return [*notes[: MAX_NOTES - 2], "…", notes[-1]]


def _room_for(texts: Iterable[str]) -> int:
    return min(max(map(width_of, texts), default=0), MAX_WIDTH)


def _room_for_rules(rules: Iterable[tuple[RuleKind, Rule]]) -> int:
    return min(_room_for(text for kind, rule in rules for text in (f"{kind} {rule.title}", rule.detail)), WIDE)


def _counts(place: Element) -> Iterator[str]:
    if place.ports:
        yield counted(len(place.ports), "port")
    states = Counter[str](port.state for port in place.ports)
    for state in ("down", "disabled"):
        if states[state]:
            yield f"{states[state]:,} {state}"
    for kind in ("ACL", "load balancer"):
        if uuids := {rule.uuid for rule_set in place.rules if rule_set.kind == kind for rule in rule_set.rules}:
            yield counted(len(uuids), kind)


def _add_problems(card: Card, place: Element) -> None:
    problems = place.all_problems()
    if mistakes := sum(not problem.is_warning for problem in problems):
        card.classes.append("wrong")
        card.add_text("problem", [counted(mistakes, "problem")])
    elif problems:
        card.classes.append("idle")
        card.add_text("problem", [counted(len(problems), "row"), "without effect"], " ")


def _name(port: ShownPort) -> str:
    """A port's name. If it is only a UUID, its start is enough to recognize it."""
    return f"{port.title[:8]}…" if is_uuid(port.title) else port.title


def _address(port: ShownPort) -> str:
    return port.addresses[0] if port.addresses else ""


def _port_facts(port: ShownPort) -> Iterator[str]:
    yield from port.addresses
    yield from (f"floating {address}" for address in port.floating)
    if port.host:
        yield f"on {port.host}"
    if port.state in ("down", "disabled"):
        yield port.state
