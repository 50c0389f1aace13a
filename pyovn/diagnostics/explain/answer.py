"""Answers whether one endpoint reaches another, and finds the row that decides it."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import chain
from typing import NamedTuple

from pyovn.catalogue.evidence import Evidence, Fate
from pyovn.core.value import replace
from pyovn.diagnostics.checks.not_understood import not_understood
from pyovn.diagnostics.comparison.on_path import out_of_step, out_of_step_ahead, out_of_step_near
from pyovn.diagnostics.database.fetch import Fetch
from pyovn.diagnostics.endpoints.groups import is_name
from pyovn.diagnostics.endpoints.lookup import (
    End,
    check_compiled,
    check_sender,
    find_end,
    is_one_vm,
    plain_address,
    sending_port,
    unknown_name,
)
from pyovn.diagnostics.endpoints.translations import aliases, as_target, is_inside_address
from pyovn.diagnostics.explain.causes.deleted_ports import deleted_port, orphaned_interface
from pyovn.diagnostics.explain.causes.machines import duplicate_addresses
from pyovn.diagnostics.explain.causes.ordered import causes
from pyovn.diagnostics.explain.causes.owners import with_safe_fix
from pyovn.diagnostics.explain.depends import assumed_routes, depends, used_tunnels, used_uplinks
from pyovn.diagnostics.explain.doubts import reasons_to_doubt
from pyovn.diagnostics.explain.guest_doubts import second_interfaces, sparing_hairpin
from pyovn.diagnostics.explain.leads import with_leads
from pyovn.diagnostics.explain.notes import notes
from pyovn.diagnostics.explain.outdated import hosts_on_path, outdated_on_path, unchecked_hosts
from pyovn.diagnostics.explain.packet_trace import packet_traces
from pyovn.diagnostics.explain.path import hops
from pyovn.diagnostics.explain.question import Question, kind_of
from pyovn.diagnostics.explain.result import NOT_ALWAYS, OTHER_ZONE, PERHAPS_NOT_ALWAYS, Answer, Leads, Verdict
from pyovn.diagnostics.explain.verdict import NO, YES, is_always, judged, of_any, undecided_by, verdict_after
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.provenance import Provenance
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.gateway_bridge import as_ovn_sees
from pyovn.diagnostics.outside.machines import ways_in
from pyovn.diagnostics.outside.zones import gaps
from pyovn.diagnostics.reach.parties import Party, member_of
from pyovn.diagnostics.reach.space import PORT, PROTOCOL, SENDER, TARGET, Box
from pyovn.diagnostics.reach.traffic import BadTraffic, parse_traffic
from pyovn.diagnostics.reach.walk import WalkContext, new_visits
from pyovn.northd.pipeline import Stage
from pyovn.schemas import vswitch

MAX_ADDRESSES = 8
_CHECK_NORTHD = "ask again, and run `pyovn doctor` on a central node if the databases still differ"
_COPY_AGAIN = "copy the databases again, one right after the other"


def answer(
    northbound: Fetch,
    southbound: Fetch,
    source: str,
    destination: str,
    traffic: str = "icmp",
    *,
    on_hosts: bool = True,
    interfaces: Sequence[vswitch.Interface] = (),
    provenance: Provenance | None = None,
) -> Answer:
    """Whether traffic from `source` reaches `destination`. Each is a port, a VM's name, an address, or `internet`.

    The databases are on a server (`pyovn.cli.why.servers.fetch_through`), or in this process
    (`pyovn.diagnostics.reach.store.fetch_in`). `interfaces` are the Interface rows of the local switch. With a
    `provenance`, the databases are compared along the path. Raises `Unclear` if a name matches no port, or several.
    """
    network = ReadNetwork(northbound, southbound, provenance=provenance)
    asked = traffic_of([traffic])
    start = find_end(network, source)
    goal = find_end(network, destination, start)
    if start is None or goal is None:
        raise unknown_name(network, destination if start else source)
    if not is_one_kind(asked):
        raise Unclear(f"{traffic}: a port is required, for example tcp/443")
    question = Question(
        network, start, as_target(network, destination, goal, [start]), kind_of(asked[0]), on_hosts, interfaces
    )
    return decide(question)


def traffic_of(words: Sequence[str]) -> tuple[Box, ...]:
    """Parse a description of traffic, whose kinds may also be separated by commas. Raises `Unclear`."""
    text = re.sub(" ?, ?", ",", " ".join(words))
    try:
        return parse_traffic([re.sub(r",(?=[A-Za-z]|[0-9]+/)", " ", text)])
    except BadTraffic as error:
        raise Unclear(str(error)) from None


def is_one_kind(traffic: tuple[Box, ...]) -> bool:
    """Whether this is one protocol and one port."""
    return len(traffic) == 1 and all(traffic[0][at] > 0 and traffic[0][at].bit_count() == 1 for at in (PROTOCOL, PORT))


def about_deleted_port(question: Question) -> Answer | None:
    """The answer if an end names no port, but a local interface has that name as its `iface-id`.

    The ends have only their names.
    """
    for end in (question.start, question.goal):
        name, _, address = end.name.partition("@")
        if orphaned_interface(question, name) and not is_name(question.network, name):
            found = Answer(question.start.name, question.goal.name, str(question.traffic), "")
            found = with_safe_fix(question, judged(found, [deleted_port(question, name, plain_address(address))]))
            return replace(found, leads=Leads())
    return None


def decide(question: Question) -> Answer:
    """Like `explain`, but try both address families, and the receiver's other addresses.

    One working family makes a *yes*.
    """
    if len(question.families) < 2:
        return _by_any_address(question, question.goal)
    goal = question.goal
    ipv4, ipv6 = (
        _by_any_address(question, goal._replace(addresses=tuple(goal.family(ipv6=each)))) for each in (False, True)
    )
    if ipv4.awaits_twin or ipv6.awaits_twin:
        return ipv4 if ipv4.awaits_twin else ipv6
    if ipv4.reached and ipv6.reached:
        return ipv4
    if ipv4.reached or ipv6.reached:
        works, fails, versions = (ipv4, ipv6, "46") if ipv4.reached else (ipv6, ipv4, "64")
        sentence = f"{works.sentence}, by IPv{versions[0]}{' only' if fails.certain else ''}"
        return replace(
            works,
            sentence=sentence,
            notes=(*works.notes, f"by IPv{versions[1]}: {fails.sentence}"),
            is_for_one_family=True,
        )
    if (ipv4.certain and not ipv6.certain) or _closer(question, ipv4, ipv6) is ipv6:
        return replace(ipv6, notes=(*ipv6.notes, f"by IPv4: {ipv4.sentence}"))
    return ipv4


def _by_any_address(question: Question, goal: End) -> Answer:
    """Like `explain`, but if the answer is *no*, try the receiver's other addresses.

    If another address is reachable, that result becomes the answer for an external sender. For any other sender, it is
    added as a note.
    """
    start = question.start
    first = explain(replace(question, goal=goal))
    if first.reached or question.is_for_one_address:
        return first
    others = [goal.at(each) for each in goal.addresses[1:] if goal.port and start.port]
    others += aliases(question.network, goal) if not start.port or not _is_stopped_at(first, goal) else []
    closest = first
    for other in others[:MAX_ADDRESSES]:
        result = explain(replace(question, goal=other))
        if result.awaits_twin:
            return result
        if result.reached:
            return replace(first, notes=(*first.notes, result.sentence)) if start.port else result
        closest = _closer(question, closest, result)
    return closest


def _closer(question: Question, first: Answer, second: Answer) -> Answer:
    """The more useful of two negative answers: the first, unless only the second packet gets from the internet to the
    receiver's ACLs.
    """
    is_closer = _is_stopped_at(second, question.goal) and not _is_stopped_at(first, question.goal)
    return second if question.is_from_internet and is_closer else first


def _is_stopped_at(found: Answer, goal: End) -> bool:
    """Whether an ACL drops the packet at the receiver's port, which shows that the destination address was right."""
    is_there = goal.port is not None and bool(found.way) and found.way[-1].outport == goal.port.name
    return is_there and found.row is not None and found.row.table == "ACL"


