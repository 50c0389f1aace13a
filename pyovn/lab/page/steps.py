"""Parses a page's code blocks into steps: commands, each with the output that the page shows for it."""

from __future__ import annotations

import re
from collections.abc import Set
from dataclasses import dataclass, replace

from pyovn.lab.page.blocks import OTHER_LANGUAGES, Block
from pyovn.lab.page.prompts import (
    bare_prompt,
    defined_functions,
    first_word,
    is_command,
    is_sure,
    named_prompt,
    prompting_hosts,
)
from pyovn.lab.unix.shell.parser import parse
from pyovn.lab.unix.shell.tokens import Incomplete

SHELLS = ("sh", "bash", "shell")
MAX_LINES = 200
"""The maximum number of lines of one command."""
_TYPOGRAPHY = str.maketrans({"“": '"', "”": '"', "„": '"', "‘": "'", "’": "'", "\xa0": " ", "\u200b": ""})
_OPTIONS = re.compile(r"[a-z][\w.-]* --?[a-zA-Z][\w=-]*(?:\s|$)")
"""A program name followed by an option: recognizes commands that the lab does not know."""
PLACEHOLDER = re.compile(r"(?<!<)<([A-Za-z][^<>|&;$\"'\n/]*)(?<! )>|(?<![$%])\{([a-z]+_[a-z_]+)\}")
"""A placeholder for the reader to replace, such as `<address of node1>`."""
_PING = re.compile(r"(?<![\w./-])ping6? +\S")
_DASH = re.compile(r"(?<=\s)[–—](?=\w)")


@dataclass(frozen=True, slots=True)
class Step:
    """A command as typed, with the output lines that the page shows after it."""

    command: str
    expected: tuple[str, ...] = ()
    line: int = 0
    """The command's line number on the page."""
    host: str = ""
    """The host named in the command's prompt; empty if there is none."""
    above: tuple[str, ...] = ()
    """The paragraphs above the command, the nearest first."""
    section: int = 0

    @property
    def pings(self) -> bool:
        """Whether the command's text contains a ping."""
        return _PING.search(self.command) is not None and not defined_functions([self.command.partition("\n")[0]])


def read_steps(blocks: list[Block], known: Set[str], hosts: Set[str] = frozenset()) -> list[Step]:
    """The commands of all blocks, in order."""
    blocks = [block for block in blocks if block.language not in OTHER_LANGUAGES]
    hosts = hosts | prompting_hosts((text for block in blocks for _, text in block.lines), known)
    return [step for block in blocks for step in _Reader(block, known, hosts).steps()]


def placeholder(command: str) -> str:
    """The placeholder that remains in a command, if any; here-documents and HTML tags do not count."""
    found = PLACEHOLDER.search(command.partition("<<")[0])
    return found[0] if found and "</" not in command else ""


def plain(command: str) -> str:
    """A command with typographic quotes and dashes replaced by ASCII ones."""
    return _DASH.sub("--", command.translate(_TYPOGRAPHY))


class _Reader:
    """Parses one code block into steps.

    The kind of prompt in the block decides whether a line that begins with `#` is a command or a comment.
    """

    def __init__(self, block: Block, known: Set[str], hosts: Set[str]) -> None:
        self.block = block
        self.known = known
        self.hosts = hosts
        texts = [text for _, text in block.lines]
        self.named = any(named_prompt(text, known, hosts) for text in texts)
        bare = [found for text in texts if (found := bare_prompt(text))]
        self.marks = {"$"} if any(mark == "$" for mark, _ in bare) else set()
        scripted = any(
            (is_command if block.language in SHELLS and not bare else is_sure)(text, known) for text in texts
        )
        if not self.marks and not self.named and not scripted:
            self.marks = {mark for mark, command in bare if is_command(command, known)}
        self.scripted = not self.marks and not self.named and scripted
        self.found: list[tuple[Step, list[str]]] = []
        self.comments: list[str] = []

    def steps(self) -> list[Step]:
        """The commands, each with its output."""
        lines = self.block.lines
        at = 0
        while at < len(lines):
            number, text = lines[at]
            host, command = self._command(text)
            at += 1
            if command is None:
                self._output(text)
            elif command.startswith(("#", "^C")) or not command:
                self.comments.append(command)
            else:
                command, at = self._whole(command, at)
                above = (*self.comments[::-1], *self.block.above)
                self.found.append((Step(plain(command), (), number, host, above, self.block.section), []))
        return [replace(step, expected=_trim(tuple(output))) for step, output in self.found]

    def _command(self, text: str) -> tuple[str, str | None]:
        """The host and the command of a line. The command is None if the line is output."""
        if prompted := named_prompt(text, self.known, self.hosts):
            return prompted
        bare = bare_prompt(text)
        if bare and bare[0] in self.marks and (bare[0] != "#" or self._is_typed(bare[1])):
            return "", bare[1]
        if text.startswith("#") and not self.marks & {"#"}:
            if self.scripted:
                return "", text
            self.comments.append(text)
        if self.scripted and is_command(text, self.known):
            return "", text
        sure = is_sure(text, self.known) and (text.startswith("sudo ") or "-" in first_word(text))
        return "", text if sure and (self.marks or self.named) else None

    def _is_typed(self, command: str) -> bool:
        """Whether the text after `# ` is a command at a root prompt, rather than a shell comment."""
        return command.startswith("#") or is_command(command, self.known) or _OPTIONS.match(command) is not None

    def _output(self, text: str) -> None:
        if self.found:
            self.found[-1][1].append(text)

    def _whole(self, command: str, at: int) -> tuple[str, int]:
        """Join a command with its continuation lines. Returns it and the index of the next line."""
        text = command
        for end in range(at, min(at + MAX_LINES, len(self.block.lines)) + 1):
            try:
                parse(PLACEHOLDER.sub("it", plain(text)))
            except Incomplete:
                if end == len(self.block.lines) or named_prompt(self.block.lines[end][1], self.known, self.hosts):
                    break
                text += "\n" + re.sub(r"^> ?", "", self.block.lines[end][1])
                continue
            except ValueError, RecursionError:
                break
            return text, end
        while command.endswith("\\") and at < len(self.block.lines):
            command = f"{command}\n{self.block.lines[at][1]}"
            at = at + 1
        return command, at


def _trim(lines: tuple[str, ...]) -> tuple[str, ...]:
    """Remove trailing empty lines, which only separate commands. The result is empty if there are only comments."""
    while lines and not lines[-1].strip():
        lines = lines[:-1]
    return lines if any(line.strip() and not re.match(r"\s*#+\s", line) for line in lines) else ()
