"""The runtime of awk: variables, fields and built-in functions. Values are strings and floats."""

from __future__ import annotations

import re
from collections.abc import Callable
from math import fmod
from typing import Any, NoReturn

from pyovn.lab.unix.shell.outcome import TooMuch
from pyovn.lab.unix.text.lines import fill
from pyovn.lab.unix.text.regex import Regex, compile_regex
from pyovn.lab.unix.text.sed import replaced

MAX_STEPS = 2_000_000
MAX_OUTPUT = 16_000_000

_NUMBER = re.compile(r"\s*[-+]?(?:\d{1,300}(?:\.\d{0,300})?|\.\d{1,300})(?:[eE][-+]?\d{1,3})?")


def number(value: Any) -> float:
    """A value as a number; for a string, its numeric prefix."""
    if isinstance(value, str):
        match = _NUMBER.match(value)
        return float(match[0]) if match else 0.0
    return float(value)


def text(value: Any) -> str:
    """Convert a value to a string, as awk does."""
    if isinstance(value, str):
        return value
    return str(int(value)) if abs(value) < 1e16 and value == int(value) else f"{value:.6g}"


def looks_numeric(value: Any) -> bool:
    """Whether a value is compared as a number."""
    match = _NUMBER.match(value) if isinstance(value, str) else None
    return not isinstance(value, str) or (match is not None and not value[match.end() :].strip())


def truth(value: Any) -> bool:
    """Whether awk treats a value as true: a non-zero number or a non-empty string."""
    return number(value) != 0 if looks_numeric(value) else bool(value)


def _compare(compare: Callable[[Any, Any], bool]) -> Callable[[Any, Any], bool]:
    def result(a: Any, b: Any) -> bool:
        if looks_numeric(a) and looks_numeric(b):
            return compare(number(a), number(b))
        return compare(text(a), text(b))

    return result


def _divide(a: Any, b: Any) -> float:
    if number(b) == 0:
        raise ValueError("division by zero")
    return number(a) / number(b)


def _power(a: Any, b: Any) -> float:
    try:
        return float(number(a) ** number(b))
    except OverflowError, ZeroDivisionError, TypeError:
        raise ValueError("the result of an exponentiation is out of range") from None


COMPARISONS = {
    "==": _compare(lambda a, b: a == b),
    "!=": _compare(lambda a, b: a != b),
    "<": _compare(lambda a, b: a < b),
    "<=": _compare(lambda a, b: a <= b),
    ">": _compare(lambda a, b: a > b),
    ">=": _compare(lambda a, b: a >= b),
}
OPERATORS: dict[str, Callable[[Any, Any], float]] = {
    "+": lambda a, b: number(a) + number(b),
    "-": lambda a, b: number(a) - number(b),
    "*": lambda a, b: number(a) * number(b),
    "/": _divide,
    "%": lambda a, b: fmod(number(a), number(b) or _divide(a, b)),
    "^": _power,
}


class Left(Exception):
    """Unwinds the program for `next`, `exit`, `break` or `continue`."""

    def __init__(self, command: str, status: int) -> None:
        super().__init__(command)
        self.command = command
        self.status = status


