"""The result of a command line, and the interface of programs in the lab's shell."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Protocol


@dataclass(frozen=True, slots=True)
class Outcome:
    """The output and exit status of a command line."""

    out: str = ""
    err: str = ""
    status: int = 0
    absent: str = ""
    """The feature that the command needed and the lab lacks, if any."""
    answered: bool | None = field(default=None, compare=False, repr=False)
    """Whether every ping in the command line got a reply; None if it ran no ping."""

    def __add__(self, other: Outcome) -> Outcome:
        answered = both(self.answered, other.answered)
        return Outcome(self.out + other.out, self.err + other.err, other.status, self.absent or other.absent, answered)


def both(first: bool | None, second: bool | None) -> bool | None:
    """Logical AND, ignoring an operand that is None."""
    return second if first is None else first and second is not False


class Program(Protocol):
    """A program: called with its arguments, the network namespace ("" for the host's own) and its standard input."""

    def __call__(self, words: list[str], namespace: str, stdin: str) -> Outcome: ...


class TooMuch(ValueError):
    """A command exceeded one of the shell's limits, which protect against endless loops and memory exhaustion."""
