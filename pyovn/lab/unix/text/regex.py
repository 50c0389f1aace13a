"""POSIX regular expressions without backtracking.

All paths through the NFA are followed in parallel, so the time of a match is at most proportional to the text's length
times the pattern's.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from functools import lru_cache

from pyovn.lab.unix.shell.outcome import TooMuch
from pyovn.lab.unix.text.regex_syntax import (
    ANY,
    BEGIN,
    END,
    WORD_BEGIN,
    WORD_EDGE,
    WORD_END,
    Node,
    Repeat,
    Some,
    Subexpression,
    parse,
)

MAX_SIZE = 5_000
MAX_STEPS = 20_000_000

Saves = tuple[int, ...]

STEP, SPLIT, SAVE, ASSERT, MATCH = range(5)
Instruction = tuple[int, object, int, int]
"""An opcode, its argument, and one or two successors, of which the first is preferred."""


@dataclass(slots=True)
class Match:
    """The start and end offsets of a match and its groups; -1 for a group that did not participate."""

    text: str
    spans: Saves

    def start(self) -> int:
        return self.spans[0]

    def end(self) -> int:
        return self.spans[1]

    def group(self, number: int) -> str:
        """The text of a group, 0 for all."""
        if 2 * number >= len(self.spans) or self.spans[2 * number] < 0:
            return ""
        return self.text[self.spans[2 * number] : self.spans[2 * number + 1]]


@dataclass(slots=True)
class Regex:
    code: list[Instruction]
    groups: int
    fold: bool
    plain: str | None = None
    """The string to search for, if the pattern is a plain literal."""
    steps: int = field(default=0)

    def search(self, text: str, at: int = 0) -> Match | None:
        """The leftmost longest match that starts at offset `at` or later, or None."""
        subject = _lower(text) if self.fold else text
        if self.plain is not None:
            start = subject.find(self.plain, at)
            return None if start < 0 else Match(text, (start, start + len(self.plain)))
        best: Saves | None = None
        threads: dict[int, Saves] = {}
        for here in range(at, len(text) + 1):
            if best is None:
                self._add(threads, 0, (here, *(-1,) * (2 * self.groups + 1)), subject, here)
            self.steps += len(threads) + 1
            if self.steps > MAX_STEPS:
                raise TooMuch(f"matching the pattern took more than {MAX_STEPS} steps")
            if not threads:
                break
            if len(self.code) - 1 in threads:
                ended = threads[len(self.code) - 1]
                if best is None or ended[0] <= best[0]:
                    best = (ended[0], here, *ended[2:])
                    threads = {place: saves for place, saves in threads.items() if saves[0] <= best[0]}
            if here < len(text):
                threads = self._advance(threads, subject, here)
        return None if best is None else Match(text, best)

    def _advance(self, threads: dict[int, Saves], text: str, here: int) -> dict[int, Saves]:
        following: dict[int, Saves] = {}
        character = text[here]
        for place, saves in threads.items():
            kind, wanted, to, _ = self.code[place]
            if kind == STEP and (wanted is None or character in wanted):  # type: ignore[operator]
                self._add(following, to, saves, text, here + 1)
        return following

    def _add(self, threads: dict[int, Saves], place: int, saves: Saves, text: str, here: int) -> None:
        """Add an NFA state and all states that it reaches without consuming a character."""
        waiting = [(place, saves)]
        while waiting:
            place, saves = waiting.pop()
            if place in threads:
                continue
            threads[place] = saves
            kind, argument, to, other = self.code[place]
            if kind == SPLIT:
                waiting += [(other, saves), (to, saves)]
            elif kind == SAVE:
                assert isinstance(argument, int)
                waiting.append((to, (*saves[:argument], here, *saves[argument + 1 :])))
            elif kind == ASSERT and _holds(str(argument), text, here):
                waiting.append((to, saves))


def _holds(assertion: str, text: str, here: int) -> bool:
    before = here > 0 and (text[here - 1].isalnum() or text[here - 1] == "_")
    after = here < len(text) and (text[here].isalnum() or text[here] == "_")
    return {
        BEGIN: here == 0,
        END: here == len(text),
        WORD_BEGIN: after and not before,
        WORD_END: before and not after,
        WORD_EDGE: before != after,
    }[assertion]


class _Compiler:
    """Compiles a pattern to instructions; forward jumps are patched afterwards."""

    def __init__(self) -> None:
        self.code: list[Instruction] = []

    def put(self, kind: int, argument: object = None, to: int = 0, other: int = 0) -> int:
        if len(self.code) > MAX_SIZE:
            raise TooMuch("the pattern is too long")
        self.code.append((kind, argument, to, other))
        return len(self.code) - 1

    def sequence(self, nodes: tuple[Node, ...]) -> None:
        """Compile nodes in order; each falls through to the next."""
        for node in nodes:
            self.node(node)

    def node(self, node: Node) -> None:
        match node:
            case Some(characters) if characters == ANY:
                self.put(STEP, None, len(self.code) + 1)
            case Some(characters, negated):
                wanted = _NegatedClass(characters) if negated else characters
                self.put(STEP, wanted, len(self.code) + 1)
            case str():
                self.put(ASSERT, node, len(self.code) + 1)
            case Subexpression(choices, number):
                if number:
                    self.put(SAVE, 2 * number, len(self.code) + 1)
                self.choices(choices)
                if number:
                    self.put(SAVE, 2 * number + 1, len(self.code) + 1)
            case Repeat():
                self.repeat(node)

    def choices(self, choices: tuple[tuple[Node, ...], ...]) -> None:
        ends: list[int] = []
        for choice in choices[:-1]:
            split = self.put(SPLIT)
            self.sequence(choice)
            ends.append(self.put(SPLIT))
            self.code[split] = (SPLIT, None, split + 1, len(self.code))
        self.sequence(choices[-1])
        for end in ends:
            self.code[end] = (SPLIT, None, len(self.code), len(self.code))

    def repeat(self, node: Repeat) -> None:
        for _ in range(node.min_count):
            self.node(node.what)
        if node.max_count is None:
            split = self.put(SPLIT)
            self.node(node.what)
            self.put(SPLIT, None, split, split)
            self.code[split] = (SPLIT, None, split + 1, len(self.code))
            return
        splits: list[int] = []
        for _ in range(node.max_count - node.min_count):
            splits.append(self.put(SPLIT))
            self.node(node.what)
        for split in splits:
            self.code[split] = (SPLIT, None, split + 1, len(self.code))


@dataclass(frozen=True, slots=True)
class _NegatedClass:
    characters: frozenset[str]

    def __contains__(self, character: str) -> bool:
        return character not in self.characters


def _lower(text: str) -> str:
    """Convert to lower case without changing any character's position."""
    lower = text.lower()
    return lower if len(lower) == len(text) else text


@lru_cache(maxsize=200)
def _compiled(pattern: str, extended: bool, fold: bool) -> tuple[list[Instruction], int, str | None]:
    if fold:
        pattern = re.sub(r"\\.|[^\\]+", lambda match: match[0] if match[0][0] == "\\" else match[0].lower(), pattern)
    choices, groups = parse(pattern, extended=extended)
    compiler = _Compiler()
    compiler.choices(choices)
    compiler.put(MATCH)
    only = [
        node
        for node in choices[0]
        if isinstance(node, Some) and not node.negated and len(node.characters) == 1 and node != Some(ANY)
    ]
    plain = (
        "".join("".join(node.characters) for node in only)
        if len(choices) == 1 and len(only) == len(choices[0])
        else None
    )
    return compiler.code, groups, plain


def compile_regex(pattern: str, *, extended: bool = True, fold: bool = False) -> Regex:
    """Compile an extended or basic regular expression.

    `fold` ignores case. Raises ValueError if the pattern is invalid.
    """
    code, groups, plain = _compiled(pattern, extended, fold)
    return Regex(code, groups, fold, plain)
