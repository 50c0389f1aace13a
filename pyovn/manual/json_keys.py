"""Generates pyovn-json(7) from the classes whose attributes are the keys of `--json`, and from their docstrings."""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import StrEnum
from inspect import getdoc
from types import NoneType, UnionType
from typing import Literal, get_args, get_origin, get_type_hints

from pyovn.catalogue.fault import Row, Stop
from pyovn.catalogue.fix import Fix
from pyovn.cli.answers.preview import PreviewSummary
from pyovn.cli.answers.text import is_in_json
from pyovn.cli.nbctl.problems import ProblemEntry, Summary
from pyovn.commands.check import CheckSummary
from pyovn.diagnostics.engine.explain.listing import TrafficTable
from pyovn.diagnostics.engine.explain.probe_result import ProbeResult
from pyovn.diagnostics.engine.explain.result import Answer, Hop, Suggestion, Verdict
from pyovn.diagnostics.engine.explain.traffic_lines import TrafficLine
from pyovn.diagnostics.tools.history.result import History, Transaction, WithHistory
from pyovn.diagnostics.tools.policy.consequences import Consequences, FlowChange, NewProblem
from pyovn.diagnostics.tools.policy.dependencies import Dependency
from pyovn.diagnostics.tools.policy.difference import TrafficChange
from pyovn.diagnostics.tools.policy.expectations import CheckResult
from pyovn.manual.page import Entry, Heading, Page, Paragraph, Part
from pyovn.ovsdb.manual import attribute_docs
from pyovn.replacement.results import Concern, Plan, Step

_OUTPUTS: dict[str, tuple[type, ...]] = {
    "pyovn why, for two endpoints": (Answer, WithHistory),
    "pyovn why, for groups": (TrafficTable,),
    "pyovn check": (CheckSummary,),
    "pyovn preview": (Consequences, PreviewSummary),
    "pyovn problems": (Summary,),
    "pyovn replace and pyovn restore": (Plan,),
}
"""The classes that give each output its keys."""
_NESTED: dict[type, str] = {
    Hop: "hop", Stop: "stop", Row: "row", TrafficLine: "traffic line", CheckResult: "result",
    TrafficChange: "traffic change",
    FlowChange: "flow change", NewProblem: "new problem", Dependency: "dependency", ProblemEntry: "problem",
    History: "history", Transaction: "transaction", ProbeResult: "probe", Suggestion: "suggestion",
    Step: "step", Concern: "concern",
}  # fmt: skip
"""The names of the objects inside the outputs."""
_OTHER_TYPES: dict[type, str] = {
    str: "string",
    Fix: "string",
    int: "number",
    bool: "boolean",
    NoneType: "null",
    object: "object",
    Answer: "answer",
}


def page() -> Page:
    """pyovn-json(7)."""
    parts: list[Part] = [
        Heading("DESCRIPTION"),
        Paragraph(
            "With `--json`, these commands print one object. Its keys are stable, but later releases may add keys and "
            "reword sentences. An `answer` has the keys of `pyovn why` for two endpoints."
        ),
        Heading("OUTPUTS"),
    ]
    for title, classes in _OUTPUTS.items():
        parts.append(Heading(title, 2))
        for declared in classes:
            parts += _keys(declared)
    parts.append(Heading("NESTED OBJECTS"))
    for nested, title in _NESTED.items():
        parts += Heading(title, 2), *_keys(nested)
    return Page("pyovn-json", 7, "the keys in the JSON of why, check, preview, problems and replace", tuple(parts))


def _keys(declared: type) -> Iterator[Entry]:
    docs = attribute_docs(declared)
    for name, kind in get_type_hints(declared).items():
        if kind is Verdict:
            yield from (
                Entry(key, _plain(getdoc(getattr(declared, key)) or ""), "boolean") for key in ("reached", "certain")
            )
        elif is_in_json(name):
            yield Entry(name, _plain(docs[name]), _type_name(kind))
    if declared is Answer:
        yield from (
            Entry(key, _plain(getdoc(getattr(Answer, key)) or ""), "list of string")
            for key in ("guesses", "blanks", "run_on")
        )


def _type_name(kind: object) -> str:
    if isinstance(kind, UnionType):
        return " or ".join(map(_type_name, get_args(kind)))
    if get_origin(kind) in (tuple, list):
        return f"list of {_type_name(get_args(kind)[0])}"
    if get_origin(kind) is Literal:
        return _OTHER_TYPES[str]
    assert isinstance(kind, type)
    if isinstance(kind, type) and issubclass(kind, StrEnum):
        return _OTHER_TYPES[str]
    return _NESTED.get(kind) or _OTHER_TYPES[kind]


def _plain(docstring: str) -> str:
    """A docstring without emphasis, and with JSON's words for Python's constants."""
    return re.sub(r"\*(\w+)\*", r"\1", docstring).replace("None ", "Null ")
