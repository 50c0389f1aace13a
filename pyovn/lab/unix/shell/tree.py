"""The syntax tree of a shell script.

Words are kept as typed, with their quotes, and are expanded when their command runs.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Redirect:
    """A redirection such as `>` or `<`. `target` is a word, or the text of a here-document."""

    number: int
    kind: str
    target: str


@dataclass(frozen=True, slots=True)
class Simple:
    """A simple command: `NAME=VALUE… PROGRAM WORD… >FILE`."""

    assigned: tuple[tuple[str, str], ...]
    words: tuple[str, ...]
    redirects: tuple[Redirect, ...] = ()


@dataclass(frozen=True, slots=True)
class Pipeline:
    """Commands joined by `|`; `negated` for a leading `!`."""

    commands: tuple[Node, ...]
    negated: bool = False


@dataclass(frozen=True, slots=True)
class Sequence:
    """A list of commands, each with the operator before it: `;`, `&&` or `||`."""

    steps: tuple[tuple[str, Node], ...]


@dataclass(frozen=True, slots=True)
class CommandGroup:
    """`{ …; }` or, if `apart`, the subshell `( … )`."""

    body: Node
    apart: bool
    redirects: tuple[Redirect, ...] = ()


@dataclass(frozen=True, slots=True)
class For:
    """A loop: `for NAME in WORD…; do …; done`."""

    name: str
    words: tuple[str, ...]
    body: Node


@dataclass(frozen=True, slots=True)
class While:
    """`while …; do …; done`, or `until`."""

    condition: Node
    body: Node
    until: bool
    step: Node | None = None
    """The STEP of `for ((…; …; STEP))`."""


@dataclass(frozen=True, slots=True)
class If:
    """A conditional: `if …; then …; elif …; then …; else …; fi`."""

    branches: tuple[tuple[Node, Node], ...]
    otherwise: Node


@dataclass(frozen=True, slots=True)
class Case:
    """A choice by pattern: `case WORD in PATTERN|PATTERN) …;; esac`."""

    word: str
    clauses: tuple[tuple[tuple[str, ...], Node], ...]


@dataclass(frozen=True, slots=True)
class Function:
    """A function definition: `NAME() { …; }`."""

    name: str
    body: Node


@dataclass(frozen=True, slots=True)
class Background:
    """A background command: `COMMAND &`."""

    command: Node


Node = Background | Simple | Pipeline | Sequence | CommandGroup | For | While | If | Case | Function
