"""Answers whether one endpoint reaches another, and finds the row that decides it.

`decide` chooses the addresses to try, and `explain` answers for one pair of them, in four steps. The example is a
question from vm1 to a VIP with the backends web1 and web2.

1. Trace the request and its reply through the logical flows, once for each backend or route. Each result is an
   *attempt*: a copy of the question with its traces. Here there are two.
2. Find the causes of each trace that ends too early (`causes/ordered.py`). An ACL drops the request at web2, so the
   answer is "yes, but only sometimes", with a fix for that ACL.
3. Give up with *unknown* if the flows on the path are not those of the northbound rows.
4. Add the reasons to doubt the result, and let the twin settle those that it can. If the host of web1 has not applied
   the latest changes, the answer becomes *unknown*.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from pyovn.catalogue.fault import Fate, Fault, Strength
from pyovn.catalogue.kinds import Kind
from pyovn.core.value import replace
from pyovn.diagnostics.engine.comparison.on_path import out_of_step, out_of_step_ahead, out_of_step_near
from pyovn.diagnostics.engine.explain.causes.deleted_ports import deleted_port, orphaned_interface
from pyovn.diagnostics.engine.explain.causes.machines import duplicate_addresses
from pyovn.diagnostics.engine.explain.causes.ordered import causes, is_forbidden
from pyovn.diagnostics.engine.explain.causes.owners import with_safe_fix
from pyovn.diagnostics.engine.explain.depends import (
    assumed_forwarder,
    assumed_routes,
    depends,
    used_tunnels,
    used_uplinks,
)
from pyovn.diagnostics.engine.explain.doubts import reasons_to_doubt
from pyovn.diagnostics.engine.explain.gateway_reports import failed_uplinks
from pyovn.diagnostics.engine.explain.guest_doubts import doubted_if_hairpin, second_interfaces
from pyovn.diagnostics.engine.explain.leads import with_leads
from pyovn.diagnostics.engine.explain.notes import notes
from pyovn.diagnostics.engine.explain.outdated import hosts_on_path, outdated_on_path, unchecked_hosts
from pyovn.diagnostics.engine.explain.path import hops
from pyovn.diagnostics.engine.explain.question import Question, kind_of
from pyovn.diagnostics.engine.explain.result import (
    NOT_ALWAYS,
    PERHAPS_NOT_ALWAYS,
    Answer,
    Arrival,
    Leads,
    Verdict,
)
from pyovn.diagnostics.engine.explain.stops import OFF_PATH, first_stop
from pyovn.diagnostics.engine.explain.traces import trace_paths
from pyovn.diagnostics.engine.explain.verdict import NO, YES, is_always, judged, of_any, undecided_by, verdict_after
from pyovn.diagnostics.engine.reach.space import PORT, PROTOCOL, Box
from pyovn.diagnostics.engine.reach.traffic import BadTraffic, parse_traffic
from pyovn.diagnostics.engine.undecided.not_understood import not_understood
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.endpoints.directory import directory_of
from pyovn.diagnostics.model.endpoints.groups import is_name
from pyovn.diagnostics.model.endpoints.lookup import (
    End,
    check_compiled,
    check_sender,
    find_end,
    is_one_vm,
    plain_address,
    sending_port,
    unknown_name,
)
from pyovn.diagnostics.model.endpoints.translations import aliases, as_target
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.gateway_bridge import as_ovn_sees
from pyovn.diagnostics.model.outside.machines import ways_in
from pyovn.diagnostics.model.outside.zones import gaps
from pyovn.logical.uses import match_uses
from pyovn.northd.pipeline import Stage
from pyovn.schemas import vswitch

MAX_ADDRESSES = 8
_HOW_OFTEN = {True: "", False: ", but only sometimes", None: ", at least sometimes"}
"""The end of a positive sentence, for each value of `Answer.always`."""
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

    The databases are on a server (`pyovn.cli.served_database.fetch_through`), or in this process
    (`pyovn.diagnostics.model.database.fetch.fetch_in`). `interfaces` are the Interface rows of the local switch. With a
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
    if len(traffic) != 1:
        return False
    # A box has one bit for each value of a field. A negative number has all further values too.
    (box,) = traffic
    return all(values > 0 and values.bit_count() == 1 for values in (box[PROTOCOL], box[PORT]))


def about_deleted_port(question: Question) -> Answer | None:
    """The answer if an end names no port, but a local interface has that name as its `iface-id`.

    The ends have only their names.
    """
    for end in (question.start, question.goal):
        name, _, address = end.name.partition("@")
        if orphaned_interface(question, name) and not is_name(question.network, name):
            found = Answer(question.start.name, question.goal.name, str(question.traffic), "")
            found = with_safe_fix(question, judged(found, [deleted_port(question, name, plain_address(address))]))
            return replace(found, leads=Leads(), stop=OFF_PATH)
    return None


def decide(question: Question) -> Answer:
    """Like `explain`, but try both address families, and the receiver's other addresses.

    One working family makes a *yes*.
    """
    if len(question.families) < 2:
        return _try_addresses(question, question.goal)

    ipv4 = _try_family(question, ipv6=False)
    ipv6 = _try_family(question, ipv6=True)
    if ipv4.awaits_twin:
        return ipv4
    if ipv6.awaits_twin:
        return ipv6

    if ipv4.reached and ipv6.reached:
        return ipv4
    if ipv4.reached:
        return _yes_for_one_family(ipv4, "IPv4", ipv6, "IPv6")
    if ipv6.reached:
        return _yes_for_one_family(ipv6, "IPv6", ipv4, "IPv4")

    only_ipv6_may_pass = ipv4.certain and not ipv6.certain
    if only_ipv6_may_pass or _more_useful(question, ipv4, ipv6) is ipv6:
        return replace(ipv6, notes=(*ipv6.notes, f"by IPv4: {ipv4.sentence}"))
    return ipv4


def _yes_for_one_family(working: Answer, working_family: str, failing: Answer, failing_family: str) -> Answer:
    addition = f", by {working_family} only" if failing.certain else f", by {working_family}"
    note = f"by {failing_family}: {failing.sentence}"
    return replace(working.continued(addition), notes=(*working.notes, note), is_for_one_family=True)


def _try_family(question: Question, *, ipv6: bool) -> Answer:
    addresses = tuple(question.goal.family(ipv6=ipv6))
    return _try_addresses(question, question.goal._replace(addresses=addresses))


def _try_addresses(question: Question, goal: End) -> Answer:
    """Like `explain`, but if the answer is *no*, try the receiver's other addresses.

    If another address is reachable, that result becomes the answer for an external sender. For any other sender, it is
    added as a note.
    """
    first = explain(replace(question, goal=goal))
    if first.reached or question.is_for_one_address:
        return first

    is_external = question.start.port is None
    other_goals = []
    if goal.port and not is_external:
        other_goals += [goal.at(address) for address in goal.addresses[1:]]
    if is_external or not _is_stopped_at(first, goal):
        other_goals += aliases(question.network, goal)

    best = first
    for other_goal in other_goals[:MAX_ADDRESSES]:
        result = explain(replace(question, goal=other_goal))
        if result.awaits_twin or (result.reached and is_external):
            return result
        if result.reached:
            return replace(first, notes=(*first.notes, result.sentence))
        best = _more_useful(question, best, result)
    return best


def _more_useful(question: Question, first: Answer, second: Answer) -> Answer:
    """The more useful of two negative answers: the first, unless only the second packet gets from the internet to the
    receiver's ACLs.
    """
    is_closer = _is_stopped_at(second, question.goal) and not _is_stopped_at(first, question.goal)
    return second if question.is_from_internet and is_closer else first


def _is_stopped_at(answer: Answer, goal: End) -> bool:
    """Whether an ACL drops the packet at the receiver's port, which shows that the destination address was right."""
    if goal.port is None or answer.row is None or not answer.way:
        return False
    return answer.row.table == "ACL" and answer.way[-1].outport == goal.port.name


