"""The data model of a picture: its boxes, called places, with their ports and rules, and the links between them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Literal, NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.core.listing import counted, some_of
from pyovn.diagnostics.tools.picture.matches import shortened

Kind = Literal["physical network", "switch", "router", "host"]
State = Literal["up", "down", "disabled", "unknown"]
RuleKind = Literal["load balancer", "ACL"]


class ShownPort(NamedTuple):
    """A port of a switch: a VM, a container or a service."""

    name: str
    """The logical port's name, which is unique."""
    title: str
    """The name to show, which the tools accept for this port."""
    switch: str
    """The switch's title."""
    addresses: tuple[str, ...]
    """The port's IP addresses."""
    host: str
    """The title of the host that it is bound to; empty if there is none."""
    state: State
    problems: tuple[Fault, ...] = ()
    project: str = ""
    """The OpenStack project that owns the port."""
    namespace: str = ""
    """The Kubernetes namespace of its pod."""
    floating: tuple[str, ...] = ()
    """Its floating IPs."""


class Rule(NamedTuple):
    """An ACL or a load balancer."""

    uuid: str
    title: str
    detail: str
    problems: tuple[Fault, ...] = ()
    service: str = ""
    """The name by which a question refers to the VIP of a cloud's load balancer."""


class RuleSet(NamedTuple):
    """The ACLs or the load balancers of a switch, a router or a group."""

    id: str
    kind: RuleKind
    title: str
    """Empty for rules that are attached directly to the switch or router."""
    rules: tuple[Rule, ...]
    problems: tuple[Fault, ...] = ()
    """The problems of all its rules."""


class Element(NamedTuple):
    """A box of the picture."""

    id: str
    """An id that is unique in the picture: the row's UUID, or `network NAME` for a physical network."""
    kind: Kind
    title: str
    notes: tuple[str, ...] = ()
    """Further facts: networks, gateways, tunnel endpoints."""
    ports: tuple[ShownPort, ...] = ()
    problems: tuple[Fault, ...] = ()
    rules: tuple[RuleSet, ...] = ()
    keywords: tuple[str, ...] = ()
    """Words that can be searched for but are not drawn: the row's own name, and a router's own and external NAT
    addresses.
    """
    repeated: tuple[tuple[str, str], ...] = ()
    """The UUID of each load balancer that another box lists, with that box's kind and title."""
    dhcp_subnets: tuple[str, ...] = ()
    """The subnets of the DHCP options of a switch's ports. They are known even if the switch has no router."""

    def all_problems(self) -> list[Fault]:
        """The problems of the box, and of its ports, ACLs and load balancers."""
        of_ports = [problem for port in self.ports for problem in port.problems]
        of_rules = [problem for rule_set in self.rules for problem in rule_set.problems]
        return list(dict.fromkeys([*self.problems, *of_ports, *of_rules]))


class Link(NamedTuple):
    """A connection between two boxes of the picture."""

    ends: tuple[str, str]
    """The ids of the two boxes."""
    titles: tuple[str, ...] = ()
    """The names and addresses of the ports that form the link. Parallel links between two boxes are merged, with a
    title for each.
    """


class Picture(NamedTuple):
    """A network as it is shown."""

    places: tuple[Element, ...]
    links: tuple[Link, ...]
    problems: tuple[Fault, ...] = ()
    """All problems, including those that belong to no box."""
    pinned: frozenset[str] = frozenset()
    """The names of ports, and the uuids of ACLs and load balancers, that get their own line even if their box
    summarizes the others.
    """


class Line(NamedTuple):
    """A line in a box: a port, an ACL, a load balancer, or a summary of several."""

    title: str
    detail: str
    state: State | RuleKind
    problems: tuple[Fault, ...] = ()
    port: str = ""
    """The logical port's name; empty if the line summarizes several ports."""
    uuid: str = ""
    """The UUID of the ACL or load balancer; empty for other lines."""
    brief: str = ""
    """For an ACL, the part of `detail` in which it differs from the other ACLs of the box."""


