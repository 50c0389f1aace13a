"""Reads and writes topology files as TOML or YAML, and finds the line of each key for error messages."""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import count
from typing import Any

from pyovn.core.mistake import Failed, Mistake

KeyLines = dict[tuple[str, ...], int]
"""The line of each path of keys, such as ("switch", "web", "subnet")."""

DEPTH = 3
"""The length of the path of an ordinary key."""
MAX_DEPTH = 6
MAX_VALUES = 100_000
"""The number of values that aliases may add to a YAML file."""
_FLAGS = ("dhcp", "port_security", "snat", "log", "check")
_YAML = re.compile(r"(?:[ \t]*(?:#.*)?\n)*[ \t]*(?:%YAML |---|\{|- |[\w\"'-]+[ \t]*:)")
_MERGE = "tag:yaml.org,2002:merge"
_TABLES = (("switch",), ("router",), ("vm",), ("physical",), ("host",), ("group",), ("balancer",))
_HEADING = re.compile(r"\s*\[([^\]]+)\]")
_KEY = re.compile(r"""\s*([\w."'-]+)\s*=""")


class TopologyFileError(Mistake):
    """A topology file is invalid. The message has the line number and a remedy."""

    key: tuple[str, ...] = ()
    """The path of the key that has the mistake, if that is known."""


@contextmanager
def at(lines: KeyLines, *path: str) -> Iterator[None]:
    """Turn a `Mistake` or `Failed` in the block into a `TopologyFileError` with the line number of the key `path`."""
    try:
        yield
    except TopologyFileError:
        raise
    except (Mistake, Failed) as error:
        line = next((lines[path[:length]] for length in range(len(path), 0, -1) if path[:length] in lines), 1)
        located = TopologyFileError(f"line {line}: {str(error).strip()}")
        located.key = path
        raise located from None


def parse(text: str) -> tuple[Any, KeyLines]:
    """Parse TOML or YAML, whichever the first significant line looks like.

    Returns the content and the line of each key.
    """
    try:
        return _yaml(text) if _YAML.match(text) else _toml(text)
    except RecursionError:
        raise TopologyFileError(
            "line 1: lists or tables are nested too deeply; `pyovn lab --example` prints a file"
        ) from None


def _toml(text: str) -> tuple[Any, KeyLines]:
    try:
        content = tomllib.loads(text)
    except ValueError as error:
        fact, _, place = str(error).partition(" (at ")
        line_of_error = re.match(r"line (\d+)", place)
        number = int(line_of_error[1]) if line_of_error else len(text.splitlines())
        remedy = 'each key is set once, as key = "text" or key = ["a", "b"]'
        raise TopologyFileError(f"line {number}: {fact[:1].lower()}{fact[1:]}; {remedy}") from None
    lines: KeyLines = {}
    heading: tuple[str, ...] = ()
    for number, line in enumerate(text.split("\n"), 1):
        if found := _HEADING.match(line):
            heading = _split(found[1])
        path = (*heading, *(_split(key[1]) if (key := _KEY.match(line)) else ()))
        for length in range(len(path)):
            lines.setdefault(path[: length + 1], number)
    return content, lines


def _split(dotted: str) -> tuple[str, ...]:
    return tuple(name.strip("\"' ") for name in dotted.split("."))


def _yaml(text: str) -> tuple[Any, KeyLines]:
    import yaml

    lines: KeyLines = {}
    try:
        return _value(yaml.compose(text, yaml.SafeLoader), (), lines, count(-len(text))), lines
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        fact = getattr(error, "problem", "a character is not allowed")
        raise TopologyFileError(
            f"line {mark.line + 1 if mark else 1}: {fact}; write `key: value`, and indent with spaces"
        ) from None