def explain(question: Question) -> Answer:
    """Trace the packet and its reply, and explain the result."""
    network = question.network
    start = question.start
    if start.port is question.goal.port and (
        start.addresses == question.goal.addresses or _is_to_own_address(question)
    ):
        raise Unclear(f"the source and the destination are both {start.name}")
    check_sender(network, start)
    check_compiled(network, (start, question.goal))
    start, goal = as_ovn_sees(network, start, question.goal, question.traffic.port)
    question = replace(question, start=start, goal=goal)
    entries, goal = (
        ([sending_port(network, start.port)], question.goal) if start.port else ways_in(network, start, question.goal)
    )
    question = _by_best_entry([replace(question, goal=goal, entry=entry) for entry in entries or (None,)])
    attempts = _sent(question)
    answer = _by_flows(
        question, [Path(each, [sparing_hairpin(each, loss) for loss in causes(each)]) for each in attempts]
    )
    ends = (
        port
        for attempt in attempts
        for leg in attempt.legs
        for port in (leg.port, leg.departed if leg.arrived else None)
    )
    answer = replace(answer, incomplete=gaps(network, ends))
    return _if_out_of_step(attempts[0], answer) or _verified(attempts, answer)


class Path(NamedTuple):
    """The traces through one backend or route, and the evidence that they end too early."""

    question: Question
    losses: list[Evidence]

    @property
    def verdict(self) -> Verdict:
        return verdict_after(self.losses)