FEW, SEVERAL, MANY = 4, 12, 300
"""A box lists up to SEVERAL ports individually, or up to FEW in a picture with more than MANY ports."""


def limit_of(picture: Picture) -> int:
    """The maximum number of ports that a box of this picture lists individually."""
    return SEVERAL if sum(len(place.ports) for place in picture.places if place.kind == "switch") <= MANY else FEW


def lines(place: Element, limit: int) -> list[Line]:
    """The lines of a box: its ports, load balancers and ACLs.

    If a kind has more than `limit` entries, only entries that have problems get their own line.
    """
    return [
        *_ports(place, limit),
        *_rules(place, "load balancer", limit),
        *_rules(place, "ACL", limit),
    ]


def _rules(place: Element, kind: RuleKind, limit: int) -> list[Line]:
    sets = [each for each in place.rules if each.kind == kind]
    rules = [rule for each in sets for rule in each.rules]
    groups = [each.title for each in sets if each.title]
    repeated = dict(place.repeated) if kind == "load balancer" and len(rules) <= limit else {}
    shown = rules if len(rules) <= limit else _with_problems(rules)
    shown = [rule for rule in shown if rule.uuid not in repeated]
    briefs = shortened([rule.detail for rule in shown]) if kind == "ACL" else [""] * len(shown)
    found = [
        Line(rule.title, rule.detail, kind, rule.problems, uuid=rule.uuid, brief=brief)
        for rule, brief in zip(shown, briefs)
    ]
    rest = len(rules) - len(shown)
    where = f"of {len(groups)} groups" if len(groups) > 1 else "".join(groups)
    where = f"as on {some_of(sorted(set(repeated.values())), 2)}" if repeated else where
    return [*found, Line(counted(rest, kind), where, kind)] if rest else found


def _with_problems[Item: (ShownPort, Rule)](items: Sequence[Item]) -> list[Item]:
    return [item for item in items if item.problems][:SEVERAL]


def _ports(place: Element, limit: int) -> list[Line]:
    """One line for each port. Above `limit`, ports are counted by state and by switch or host instead."""
    if len(place.ports) <= limit:
        return [_line(port, place) for port in place.ports]
    named = _with_problems(place.ports)
    groups = defaultdict[tuple[State, str], set[ShownPort]](set)
    for port in set(place.ports) - set(named):
        groups[port.state, _beside(port, place)].add(port)
    if len(groups) > FEW:
        states = {state for state, _ in groups}
        for state in states:
            groups[state, ""] = set[ShownPort]().union(*(groups.pop(key) for key in list(groups) if key[0] == state))
    ordered = sorted(groups.items(), key=lambda item: (-len(item[1]), item[0]))
    return [
        *(_line(port, place) for port in named),
        *(_group(place, state, name, ports) for (state, name), ports in ordered),
    ]


def _beside(port: ShownPort, place: Element) -> str:
    """The label beside a port: its host in a switch's box, or its switch in a host's box."""
    return port.switch if place.kind == "host" else port.host


def _group(place: Element, state: State, name: str, ports: set[ShownPort]) -> Line:
    spread = len({_beside(port, place) for port in ports} - {""})
    several = f"in {spread} switches" if place.kind == "host" else f"on {spread} hosts"
    if not name and spread > 1:
        name = several
    return Line(counted(len(ports), "port"), _joined(name, state), state)


def _line(port: ShownPort, place: Element) -> Line:
    where = _beside(port, place) if port.state == "up" else ""
    floating = (f"floating {address}" for address in port.floating[:1])
    return Line(
        port.title, _joined(*port.addresses[:1], *floating, where, port.state), port.state, port.problems, port.name
    )


def _joined(*words: str) -> str:
    return "  ".join(word for word in words if word and word not in ("up", "unknown"))
