"""The lines of `pyovn why` that say how much was examined: the configuration alone, or also the path of a probe."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyovn.diagnostics.explain.result import Answer, Verdict

if TYPE_CHECKING:
    from pyovn.diagnostics.explain.listing import TrafficTable

_SCOPE = "the logical network; `pyovn doctor --probe` on each host checks devices and tunnels"


def scope_lines(answer: Answer) -> list[str]:
    """The last lines of an answer about one packet."""
    if answer.probe:
        return _titled("probe", answer.probe.steps)
    if answer.verdict is not Verdict.YES:
        return []
    return _titled("scope", (_SCOPE, answer.unchecked))


def table_scope_lines(table: TrafficTable) -> list[str]:
    """The last lines of a table in which some traffic passes."""
    return _titled("scope", (_SCOPE, table.unchecked))


def _titled(title: str, texts: tuple[str, ...]) -> list[str]:
    lines = []
    heading = f"{title}:"
    for text in filter(None, texts):
        lines.append(f"  {heading:8} {text}")
        heading = ""
    return lines
