"""Parses the arguments of the lab's tools, which declare their options as for getopt(3). Also defines `ToolError`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf

from pyovn.cli.getopt import OptionError
from pyovn.cli.options import Option, parse_options


class ToolError(ValueError):
    """A tool's error: the message that follows the tool's name, and the exit status.

    If the cause is a feature that the lab lacks, `absent` names the feature.
    """

    def __init__(self, text: str, status: int = 1, *, absent: str = "") -> None:
        super().__init__(text)
        self.status = status
        self.absent = absent


def unsupported(what: str) -> ToolError:
    """The error for a feature of the real program that the lab lacks."""
    text = f"the lab does not support {what}"
    return ToolError(text, 2, absent=text)


@dataclass(frozen=True, slots=True)
class ToolArguments:
    """The values of each option, keyed by letter, and the operands."""

    every: dict[str, list[str]]
    operands: list[str]

    def __contains__(self, name: str) -> bool:
        return name in self.every

    @property
    def given(self) -> dict[str, str]:
        """The last value of each option."""
        return {name: values[-1] for name, values in self.every.items()}

    def refuse(self, letters: str, when: str) -> None:
        """Raise `ToolError` if one of these options was given. `when` completes the message, as in "-R with -u"."""
        for letter in letters:
            if letter in self:
                raise unsupported(f"-{letter} {when}")

    def at_most(self, count: int) -> list[str]:
        """Return the operands. Raises `ToolError` if there are more than `count`."""
        if self.operands[count:]:
            raise unsupported(f"the argument '{self.operands[count]}'")
        return self.operands

    def count(self, letter: str) -> int:
        """How often an option was given."""
        return len(self.every.get(letter, ()))

    def number(self, name: str, default: float, maximum: float = inf) -> float:
        """The value of an option that is a number."""
        if name not in self:
            return default
        text = self.given[name]
        try:
            value = float(text)
        except ValueError:
            value = -1.0
        if not 0 <= value < inf:
            raise ToolError(f"invalid argument: '{text}'", 2)
        if value > maximum:
            raise ToolError(f"invalid argument: '{text}': out of range: 0 <= value <= {maximum:.0f}", 2)
        return value

    def whole(self, name: str, default: int, maximum: float = inf) -> int:
        """The value of an option that is a whole number."""
        value = self.number(name, default, maximum)
        if value != int(value):
            raise ToolError(f"invalid argument: '{self.given[name]}'", 2)
        return int(value)


def parse(
    words: Sequence[str], flags: str, valued: str, long: Mapping[str, str] = {}, *, first: bool = False
) -> ToolArguments:
    """Parse a tool's options. An option that is not declared raises `ToolError`, so none is silently ignored.

    `flags` has the letters of options without a value, and `valued` those with one. `long` maps each long name to its
    letter or, if it has none, to itself, with `=` appended if it takes a value. With `first`, parsing stops at the
    first operand.
    """
    keys = {**{f"-{letter}": letter for letter in flags + valued}, **long}
    known = [Option(f"-{letter}", "required" if letter in valued else "no", letter) for letter in flags + valued]
    known += (
        Option(name, "required" if key.endswith("=") or key in set(valued) else "optional")
        for name, key in long.items()
    )
    try:
        parsed = parse_options(words, known, stop_at_operand=first)
    except OptionError as error:
        letters = " ".join(f"-{letter}" for letter in sorted(flags + valued) if letter.isalnum())
        raise ToolError(f"{error}; in the lab it takes {letters or 'no options'}", 2) from None
    every: dict[str, list[str]] = {}
    for name, values in parsed.values.items():
        every.setdefault(keys[name].rstrip("="), []).extend(values)
    return ToolArguments(every, list(parsed.operands))


def leading(words: Sequence[str], flags: str, valued: str = "", long: Mapping[str, str] = {}) -> ToolArguments:
    """Read the options before the first operand, as builtins and programs that run other programs do."""
    return parse(words, flags, valued, long, first=True)
