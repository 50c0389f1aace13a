"""Puts the causes among some findings before their consequences."""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.diagnostics.tools.doctor.system import Finding


class Symptom(Finding):
    """A finding that shows only that a daemon has not done its work.

    Its fix is the last resort, if no other finding names a cause.
    """

    __slots__ = ()


def are_only_symptoms(findings: Iterable[Finding]) -> bool:
    """Whether there are findings, and none of them names a cause."""
    return {isinstance(finding, Symptom) for finding in findings} == {True}