def _value(node: Any, path: tuple[str, ...], lines: KeyLines, made: Iterator[int]) -> Any:
    """Convert a YAML node.

    PyYAML's own loader is not used, because it would read a MAC address such as 52:54:00:12:34:56 as a number, and
    accept duplicate keys.
    """
    if len(path) > MAX_DEPTH:
        raise RecursionError
    if next(made) >= MAX_VALUES:
        raise TopologyFileError(
            f"line {node.start_mark.line + 1}: the file has more than {MAX_VALUES:,} values, with those of its aliases"
        )
    if node.id == "sequence":
        return [_value(child, (*path, ""), {}, made) for child in node.value]
    if node.id == "scalar":
        return node.value if node.style else _plain(node.value, path)
    table = {}
    merged = dict[str, Any]()
    for key, child in node.value:
        name = str(key.value) if key.id == "scalar" else "?"
        line = key.start_mark.line + 1
        if key.tag == _MERGE:
            merged = _merged(child, path, made) | merged
            continue
        if name in table:
            raise TopologyFileError(
                f"line {line}: {name} is set in line {lines[*path, name]} already; keep one of them"
            )
        lines[*path, name] = line
        table[name] = _value(child, (*path, name), lines, made)
    for name in merged.keys() - table.keys():
        lines[*path, name] = node.start_mark.line + 1
    return merged | table


def _merged(node: Any, path: tuple[str, ...], made: Iterator[int]) -> dict[str, Any]:
    """Apply YAML's merge key `<<`. If several tables have a key, the first wins."""
    tables = node.value if node.id == "sequence" else [node]
    if any(table.id != "mapping" for table in tables):
        raise TopologyFileError(
            f"line {node.start_mark.line + 1}: << needs tables; write `<<: *name` for one that has `&name`"
        )
    return {name: value for table in reversed(tables) for name, value in _value(table, path, {}, made).items()}


def _plain(text: str, path: tuple[str, ...]) -> Any:
    """Convert an unquoted scalar.

    `null`, `on` and `off` are valid names, so they are YAML keywords only where a name is not allowed.
    """
    known: dict[str, Any] = {"true": True, "yes": True, "false": False, "no": False, "": ""}
    if len(path) == DEPTH and path[-1] in _FLAGS:
        known |= {"on": True, "off": False}
    elif len(path) < DEPTH:
        known |= {word: {} for word in ("", "~", "null") if not word or path[:1] in _TABLES}
    return int(text) if re.fullmatch("[0-9]{1,12}", text) else known.get(text.lower(), text)


def written(content: Mapping[str, Any], *, as_yaml: bool) -> str:
    """Format a topology file. Strings and lists use JSON syntax, which is valid in both TOML and YAML."""
    return "".join(f"{line}\n" for line in (_yaml_lines(content, "") if as_yaml else _toml_lines(content, ())))


def _yaml_lines(table: Mapping[str, Any], indent: str) -> Iterator[str]:
    for key, value in table.items():
        if isinstance(value, dict) and value:
            yield f"{indent}{_key(key)}:"
            yield from _yaml_lines(value, f"{indent}  ")
        else:
            yield f"{indent}{_key(key)}: {_json(key, value)}".replace("\n]", "\n  ]")


def _toml_lines(table: Mapping[str, Any], path: tuple[str, ...]) -> Iterator[str]:
    """Each switch, router and so on gets a heading. The tables within it are written on one line."""
    has_headings = len(path) < DEPTH - 1
    tables = {key: value for key, value in table.items() if isinstance(value, dict) and has_headings}
    values = [line for key, value in table.items() if key not in tables for line in _assignments(key, value)]
    if path and (values or not table):
        yield f"\n[{'.'.join(map(_key, path))}]"
    yield from values
    for key, value in tables.items():
        yield from _toml_lines(value, (*path, key))


def _assignments(key: str, value: Any) -> list[str]:
    if isinstance(value, dict) and value:
        return [f"{_key(key)}.{_key(name)} = {_inline(name, item)}" for name, item in value.items()]
    return [f"{_key(key)} = {_inline(key, value)}"]


def _inline(key: str, value: Any) -> str:
    if not isinstance(value, dict):
        return _json(key, value)
    return "{" + ", ".join(f"{_key(name)} = {_inline(name, item)}" for name, item in value.items()) + "}"


def _key(key: str) -> str:
    return key if re.fullmatch(r"[\w-]+", key, re.ASCII) else json.dumps(key, ensure_ascii=False)


def _json(key: str, value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, indent=4 if key == "commands" else None).replace("\x7f", "\\u007f")
