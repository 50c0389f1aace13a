"""The parser for both syntaxes of regular expressions: extended (`egrep`, `awk`, `sed -E`) and basic
(`grep`, `sed`).
"""

from __future__ import annotations

import string
from dataclasses import dataclass

BEGIN = "^"
END = "$"
WORD_BEGIN = "<"
WORD_END = ">"
WORD_EDGE = "b"
ANY = frozenset({"any"})
MAX_REPEAT = 1000
MAX_DEPTH = 50


@dataclass(frozen=True, slots=True)
class Some:
    """A character class, possibly negated."""

    characters: frozenset[str]
    negated: bool = False


@dataclass(frozen=True, slots=True)
class Subexpression:
    """Alternatives; numbered if it is a capturing group."""

    choices: tuple[tuple[Node, ...], ...]
    number: int


@dataclass(frozen=True, slots=True)
class Repeat:
    """A repetition; unbounded if `max_count` is None."""

    what: Node
    min_count: int
    max_count: int | None


Node = Some | Subexpression | Repeat | str

CLASSES = {
    "alpha": string.ascii_letters, "digit": string.digits, "alnum": string.ascii_letters + string.digits,
    "upper": string.ascii_uppercase, "lower": string.ascii_lowercase, "space": string.whitespace, "blank": " \t",
    "punct": string.punctuation, "xdigit": string.hexdigits, "print": string.printable[:95],
    "graph": string.printable[:94], "cntrl": "".join(map(chr, range(32))),
}  # fmt: skip
_WORD = frozenset(CLASSES["alnum"] + "_")
_SHORT = {
    "w": Some(_WORD),
    "W": Some(_WORD, True),
    "s": Some(frozenset(string.whitespace)),
    "S": Some(frozenset(string.whitespace), True),
    "d": Some(frozenset(string.digits)),
    "D": Some(frozenset(string.digits), True),
}
_CONTROL = {"n": "\n", "t": "\t", "r": "\r"}
_EDGES = {"<": WORD_BEGIN, ">": WORD_END, "b": WORD_EDGE}
_SPECIAL = frozenset("(){}|+?")


def parse(pattern: str, *, extended: bool) -> tuple[tuple[tuple[Node, ...], ...], int]:
    """A pattern's alternatives and its number of groups."""
    parser = _Parser(pattern, extended)
    choices = parser.choices()
    if parser.at < len(pattern):
        raise ValueError("Unmatched ) or \\)")
    return choices, parser.groups


class _Parser:
    def __init__(self, text: str, extended: bool) -> None:
        self.text = text
        self.extended = extended
        self.at = 0
        self.groups = self.depth = 0

    def _operator(self) -> str:
        """The operator at the current position, in either syntax; empty for an ordinary character."""
        escaped = self.text.startswith("\\", self.at)
        character = self.text[self.at + escaped : self.at + escaped + 1]
        return character if character in _SPECIAL and escaped != self.extended else ""

    def _take(self) -> None:
        self.at += 1 + (not self.extended)

    def choices(self) -> tuple[tuple[Node, ...], ...]:
        """Alternatives up to the end or a closing parenthesis."""
        found = [self._sequence()]
        while self._operator() == "|":
            self._take()
            found.append(self._sequence())
        return tuple(found)

    def _sequence(self) -> tuple[Node, ...]:
        nodes: list[Node] = []
        while self.at < len(self.text) and self._operator() not in ("|", ")"):
            if nodes and (times := self._times()) is not None:
                nodes[-1] = Repeat(nodes[-1], *times)
            else:
                nodes.append(self._atom(first=not nodes))
        return tuple(nodes)

    def _times(self) -> tuple[int, int | None] | None:
        """The minimum and maximum of the quantifier at this position; None if there is no quantifier."""
        operator = "*" if self.text[self.at] == "*" else self._operator()
        if operator == "{":
            end = self.text.find("}", self.at)
            low, comma, high = self.text[self.at + 1 + (not self.extended) : end - (not self.extended)].partition(",")
            if end < 0 or not (low + high).isdigit() or int((low + high)[:5]) > MAX_REPEAT * 10:
                raise ValueError("Invalid content of {}")
            self.at = end + 1
            min_count = int(low or 0)
            if not comma:
                return min_count, min_count
            max_count = int(high) if high else None
            return min_count, max_count
        if operator not in ("*", "+", "?"):
            return None
        if operator == "*":
            self.at += 1
        else:
            self._take()
        return {"*": (0, None), "+": (1, None), "?": (0, 1)}[operator]

    def _atom(self, *, first: bool) -> Node:
        character = self.text[self.at]
        if self._operator() == "(":
            return self._group()
        self.at += 1
        if character == "[":
            return self._set()
        if character == ".":
            return Some(ANY)
        if character == "^" and (self.extended or first):
            return BEGIN
        if character == "$" and (self.extended or self.at == len(self.text) or self._operator() in ("|", ")")):
            return END
        return self._escaped() if character == "\\" else Some(frozenset(character))

    def _escaped(self) -> Node:
        if self.at == len(self.text):
            raise ValueError("Trailing backslash")
        character = self.text[self.at]
        self.at += 1
        if character.isdigit():
            raise ValueError(f"\\{character} within a pattern is not supported in the lab")
        if character in _EDGES:
            return _EDGES[character]
        return _SHORT.get(character) or Some(frozenset(_CONTROL.get(character, character)))

    def _group(self) -> Node:
        self._take()
        self.groups += 1
        self.depth += 1
        number = self.groups
        if self.depth > MAX_DEPTH:
            raise ValueError("the groups are nested too deeply")
        choices = self.choices()
        if self._operator() != ")":
            raise ValueError("Unmatched ( or \\(")
        self._take()
        self.depth -= 1
        return Subexpression(choices, number)

    def _set(self) -> Node:
        """`[a-z_]`, after the opening bracket."""
        negated = self.text.startswith("^", self.at)
        self.at += negated
        characters: set[str] = set()
        begin = self.at
        while self.at == begin or not self.text.startswith("]", self.at):
            if self.at >= len(self.text):
                raise ValueError("Unmatched [")
            if self.text.startswith("[:", self.at):
                end = self.text.find(":]", self.at)
                name = self.text[self.at + 2 : end]
                if name not in CLASSES:
                    raise ValueError("Invalid character class name")
                characters.update(CLASSES[name])
                self.at = end + 2
                continue
            first = last = self._member()
            if self.text.startswith("-", self.at) and not self.text.startswith("-]", self.at):
                self.at += 1
                last = self._member()
            characters.update(map(chr, range(ord(first), ord(last) + 1)))
        self.at += 1
        return Some(frozenset(characters), negated)

    def _member(self) -> str:
        r"""Parse one character of a bracket expression.

        Escapes such as `\t` are accepted as in awk and Perl. POSIX treats the backslash as a literal there, but
        patterns very rarely rely on that.
        """
        character = self.text[self.at : self.at + 1]
        following = self.text[self.at + 1 : self.at + 2]
        if character == "\\" and following and following in 'ntr\\/]"':
            self.at += 2
            return _CONTROL.get(following, following)
        self.at += 1
        return character or "]"
