"""test(1): comparisons of texts, numbers and files."""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import accumulate

from pyovn.lab.files import Files
from pyovn.lab.unix.shell.arguments import unsupported
from pyovn.lab.unix.shell.expansion import compile_glob
from pyovn.lab.unix.shell.interpreter import Interpreter

_NUMBERS: dict[str, Callable[[int, int], bool]] = {
    "-eq": lambda a, b: a == b,
    "-ne": lambda a, b: a != b,
    "-lt": lambda a, b: a < b,
    "-le": lambda a, b: a <= b,
    "-gt": lambda a, b: a > b,
    "-ge": lambda a, b: a >= b,
}


def holds(words: list[str], shell: Interpreter, *, patterns: bool) -> bool:
    """Whether a condition holds; ValueError if it is malformed.

    With `patterns`, the right side of `=` is a glob pattern.
    """
    depths = list(accumulate((word == "(") - (word == ")") for word in words))
    for joining, answer in ((("||", "-o"), any), (("&&", "-a"), all)):
        for position, word in enumerate(words):
            if word in joining and 0 < position < len(words) - 1 and not depths[position]:
                return answer(
                    holds(part, shell, patterns=patterns) for part in (words[:position], words[position + 1 :])
                )
    match words:
        case []:
            return False
        case ["!", *rest]:
            return not holds(rest, shell, patterns=patterns)
        case ["(", *rest, ")"]:
            return holds(rest, shell, patterns=patterns)
        case [text]:
            return bool(text)
        case ["-n" | "-z" as operator, text]:
            return bool(text) == (operator == "-n")
        case ["-v", name]:
            return name in shell.variables
        case [operator, name] if re.fullmatch("-[a-zA-Z]", operator):
            return _file(operator, shell.files.path(name), shell.files)
        case [a, "=" | "==" | "!=" as operator, b]:
            return (bool(compile_glob(b).match(a)) if patterns else a == b) == (operator != "!=")
        case [a, "<" | ">" as operator, b]:
            return a < b if operator == "<" else a > b
        case [a, operator, b] if operator in _NUMBERS:
            return _NUMBERS[operator](_whole(a), _whole(b))
    raise ValueError(f"test: {' '.join(words)}: the lab does not support this condition")


def _file(operator: str, path: str, files: Files) -> bool:
    if operator == "-d":
        return path in files.folders
    if operator == "-s":
        return bool(files.texts.get(path))
    if operator not in ("-e", "-f", "-r", "-w"):
        raise unsupported(f"the test {operator}")
    return path in files.texts or (path in files.folders and operator != "-f")


def _whole(text: str) -> int:
    if not re.fullmatch(r"\s*-?\d{1,19}\s*", text):
        raise ValueError(f"test: {text}: integer expression expected")
    return int(text)
