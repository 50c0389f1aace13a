"""Answers a question about two groups of endpoints with a table, as in `pyovn why web db`.

    passes:   vm1, vm3 → db1  tcp/5432
    blocked:  vm1, vm3 → db2

`survey.py` follows all packets, and `unknown.py` sets aside those that the databases do not decide. This module sorts
the others into the sections of the table, and explains one example. `traffic_lines.py` condenses each section.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from pyovn.core.value import Value
from pyovn.diagnostics.engine.explain.answer import explain
from pyovn.diagnostics.engine.explain.outdated import outdated, unchecked_hosts, used_by
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.engine.explain.survey import Reachability, SurveyTerms, survey
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine, ends_of, lines, sample_of
from pyovn.diagnostics.engine.explain.unknown import UnknownPackets, packets_in, reviewed
from pyovn.diagnostics.engine.explain.verdict import NO, YES, of_any, undecided_by
from pyovn.diagnostics.engine.reach.space import (
    SENDER,
    TARGET,
    Box,
    intersect,
    subtract,
    tidy,
    to_others,
)
from pyovn.diagnostics.engine.reach.traffic import ALL, as_traffic, describe
from pyovn.diagnostics.engine.reach.values import HOST, cases, having
from pyovn.diagnostics.engine.reach.walk import Step
from pyovn.diagnostics.model.endpoints.groups import find_groups, is_name, single_end
from pyovn.diagnostics.model.endpoints.translations import aliases
from pyovn.diagnostics.model.network.liveness import doubtful_hosts
from pyovn.diagnostics.model.network.view import NO_HOST, ReadNetwork
from pyovn.diagnostics.model.network.words import called, in_order
from pyovn.diagnostics.model.outside.zones import all_remote_ports, gaps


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
    if terms.on_hosts:
        for part in parts:
            doubts[part] += _on_doubtful_hosts(network, part)
    unknown = {part: packets_in(doubts[part]) for part in parts}
    blocked = {part: _blocked_pairs(part, unknown[part]) for part in parts}

    passes = lines(network, parts, lambda part: subtract(part.reliable, unknown[part]))
    sometimes = lines(network, parts, lambda part: _passing_sometimes(part, unknown[part]))
    example = _example(network, doubts, blocked, on_hosts=terms.on_hosts)
    verdict = of_any([YES if passes or sometimes else NO, example.verdict if example else NO])
    only_ipv4, only_ipv6 = single_families(network, parts)

    ends = list(ends_of(parts).values()) if terms.on_hosts else []
    unbound = {called(end.port) for end in ends if end.port and network.host_of(end.port) == NO_HOST}
    late_daemons = outdated(network, partial(used_by, network, ends)) if ends else ()
    return TrafficTable(
        source,
        destination,
        describe(terms.traffic),
        verdict,
        passes=passes,
        sometimes=sometimes,
        one_way=lines(network, parts, lambda part: subtract(part.one_way, unknown[part])),
        nothing=lines(network, parts, lambda part: blocked[part]),
        example=example,
        on_no_host=tuple(in_order(unbound)),
        unknown=lines(network, parts, lambda part: unknown[part]),
        only_ipv4=only_ipv4,
        only_ipv6=only_ipv6,
        notes=tuple(fault.sentence for fault in late_daemons),
        unchecked=unchecked_hosts(network, hosts_of_parts(parts)) if terms.on_hosts and verdict.reached else "",
        incomplete=tuple(sorted({gap for part in parts for gap in part.gaps()})),
        missing_zones=_missing_zones(network, source, destination),
    )


def _blocked_pairs(part: Reachability, unknown: list[Box]) -> list[Box]:
    """The packets between the pairs for which no packet at all arrives or may arrive."""
    # -1 is the set of all protocols, or of all ports.
    other_pairs = {(box[SENDER], box[TARGET], -1, -1, -1) for box in (*part.arrives, *unknown)}
    return subtract(part.asked, other_pairs)


def _passing_sometimes(part: Reachability, unknown: list[Box]) -> list[Box]:
    return subtract(part.answered, [*part.reliable, *unknown]) if part.at_risk else []


def _example(
    network: ReadNetwork,
    doubts: dict[Reachability, list[UnknownPackets]],
    blocked: dict[Reachability, list[Box]],
    *,
    on_hosts: bool,
) -> Answer | None:
    """The answer for the first unknown packet, or else for the first blocked one.

    None if that packet arrives, because it would explain nothing. That happens for an external sender, for which
    `explained` targets the VM's floating IP.
    """
    answer = next((found[0].answer for found in doubts.values() if found), None)
    for part, boxes in blocked.items():
        if answer is None and (others := to_others(boxes)):
            answer = explained(network, part, others[0], on_hosts=on_hosts)
    return None if answer and answer.reached else answer


def _missing_zones(network: ReadNetwork, *groups: str) -> tuple[str, ...]:
    """The zones that were not given, unless the groups only list single endpoints."""
    if not all_remote_ports(network):
        return ()
    for group in groups:
        for entry in [group] if is_name(network, group) else group.split(","):
            is_excluded = entry.startswith("-")
            if entry and not is_excluded and single_end(network, entry) is None:
                return gaps(network, all_remote_ports(network))
    return ()


def _on_doubtful_hosts(network: ReadNetwork, part: Reachability) -> Iterator[UnknownPackets]:
    """The packets that a doubtful host should drop, and those that pass only if it forwards them."""
    for host in doubtful_hosts(network):
        dropped = list[Box]()
        forwarded = list[Box]()
        for step in _steps(part):
            on_host, _ = having(step.fields[HOST], host, -1, step.boxes)
            (forwarded if step.uuid else dropped).extend(as_traffic(on_host))
        failing = to_others(subtract(tidy(dropped), part.answered))
        working = to_others(intersect(tidy(forwarded), part.answered))

        for boxes in filter(None, (failing, working)):
            answer = explained(network, part, min(boxes), on_hosts=True)
            if answer.certain:
                continue
            if answer.reached:
                only_this_host = frozenset([host]).intersection
                answer = undecided_by(answer, next(outdated(network, only_this_host)))
            yield UnknownPackets(boxes, answer)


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
    only_ipv4 = lines(network, parts, lambda part: part.only_by(ipv6=False))
    only_ipv6 = lines(network, parts, lambda part: part.only_by(ipv6=True))
    return only_ipv4, only_ipv6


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
    sender, target, probe = sample_of(part, box)
    start, goal, *_ = part.witness(sender, target, probe) or (part.senders[sender], part.targets[target])
    return explain(Question(network, start, goal, probe, on_hosts, pipeline="always" if by_pipeline else "if needed"))
