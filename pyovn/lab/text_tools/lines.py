"""The simple line tools: head, tail, sort, uniq, wc, cut, tr and others."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable
from itertools import count, groupby, pairwise
from typing import Any

from pyovn.lab.shell.arguments import parse, unsupported
from pyovn.lab.text_tools.regex_syntax import CLASSES
from pyovn.lab.text_tools.tool import Input, Tool, options, whole

_ESCAPES = dict(zip("abefnrtv", "\a\b\x1b\f\n\r\t\v"))


def _joined(lines: list[str]) -> tuple[str, int]:
    return "".join(f"{line}\n" for line in lines), 0


def _ends(words: list[str], given: Input, flags: str, part: Callable[[str, int], slice]) -> tuple[str, int]:
    """head(1) and tail(1). `part` selects the lines for a count such as `+3`."""
    words = [
        re.sub(r"^-(\d+)$", r"-n\1", word) if before not in ("-n", "-c") else word
        for before, word in pairwise(["", *words])
    ]
    chosen, names = options(
        words, "nc", flags, {"lines": "n", "bytes": "c", **({"follow": "f"} if "f" in flags else {})}
    )
    typed = chosen.get("c") or chosen.get("n", "10")
    parts = list[str]()
    wanted = part(typed, whole(typed, f"number of {'bytes' if 'c' in chosen else 'lines'}"))
    for name, text in given.texts(names):
        data = text.encode(errors="surrogateescape")
        kept = data[wanted] if "c" in chosen else b"".join(data.splitlines(keepends=True)[wanted])
        title = "\n" * bool(parts) + f"==> {name} <==\n" if names[1:] and "q" not in chosen else ""
        parts.append(title + kept.decode(errors="surrogateescape"))
    return "".join(parts), 0


def head(words: list[str], given: Input) -> tuple[str, int]:
    return _ends(words, given, "q", lambda typed, number: slice(number))


def tail(words: list[str], given: Input) -> tuple[str, int]:
    """tail(1). `-f` returns at once, because nothing else can write while it runs."""

    def part(typed: str, number: int) -> slice:
        return (
            slice(max(number - 1, 0), None)
            if typed.startswith("+")
            else slice(-abs(number), None)
            if number
            else slice(0)
        )

    return _ends(words, given, "qfF", part)


def sort(words: list[str], given: Input) -> tuple[str, int]:
    """sort(1), in the C locale."""
    arguments = parse(words, "nrubfVs", "kt", {"numeric-sort": "n", "reverse": "r", "unique": "u", "version-sort": "V"})
    lines = given.text(arguments.operands).splitlines()
    if "s" not in arguments and "u" not in arguments:
        lines.sort(reverse="r" in arguments)
    keys = [_sort_key(text, arguments.given) for text in arguments.every.get("k", ["1"])]
    for key, reverse in reversed(keys):
        lines.sort(key=key, reverse=reverse)
    if "u" in arguments:
        lines = [next(same) for _, same in groupby(lines, lambda line: [key(line) for key, _ in keys])]
    return _joined(lines)


def _sort_key(text: str, chosen: dict[str, str]) -> tuple[Callable[[str], Any], bool]:
    """The function for a key such as `2,2n`, and whether the order is reversed."""
    fields = re.fullmatch(r"([1-9]\d{0,3})([nrbfV]*)(?:,(\d{1,4})([nrbfV]*))?", text)
    if fields is None:
        raise unsupported(f"the key {text}")
    flags = set(fields[2] + (fields[4] or "") or chosen)
    mark = chosen.get("t", "")

    def key(line: str) -> object:
        parts = line.split(mark) if mark else re.findall(r"\s*\S+", line)
        line = mark.join(parts[int(fields[1]) - 1 : int(fields[3]) if fields[3] else None])
        line = line.lstrip() if "b" in flags else line
        if "V" in flags:
            return [int(part) if at % 2 else part for at, part in enumerate(re.split(r"(\d{1,20})", line))]
        if "n" in flags:
            return (
                float(number[0]) if (number := re.match(r"\s*-?(?:\d{1,50}(?:\.\d{0,50})?|\.\d{1,50})", line)) else 0.0
            )
        return line.upper() if "f" in flags else line

    return key, "r" in flags


def uniq(words: list[str], given: Input) -> tuple[str, int]:
    chosen = parse(words, "cdui", "", {"count": "c", "repeated": "d", "unique": "u"})
    groups = [
        list(same)
        for _, same in groupby(given.text(chosen.at_most(1)).splitlines(), str.lower if "i" in chosen else str)
    ]
    groups = [same for same in groups if ("u" if same[1:] else "d") not in chosen]
    return _joined([f"{len(same):7} {same[0]}" if "c" in chosen else same[0] for same in groups])


def wc(words: list[str], given: Input) -> tuple[str, int]:
    chosen, names = options(words, "", "lwcm", {"lines": "l", "words": "w", "bytes": "c", "chars": "m"})
    wanted = [letter for letter in "lwmc" if letter in chosen] or ["l", "w", "c"]
    rows = []
    for name, text in given.texts(names) + ([("total", given.text(names))] if names[1:] else []):
        counts = {"l": text.count("\n"), "w": len(text.split()), "c": len(text.encode()), "m": len(text)}
        width = 1 if len(wanted) == 1 else 7
        rows.append(" ".join(f"{counts[letter]:{width}}" for letter in wanted) + (f" {name}" if names else ""))
    return _joined(rows)


def cut(words: list[str], given: Input) -> tuple[str, int]:
    chosen, names = options(
        words, "dfcb", "s", {"delimiter": "d", "fields": "f", "characters": "c", "bytes": "b", "only-delimited": "s"}
    )
    listed = next((chosen[letter] for letter in "fcb" if letter in chosen), None)
    if listed is None:
        raise ValueError("you must specify a list of bytes, characters, or fields")
    ranges = [_range(part) for part in listed.split(",")]
    mark = chosen.get("d", "\t") if "f" in chosen else ""
    result = []
    for line in given.text(names).splitlines():
        parts = line.split(mark) if mark else list(line)
        if len(parts) > 1 or not mark:
            result.append(
                mark.join(
                    part for number, part in enumerate(parts, 1) if any(low <= number <= high for low, high in ranges)
                )
            )
        elif "s" not in chosen:
            result.append(line)
    return _joined(result)


def _range(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d{0,9})(-?)(\d{0,9})", text)
    if match is None or not (match[1] or match[3]):
        raise ValueError(f"invalid field range '{text}'")
    low = int(match[1] or 1)
    return low, int(match[3]) if match[3] else 10**9 if match[2] else low


def tr(words: list[str], given: Input) -> tuple[str, int]:
    chosen, sets = options(words, "", "dscC", {"delete": "d", "squeeze-repeats": "s", "complement": "c"})
    if not sets:
        raise ValueError("missing operand")
    first, *more = map(_characters, sets)
    second = more[0] if more else ""
    inside = {
        character: second[min(place, len(second) - 1)] if second else character for place, character in enumerate(first)
    }
    complement = bool(chosen.keys() & {"c", "C"})
    squeezed = set(second or first)
    result: list[str] = []
    for character in given.stdin:
        listed = (character in inside) != complement
        if listed and "d" in chosen:
            continue
        if listed and second:
            character = second[-1] if complement else inside[character]
        if (
            "s" in chosen
            and result
            and result[-1] == character
            and (character in squeezed) != (complement and not second)
        ):
            continue
        result.append(character)
    return "".join(result), 0


def _characters(text: str) -> str:
    """The characters of a set such as `a-z\\n[:digit:]`."""
    text = re.sub(r"\[:(\w+):\]", lambda match: CLASSES.get(match[1], ""), text)
    text = re.sub(r"\\(.)", lambda match: {"n": "\n", "t": "\t", "r": "\r"}.get(match[1], match[1]), text)
    return re.sub(
        r"(.)-(.)",
        lambda match: "".join(map(chr, range(ord(match[1]), min(ord(match[2]), ord(match[1]) + 300) + 1))),
        text,
    )


def column(words: list[str], given: Input) -> tuple[str, int]:
    """`column -t`: align the input's fields in columns."""
    chosen, names = options(words, "so", "t", {"table": "t"})
    if "t" not in chosen:
        raise unsupported("columns without -t")
    rows = [line.split(chosen.get("s")) for line in given.text(names).splitlines() if line.strip()]
    widths = [
        max(len(row[place]) for row in rows if place < len(row)) for place in range(max(map(len, rows), default=0))
    ]
    return _joined(
        [chosen.get("o", "  ").join(f"{cell:{width}}" for cell, width in zip(row, widths)).rstrip() for row in rows]
    )


