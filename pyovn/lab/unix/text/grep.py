"""grep(1)."""

from __future__ import annotations

import re
from collections.abc import Callable

from pyovn.lab.unix.shell.arguments import parse, unsupported
from pyovn.lab.unix.text.regex import Match, compile_regex
from pyovn.lab.unix.text.tool import Input, whole

Search = Callable[[str, int], Match | None]
"""A function that finds the first match in a line, starting at an offset."""

_LONG = {
    "count": "c", "invert-match": "v", "ignore-case": "i", "only-matching": "o", "quiet": "q", "line-number": "n",
    "extended-regexp": "E", "fixed-strings": "F", "word-regexp": "w", "after-context": "A", "before-context": "B",
    "context": "C", "max-count": "m", "color": "!", "colour": "!", "regexp": "e", "perl-regexp": "P",
    "line-buffered": "!",
}  # fmt: skip


def grep(words: list[str], given: Input) -> tuple[str, int]:
    """The lines that match; the status is 1 if there are none."""
    arguments = parse(words, "cvioqnEFGPwxhHla!", "eABCm", _LONG)
    chosen = arguments.given
    others = arguments.operands
    if "e" in chosen:
        pattern_lines = "\n".join(arguments.every["e"])
    else:
        pattern_lines = others.pop(0) if others else ""
    patterns = pattern_lines.split("\n")
    if "F" in chosen:
        patterns = [re.sub(r"([\\.\[*^$+?(){}|])", r"\\\1", pattern) for pattern in patterns]
    if "P" in chosen and any(re.search(r"\(\?|[*+?}]\?|\\K", pattern) for pattern in patterns):
        raise unsupported("Perl's groups with `(?`, lazy repetition and \\K")
    extended = bool(chosen.keys() & {"E", "P", "F"})
    regexes = [compile_regex(pattern, extended=extended, fold="i" in chosen) for pattern in patterns]

    def match(line: str, at: int) -> Match | None:
        matches = [one for regex in regexes if (one := regex.search(line, at)) and _fits(one, line, chosen)]
        return min(matches, key=lambda one: (one.start(), -one.end()), default=None)

    texts = given.texts(others)
    named = ("H" in chosen or len(texts) > 1) and "h" not in chosen
    texts = [("(standard input)" if name == "-" else name, text) for name, text in texts]
    lines: list[str] = []
    for name, text in texts:
        lines += [f"{name}:{line}" if named else line for line in _selected(text.splitlines(), match, chosen)]
    matching = [
        name for name, text in texts if any((match(line, 0) is None) == ("v" in chosen) for line in text.splitlines())
    ]
    lines = matching if "l" in chosen else lines
    matches = bool(matching)
    return "" if "q" in chosen else "".join(f"{line}\n" for line in lines), int(not matches)


def _fits(match: Match, line: str, chosen: dict[str, str]) -> bool:
    if "x" in chosen:
        return (match.start(), match.end()) == (0, len(line))
    around = line[match.start() - 1 : match.start()] + line[match.end() : match.end() + 1]
    return "w" not in chosen or not re.search(r"\w", around)


def _selected(lines: list[str], match: Search, chosen: dict[str, str]) -> list[str]:
    """The output lines for one input file, with context lines and line numbers if they were requested."""
    hits = [number for number, line in enumerate(lines) if (match(line, 0) is None) == ("v" in chosen)]
    if "m" in chosen:
        hits = hits[: whole(chosen["m"], "max count")]
    if "c" in chosen:
        return [str(len(hits))]

    def prefix(number: int, separator: str) -> str:
        return f"{number + 1}{separator}" if "n" in chosen else ""

    if "o" in chosen:
        return [prefix(number, ":") + text for number in hits for text in _parts(lines[number], match)]
    before, after = (whole(chosen.get(letter, chosen.get("C", "0")), "context length argument") for letter in "BA")
    shown = sorted(
        {near for number in hits for near in range(max(number - before, 0), min(number + after + 1, len(lines)))}
    )
    hit_numbers = set(hits)
    result: list[str] = []
    for position, number in enumerate(shown):
        if position and number > shown[position - 1] + 1 and (before or after):
            result.append("--")
        separator = ":" if number in hit_numbers else "-"
        result.append(prefix(number, separator) + lines[number])
    return result


def _parts(line: str, match: Search) -> list[str]:
    """The matching parts of a line, for `-o`."""
    parts: list[str] = []
    at = 0
    while at <= len(line) and (found := match(line, at)):
        if found.end() > found.start():
            parts.append(found.group(0))
        at = max(found.end(), found.start() + 1)
    return parts