class Program:
    """The state of a running program."""

    def __init__(self) -> None:
        self.variables: dict[str, Any] = {"FS": " ", "OFS": " ", "ORS": "\n", "NR": 0, "NF": 0, "SUBSEP": "\x1c"}
        self.arrays: dict[str, dict[str, Any]] = {}
        self.printed: list[str] = []
        self._fields = [""]
        self._left = MAX_STEPS
        self._size = 0
        self._regexes: dict[str, Regex] = {}

    def count(self) -> None:
        """Count one execution step. Raises `TooMuch` after `MAX_STEPS`, to stop an endless loop."""
        self._left -= 1
        if self._left < 0:
            raise TooMuch(f"it took {MAX_STEPS} steps and did not end")

    def leave(self, command: str, status: int) -> NoReturn:
        raise Left(command, status)

    def loop(
        self, condition: Callable[[], bool], body: Callable[[], object], then: Callable[[], object] = lambda: None
    ) -> None:
        """Run a `while` or `for` loop. `then` is the step of `for`."""
        while condition():
            self.count()
            if not self._once(body):
                return
            then()

    def each(self, name: str, array: str, body: Callable[[], object]) -> None:
        """Run a loop over an array's keys."""
        for key in list(self.arrays.get(array, {})):
            self.count()
            self.variables[name] = key
            if not self._once(body):
                return

    def _once(self, body: Callable[[], object]) -> bool:
        try:
            body()
        except Left as left:
            if left.command not in ("break", "continue"):
                raise
            return left.command == "continue"
        return True

    def read(self, line: str) -> None:
        """Make a line the current record, and split it into fields by FS."""
        mark = text(self.variables["FS"])
        if mark == " ":
            parts = line.split()
        elif len(mark) == 1:
            parts = line.split(mark) if line else []
        else:
            parts = self.cut(line, mark)
        self._fields = [line, *parts]
        self.variables["NF"] = len(parts)

    def cut(self, line: str, pattern: str) -> list[str]:
        """Split a line at the matches of a pattern."""
        parts: list[str] = []
        at = 0
        while (found := self._regex(pattern).search(line, at)) and found.end() > found.start():
            parts.append(line[at : found.start()])
            at = found.end()
        return [*parts, line[at:]] if line else []

    def field(self, place: int) -> str:
        """The value of `$place`; empty beyond the last field."""
        if place < 0:
            raise ValueError("attempt to access field -1")
        return self._fields[place] if place < len(self._fields) else ""

    def set_field(self, place: int, value: str) -> None:
        """Assign to a field, and rebuild `$0` with OFS."""
        if place == 0:
            self.read(value)
            return
        if not 0 < place <= 10_000:
            raise ValueError(f"there is no field {place}")
        self._fields += [""] * (place + 1 - len(self._fields))
        self._fields[place] = value
        self._fields[0] = text(self.variables["OFS"]).join(self._fields[1:])
        self.variables["NF"] = len(self._fields) - 1

    def delete(self, name: str, key: str | None) -> None:
        """Remove an item, or all of an array."""
        if key is None:
            self.arrays.pop(name, None)
        else:
            self.arrays.get(name, {}).pop(text(key), None)

    def print(self, values: list[Any]) -> None:
        """Print values separated by OFS and followed by ORS."""
        self.out(text(self.variables["OFS"]).join(map(text, values)) + text(self.variables["ORS"]))

    def out(self, printed: str) -> None:
        """Append text to the output. Raises `TooMuch` beyond `MAX_OUTPUT`."""
        self._size += len(printed)
        if self._size > MAX_OUTPUT:
            raise TooMuch(f"more than {MAX_OUTPUT // 1_000_000} MB of output")
        self.printed.append(printed)

    def _regex(self, pattern: str) -> Regex:
        if pattern not in self._regexes:
            self._regexes[pattern] = compile_regex(pattern)
        return self._regexes[pattern]

    def matches(self, pattern: str, subject: str) -> bool:
        return self._regex(pattern).search(subject) is not None

    def replace(self, values: list[Any], *, everywhere: bool) -> tuple[str, int]:
        """`sub` and `gsub`: the new text and the number of changes."""
        return replaced(self._regex(text(values[0])), text(values[1]), text(values[2]), everywhere=everywhere)

    def split(self, values: list[Any]) -> int:
        """`split`: store the parts of a string in an array, and return their number."""
        mark = text(values[2]) if len(values) > 2 else text(self.variables["FS"])
        subject = text(values[0])
        if mark == " ":
            parts = subject.split()
        elif len(mark) == 1:
            parts = subject.split(mark)
        else:
            parts = self.cut(subject, mark)
        self.arrays[str(values[1])] = {str(place): part for place, part in enumerate(parts, 1)}
        return len(parts)

    def find(self, values: list[Any]) -> int:
        """`match`: the 1-based position of the first match."""
        found = self._regex(text(values[1])).search(text(values[0]))
        self.variables |= {
            "RSTART": found.start() + 1 if found else 0,
            "RLENGTH": found.end() - found.start() if found else -1,
        }
        return found.start() + 1 if found else 0


def _substr(run: Program, values: list[Any]) -> str:
    start = round(number(values[1]))
    end = start + round(number(values[2])) if len(values) > 2 else None
    return text(values[0])[max(start - 1, 0) : None if end is None else max(end - 1, 0)]


FUNCTIONS: dict[str, Callable[[Program, list[Any]], Any]] = {
    "length": lambda run, values: len(text(values[0]) if values else run.field(0)),
    "substr": _substr,
    "index": lambda run, values: text(values[0]).find(text(values[1])) + 1,
    "split": lambda run, values: run.split(values),
    "sub": lambda run, values: run.replace(values, everywhere=False),
    "gsub": lambda run, values: run.replace(values, everywhere=True),
    "match": lambda run, values: run.find(values),
    "sprintf": lambda run, values: fill(text(values[0]), [text(value) for value in values[1:]]),
    "toupper": lambda run, values: text(values[0]).upper(),
    "tolower": lambda run, values: text(values[0]).lower(),
    "int": lambda run, values: float(int(number(values[0]))),
}