def explain(question: Question) -> Answer:
    """Trace the packet and its reply, and explain the result."""
    _check_ends(question)
    question = with_entry(question)

    attempts = trace_paths(question)
    paths = []
    for attempt in attempts:
        losses = [doubted_if_hairpin(attempt, loss) for loss in causes(attempt)]
        paths.append(Path(attempt, losses))

    answer = _engine_answer(question, paths)
    answer = replace(answer, incomplete=gaps(question.network, _end_ports(attempts)))
    return _answer_if_databases_differ(attempts[0], answer) or _apply_doubts(attempts, answer)


def _check_ends(question: Question) -> None:
    """Raise `Unclear` if there is no packet to trace between the endpoints."""
    start = question.start
    goal = question.goal
    if start.port is goal.port and (start.addresses == goal.addresses or _is_to_own_address(question)):
        name = directory_of(question.network).replacements([start.name]).get(start.name, start.name)
        raise Unclear(f"the source and the destination are both {name}")
    check_sender(question.network, start)
    check_compiled(question.network, (start, goal))


def with_entry(question: Question) -> Question:
    """The question with the port by which the packet enters OVN, and with the addresses that it has there."""
    network = question.network
    start, goal = as_ovn_sees(network, question.start, question.goal, question.traffic.port)
    if start.port:
        return replace(question, start=start, goal=goal, entry=sending_port(network, start.port))

    entries, goal = ways_in(network, start, goal)
    question = replace(question, start=start, goal=goal, entry=None)
    if not entries:
        return question
    return _choose_entry([replace(question, entry=entry) for entry in entries])


