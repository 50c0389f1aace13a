"""Traces the packet of a question from a VM, for the tools that need its path instead of a verdict."""

from __future__ import annotations

from pyovn.core.value import replace
from pyovn.diagnostics.endpoints.lookup import sending_port
from pyovn.diagnostics.explain.answer import _sent
from pyovn.diagnostics.explain.question import Question


def traced(question: Question) -> list[Question]:
    """One copy of the question for each backend or route, with the traces of the request and the reply."""
    assert question.start.port is not None
    return _sent(replace(question, entry=sending_port(question.network, question.start.port)))
