"""Finds the blocks of a page that may contain commands, with the text above each."""

from __future__ import annotations

import re
from collections.abc import Callable, Set
from dataclasses import dataclass
from itertools import takewhile

from pyovn.lab.page.html import Lines, is_html, to_lines
from pyovn.lab.page.prompts import bare_prompt, is_command, is_sure, named_prompt

_FENCE = re.compile(
    r"(?P<indent>[ \t>]*)(?:(?P<fence>`{3,})\s*(?:\{?\.?(?P<language>[\w+-]*)[^`]*)?|(?P<tildes>~{3,"
    r"})\s*(?P<other>[\w+-]*)\s*)"
)
_OUTPUT = re.compile(r"\s|\w[\w -]*\s*: |_uuid")
OTHER_LANGUAGES = frozenset(
    """xml html json yaml yml toml ini python py python3 go c cpp c++ h rust java javascript js diff patch sql css
    mermaid dot graphviz topology""".split()  # noqa: SIM905
)
"""Blocks in these languages have no commands."""


@dataclass(frozen=True, slots=True)
class Block:
    """A code block: its numbered lines without their common indentation, and in `above` the text since the previous
    block, nearest line first.
    """

    lines: tuple[tuple[int, str], ...]
    above: tuple[str, ...]
    section: int
    """The number of headings before the block. A host that the text names in one section does not carry over to the
    next section.
    """
    language: str = ""


def page_lines(text: str) -> Lines:
    """The lines of a page, HTML or not, with their numbers."""
    return to_lines(text) if is_html(text) else list(enumerate(text.split("\n"), 1))


def find_blocks(lines: Lines, known: Set[str]) -> list[Block]:
    """The blocks that may have commands, in order."""
    fenced = any(line.lstrip(" >").startswith("```") for _, line in lines)
    reader = _Reader(lines, known, fenced)
    while reader.at < len(lines):
        reader.step()
    return reader.blocks


class _Reader:
    def __init__(self, lines: Lines, known: Set[str], fenced: bool) -> None:
        self.lines = lines
        self.known = known
        self.fenced = fenced
        self.at = 0
        self.section = 0
        self.above: list[str] = []
        self.blocks: list[Block] = []

    def step(self) -> None:
        """Read the next element of the page: a fenced block, an indented block, unmarked commands amid the text, or one
        line of text.
        """
        line = self.lines[self.at][1]
        fence = _FENCE.fullmatch(line)
        if fence and not self._is_underline(line):
            self._read_fenced(fence)
        elif line[:1] in (" ", "\t") and line.strip() and self._begins_indented(line):
            indent = _indentation(line)
            self._read_while(lambda text: not text.strip() or _indentation(text) >= indent)
        elif self._begins_plain(line):
            self._read_plain()
        else:
            if re.match(r"#{1,6}\s+\S", line) or re.fullmatch(r"(?:={3,}|-{3,}|~{3,}|\^{3,})\s*", line):
                self.section += 1
                self.above = [] if line.startswith("#") else self.above[-1:]
            if line.strip(" |\t"):
                self.above.append(line.strip())
            self.at += 1

    def _is_underline(self, line: str) -> bool:
        """Whether a line of `~` marks the line above as a heading."""
        above = self.lines[self.at - 1][1].strip() if self.at else ""
        return line.startswith("~") and 0 < len(above) <= len(line.strip())

    def _read_fenced(self, fence: re.Match[str]) -> None:
        self.at += 1
        begin = self.at
        while self.at < len(self.lines):
            end = _FENCE.fullmatch(self.lines[self.at][1])
            if (
                end
                and not (end["language"] or end["other"])
                and (end["fence"] or end["tildes"]).startswith(fence["fence"] or fence["tildes"])
            ):
                break
            self.at += 1
        quoted = ">" in fence["indent"]
        lines = [
            (number, re.sub(r"^\s*>\s?", "", text) if quoted else text) for number, text in self.lines[begin : self.at]
        ]
        self.at += 1
        self._add(lines, (fence["language"] or fence["other"] or "").lower())

    def _begins_indented(self, line: str) -> bool:
        """Whether an indented line after an empty line begins a code block.

        It does if the block's first line that is not a comment is certainly a command.
        """
        if self.at and self.lines[self.at - 1][1].strip() and not self.lines[self.at - 1][1].rstrip().endswith("::"):
            return False
        for _, following in takewhile(
            lambda each: not each[1] or _indentation(each[1]) >= _indentation(line), self.lines[self.at :]
        ):
            text = following.strip()
            bare = bare_prompt(following.strip())
            if (
                named_prompt(text, self.known)
                or (bare and is_command(bare[1], self.known))
                or is_sure(text, self.known)
            ):
                return True
            if text and not text.startswith("#"):
                break
        return False

    def _begins_plain(self, line: str) -> bool:
        """Whether a line outside any code block is a command.

        It needs a prompt, unless the page has no fenced blocks.
        """
        if named_prompt(line, self.known):
            return True
        bare = bare_prompt(line)
        if bare and bare[0] != ">" and (bare[0] != "#" or not self.fenced):
            return is_command(bare[1], self.known)
        return not self.fenced and is_sure(line, self.known)

    def _read_plain(self) -> None:
        """Read commands and their output, up to a paragraph of text."""

        def goes_on(text: str) -> bool:
            before = self.lines[self.at - 1][1].strip()
            return bool(before or not text.strip() or self._begins_plain(text) or _OUTPUT.match(text))

        self._read_while(goes_on, first=True)

    def _read_while(self, goes_on: Callable[[str], bool], *, first: bool = False) -> None:
        begin = self.at
        self.at += first
        while self.at < len(self.lines) and goes_on(self.lines[self.at][1]):
            self.at += 1
        self._add(self.lines[begin : self.at], "")

    def _add(self, lines: Lines, language: str) -> None:
        if all(text.strip().isdecimal() for _, text in lines):
            return  # Skip a block of only numbers: it is the line number column of a code listing.
        tabs = [(number, text.expandtabs(8).rstrip()) for number, text in lines]
        indent = min((len(text) - len(text.lstrip()) for _, text in tabs if text), default=0)
        self.blocks.append(
            Block(
                tuple((number, text[indent:]) for number, text in tabs), tuple(self.above[::-1]), self.section, language
            )
        )
        self.above = []


def _indentation(line: str) -> int:
    line = line.expandtabs(8)
    return len(line) - len(line.lstrip())