def _end_ports(attempts: list[Question]) -> Iterator[LogicalPort | None]:
    """The ports by which the requests and replies enter and leave OVN."""
    for attempt in attempts:
        for leg in attempt.legs:
            yield leg.port
            if leg.arrived:
                yield leg.departed


class Path(NamedTuple):
    """The traces through one backend or route, and the evidence that they end too early."""

    question: Question
    losses: list[Fault]

    @property
    def verdict(self) -> Verdict:
        return verdict_after(self.losses)


def _engine_answer(question: Question, paths: list[Path]) -> Answer:
    """The answer of the engine. One working path makes a *yes*, unless an address of any path has two owners."""
    for path in paths:
        if duplicates := list(duplicate_addresses(path.question)):
            return _negative_answer(Path(path.question, [*duplicates, *path.losses]))
    verdicts = [path.verdict for path in paths]
    verdict = of_any(verdicts)
    if verdict.reached and question.needs_every_path and NO in verdicts:
        verdict = NO
    return _positive_answer(paths) if verdict.reached else _negative_answer(paths[verdicts.index(verdict)])


def _answer_if_databases_differ(question: Question, answer: Answer) -> Answer | None:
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


def _apply_doubts(attempts: list[Question], answer: Answer) -> Answer:
    """Add the reasons to doubt the engine's answer, and ask the twin if it can remove all of them."""
    all_doubts = list(_find_doubts(attempts))
    doubts = _relevant_doubts(all_doubts, answer.verdict)

    # The flows of a fork's patched feature are not the real ones, so they do not even suggest a *yes*.
    fork_doubt = next((doubt for doubt in doubts if doubt.kind is Kind.PATCH_OF_FORK), None)
    if fork_doubt and answer.verdict is YES:
        answer = replace(answer, notes=(f"according to the logical flows: {answer.sentence}", *answer.notes))
        answer = undecided_by(answer, fork_doubt)
        doubts = [doubt for doubt in doubts if not doubt.repeats(fork_doubt)]

    use_of_twin = attempts[0].pipeline
    twin_decides = answer.certain and {doubt.fate for doubt in doubts} == {Fate.UNMODELLED}
    if not twin_decides and use_of_twin != "always":
        return judged(answer, doubts)
    if use_of_twin == "never":
        return replace(judged(answer, doubts), pipeline=("not run",), awaits_twin=True)
    from pyovn.diagnostics.engine.explain.pipeline import compared

    if not twin_decides:
        return compared(attempts, judged(answer, doubts), ())
    answer = compared(attempts, answer, doubts)
    # If the twin has changed the verdict, other doubts may matter now.
    other_doubts = [doubt for doubt in all_doubts if doubt not in doubts]
    return judged(answer, _relevant_doubts(other_doubts, answer.verdict))


def _find_doubts(attempts: list[Question]) -> Iterator[Fault]:
    for attempt in attempts:
        for journey in attempt.journeys:
            yield from reasons_to_doubt(attempt.network, journey)
    # All traces share one context.
    request = attempts[0].there
    if request and request.context:
        yield from not_understood(request.context)
    for attempt in attempts:
        yield from outdated_on_path(attempt)
        yield from failed_uplinks(attempt)
        yield from second_interfaces(attempt)


def _relevant_doubts(doubts: list[Fault], verdict: Verdict) -> list[Fault]:
    """The doubts that would change a *yes* if the packets arrive, and a *no* if they do not."""
    certain_verdict = YES if verdict.reached else NO
    return [doubt for doubt in doubts if not verdict_after([doubt], certain_verdict).certain]


def _choose_entry(questions: list[Question]) -> Question:
    """Choose among questions that differ only in the port by which the packet enters."""
    first, *others = questions
    switches = {question.entry.datapath for question in questions if question.entry}
    if others and len(switches) == 1:
        # These are segments of one switch, of which the sender may use any.
        return next(filter(_request_arrives, questions), first)
    # Of several routers with the destination address, the first gets every packet that no other one serves.
    return next(filter(_is_served, others), first)


