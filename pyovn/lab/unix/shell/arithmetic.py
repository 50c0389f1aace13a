"""`$((…))`: 64-bit integers, variables, and the operators of C."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

_TOKEN = re.compile(r"\s*(0[xX][0-9a-fA-F]+|\d+|[A-Za-z_]\w*|\*\*|<<|>>|<=|>=|==|!=|&&|\|\||[-+*/%()<>&|^~!?:])")
_LEVELS = (
    ("||",),
    ("&&",),
    ("|",),
    ("^",),
    ("&",),
    ("==", "!="),
    ("<", "<=", ">", ">="),
    ("<<", ">>"),
    ("+", "-"),
    ("*", "/", "%"),
)
_ASSIGNMENT = re.compile(r"([A-Za-z_]\w*)\s*([-+*/%&|^]?)=(?!=)(.*)", re.DOTALL)
_COUNTING = re.compile(r"[A-Za-z_]\w*(?:\+\+|--)|(?:\+\+|--)[A-Za-z_]\w*")
MAX_POWER = 64


def _divide(a: int, b: int) -> int:
    if b == 0:
        raise ValueError("division by 0")
    return abs(a) // abs(b) * (1 if (a < 0) == (b < 0) else -1)


OPERATORS: dict[str, Callable[[int, int], int]] = {
    "||": lambda a, b: int(bool(a or b)),
    "&&": lambda a, b: int(bool(a and b)),
    "|": lambda a, b: a | b,
    "^": lambda a, b: a ^ b,
    "&": lambda a, b: a & b,
    "==": lambda a, b: int(a == b),
    "!=": lambda a, b: int(a != b),
    "<": lambda a, b: int(a < b),
    "<=": lambda a, b: int(a <= b),
    ">": lambda a, b: int(a > b),
    ">=": lambda a, b: int(a >= b),
    "<<": lambda a, b: a << (b & 63),
    ">>": lambda a, b: a >> (b & 63),
    "+": lambda a, b: a + b,
    "-": lambda a, b: a - b,
    "*": lambda a, b: a * b,
    "/": _divide,
    "%": lambda a, b: a - b * _divide(a, b),
    "**": lambda a, b: a ** min(max(b, 0), MAX_POWER),
}


def calculate(text: str, variables: dict[str, str]) -> int:
    """Evaluate comma-separated expressions or assignments, and return the last value.

    Raises ValueError if one is invalid.
    """
    value = 0
    for part in map(str.strip, text.split(",")):
        if found := _ASSIGNMENT.fullmatch(part):
            name, operator, rest = found.groups()
            value = _value(f"{name} {operator} ({rest})" if operator else rest, variables)
            variables[name] = str(value)
        elif _COUNTING.fullmatch(part):
            name = part.strip("+-")
            before = _value(name, variables)
            variables[name] = str(before + (1 if "+" in part else -1))
            value = before if part.startswith(name) else int(variables[name])
        else:
            value = _value(part, variables)
    return value


def _value(text: str, variables: Mapping[str, str]) -> int:
    words: list[str] = []
    at = 0
    text = text.strip()
    while at < len(text):
        match = _TOKEN.match(text, at)
        if match is None:
            raise ValueError(f"arithmetic: '{text[at:]}' is not understood")
        words.append(match[1])
        at = match.end()
    reader = _Reader(words[::-1], variables)
    value = reader.choice() if words else 0
    if reader.rest:
        raise ValueError(f"arithmetic: '{reader.rest[-1]}' is not understood")
    return value


class _Reader:
    def __init__(self, rest: list[str], variables: Mapping[str, str]) -> None:
        self.rest = rest
        self._variables = variables

    def _accept(self, *words: str) -> str:
        return self.rest.pop() if self.rest and self.rest[-1] in words else ""

    def choice(self) -> int:
        """Parse `a ? b : c`, or an expression of higher precedence."""
        condition = self._binary(0)
        if not self._accept("?"):
            return condition
        first = self.choice()
        if not self._accept(":"):
            raise ValueError("arithmetic: ':' is missing")
        second = self.choice()
        return first if condition else second

    def _binary(self, level: int) -> int:
        if level == len(_LEVELS):
            return self._power()
        value = self._binary(level + 1)
        while operator := self._accept(*_LEVELS[level]):
            value = _wrap(OPERATORS[operator](value, self._binary(level + 1)))
        return value

    def _power(self) -> int:
        value = self._single()
        return _wrap(OPERATORS["**"](value, self._power())) if self._accept("**") else value

    def _single(self) -> int:
        sign = self._accept("-", "+", "!", "~")
        if sign:
            value = self._single()
            return {"-": -value, "+": value, "!": int(not value), "~": ~value}[sign]
        if self._accept("("):
            value = self.choice()
            if not self._accept(")"):
                raise ValueError("arithmetic: ')' is missing")
            return value
        word = self.rest.pop() if self.rest else ""
        if word[:1].isdigit():
            return _number(word)
        if not re.fullmatch(r"\w+", word):
            raise ValueError("arithmetic: a number is missing")
        return _number(self._variables.get(word, "").strip() or "0")


def _number(text: str) -> int:
    """Parse a decimal, octal (`017`) or hexadecimal (`0x1f`) constant."""
    for base, digits in ((8, "0[0-7]*"), (10, "[1-9][0-9]*"), (16, "0[xX][0-9a-fA-F]+")):
        if re.fullmatch(f"-?{digits}", text):
            return _wrap(int(text, base))
    raise ValueError(f"arithmetic: '{text}' is not a number")


def _wrap(value: int) -> int:
    """Wrap a value to a signed 64-bit integer."""
    return (value + 2**63) % 2**64 - 2**63
