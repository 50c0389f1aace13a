"""Finds the places in the source that build a fix, and records which of them have built a command."""

from __future__ import annotations

import ast
import json
import sys
from collections import Counter
from collections.abc import Collection, Iterator
from functools import cache
from importlib import import_module
from itertools import islice
from pathlib import Path
from typing import NamedTuple

import pyovn
from pyovn.catalogue.fix import Fix

PACKAGE = Path(pyovn.__file__).parent
LIST = Path(__file__).with_name("places.txt")
NOT_RUN = "not run: "
"""Begins the reason why no case reaches a place."""
BUILDERS = {
    "Fix", "command", "nbctl", "setting_fix", "vsctl", "set_port", "nbctl_rule", "causing", "restart",
    "with_its_options", "mapping_fix", "network_fix", "request_fix", "interface_fix", "address_fix",
    "network_replacement", "_setting",
}  # fmt: skip
"""The functions whose callers choose the words of a command. Any other function has to call one of these."""
_SOURCES_OF_BUILDERS = ("pyovn.catalogue.", "network.words import", "doctor.services import")
_MAX_DEPTH = 8

Calls = dict[tuple[str, ...], set[str]]
"""For the words of each command, the ends of the calls that have built it, as `FILE:LINE:COLUMN`."""


class Place(NamedTuple):
    name: str
    """The file, the function, and the number of the call in that function."""
    file: Path
    call: ast.Call
    constant: str
    """The name of the module's constant, if the call is its value."""


@cache
def all_places() -> list[Place]:
    files = (file for file in sorted(PACKAGE.rglob("*.py")) if file != PACKAGE / "catalogue/fix.py")
    return [place for file in files for place in _places_in(file)]


def _places_in(file: Path) -> Iterator[Place]:
    text = file.read_text()
    if not any(source in text for source in _SOURCES_OF_BUILDERS):
        return
    numbers = Counter[str]()
    for statement in ast.parse(text).body:
        for part in statement.body if isinstance(statement, ast.ClassDef) else [statement]:
            calls = [node for node in ast.walk(part) if _is_building(node)]
            for call in sorted(calls, key=lambda call: (call.lineno, call.col_offset)):
                holder = part.targets[0].id if isinstance(part, ast.Assign) else part.name
                numbers[holder] += 1
                constant = holder if getattr(part, "value", None) is call else ""
                yield Place(f"{file.relative_to(PACKAGE)}:{holder}:{numbers[holder]}", file, call, constant)


def _is_building(node: ast.AST) -> bool:
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in BUILDERS


def listed() -> dict[str, str]:
    """The case of each place in `places.txt`, or the reason why it has none."""
    return dict(line.split("  ", 1) for line in LIST.read_text().splitlines())


def is_compiled(name: str) -> bool:
    """Whether a place is in a compiled module, whose calls leave no frames to record."""
    source = PACKAGE / name.partition(":")[0]
    return any(source.parent.glob(f"{source.stem}.*.so"))


def record(file: str = "") -> Calls:
    """From now on, add the calls on the stack of each new fix to the result, and to a file for `recorded_in`.

    This changes `Fix` for good, so only a child process calls it.
    """
    calls: Calls = {}
    initialize = Fix.__init__

    def initialize_and_record(fix: Fix, *arguments: object, **settings: object) -> None:
        initialize(fix, *arguments, **settings)
        frame = sys._getframe(1)
        for _ in range(_MAX_DEPTH):
            if frame is None:
                break
            _, line, _, column = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
            calls.setdefault(fix.words, set()).add(f"{frame.f_code.co_filename}:{line}:{column}")
            frame = frame.f_back
        if file:
            with open(file, "a") as lines:
                print(json.dumps([fix.words, sorted(calls.pop(fix.words))]), file=lines)

    Fix.__init__ = initialize_and_record
    return calls


def recorded_in(file: Path) -> Calls:
    calls: Calls = {}
    for words, ends in map(json.loads, file.read_text().splitlines()):
        calls.setdefault(tuple(words), set()).update(ends)
    return calls


def builders_of(commands: Collection[tuple[str, ...]], calls: Calls) -> list[str]:
    """The places that have built some commands."""
    ends = {end for words in commands for end in calls.get(words, ())}
    found = []
    for place in all_places():
        if place.constant:
            module = import_module(".".join(place.file.relative_to(PACKAGE.parent).with_suffix("").parts))
            is_builder = getattr(module, place.constant).words in commands
        else:
            is_builder = f"{place.file}:{place.call.end_lineno}:{place.call.end_col_offset}" in ends
        if is_builder:
            found.append(place.name)
    return found
