"""Answers a question about one packet or one service that is given as the words and options of `pyovn why`."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pyovn.core.value import replace
from pyovn.diagnostics.engine.explain.answer import about_deleted_port, decide, is_one_kind, traffic_of
from pyovn.diagnostics.engine.explain.question import Question, kind_of
from pyovn.diagnostics.engine.explain.result import Answer, Verdict
from pyovn.diagnostics.model.endpoints.groups import is_name, single_end
from pyovn.diagnostics.model.endpoints.lookup import End
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.schemas import vswitch

SERVICES = ("dhcp", "dns", "metadata")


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
