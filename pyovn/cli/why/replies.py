"""Computes the exit status and output of `pyovn why` from its arguments."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.cli.why.invocation import NO, WRONG, YES
from pyovn.cli.why.readable import readable_answer, readable_table
from pyovn.cli.why.reply import Reply
from pyovn.cli.why.text import COPYING, MAX_NAMES, answer_lines, as_json, as_text, table_lines
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import about_deleted_port, decide, is_one_kind, traffic_of
from pyovn.diagnostics.engine.explain.question import Question, kind_of
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.model.database.fetch import with_sessions
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.endpoints.groups import is_name, single_end
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.liveness import sessions
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import vswitch

if TYPE_CHECKING:
    from pyovn.diagnostics.tools.policy.preview import Preview

SERVICES = ("dhcp", "dns", "metadata")
SEARCH_HISTORY = "the rows do not show a fix; if this has worked before, add --history to find the change that broke it"
STATE_FACT = "write the missing fact into a file, and ask again with --outside=FILE"
CHECK_HOSTS = (
    "if the traffic fails, run `pyovn doctor --probe` on each host of the path, and start any host that is down"
)


def exit_status(verdict: Verdict) -> int:
    if not verdict.certain:
        return WRONG
    return YES if verdict.reached else NO


def answer_to(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    interfaces: Sequence[vswitch.Interface],
    *,
    may_use_twin: bool = True,
    needs_every_path: bool = False,
    needs_cause: bool = True,
) -> Answer | None:
    """The answer to a question about one packet or one service. None if the question is broader."""
    source, destination, *traffic_words = words
    is_name_query = destination == "dns" and len(traffic_words) == 1 and not is_name(network, "dns")
    if is_name_query:
        traffic = traffic_of(["udp/53"])
    else:
        traffic = traffic_of(traffic_words or ["icmp"])
    if not is_one_kind(traffic) or "packets" in options:
        return None
    start = single_end(network, source)
    if start is None:
        return None

    # The goal is filled in below, or by the service.
    question = Question(
        network,
        start=start,
        goal=start,
        traffic=kind_of(traffic[0]),
        on_hosts="no-hosts" not in options,
        interfaces=interfaces,
        needs_every_path=needs_every_path,
        needs_cause=needs_cause,
        tests_fix="no-preview" not in options,
        pipeline="always" if "pipeline" in options else "if needed",
    )
    if not may_use_twin:
        question = replace(question, pipeline="never")

    is_service = destination in SERVICES and not traffic_words and not is_name(network, destination)
    if is_name_query or is_service:
        from pyovn.diagnostics.engine.explain.services import about_service

        return about_service(question, destination, *traffic_words)

    goal = single_end(network, destination, start)
    if goal is None:
        return None
    question = replace(question, goal=goal)
    answer = decide(question)
    return answer if traffic_words else _with_passing_traffic(question, answer)


def _with_passing_traffic(question: Question, answer: Answer) -> Answer:
    """The answer with a list of all traffic that passes, if the engine can give one for the same endpoints."""
    is_for_other_address = answer.destination != question.goal.name
    is_only_from_twin = bool(answer.pipeline) and not answer.way
    if answer.verdict is Verdict.UNKNOWN or is_for_other_address or is_only_from_twin:
        return answer
    from pyovn.diagnostics.engine.explain.listing import passing

    return replace(answer, passes=passing(question))


def pair_answer(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    interfaces: Sequence[vswitch.Interface],
    *,
    may_use_twin: bool = True,
) -> Answer | None:
    """Like `answer_to`, but an end may also be a VM of this host whose port does not exist."""
    answer = answer_to(network, words, options, interfaces, may_use_twin=may_use_twin)
    return answer or _answer_for_missing_port(network, words, interfaces)


def _answer_for_missing_port(
    network: ReadNetwork, words: Sequence[str], interfaces: Sequence[vswitch.Interface]
) -> Answer | None:
    """The answer if one end of a question about one packet is a VM of this host whose port does not exist."""
    traffic = traffic_of(words[2:] or ["icmp"])
    if not interfaces or not is_one_kind(traffic):
        return None
    start, goal = (End(word, word, None, ()) for word in words[:2])
    return about_deleted_port(Question(network, start, goal, kind_of(traffic[0]), interfaces=interfaces))


def _test_fix(
    answer: Answer,
    preview: Preview,
    words: Sequence[str],
    options: Collection[str],
    interfaces: Sequence[vswitch.Interface],
    *,
    server: Sessions,
    progress: Callable[[str], None],
) -> Answer:
    from pyovn.cli.why.preview import MAX_STEPS
    from pyovn.cli.why.repair import Copy, repaired

    def ask_in_copy(on_hosts: bool, *, needs_cause: bool = True) -> Answer:
        northbound, southbound = preview.fetches
        network = ReadNetwork(northbound, with_sessions(southbound, server), outside=preview.outside)
        is_changed = bool(preview.rows)
        if on_hosts:
            is_thorough = "preview" in options or "pipeline" in options
            copy_options = ["pipeline"] if is_thorough and is_changed and needs_cause else []
            in_copy = answer_to(network, words, copy_options, interfaces, needs_cause=needs_cause)
        else:
            in_copy = answer_to(network, words, ["no-hosts"], (), needs_every_path=is_changed, needs_cause=needs_cause)
        return in_copy or answer

    copy = Copy(
        preview,
        ask_in_copy,
        on_hosts="no-hosts" not in options,
        max_steps=None if "preview" in options else MAX_STEPS,
        max_names=sys.maxsize if "all" in options else MAX_NAMES,
        progress=progress,
    )
    return repaired(answer, copy)


def reply_for(
    network: ReadNetwork,
    answer: Answer,
    options: Collection[str],
    amend: Callable[[Answer], Answer] = lambda answer: answer,
    *,
    last_resort: str = SEARCH_HISTORY,
) -> Reply:
    """Format an answer. `last_resort` is the advice for a loss that has no other."""
    if "json" not in options:
        answer = readable_answer(network, answer, everything="all" in options)
    answer = amend(answer)

    has_next_step = answer.remedy or answer.advice or answer.suggestion
    if answer.verdict is not Verdict.YES and not has_next_step:
        advice = last_resort
        if answer.reached:
            advice = CHECK_HOSTS
        elif answer.missing and not answer.certain:
            advice = STATE_FACT
        answer = replace(answer, advice=(advice,))

    output = as_json(answer) if "json" in options else as_text(answer_lines(answer))
    return Reply(exit_status(answer.verdict), output, may_be_in_log=answer.may_be_in_log)


def about_pair(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    local_rows: Sequence[Mapping[str, object]],
    copy: Callable[[], Preview] | None,
    *,
    amend: Callable[[Answer], Answer] = lambda answer: answer,
    announce: Callable[[str], None] = lambda output: None,
    progress: Callable[[str], None] = lambda text: None,
) -> Reply | None:
    """Answer a question about one packet or one service; None if it is broader.

    A fix is tested on the result of `copy`, which takes a while, so `announce` first gets the output without that test.
    ovn-northd must not block, and passes no `copy`. Then a fix stays untested, and a question for the twin gives None.
    """
    interfaces = typed_rows(vswitch.Interface, local_rows)
    answer = pair_answer(network, words, options, interfaces, may_use_twin=copy is not None)
    if answer is None or answer.awaits_twin:
        return None

    untested = reply_for(network, answer, options, amend)
    if not answer.needs_copy or "no-preview" in options:
        return untested
    if copy is None:
        return Reply(untested.status, untested.output, is_final=False)

    announce(untested.output)
    server = Sessions() if "no-hosts" in options else sessions(network)
    progress(COPYING)
    preview = copy()
    answer = _test_fix(answer, preview, words, options, interfaces, server=server, progress=progress)
    # Take the names from the copy, because a server may close its idle connection during a long test.
    copied_network = ReadNetwork(*preview.fetches, outside=preview.outside)
    return reply_for(copied_network, answer, options, amend)


def about_groups(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    amend: Callable[[Answer], Answer] = lambda example: example,
) -> Reply:
    """Answer a question about groups with a table of the pairs that can reach each other."""
    from pyovn.diagnostics.engine.explain.listing import table_of
    from pyovn.diagnostics.engine.explain.survey import SurveyTerms

    if "pipeline" in options:
        raise Unclear("--pipeline needs two single endpoints and one kind of packet")
    source, destination, *traffic_words = words
    terms = SurveyTerms(traffic_of(traffic_words), "no-hosts" not in options, by_aliases=True)
    table = table_of(network, source, destination, terms)
    if table.example:
        table = replace(table, example=amend(table.example))

    status = exit_status(table.verdict)
    if "json" in options:
        return Reply(status, as_json(table))
    lines = table_lines(readable_table(network, table), everything="all" in options, packets="packets" in options)
    return Reply(status, as_text(lines))
