"""The parts of a page that are not run."""

from __future__ import annotations

from collections.abc import Set
from typing import NamedTuple

from pyovn.lab.page.blocks import Block
from pyovn.lab.page.html import Lines
from pyovn.lab.page.prompts import bare_prompt, is_command, is_sure, named_prompt
from pyovn.lab.page.steps import Step


class LeftOut(NamedTuple):
    """The parts of a page that are not run."""

    blocks: tuple[int, ...] = ()
    """The number of the first line of each block that has no command to run."""
    commands: tuple[Step, ...] = ()
    """Lines that look like commands but are not run, inside or outside code blocks."""


def left_out(lines: Lines, blocks: list[Block], steps: list[Step], known: Set[str]) -> LeftOut:
    """Find the skipped lines. In a block that is run, only a line before the first step can be skipped."""
    played = {step.line for step in steps}
    read = set[int]()
    idle = []
    for block in blocks:
        numbers = [number for number, _ in block.lines]
        first = min(played.intersection(numbers), default=None)
        read.update(
            number for number, text in block.lines if first is not None and (number >= first or text.startswith("#"))
        )
        if first is None and block.language != "topology":
            idle += numbers[:1]
    in_blocks = {number for block in blocks for number, _ in block.lines}
    code = in_blocks | {number for number, text in lines if text.startswith(("    ", "\t"))}
    found = (
        Step(_command(text, known, is_code=number in code), line=number) for number, text in lines if number not in read
    )
    return LeftOut(tuple(idle), tuple(step for step in found if step.command))


def _command(line: str, known: Set[str], *, is_code: bool) -> str:
    """The command on a line, or "" unless the line certainly has one.

    Outside code, `#` begins a heading, not a prompt.
    """
    text = line.lstrip(" \t>*-").rstrip()
    prompted = named_prompt(text, known) or bare_prompt(text)
    if prompted is None:
        return text if is_code and is_sure(text, known) else ""
    if prompted[0] == "#":
        return prompted[1] if is_code and is_sure(prompted[1], known) else ""
    return prompted[1] if is_command(prompted[1], known) else ""
