"""The input of a text tool: its standard input, and the host's files."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from pyovn.lab.unix.shell.arguments import parse


@dataclass(frozen=True, slots=True)
class Input:
    """The standard input, and functions that read and write the lab's files."""

    stdin: str
    read: Callable[[str], str]
    write: Callable[[str, str], None]

    def texts(self, names: list[str]) -> list[tuple[str, str]]:
        """The texts of the files, or the standard input if none is named."""
        return [(name, self.stdin if name == "-" else self._file(name)) for name in names or ["-"]]

    def _file(self, name: str) -> str:
        try:
            return self.read(name)
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from None

    def text(self, names: list[str]) -> str:
        """All input texts, concatenated."""
        return "".join(text for _, text in self.texts(names))


Tool = Callable[[list[str], Input], tuple[str, int]]
"""Called with the arguments; returns the output and the exit status. Raises ValueError for invalid arguments."""


def options(
    words: list[str], valued: str = "", flags: str = "", long: Mapping[str, str] = {}
) -> tuple[dict[str, str], list[str]]:
    """Parse arguments into the last value of each option, keyed by letter, and the operands."""
    found = parse(words, flags, valued, long)
    return found.given, found.operands


def whole(text: str, what: str) -> int:
    """Parse an integer argument.

    If it is invalid, raise ValueError with `what` as the argument's name in the message.
    """
    digits = text.lstrip("+-")
    if not digits.isdecimal() or len(digits) > 9:
        raise ValueError(f"invalid {what}: ‘{text}’")
    return int(digits) * (-1 if text.startswith("-") else 1)