def _by_flows(question: Question, paths: list[Path]) -> Answer:
    """The answer of the engine. One working path makes a *yes*, unless an address of any path has two owners."""
    for path in paths:
        if duplicates := list(duplicate_addresses(path.question)):
            return _lost(Path(path.question, [*duplicates, *path.losses]))
    verdicts = [path.verdict for path in paths]
    verdict = of_any(verdicts)
    if verdict.reached and question.needs_every_path and NO in verdicts:
        verdict = NO
    return _passing(paths) if verdict.reached else _lost(paths[verdicts.index(verdict)])


def _if_out_of_step(question: Question, answer: Answer) -> Answer | None:
    """The *unknown* answer if the flows on the path may not be those of the northbound rows.

    A cause or fix would mix two states.
    """
    network = question.network
    if question.there and question.there.context:
        reasons = out_of_step(question.there.context)
        if not answer.reached or answer.always is False:
            reasons = chain(reasons, out_of_step_ahead(question.there.context))
    else:
        reasons = out_of_step_near(network, (question.start.port, question.goal.port))
    reason = next(reasons, None)
    if reason is None:
        return None
    notes = (f"according to the logical flows: {answer.sentence}",) if answer.certain else ()
    provenance = network.provenance_of(network.datapath(min(network.differing)))
    advice = _CHECK_NORTHD if provenance and provenance.is_live else _COPY_AGAIN
    return replace(undecided_by(replace(answer, notes=notes), reason), advice=(advice,))


def _verified(attempts: list[Question], answer: Answer) -> Answer:
    """Add the reasons to doubt the engine's answer, and ask the twin if it can remove all of them."""
    question = attempts[0]
    journeys = [journey for attempt in attempts for journey in attempt.journeys]
    doubts = [each for journey in journeys for each in reasons_to_doubt(question.network, journey)]
    if question.there and question.there.context:
        doubts += not_understood(question.there.context)
    doubts += (each for attempt in attempts for each in (*outdated_on_path(attempt), *second_interfaces(attempt)))
    relevant = _relevant(doubts, answer.verdict)
    # The flows of a fork's patched feature are not the real ones, so they do not even suggest a *yes*.
    patched = next((each for each in relevant if each.is_about_fork), None)
    if patched and answer.verdict is YES:
        noted = replace(answer, notes=(f"according to the logical flows: {answer.sentence}", *answer.notes))
        answer = undecided_by(noted, patched)
        relevant = [each for each in relevant if each.sentence != patched.sentence]
    twin_decides = answer.certain and {each.fate for each in relevant} == {Fate.UNMODELLED}
    if not twin_decides and question.pipeline != "always":
        return judged(answer, relevant)
    if question.pipeline == "never":
        return replace(judged(answer, relevant), pipeline=("not run",), awaits_twin=True)
    from pyovn.diagnostics.explain.pipeline import compared

    if not twin_decides:
        return compared(attempts, judged(answer, relevant), ())
    answer = compared(attempts, answer, relevant)
    return judged(answer, _relevant([each for each in doubts if each not in relevant], answer.verdict))


def _relevant(doubts: list[Evidence], verdict: Verdict) -> list[Evidence]:
    """The doubts that would change a *yes* if the packets arrive, and a *no* if they do not."""
    return [each for each in doubts if not verdict_after([each], YES if verdict.reached else NO).certain]


