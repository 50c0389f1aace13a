"""The subset of jq(1) that tutorials use: paths, pipes, commas, lists, comparisons, `select`, `map`, and some
functions.
"""

from __future__ import annotations

import json
import operator
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from pyovn.lab.unix.shell.arguments import ToolError
from pyovn.lab.unix.text.tool import Input, options

Filter = Callable[[Any], Iterable[Any]]

_TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|-?\d+(?:\.\d+)?|\.?[A-Za-z_]\w*|[=!<>]=|\S')
LEVELS = (("|",), (",",), ("or",), ("and",), ("==", "!=", "<", "<=", ">", ">="), ("+",))


def _true(value: Any) -> bool:
    return value is not None and value is not False


def _text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))


def _members(value: Any) -> Iterable[Any]:
    if not isinstance(value, list | dict):
        raise ToolError(f"error: Cannot iterate over {_text(value)}", 5)
    return value.values() if isinstance(value, dict) else value


def _member(value: Any, key: Any) -> Any:
    try:
        return None if value is None else value[key]
    except LookupError:
        return None


BINARY: dict[str, Callable[[Any, Any], Any]] = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "+": operator.add,
    "and": lambda a, b: _true(a) and _true(b),
    "or": lambda a, b: _true(a) or _true(b),
    "[": _member,
    "has": operator.contains,
    "startswith": str.startswith,
    "endswith": str.endswith,
    "split": str.split,
    "join": lambda parts, glue: glue.join(map(_text, parts)),
}
"""The binary operators, and the functions that take one argument besides their input."""
UNARY: dict[str, Callable[[Any], Any]] = {
    "length": lambda value: len(value or ()),
    "keys": lambda value: sorted(value) if isinstance(value, dict) else list(range(len(value))),
    "sort": sorted,
    "not": lambda value: not _true(value),
    "tostring": _text,
    "first": lambda value: _member(value, 0),
    "last": lambda value: _member(value, -1),
}


def jq(words: list[str], given: Input) -> tuple[str, int]:
    """Run a filter on each JSON value of the input."""
    chosen, operands = options(words, "", "rcMS", {"raw-output": "r", "compact-output": "c"})
    run = _FilterParser(operands[0] if operands else ".").whole()
    style: dict[str, Any] = {"separators": (",", ":")} if "c" in chosen else {"indent": 2}
    encode = json.JSONEncoder(ensure_ascii=False, sort_keys="S" in chosen, **style).encode
    try:
        results = [result for value in _values(given.text(operands[1:])) for result in run(value)]
    except (TypeError, AttributeError) as error:
        raise ToolError(f"error: {error}", 5) from None
    return "".join(
        f"{result if 'r' in chosen and isinstance(result, str) else encode(result)}\n" for result in results
    ), 0


def _values(text: str) -> Iterator[Any]:
    while text := text.lstrip():
        value, end = json.JSONDecoder().raw_decode(text)
        text = text[end:]
        yield value


def _same(value: Any) -> Iterable[Any]:
    return [value]


def _constant(constant: Any) -> Filter:
    return lambda value: [constant]


def _joined(name: str, left: Filter, right: Filter) -> Filter:
    if name == "|":
        return lambda value: (result for each in left(value) for result in right(each))
    if name == ",":
        return lambda value: [*left(value), *right(value)]
    return lambda value: (BINARY[name](a, b) for b in right(value) for a in left(value))


def _unknown(token: str) -> ToolError:
    why = f"the lab's jq does not know `{token}` there" if token else "the filter is not complete"
    return ToolError(why, 3, absent=why if token else "")


class _FilterParser:
    """A recursive-descent parser.

    `rest` holds the remaining tokens in reverse order, with "" for the end of the text.
    """

    def __init__(self, text: str) -> None:
        self.rest: list[str] = ["", *reversed(_TOKEN.findall(text))]

    def whole(self, end: str = "") -> Filter:
        """Parse a filter, which must be followed by the token `end`."""
        found = self._binary(0)
        if (token := self.rest.pop()) != end:
            raise _unknown(token)
        return found

    def _binary(self, level: int) -> Filter:
        if level == len(LEVELS):
            return self._path(_same if self.rest[-1].startswith(".") else self._term(self.rest.pop()))
        found = self._binary(level + 1)
        while self.rest[-1] in LEVELS[level]:
            found = _joined(self.rest.pop(), found, self._binary(level + 1))
        return found

    def _path(self, found: Filter) -> Filter:
        while self.rest[-1].startswith((".", "[")):
            token = self.rest.pop()
            if token == "[" and self.rest[-1] == "]":
                self.rest.pop()
                found = _joined("|", found, _members)
            elif token == "[":
                found = _joined("[", found, self.whole("]"))
            elif token != "." or self.rest[-1].startswith('"'):
                found = _joined("[", found, _constant(token[1:] or json.loads(self.rest.pop())))
        return found

    def _term(self, token: str) -> Filter:
        if re.fullmatch(r'".*"|-?\d.*|true|false|null', token):
            return _constant(json.loads(token))
        if token == "(":
            return self.whole(")")
        if token == "[":
            inner = self.whole("]")
            return lambda value: [list(inner(value))]
        if token in UNARY:
            return lambda value: [UNARY[token](value)]
        if token not in (*BINARY, "select", "map") or self.rest.pop() != "(":
            raise _unknown(token)
        inner = self.whole(")")
        if token == "select":
            return lambda value: (value for holds in inner(value) if _true(holds))
        if token == "map":
            return lambda value: [list(_joined("|", _members, inner)(value))]
        return _joined(token, _same, inner)