def seq(words: list[str], given: Input) -> tuple[str, int]:
    chosen, numbers = options([f"+{word}" if re.fullmatch(r"-\d+", word) else word for word in words], "s", "w")
    match [whole(number.removeprefix("+"), "argument") for number in numbers]:
        case [last]:
            first = 1
            step = 1
        case [first, last]:
            step = 1
        case [first, step, last] if step:
            pass
        case _:
            raise ValueError("expected one to three numeric arguments")
    if abs(last - first) // abs(step) > 100_000:
        raise ValueError("more than 100000 numbers")
    width = max(len(str(first)), len(str(last))) if "w" in chosen else 0
    text = chosen.get("s", "\n").join(
        str(number).zfill(width) for number in range(first, last + (1 if step > 0 else -1), step)
    )
    return text and f"{text}\n", 0


def echo(words: list[str], given: Input) -> tuple[str, int]:
    letters = ""
    while words and re.fullmatch(r"-[neE]+", words[0]):
        letters = letters + words[0]
        words = words[1:]
    text = " ".join(words)
    return (unescaped(text) if "e" in letters else text) + ("" if "n" in letters else "\n"), 0


def printf(words: list[str], given: Input) -> tuple[str, int]:
    if not words:
        raise ValueError("missing operand")
    words = parse(words, "", "", first=True).operands
    form = unescaped(words[0])
    values = words[1:]
    if other := re.search(r"%(?![-+ 0#]*\d{0,3}(?:\.\d{1,3})?l*[sdiouxXfgecb]).?", form.replace("%%", "")):
        raise unsupported(f"the format {other[0]}")
    form = form.replace("%c", "%.1s")
    result = fill(form, values)
    used = len(re.findall(r"%[^%]", form.replace("%%", "")))
    while used and (values := values[used:]):
        result += fill(form, values)
    return result, 0


