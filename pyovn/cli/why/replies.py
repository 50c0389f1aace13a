"""Computes the exit status and output of `pyovn why` from its arguments."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pyovn.cli.why.invocation import NO, WRONG, YES
from pyovn.cli.why.readable import readable_answer, readable_table
from pyovn.cli.why.text import COPYING, MAX_NAMES, answer_lines, as_json, as_text, table_lines
from pyovn.core.value import replace
from pyovn.diagnostics.database.fetch import with_sessions
from pyovn.diagnostics.database.sessions import Sessions
from pyovn.diagnostics.endpoints.groups import is_name, single_end
from pyovn.diagnostics.endpoints.lookup import End
from pyovn.diagnostics.explain.answer import about_deleted_port, decide, is_one_kind, traffic_of
from pyovn.diagnostics.explain.question import Question, kind_of
from pyovn.diagnostics.explain.result import Answer, Verdict
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.liveness import sessions
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import vswitch

if TYPE_CHECKING:
    from pyovn.diagnostics.policy.preview import Preview

SERVICES = ("dhcp", "dns", "metadata")
SEARCH_HISTORY = "the rows do not show a fix; if this has worked before, add --history to find the change that broke it"
CHECK_HOSTS = (
    "if the traffic fails, run `pyovn doctor --probe` on each host of the path, and start any host that is down"
)


class Reply(NamedTuple):
    status: int
    output: str
    is_final: bool = True
    """False if the fix still has to be tested."""
    may_be_in_log: bool = False
    """Whether the database's log could show a better cause."""


def _status(verdict: Verdict) -> int:
    return WRONG if not verdict.certain else YES if verdict.reached else NO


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
    is_name_query = len(words) == 3 and words[1] == "dns" and not is_name(network, "dns")
    traffic = traffic_of(["udp/53"] if is_name_query else words[2:] or ["icmp"])
    start = single_end(network, words[0]) if is_one_kind(traffic) and "packets" not in options else None
    if start is None:
        return None
    question = Question(
        network,
        start,
        start,
        kind_of(traffic[0]),
        "no-hosts" not in options,
        interfaces,
        needs_every_path=needs_every_path,
    )
    question = replace(
        question, pipeline="never" if not may_use_twin else "always" if "pipeline" in options else "if needed"
    )
    question = replace(question, tests_fix="no-preview" not in options, needs_cause=needs_cause)
    if is_name_query or (len(words) == 2 and words[1] in SERVICES and not is_name(network, words[1])):
        from pyovn.diagnostics.explain.services import about_service

        return about_service(question, *words[1:])
    goal = single_end(network, words[1], start)
    if goal is None:
        return None
    question = replace(question, goal=goal)
    decision = decide(question)
    if (
        not words[2:]
        and (decision.certain or decision.reached)
        and decision.destination == goal.name
        and (decision.way or not decision.pipeline)
    ):
        from pyovn.diagnostics.explain.listing import passing

        decision = replace(decision, passes=passing(question))
    return decision


def pair_answer(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    interfaces: Sequence[vswitch.Interface],
    *,
    may_use_twin: bool = True,
) -> Answer | None:
    """Like `answer_to`, but an end may also be a VM of this host whose port does not exist."""
    return answer_to(network, words, options, interfaces, may_use_twin=may_use_twin) or _without_port(
        network, words, interfaces
    )


def _without_port(network: ReadNetwork, words: Sequence[str], interfaces: Sequence[vswitch.Interface]) -> Answer | None:
    """The answer if one end of a question about one packet is a VM of this host whose port does not exist."""
    traffic = traffic_of(words[2:] or ["icmp"])
    if not interfaces or not is_one_kind(traffic):
        return None
    start, goal = (End(word, word, None, ()) for word in words[:2])
    return about_deleted_port(Question(network, start, goal, kind_of(traffic[0]), interfaces=interfaces))


