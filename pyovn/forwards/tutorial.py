"""`pyovn.lab.tutorial` of earlier releases: runs the `console` blocks of a Markdown page, in which each line
`HOST# command` is followed by its expected output.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from pyovn.lab.page.blocks import find_blocks, page_lines
from pyovn.lab.page.compare import matches
from pyovn.lab.page.page import OWN
from pyovn.lab.page.steps import read_steps
from pyovn.lab.unix.shell import Outcome

__all__ = ["Played", "Step", "matches", "parse", "play"]


@dataclass(frozen=True, slots=True)
class Step:
    """A command on a host, the lines that it must print, and its line number."""

    host: str
    command: str
    expected: tuple[str, ...]
    line: int


@dataclass(frozen=True, slots=True)
class Played:
    """A step, its outcome, and whether the outcome matches the page."""

    step: Step
    outcome: Outcome
    as_written: bool


def parse(page: str) -> list[Step]:
    """The steps of a Markdown page, in order."""
    blocks = [block for block in find_blocks(page_lines(page), set()) if block.language == OWN]
    steps = read_steps(blocks, set(), set(re.findall(r"^([A-Za-z][\w-]*)# ", page, re.MULTILINE)))
    return [
        Step(step.host, re.sub(r"\\\n\s*", "", step.command), step.expected, step.line) for step in steps if step.host
    ]


def play(steps: list[Step], run: Callable[[str, str], Outcome]) -> Iterator[Played]:
    """Run the steps with `run(host, command)`.

    A step that fails counts as matching only if the page shows its error message.
    """
    for step in steps:
        outcome = run(step.host, step.command)
        yield Played(
            step, outcome, matches(step.expected, outcome.out + outcome.err) if step.expected else outcome.status == 0
        )