def unescaped(text: str) -> str:
    r"""Replace backslash escapes such as `\x41` by the characters that they denote."""

    def character(match: re.Match[str]) -> str:
        if match[1] or match[2]:
            return bytes([int(match[1], 16) if match[1] else int(match[2], 8) & 0xFF]).decode(errors="surrogateescape")
        return _ESCAPES.get(match[3], match[3])

    return re.sub(r'\\(?:x([0-9a-fA-F]{1,2})|(0?[0-7]{1,3})|([abefnrtv\\"]))', character, text)


def fill(form: str, values: list[str]) -> str:
    """Format `values` with a printf(1) format string."""
    rest = iter(values)

    def value(match: re.Match[str]) -> str:
        if match["kind"] == "%":
            return "%"
        text = next(rest, "")
        if match["kind"] in "diouxXfgec":
            number = re.match(r"\s*[-+]?(?:0x[0-9a-fA-F]{1,16}|\d{1,300}(?:\.\d{0,300})?)", text)
            amount = float(int(number[0], 16)) if number and "x" in number[0] else float(number[0] if number else 0)
            return f"%{match['how']}{match['kind']}" % (amount if match["kind"] in "fge" else int(amount))
        return f"%{match['how']}s" % (unescaped(text) if match["kind"] == "b" else text)

    return re.sub(r"%(?P<how>[-+ 0#]*\d{0,3}(?:\.\d{1,3})?)l*(?P<kind>[sdiouxXfgecbq%])", value, form)


def nl(words: list[str], given: Input) -> tuple[str, int]:
    """nl(1): empty lines get no number."""
    numbers = count(1)
    return _joined(
        [f"{next(numbers):6}\t{line}" if line else " " * 7 for line in given.text(options(words)[1]).splitlines()]
    )


def basename(words: list[str], given: Input) -> tuple[str, int]:
    """`basename NAME [SUFFIX]`: print a path's last component, without the suffix."""
    name, *suffix = parse(words, "", "", first=True).at_most(2)
    return _joined([posixpath.basename(name.rstrip("/")).removesuffix("".join(suffix))])


LINES: dict[str, Tool] = {
    "head": head,
    "tail": tail,
    "sort": sort,
    "uniq": uniq,
    "wc": wc,
    "cut": cut,
    "tr": tr,
    "column": column,
    "seq": seq,
    "echo": echo,
    "printf": printf,
    "tac": lambda words, given: _joined(given.text(options(words)[1]).splitlines()[::-1]),
    "rev": lambda words, given: _joined([line[::-1] for line in given.text(options(words)[1]).splitlines()]),
    "nl": nl,
    "basename": basename,
    "dirname": lambda words, given: _joined(
        [posixpath.dirname(name.rstrip("/") or "/") or "." for name in options(words)[1]]
    ),
}
