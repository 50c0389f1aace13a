"""Computes the exit status and output of `pyovn why` from its arguments."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.cli.answers.readable import readable_answer, readable_table
from pyovn.cli.answers.text import answer_lines, as_json, as_text, table_lines
from pyovn.commands.questions import NO, WRONG, YES
from pyovn.commands.why.reply import Reply
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import traffic_of
from pyovn.diagnostics.engine.explain.from_words import (
    pair_answer,
)
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.model.database.sessions import Sessions
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.diagnostics.model.network.liveness import sessions
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.tools.repair import COPYING
from pyovn.ovsdb.partial_rows import typed_rows
from pyovn.schemas import vswitch

if TYPE_CHECKING:
    from pyovn.diagnostics.engine.explain.listing import TrafficTable
    from pyovn.diagnostics.tools.policy.preview import Preview

SEARCH_HISTORY = "no fix was found; if this has worked before, add --history to find the change that broke it"
STATE_FACT = "write the missing fact into a file, and ask again with --outside=FILE"
CHECK_HOSTS = (
    "if the traffic fails, run `pyovn doctor --probe` on each host of the path, and start any host that is down"
)


def exit_status(verdict: Verdict, always: bool | None = True) -> int:
    """The status for a verdict. Traffic that passes only sometimes has failed, as for `pyovn check`."""
    if not verdict.certain:
        return WRONG
    return YES if verdict.reached and always is not False else NO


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
        if answer.missing and not answer.certain:
            advice = STATE_FACT
        elif answer.reached:
            advice = CHECK_HOSTS
        answer = replace(answer, advice=(advice,))

    output = as_json(answer) if "json" in options else as_text(answer_lines(answer))
    return Reply(exit_status(answer.verdict, answer.always), output, may_be_in_log=answer.may_be_in_log)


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
    from pyovn.cli.answers.apply_fixes import apply_fixes
    from pyovn.diagnostics.tools.repair.search import repaired_in

    server = Sessions() if "no-hosts" in options else sessions(network)
    progress(COPYING)
    preview = copy()
    answer = repaired_in(
        answer, preview, words, options, interfaces, apply=apply_fixes, server=server, progress=progress
    )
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
    table = table_for(network, words, options, amend)
    status = exit_status(table.verdict)
    if "json" in options:
        return Reply(status, as_json(table))
    lines = table_lines(readable_table(network, table), everything="all" in options, packets="packets" in options)
    return Reply(status, as_text(lines))


def table_for(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    amend: Callable[[Answer], Answer] = lambda example: example,
) -> TrafficTable:
    """The table for the words and options of a question. `amend` changes its example."""
    from pyovn.diagnostics.engine.explain.listing import table_of
    from pyovn.diagnostics.engine.explain.survey import SurveyTerms

    if "pipeline" in options:
        raise Unclear("--pipeline needs two single endpoints and one kind of packet")
    source, destination, *traffic_words = words
    terms = SurveyTerms(traffic_of(traffic_words), "no-hosts" not in options, by_aliases=True)
    table = table_of(network, source, destination, terms)
    return replace(table, example=amend(table.example)) if table.example else table
