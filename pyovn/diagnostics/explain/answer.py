"""Answers whether one endpoint reaches another, and finds the row that decides it."""

from __future__ import annotations

import re
from collections.abc import Sequence

from pyovn.core.value import replace
from pyovn.diagnostics.database.fetch import Fetch, present
from pyovn.diagnostics.endpoints.lookup import (
    INTERNET,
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
from pyovn.diagnostics.explain.causes.machines import duplicate_addresses
from pyovn.diagnostics.explain.causes.ordered import causes
from pyovn.diagnostics.explain.causes.owners import with_safe_fix
from pyovn.diagnostics.explain.depends import assumed_routes, depends, used_tunnels, used_uplinks
from pyovn.diagnostics.explain.doubts import Reason, reasons_to_doubt
from pyovn.diagnostics.explain.notes import doubts, notes
from pyovn.diagnostics.explain.packet_trace import packet_traces
from pyovn.diagnostics.explain.path import hops
from pyovn.diagnostics.explain.question import Question, kind_of
from pyovn.diagnostics.explain.result import NOT_ALWAYS, OTHER_ZONE, PERHAPS_NOT_ALWAYS, Answer, Cause
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.outside.gateway_bridge import as_ovn_sees
from pyovn.diagnostics.outside.machines import ways_in
from pyovn.diagnostics.reach.parties import Party, member_of
from pyovn.diagnostics.reach.space import PORT, PROTOCOL, SENDER, TARGET, Box
from pyovn.diagnostics.reach.traffic import BadTraffic, parse_traffic
from pyovn.diagnostics.reach.walk import WalkContext
from pyovn.northd.pipeline import Stage
from pyovn.schemas import vswitch

MAX_ADDRESSES = 8


def answer(
    northbound: Fetch,
    southbound: Fetch,
    source: str,
    destination: str,
    traffic: str = "icmp",
    *,
    on_hosts: bool = True,
    interfaces: Sequence[vswitch.Interface] = (),
) -> Answer:
    """Whether traffic from `source` reaches `destination`. Each is a port, a VM's name, an address, or `internet`.

    The databases are on a server (`pyovn.cli.why.servers.fetch_through`), or in this process (`pyovn.diagnostics.reach.store.fetch_in`).
    `interfaces` are the Interface rows of the local switch. Raises `Unclear` if a name matches no port, or several.
    """
    network, asked = ReadNetwork(northbound, southbound), traffic_of([traffic])
    start = find_end(network, source)
    goal = find_end(network, destination, start)
    if start is None or goal is None:
        raise unknown_name(network, destination if start else source)
    if not is_one_kind(asked):
        raise Unclear(f"{traffic}: a port is required, for example tcp/443")
    question = Question(network, start, as_target(network, destination, goal, [start]), kind_of(asked[0]), on_hosts, interfaces)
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


def decide(question: Question) -> Answer:
    """Like `explain`, but try both address families, and the receiver's other addresses. One working family makes a *yes*."""
    if len(question.families) < 2:
        return _by_any_address(question, question.goal)
    goal = question.goal
    ipv4, ipv6 = (_by_any_address(question, goal._replace(addresses=tuple(goal.family(ipv6=each)))) for each in (False, True))
    if question.pipeline == "never" and (ipv4.pipeline or ipv6.pipeline):
        return ipv4 if ipv4.pipeline else ipv6
    if ipv4.reached and ipv6.reached:
        return ipv4
    if ipv4.reached or ipv6.reached:
        works, fails, versions = (ipv4, ipv6, "46") if ipv4.reached else (ipv6, ipv4, "64")
        sentence = f"{works.sentence}, by IPv{versions[0]}{' only' if fails.certain else ''}"
        return replace(works, sentence=sentence, notes=(*works.notes, f"by IPv{versions[1]}: {fails.sentence}"))
    if (ipv4.certain and not ipv6.certain) or _closer(question, ipv4, ipv6) is ipv6:
        return replace(ipv6, notes=(*ipv6.notes, f"by IPv4: {ipv4.sentence}"))
    return ipv4


def _by_any_address(question: Question, goal: End) -> Answer:
    """Like `explain`, but if the answer is *no*, try the receiver's other addresses.

    If another address is reachable, that result becomes the answer for an external sender. For any other sender, it is added as a
    note.
    """
    start, first = question.start, explain(replace(question, goal=goal))
    if first.reached or question.is_for_one_address:
        return first
    others = [goal.at(each) for each in goal.addresses[1:] if goal.port and start.port]
    others += aliases(question.network, goal) if not start.port or not _is_stopped_at(first, goal) else []
    closest = first
    for other in others[:MAX_ADDRESSES]:
        result = explain(replace(question, goal=other))
        if question.pipeline == "never" and result.pipeline:
            return result
        if result.reached:
            return replace(first, notes=(*first.notes, result.sentence)) if start.port else result
        closest = _closer(question, closest, result)
    return closest


def _closer(question: Question, first: Answer, second: Answer) -> Answer:
    """The more useful of two negative answers: the first, unless only the second packet gets from the internet to the receiver's ACLs."""
    is_closer = _is_stopped_at(second, question.goal) and not _is_stopped_at(first, question.goal)
    return second if question.start.key == INTERNET.key and is_closer else first


def _is_stopped_at(found: Answer, goal: End) -> bool:
    """Whether an ACL drops the packet at the receiver's port, which shows that the destination address was right."""
    is_there = goal.port is not None and bool(found.way) and found.way[-1].outport == goal.port.name
    return is_there and found.row is not None and found.row.table == "ACL"


def explain(question: Question) -> Answer:
    """Trace the packet and its reply, and explain the result."""
    network, start = question.network, question.start
    if start.port is question.goal.port and (start.addresses == question.goal.addresses or _is_to_own_address(question)):
        raise Unclear(f"the source and the destination are both {start.name}")
    check_sender(network, start)
    check_compiled(network, (start, question.goal))
    start, goal = as_ovn_sees(network, start, question.goal, question.traffic.port)
    question = replace(question, start=start, goal=goal)
    entries, goal = ([sending_port(network, start.port)], question.goal) if start.port else ways_in(network, start, question.goal)
    question = _by_best_entry([replace(question, goal=goal, entry=entry) for entry in entries or (None,)])
    attempts = [(each, list(causes(each))) for each in _sent(question)]
    if contested := [(each, [*found, *reasons]) for each, reasons in attempts if (found := list(duplicate_addresses(each)))]:
        result = _no(*contested[0])
    elif all(reasons for _, reasons in attempts):
        # If the outcome is unknown for any backend or route, the answer is unknown.
        result = _no(*min(attempts, key=lambda attempt: attempt[1][0].certain))
    elif question.needs_every_path and (failed := [(each, reasons) for each, reasons in attempts if reasons and reasons[0].certain]):
        result = _no(*failed[0])
    else:
        result = _yes([each for each, reasons in attempts if not reasons], [reasons[0] for _, reasons in attempts if reasons])
    return _verified([each for each, _ in attempts], result)


def _verified(attempts: list[Question], result: Answer) -> Answer:
    """Apply the reasons to doubt the engine's answer, and ask the twin if it can remove all of them."""
    question = attempts[0]
    journeys = [journey for attempt in attempts for journey in attempt.journeys]
    reasons = [reason for journey in journeys for reason in reasons_to_doubt(question.network, journey)]
    reasons = [reason for reason in reasons if result.reached or not reason.only_loses]
    doubted = _doubted(result, reasons) if reasons else result
    twin_decides = bool(reasons) and result.certain and all(reason.is_for_twin for reason in reasons)
    if not twin_decides and question.pipeline != "always":
        return doubted
    if question.pipeline == "never":
        return replace(doubted, pipeline=("not run",))
    from pyovn.diagnostics.explain.pipeline import compared

    return compared(attempts, doubted, result if twin_decides else None)


def _doubted(found: Answer, why: list[Reason]) -> Answer:
    """Make an answer *unknown*. The cause of a *no* becomes a note and loses its fix, because the packets may pass."""
    reasons = list(dict.fromkeys(reason.sentence for reason in why))
    found = replace(found, missing=tuple(dict.fromkeys([*found.missing, *(reason.missing for reason in why if reason.missing)])))
    if found.reached or not found.certain:
        return replace(found, notes=(*found.notes, *reasons), certain=False)
    seen = (*reasons[1:], f"according to the logical flows: {found.sentence}", *found.notes)
    return replace(found, sentence=reasons[0], notes=seen, row=None, remedy=(), owner=(), advice=(), certain=False)


def _by_best_entry(questions: list[Question]) -> Question:
    """Of several segments of one switch, choose one by which the packet arrives. Of several routers with the destination address, the
    first gets every packet that no other one serves.
    """
    first, *others = questions
    if others and len({each.entry.datapath for each in questions if each.entry}) == 1:
        return next((each for each in questions if any(sent.there and sent.there.arrived for sent in _sent(each))), first)
    return next(filter(_is_served, others), first)


def _is_served(question: Question) -> bool:
    """Whether a router has a load balancer or a NAT rule for the packet."""
    tables = (table for each in _sent(question) if each.there for table in each.there.tables)
    return any(table.stage == Stage.LR_IN_DNAT and ".dst" in table.match for table in tables)


def _is_to_own_address(question: Question) -> bool:
    """Whether a VM with several addresses sends to one of them. Such packets do not leave the VM."""
    start, goal = question.start, question.goal
    return start.port is not None and (not set(start.addresses).isdisjoint(goal.addresses) or is_one_vm(question.network, start, goal))


def _sent(question: Question) -> list[Question]:
    """One copy of the question for each load balancer backend or ECMP route, with the traces of the request and the reply filled in."""
    if question.entry is None or not question.families:
        return [question]
    network, ipv6 = question.network, question.ipv6
    sender = member_of(question.start, question.start.family(ipv6=ipv6)[0], question.entry)
    is_inside = is_inside_address(network, question.goal)
    target = member_of(question.goal, question.goal.family(ipv6=ipv6)[0], question.goal.port, is_virtual=is_inside)
    context = WalkContext(network, Party(network, SENDER, {0: sender}), Party(network, TARGET, {1: target}), tracing=True)
    traces = packet_traces(context, question.traffic.box(ipv6=ipv6))
    return [replace(question, there=there, back=back, later=later) for there, back, later in traces]


def _yes(working: list[Question], failing: list[Cause]) -> Answer:
    """The answer if the packet and its reply arrive through at least one backend or route."""
    question = working[0]
    about = question.start.name, question.goal.name, str(question.traffic)
    sentence = f"{question.start.name} reaches {question.goal.name}"
    if question.there and plain_address(question.goal.name) not in ("", question.there.destination):
        sentence += f" at {question.there.destination}"
    if failing:
        sentence += ", but only sometimes" if any(cause.certain for cause in failing) else ", at least sometimes"
    if any(leg.departed and leg.departed.kind == "remote" for each in working for leg in each.legs):
        sentence += OTHER_ZONE
    ways = hops(question, question.there), hops(question, question.back)
    others = ((NOT_ALWAYS if cause.certain else PERHAPS_NOT_ALWAYS) + cause.sentence for cause in failing)
    seen = dict.fromkeys([*others, *notes(question)])
    rests_on = tuple(dict.fromkeys(line for each in working for line in depends(each)))
    tunnels = tuple(dict.fromkeys(names for each in working for names in used_tunnels(each).values()))
    uplinks = tuple(dict.fromkeys(name for each in working for name in used_uplinks(each)))
    answer = Answer(*about, True, sentence, *ways, depends=rests_on, notes=tuple(seen), certain=not any(doubts(question)))
    always = not failing or (False if any(cause.certain for cause in failing) else None)
    missing = tuple(dict.fromkeys(cause.missing for cause in failing if cause.missing))
    return replace(answer, tunnels=tunnels, uplinks=uplinks, always=always, missing=missing)


def _no(question: Question, reasons: list[Cause]) -> Answer:
    """The answer if the packet or its reply is lost. The first cause on the path decides."""
    about = question.start.name, question.goal.name, str(question.traffic)
    distinct: dict[object, Cause] = {}
    for cause in reasons:
        distinct.setdefault(cause.row or cause.sentence, cause)
    first, *more = distinct.values()
    ways = hops(question, question.there), hops(question, question.back)
    seen = dict.fromkeys([*(cause.sentence for cause in more), *notes(question)])
    found = Answer(*about, False, first.sentence, *ways, first.row, first.remedy, notes=tuple(seen), certain=first.certain)
    found = replace(found, missing=present(first.missing or None), depends=tuple(assumed_routes(question)) if first.certain else ())
    return with_safe_fix(question, found)
