"""Splits a page into examples: an example that recreates an earlier one's switches or routers gets its own network."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyovn.lab.page.steps import Step

_BEGINS = re.compile(r"\bovn-nbctl\s+(?:--\S+\s+)*(?:ls-add|lr-add)\s+(\S+)")
_ENDS = re.compile(r"\b(?:ls-del|lr-del|destroy\s+\S+)\s+(\S+)")
_MAKES = re.compile(
    r"\b(?:ls-add|lr-add|lsp-add\s+\S+|lrp-add\s+\S+|netns\s+add|add-br|add-port\s+\S+|chassis-add|lb-add|pg-add|"
    r"ha-chassis-group-add)\s+(\S+)|\bname=(\S+)|^\s*([A-Za-z_]\w*)="
)
_ALWAYS = frozenset({"br-int"})
"""Names that exist in every network."""


def split_examples(steps: list[Step]) -> list[list[Step]]:
    """Split the steps into independent examples.

    A section starts a new example if it creates a logical switch or router again, and if it and the later sections use
    nothing that only earlier sections create.
    """
    begin = next((place for place in _repetitions(steps) if not _needs(steps[place:], steps[:place])), 0)
    return [steps[:begin], *split_examples(steps[begin:])] if begin else [steps]


def _repetitions(steps: list[Step]) -> Iterator[int]:
    """For each section that creates a logical switch or router of an earlier section again, the index of its first
    step.
    """
    section_of: dict[str, int] = {}
    for step in steps:
        for name in _ENDS.findall(step.command):
            section_of.pop(name, None)
        if any(section_of.setdefault(name, step.section) != step.section for name in _BEGINS.findall(step.command)):
            yield next(place for place, each in enumerate(steps) if each.section == step.section)


def _needs(after: list[Step], before: list[Step]) -> bool:
    """Whether the steps in `after` use an object that only the steps in `before` create."""
    words = {word for step in after for word in re.findall(r"[\w.-]+", step.command)}
    return bool((_made_by(before) - _made_by(after) - _ALWAYS) & words)


def _made_by(steps: list[Step]) -> set[str]:
    return {name.strip("\"'") for step in steps for match in _MAKES.findall(step.command) for name in match if name}
