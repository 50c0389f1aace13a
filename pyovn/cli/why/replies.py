"""Computes the exit status and output of `pyovn why` from its arguments."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from pyovn.cli.why.invocation import NO, WRONG, YES
from pyovn.cli.why.text import answer_lines, as_json, as_text, table_lines
from pyovn.core.value import replace
from pyovn.diagnostics.explain.answer import decide, is_one_kind, traffic_of
from pyovn.diagnostics.explain.listing import passing, table_of
from pyovn.diagnostics.explain.question import Question, kind_of
from pyovn.diagnostics.explain.survey import SurveyTerms
from pyovn.diagnostics.network.errors import Unclear
from pyovn.diagnostics.network.fetch import typed_rows
from pyovn.diagnostics.network.groups import single_end
from pyovn.diagnostics.network.view import ReadNetwork
from pyovn.diagnostics.network.words import is_complete
from pyovn.schemas import sb, vswitch

if TYPE_CHECKING:
    from pyovn.diagnostics.explain.result import Answer
    from pyovn.diagnostics.policy.preview import Preview

SMALL = {sb.DatapathBinding: 40, sb.PortBinding: 200}


def is_small(network: ReadNetwork) -> bool:
    """Whether the network is small enough that computing its logical flows is quick, so that fixes are tested without --preview."""
    return all(len(network.southbound.where(table, columns="")) <= limit for table, limit in SMALL.items())


def about_pair(
    network: ReadNetwork,
    words: Sequence[str],
    options: Collection[str],
    local_rows: Sequence[Mapping[str, object]],
    copy: Callable[[], Preview] | None,
    *,
    amend: Callable[[Answer], Answer] = lambda decision: decision,
) -> tuple[int, str] | None:
    """Answer a question about one packet between two endpoints: (exit status, output). None if the question is broader, or if a fix must be
    tried and `copy` is None.
    """
    traffic = traffic_of(words[2:] or ["icmp"])
    start = single_end(network, words[0]) if is_one_kind(traffic) and "packets" not in options else None
    goal = single_end(network, words[1], start) if start else None
    if start is None or goal is None:
        return None
    interfaces = typed_rows(vswitch.Interface, local_rows)
    question = Question(network, start, goal, kind_of(traffic[0]), "no-hosts" not in options, interfaces)
    decision = decide(replace(question, by_pipeline="pipeline" in options))
    if not words[2:] and (decision.certain or decision.reached) and decision.destination == goal.name:
        decision = replace(decision, passes=passing(question))
    if is_complete(decision.remedy) and "no-preview" not in options and ("preview" in options or is_small(network)):
        if copy is None:
            return None
        preview = copy()
        from pyovn.cli.why.remedy import tried

        decision = tried(
            decision, preview, words[0], words[1], thoroughly="preview" in options, on_hosts=question.on_hosts, interfaces=interfaces
        )
    decision = amend(decision)
    status = WRONG if not decision.certain else YES if decision.reached else NO
    return status, as_json(decision) if "json" in options else as_text(answer_lines(decision))


def about_groups(network: ReadNetwork, words: Sequence[str], options: Collection[str]) -> tuple[int, str]:
    """Answer a question about groups with a table of the pairs that can reach each other. Returns (exit status, output)."""
    if "pipeline" in options:
        raise Unclear("--pipeline needs two single endpoints and one kind of packet")
    table = table_of(network, words[0], words[1], SurveyTerms(traffic_of(words[2:]), "no-hosts" not in options, by_aliases=True))
    lines = table_lines(table, everything="all" in options, packets="packets" in options)
    return YES if table.reached else NO if table.certain else WRONG, as_json(table) if "json" in options else as_text(lines)