def _request_arrives(question: Question) -> bool:
    return any(attempt.there and attempt.there.arrived for attempt in trace_paths(question))


def _is_served(question: Question) -> bool:
    """Whether a router has a load balancer or a NAT rule for the packet."""
    requests = [attempt.there for attempt in trace_paths(question) if attempt.there]
    steps = [step for request in requests for step in request.tables if step.stage == Stage.LR_IN_DNAT]
    return any(field.endswith(".dst") for step in steps for field in match_uses(step.match).fields)


def _is_to_own_address(question: Question) -> bool:
    """Whether a VM with several addresses sends to one of them. Such packets do not leave the VM."""
    start = question.start
    goal = question.goal
    if start.port is None:
        return False
    shares_address = any(address in goal.addresses for address in start.addresses)
    return shares_address or is_one_vm(question.network, start, goal)


def _positive_answer(paths: list[Path]) -> Answer:
    """The answer if the packet and its reply arrive through at least one backend or route.

    Its fix is for the first that fails.
    """
    working = [path.question for path in paths if not path.losses]
    failures = [path.losses[0] for path in paths if path.losses]
    question = working[0]
    always = is_always([path.verdict for path in paths])
    arrival = _arrival(working, always)

    failure_notes = []
    for failure in failures:
        prefix = NOT_ALWAYS if failure.is_lost else PERHAPS_NOT_ALWAYS
        failure_notes.append(prefix + failure.sentence)
    hosts = {host for attempt in working for host in hosts_on_path(attempt)}
    answer = replace(
        _answer_with_path(question),
        sentence=f"{question.start.name} reaches {arrival.phrase}",
        arrival=arrival,
        notes=_distinct([*failure_notes, *notes(question)]),
        always=always,
        depends=_distinct(line for attempt in working for line in depends(attempt)),
        tunnels=_distinct(ends for attempt in working for ends in used_tunnels(attempt).values()),
        uplinks=_distinct(host for attempt in working for host in used_uplinks(attempt)),
        missing=_distinct(failure.missing for failure in failures if failure.missing),
        unchecked=unchecked_hosts(question.network, hosts),
    )

    for path in paths:
        if path.verdict is NO and path.losses[0].remedy:
            loss = path.losses[0]
            return with_safe_fix(path.question, replace(answer, row=loss.row, remedy=loss.remedy))
    return answer


def _arrival(working: list[Question], always: bool | None) -> Arrival:
    """`working` has the traces through each backend or route that works."""
    question = working[0]
    target = question.goal.name
    if question.there and plain_address(question.goal.name) not in ("", question.there.destination):
        target += f" at {question.there.destination}"
    exits = [leg.departed for attempt in working for leg in attempt.legs if leg.departed]
    leaves_zone = any(port.kind == "remote" for port in exits)
    return Arrival(target + _HOW_OFTEN[always], question.target, leaves_zone, assumed_forwarder(question))


def _negative_answer(path: Path) -> Answer:
    """The answer if the packet or its reply is lost. Each row is named once."""
    question = path.question
    loss_by_row = dict[object, Fault]()
    for loss in path.losses:
        loss_by_row.setdefault(loss.row or loss.sentence, loss)
    losses = loss_by_row.values()

    answer = judged(replace(_answer_with_path(question), notes=tuple(notes(question))), losses)
    cause = answer.reason
    assert cause is not None
    if path.verdict is NO:
        certain_losses = [loss for loss in path.losses if loss.is_lost]
        answer = replace(answer, stop=first_stop(question, certain_losses), depends=tuple(assumed_routes(question)))
    else:
        answer = replace(answer, stop=first_stop(question, path.losses))
    if answer.depends and not is_forbidden(question, cause):
        answer = replace(answer, reason=replace(cause, max_strength=Strength.ASSUMPTION))
    return with_leads(question, answer, cause)


def _answer_with_path(question: Question) -> Answer:
    """An answer that has only the endpoints and the hops so far."""
    return Answer(
        source=question.start.name,
        destination=question.goal.name,
        traffic=str(question.traffic),
        sentence="",
        way=hops(question, question.there),
        back=hops(question, question.back),
    )


def _distinct[Item](items: Iterable[Item]) -> tuple[Item, ...]:
    return tuple(dict.fromkeys(items))
