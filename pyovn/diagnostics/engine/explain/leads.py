"""Notes what a test on a copy, or the database's log, could still add to a negative answer."""

from __future__ import annotations

from pyovn.catalogue.fault import Fault
from pyovn.catalogue.fix import is_certain, is_testable
from pyovn.catalogue.kinds import Kind
from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.causes.ordered import is_forbidden, is_of_host
from pyovn.diagnostics.engine.explain.causes.owners import cloud_on_path, with_safe_fix
from pyovn.diagnostics.engine.explain.question import Question
from pyovn.diagnostics.engine.explain.result import Answer, Leads, Verdict


def with_leads(question: Question, answer: Answer, cause: Fault) -> Answer:
    """The answer in the words of its cloud, with its leads.

    It has none if no test follows, or if `cause` lies on a host.
    """
    # A cloud would say that no rule allows the traffic, although one is meant to.
    has_rule = cause.kind is Kind.SENDER_GROUP
    safe = with_safe_fix(question, answer, keeps_sentence=has_rule)
    if not question.tests_fix or not question.needs_cause or is_of_host(cause):
        return safe
    has_certain_fix = is_certain(cause.remedy)
    alternatives = []
    for other in cause.alternatives:
        remedy = with_safe_fix(question, replace(answer, row=other.row, remedy=other.remedy)).remedy
        if is_testable(remedy):
            alternatives.append(Fault(other.sentence, other.row, remedy))
    # A cloud's certain fix may have become advice, which no test can refute.
    is_settled = is_forbidden(question, cause) or (has_certain_fix and not is_testable(safe.remedy))
    leads = Leads(
        alternatives=tuple(alternatives),
        removals=() if is_settled or answer.verdict is not Verdict.NO else _removals(question),
        has_certain_fix=has_certain_fix,
        is_forbidden=is_forbidden(question, cause),
        is_of_cloud=bool(safe.owner or cloud_on_path(question)),
        target=question.target,
    )
    return replace(safe, leads=leads)


def _removals(question: Question) -> tuple[Fault, ...]:
    # An answer without a test does not need this module.
    from pyovn.diagnostics.engine.explain.removal import removals

    return removals(question)
