"""Formats packet sets as table lines of senders, targets and traffic."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import accumulate
from operator import or_
from typing import Protocol, TypeVar

from pyovn.core.value import Value
from pyovn.diagnostics.engine.explain.answer import explain
from pyovn.diagnostics.engine.explain.example import Example
from pyovn.diagnostics.engine.explain.outdated import outdated, unchecked_hosts, used_by
from pyovn.diagnostics.engine.explain.question import PacketKind, Question, kind_of
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.engine.explain.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.engine.explain.unknown import Undecided, reviewed
from pyovn.diagnostics.engine.explain.verdict import NO, YES, of_any, undecided_by
from pyovn.diagnostics.engine.reach.space import (
    PROTOCOL,
    SENDER,
    TARGET,
    Box,
    intersect,
    is_to_itself,
    members,
    subtract,
    tidy,
    to_others,
)
from pyovn.diagnostics.engine.reach.traffic import ALL, as_traffic, describe
from pyovn.diagnostics.engine.reach.values import HOST, cases, having
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.database.ports import Datapath
from pyovn.diagnostics.model.endpoints.groups import find_groups, grouped, is_name, machines_on, single_end
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.endpoints.shown import shown_datapath, shown_end
from pyovn.diagnostics.model.endpoints.translations import aliases
from pyovn.diagnostics.model.network.liveness import doubtful_hosts
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.model.network.words import called, in_order
from pyovn.diagnostics.model.outside.zones import all_remote_ports, gaps


class TrafficLine(Value, frozen=True):
    """Traffic that is the same from each of the senders to each of the targets, except from an endpoint to itself."""

    senders: tuple[str, ...]
    """The names of the senders."""
    targets: tuple[str, ...]
    """The names of the targets."""
    traffic: str
    """The protocols and ports, such as `tcp/80,443`."""
    pairs: int
    """The number of pairs of a sender and a target."""
    senders_briefly: tuple[str, ...]
    """The senders for display, with `switch NAME` in place of the list of all VMs of a switch."""
    targets_briefly: tuple[str, ...]
    packet: str = ""
    """The microflow of an example packet, if the traffic arrives."""
    how: str = ""
    """The unusual properties of the example packet; empty if an ordinary sender would send it."""
    source: str = ""
    """The source address of the example packet, if that is one of its unusual properties."""


class Part(Protocol):
    """The reachability result for one batch of senders and targets.

    `senders` and `targets` map their numbers to the endpoints.
    """

    senders: dict[int, End]
    targets: dict[int, End]

    def witness(self, sender: int, target: int, probe: PacketKind) -> Example | None:
        """An example packet that arrives."""


P = TypeVar("P", bound=Part)


class TrafficTable(Value, frozen=True):
    """The traffic between two groups."""

    source: str
    """The group of senders."""
    destination: str
    """The group of targets."""
    traffic: str
    """The protocols and ports that were asked about."""
    verdict: Verdict
    """Whether any packet arrives and gets a reply."""
    passes: tuple[TrafficLine, ...]
    """Traffic that arrives and gets replies."""
    sometimes: tuple[TrafficLine, ...]
    """Traffic that passes for only some backends or next hops."""
    one_way: tuple[TrafficLine, ...]
    """Traffic that arrives, but whose replies do not."""
    nothing: tuple[TrafficLine, ...]
    """The pairs between which none of the traffic arrives."""
    example: Answer | None
    """The explanation for one pair of endpoints from `nothing` or `unknown`."""
    on_no_host: tuple[str, ...]
    """The ports that are not bound to a host."""
    unknown: tuple[TrafficLine, ...] = ()
    """Traffic that may pass over a path outside OVN."""
    only_ipv4: tuple[TrafficLine, ...] = ()
    """Traffic that passes only over IPv4, although both endpoints have both families."""
    only_ipv6: tuple[TrafficLine, ...] = ()
    """Traffic that passes only over IPv6, although both endpoints have both families."""
    notes: tuple[str, ...] = ()
    """Warnings about daemons that have not applied the latest changes, so that the table may not hold yet."""
    unchecked: str = ""
    """A line about the hosts for which nothing shows that they are alive."""
    incomplete: tuple[str, ...] = ()
    """A sentence for each availability zone that some path passes, and whose databases were not given."""
    missing_zones: tuple[str, ...] = ()
    """A sentence for each availability zone whose databases were not given, so that its VMs are in neither group."""

    @property
    def reached(self) -> bool:
        """Whether any packet arrives and gets a reply."""
        return self.verdict.reached

    @property
    def certain(self) -> bool:
        """False if nothing is known to pass, but something may."""
        return self.verdict.certain


def table_of(network: ReadNetwork, source: str, destination: str, terms: SurveyTerms) -> TrafficTable:
    """Follow all packets from one group to another. Raises `Unclear`."""
    doubts = reviewed(network, survey(network, *find_groups(network, source, destination), terms))
    parts = list(doubts)
    doubts = {
        part: found + (_on_doubtful_hosts(network, part) if terms.on_hosts else []) for part, found in doubts.items()
    }
    unknown = {part: [box for boxes, _ in doubts[part] for box in boxes] for part in parts}
    passes = lines(network, parts, lambda part: subtract(part.reliable, unknown[part]))
    sometimes = lines(
        network, parts, lambda part: subtract(part.answered, [*part.reliable, *unknown[part]]) if part.at_risk else []
    )
    blocked = {
        part: subtract(part.asked, {(*box[:PROTOCOL], -1, -1, -1) for box in (*part.arrives, *unknown[part])})
        for part in parts
    }
    first = next(((part, box) for part in parts for box in to_others(blocked[part])), None)
    ends = _ends(parts).values() if terms.on_hosts else ()
    unbound = {called(end.port) for end in ends if end.port and network.host_of(end.port) == NO_HOST}
    doubt = next((answer for part in parts for _, answer in doubts[part]), None)
    example = doubt or (explained(network, *first, on_hosts=terms.on_hosts) if first else None)
    # Drop an example packet that arrives, because it would not explain the blocked traffic. That happens for an
    # external sender, for which `explained` targets the VM's floating IP.
    example = None if example and example.reached else example
    verdict = of_any([YES if passes or sometimes else NO, example.verdict if example else NO])
    late = outdated(network, partial(used_by, network, ends)) if ends else ()
    return TrafficTable(
        source,
        destination,
        describe(terms.traffic),
        verdict,
        passes,
        sometimes,
        lines(network, parts, lambda part: subtract(part.one_way, unknown[part])),
        lines(network, parts, blocked.__getitem__),
        example,
        tuple(in_order(unbound)),
        lines(network, parts, unknown.__getitem__),
        *single_families(network, parts),
        tuple(each.sentence for each in late),
        unchecked_hosts(network, hosts_of_parts(parts)) if terms.on_hosts and verdict.reached else "",
        tuple(sorted({gap for part in parts for gap in part.gaps()})),
        _missing_zones(network, source, destination),
    )


def _missing_zones(network: ReadNetwork, *groups: str) -> tuple[str, ...]:
    """The zones that were not given, unless the groups only list single endpoints."""
    if not all_remote_ports(network):
        return ()
    entries = (entry for group in groups for entry in ([group] if is_name(network, group) else group.split(",")))
    is_open = any(entry and not entry.startswith("-") and single_end(network, entry) is None for entry in entries)
    return gaps(network, all_remote_ports(network)) if is_open else ()


def _on_doubtful_hosts(network: ReadNetwork, part: Reachability) -> Undecided:
    """The packets that a doubtful host should drop, and those that pass only if it forwards them.

    Each set has an example answer.
    """
    results: Undecided = []
    for host in doubtful_hosts(network):
        dropped = list[Box]()
        forwarded = list[Box]()
        for step in _steps(part):
            (forwarded if step.uuid else dropped).extend(as_traffic(having(step.fields[HOST], host, -1, step.boxes)[0]))
        for boxes in map(
            to_others, (subtract(tidy(dropped), part.answered), intersect(tidy(forwarded), part.answered))
        ):
            if boxes and not (answer := explained(network, part, min(boxes), on_hosts=True)).certain:
                reason = next(outdated(network, partial(frozenset.intersection, frozenset([host]))))
                results.append((boxes, undecided_by(answer, reason) if answer.reached else answer))
    return results


def _steps(part: Reachability) -> Iterator[Step]:
    for passage in part.passages:
        for journey in passage.journeys:
            yield from journey.steps


def hosts_of_parts(parts: Sequence[Reachability]) -> set[int]:
    """The hosts that forward some of the packets."""
    return {host for part in parts for step in _steps(part) for host, _ in cases(step.fields[HOST], step.boxes)}


def single_families(
    network: ReadNetwork, parts: Sequence[Reachability]
) -> tuple[tuple[TrafficLine, ...], tuple[TrafficLine, ...]]:
    """The traffic that passes only by IPv4, and only by IPv6, between dual-stack endpoints."""
    return lines(network, parts, lambda part: part.only_by(ipv6=False)), lines(
        network, parts, lambda part: part.only_by(ipv6=True)
    )


def passing(question: Question) -> str:
    """Describe all traffic that passes between the question's endpoints and gets replies.

    An external sender may also use the receiver's VIPs.
    """
    terms = SurveyTerms(ALL, question.on_hosts, families=question.families)
    network = question.network
    start = question.start
    goal = question.goal
    others = [] if start.port or question.is_for_one_address else aliases(network, goal)
    parts = (Reachability(network, frozenset([start]), frozenset(ends), terms) for ends in ([goal], others) if ends)
    return describe(box for part in parts for box in part.answered)


def explained(
    network: ReadNetwork, part: Reachability, box: Box, *, on_hosts: bool, by_pipeline: bool = False
) -> Answer:
    """The full answer for one packet of a set."""
    sender, target, probe = _sample(part, box)
    start, goal, *_ = part.witness(sender, target, probe) or (part.senders[sender], part.targets[target])
    return explain(Question(network, start, goal, probe, on_hosts, pipeline="always" if by_pipeline else "if needed"))


def _sample(part: Part, box: Box) -> tuple[int, int, PacketKind]:
    """Choose a packet from a set, with the endpoints whose names sort first."""
    senders = sorted(members(box[SENDER]), key=lambda number: part.senders[number].key)
    sender = next(each for each in senders if 1 << each != box[TARGET])
    return sender, min(members(box[TARGET] & ~(1 << sender)), key=lambda number: part.targets[number].key), kind_of(box)


def _ends(parts: Sequence[Part]) -> dict[int, End]:
    distinct = {id(ends): ends for part in parts for ends in (part.senders, part.targets)}
    return {number: end for ends in distinct.values() for number, end in ends.items()}


def lines(network: ReadNetwork, parts: Sequence[P], chosen: Callable[[P], list[Box]]) -> tuple[TrafficLine, ...]:
    """Format the packets that `chosen` selects from each part as few table lines.

    No pair of endpoints appears twice.
    """
    by_targets: dict[tuple[int, str], tuple[int, P, Box]] = {}
    for part in parts:
        for box, traffic in _cells(chosen(part)):
            known = by_targets.get((box[TARGET], traffic), (0, part, box))
            by_targets[box[TARGET], traffic] = known[0] | box[SENDER], known[1], known[2]
    by_senders: dict[tuple[int, str], tuple[int, P, Box]] = {}
    for (targets, traffic), (senders, part, box) in by_targets.items():
        known = by_senders.get((senders, traffic), (0, part, box))
        by_senders[senders, traffic] = known[0] | targets, known[1], known[2]
    ends = _ends(parts) if by_senders else {}
    rows = []
    for (senders, traffic), (targets, part, box) in by_senders.items():
        some, others = (
            [ends[number] for number in members(_without(*pair))] for pair in ((senders, targets), (targets, senders))
        )
        pairs = senders.bit_count() * targets.bit_count() - (senders & targets).bit_count()
        witness = part.witness(*_sample(part, box))
        briefly = _briefly(network, some), _briefly(network, others)
        rows.append(
            TrafficLine(_keys(some), _keys(others), traffic, pairs, *briefly, *(witness[2:] if witness else ()))
        )
    return tuple(sorted(rows, key=lambda line: (-line.pairs, line.senders, line.targets)))


def _without(ends: int, others: int) -> int:
    """The bit set `ends` of a line's senders or targets.

    If the opposite side, `others`, is a single endpoint, that endpoint is removed from `ends`.
    """
    return ends & ~others if others.bit_count() == 1 else ends


def _cells(boxes: list[Box]) -> Iterator[tuple[Box, str]]:
    """Group senders and targets that have the same traffic.

    Yields a `Box` of sample packets, and a description of the traffic.
    """
    words: dict[frozenset[Box], str] = {}
    for senders, theirs in _classes(boxes, SENDER):
        alike: dict[str, Box] = {}
        for targets, own in _classes(theirs, TARGET):
            kinds = frozenset(box[PROTOCOL:] for box in own)
            traffic = words[kinds] = words.get(kinds) or describe(own)
            alike[traffic] = (senders, targets | alike.get(traffic, (0, 0))[TARGET], *min(kinds))
        yield from ((box, traffic) for traffic, box in alike.items() if not is_to_itself(box))


def _classes(boxes: list[Box], dimension: int) -> list[tuple[int, list[Box]]]:
    """Group the senders or targets that occur in exactly the same packet sets.

    Returns each group as a bit set, with those packet sets.
    """
    by_elements: dict[int, list[Box]] = {}
    for box in boxes:
        by_elements.setdefault(box[dimension], []).append(box)
    order = sorted(by_elements, key=int.bit_count, reverse=True)
    # Precompute the union of all later packet sets, so that a class can be finished as soon as none of them has any of
    # its elements.
    later = list(accumulate(reversed(order), or_, initial=0))[:-1]
    final: list[tuple[int, list[Box]]] = []
    open_: list[tuple[int, list[Box]]] = [(-1, [])]
    for elements, coming in zip(order, reversed(later)):
        refined = [(known & elements, own + by_elements[elements]) for known, own in open_ if known & elements]
        refined += [(rest, own) for known, own in open_ if (rest := known ^ known & elements)]
        final += [each for each in refined if not each[0] & coming]
        open_ = [each for each in refined if each[0] & coming]
    return [each for each in final if each[1]]


def _keys(ends: Iterable[End]) -> tuple[str, ...]:
    return tuple(sorted(end.key for end in ends))


def _briefly(network: ReadNetwork, ends: list[End]) -> tuple[str, ...]:
    """The names to show for one side of a line. A switch stands for all of its VMs, or all but a few."""
    switches: dict[tuple[str, str], list[Datapath]] = {}
    names: list[str] = []
    for uuid, some in grouped(ends).items():
        whole = machines_on(network, uuid) if uuid and len(some) > 2 else frozenset()
        others = whole - some
        is_nearly_all = len(whole) > max(2, 4 * len(others)) and len(others) <= 3
        if is_nearly_all and {end.name for end in some}.isdisjoint(end.name for end in others):
            switch = network.datapath(uuid)
            switches.setdefault((called(switch), _exceptions(network, others)), []).append(switch)
            some -= whole
        names += (shown_end(network, end) for end in some)
    groups = {}
    for (name, exceptions), namesakes in switches.items():
        if len(namesakes) == 1:
            groups[name + exceptions] = f"switch {shown_datapath(network, namesakes[0])}{exceptions}"
        else:
            groups[name + exceptions] = f"{len(namesakes):,} switches named {name}{exceptions}"
    return (*(groups[key] for key in in_order(groups)), *in_order(names))


def _exceptions(network: ReadNetwork, ends: Collection[End]) -> str:
    names = in_order(shown_end(network, end) for end in ends)
    return f" (except {', '.join(names)})" if names else ""