def _by_best_entry(questions: list[Question]) -> Question:
    """Of several segments of one switch, choose one by which the packet arrives.

    Of several routers with the destination address, the first gets every packet that no other one serves.
    """
    first, *others = questions
    if others and len({each.entry.datapath for each in questions if each.entry}) == 1:
        return next(
            (each for each in questions if any(sent.there and sent.there.arrived for sent in _sent(each))), first
        )
    return next(filter(_is_served, others), first)


def _is_served(question: Question) -> bool:
    """Whether a router has a load balancer or a NAT rule for the packet."""
    tables = (table for each in _sent(question) if each.there for table in each.there.tables)
    return any(table.stage == Stage.LR_IN_DNAT and ".dst" in table.match for table in tables)


def _is_to_own_address(question: Question) -> bool:
    """Whether a VM with several addresses sends to one of them. Such packets do not leave the VM."""
    start = question.start
    goal = question.goal
    return start.port is not None and (
        not set(start.addresses).isdisjoint(goal.addresses) or is_one_vm(question.network, start, goal)
    )


def _sent(question: Question) -> list[Question]:
    """One copy of the question for each load balancer backend or ECMP route, with the traces of the request and the
    reply filled in.
    """
    if question.entry is None or not question.families:
        return [question]
    network = question.network
    ipv6 = question.ipv6
    sender = member_of(
        question.start, question.start.family(ipv6=ipv6)[0], question.entry, is_internet=question.is_from_internet
    )
    is_inside = is_inside_address(network, question.goal)
    target = member_of(question.goal, question.goal.family(ipv6=ipv6)[0], question.goal.port, is_virtual=is_inside)
    parties = Party(network, SENDER, {0: sender}), Party(network, TARGET, {1: target})
    context = WalkContext(network, *parties, tracing=True, visits=new_visits(network))
    traces = packet_traces(context, question.traffic.box(ipv6=ipv6))
    return [replace(question, there=there, back=back, later=later) for there, back, later in traces]


def _passing(paths: list[Path]) -> Answer:
    """The answer if the packet and its reply arrive through at least one backend or route.

    Its fix is for the first that fails.
    """
    working = [path.question for path in paths if not path.losses]
    failing = [path.losses[0] for path in paths if path.losses]
    question = working[0]
    always = is_always([path.verdict for path in paths])
    sentence = f"{question.start.name} reaches {question.goal.name}"
    if question.there and plain_address(question.goal.name) not in ("", question.there.destination):
        sentence += f" at {question.there.destination}"
    sentence += {True: "", False: ", but only sometimes", None: ", at least sometimes"}[always]
    leaves_zone = any(leg.departed and leg.departed.kind == "remote" for each in working for leg in each.legs)
    if leaves_zone:
        sentence += OTHER_ZONE
    others = ((NOT_ALWAYS if each.is_lost else PERHAPS_NOT_ALWAYS) + each.sentence for each in failing)
    answer = Answer(
        question.start.name,
        question.goal.name,
        str(question.traffic),
        sentence,
        hops(question, question.there),
        hops(question, question.back),
        notes=tuple(dict.fromkeys([*others, *notes(question)])),
        always=always,
        leaves_zone=leaves_zone,
        target_kind=question.target,
        depends=tuple(dict.fromkeys(line for each in working for line in depends(each))),
        tunnels=tuple(dict.fromkeys(names for each in working for names in used_tunnels(each).values())),
        uplinks=tuple(dict.fromkeys(name for each in working for name in used_uplinks(each))),
        missing=tuple(dict.fromkeys(each.missing for each in failing if each.missing)),
        unchecked=unchecked_hosts(question.network, {host for each in working for host in hosts_on_path(each)}),
    )
    for path in paths:
        if path.verdict is NO and path.losses[0].remedy:
            return with_safe_fix(path.question, replace(answer, row=path.losses[0].row, remedy=path.losses[0].remedy))
    return answer


def _lost(path: Path) -> Answer:
    """The answer if the packet or its reply is lost. Each row is named once."""
    question = path.question
    distinct = dict[object, Evidence]()
    for each in path.losses:
        distinct.setdefault(each.row or each.sentence, each)
    answer = Answer(
        question.start.name,
        question.goal.name,
        str(question.traffic),
        "",
        hops(question, question.there),
        hops(question, question.back),
        notes=tuple(notes(question)),
        depends=tuple(assumed_routes(question)) if path.verdict is NO else (),
    )
    answer = judged(answer, distinct.values())
    deciding = next(each for each in distinct.values() if each.sentence == answer.sentence)
    return with_leads(question, answer, deciding)