def _tested(
    decision: Answer,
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

    def ask(on_hosts: bool, *, needs_cause: bool = True) -> Answer:
        northbound, southbound = preview.fetches
        network = ReadNetwork(northbound, with_sessions(southbound, server), outside=preview.outside)
        if not on_hosts:
            return (
                answer_to(
                    network, words, ["no-hosts"], (), needs_every_path=bool(preview.rows), needs_cause=needs_cause
                )
                or decision
            )
        is_thorough = needs_cause and bool(preview.rows) and ("preview" in options or "pipeline" in options)
        return (
            answer_to(network, words, ["pipeline"] if is_thorough else [], interfaces, needs_cause=needs_cause)
            or decision
        )

    max_steps = None if "preview" in options else MAX_STEPS
    max_names = sys.maxsize if "all" in options else MAX_NAMES
    return repaired(decision, Copy(preview, ask, "no-hosts" not in options, max_steps, max_names, progress))


def reply_for(
    network: ReadNetwork,
    found: Answer,
    options: Collection[str],
    amend: Callable[[Answer], Answer] = lambda decision: decision,
    *,
    last_resort: str = SEARCH_HISTORY,
) -> Reply:
    found = amend(found if "json" in options else readable_answer(network, found, everything="all" in options))
    if found.verdict is not Verdict.YES and not (found.remedy or found.advice or found.suggestion):
        found = replace(found, advice=(CHECK_HOSTS if found.reached else last_resort,))
    return Reply(
        _status(found.verdict),
        as_json(found) if "json" in options else as_text(answer_lines(found)),
        may_be_in_log=found.may_be_in_log,
    )


def about_pair(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    local_rows: Sequence[Mapping[str, object]],
    copy: Callable[[], Preview] | None,
    *,
    amend: Callable[[Answer], Answer] = lambda decision: decision,
    announce: Callable[[str], None] = lambda output: None,
    progress: Callable[[str], None] = lambda text: None,
) -> Reply | None:
    """Answer a question about one packet or one service; None if it is broader. A fix is tested on the result of
    `copy`, after `announce` has got the output without that test. Without `copy`, the result is also None if the
    question needs a twin.
    """

    def reply(found: Answer) -> Reply:
        return reply_for(network, found, options, amend)

    interfaces = typed_rows(vswitch.Interface, local_rows)
    decision = pair_answer(network, words, options, interfaces, may_use_twin=copy is not None)
    if decision is None or decision.awaits_twin:
        return None
    untested = reply(decision)
    if not decision.needs_copy or "no-preview" in options:
        return untested
    if copy is None:
        return untested._replace(is_final=False, may_be_in_log=False)
    announce(untested.output)
    server = Sessions() if "no-hosts" in options else sessions(network)
    progress(COPYING)
    preview = copy()
    # Take the names from the copy, because a server may close its idle connection during a long test.
    tested = _tested(decision, preview, words, options, interfaces, server=server, progress=progress)
    network = ReadNetwork(*preview.fetches, outside=preview.outside)
    return reply(tested)


def about_groups(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    amend: Callable[[Answer], Answer] = lambda example: example,
) -> tuple[int, str]:
    """Answer a question about groups with a table of the pairs that can reach each other. Returns (exit status,
    output).
    """
    from pyovn.diagnostics.explain.listing import table_of
    from pyovn.diagnostics.explain.survey import SurveyTerms

    if "pipeline" in options:
        raise Unclear("--pipeline needs two single endpoints and one kind of packet")
    table = table_of(
        network, words[0], words[1], SurveyTerms(traffic_of(words[2:]), "no-hosts" not in options, by_aliases=True)
    )
    table = replace(table, example=table.example and amend(table.example))
    lines = table_lines(
        table if "json" in options else readable_table(network, table),
        everything="all" in options,
        packets="packets" in options,
    )
    return _status(table.verdict), as_json(table) if "json" in options else as_text(lines)
