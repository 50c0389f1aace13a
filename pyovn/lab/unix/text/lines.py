"""The simple line tools: head, tail, sort, uniq, wc, cut, tr and others."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable
from itertools import count, groupby, pairwise, zip_longest
from typing import Any

from pyovn.lab.unix.shell.arguments import parse, unsupported
from pyovn.lab.unix.text.regex_syntax import CLASSES
from pyovn.lab.unix.text.tool import Input, Tool, options, whole

_ESCAPES = dict(zip("abefnrtv", "\a\b\x1b\f\n\r\t\v"))
_MAX_CHARACTER_RANGE = 300
_LAST_FIELD = 10**9


def _output(lines: list[str]) -> tuple[str, int]:
    """The output and exit status of a tool that has succeeded with these lines."""
    return "".join(f"{line}\n" for line in lines), 0


def _head_or_tail(words: list[str], given: Input, flags: str, part: Callable[[str, int], slice]) -> tuple[str, int]:
    """head(1) and tail(1). `part` selects the lines for a count such as `+3`."""
    # `-5` is short for `-n5`, unless it is the value of an option.
    expanded = []
    for previous, word in pairwise(["", *words]):
        if previous not in ("-n", "-c"):
            word = re.sub(r"^-(\d+)$", r"-n\1", word)
        expanded.append(word)

    long_options = {"lines": "n", "bytes": "c"}
    if "f" in flags:
        long_options["follow"] = "f"
    chosen, names = options(expanded, "nc", flags, long_options)
    count_text = chosen.get("c") or chosen.get("n", "10")
    unit = "bytes" if "c" in chosen else "lines"
    selection = part(count_text, whole(count_text, f"number of {unit}"))

    has_titles = len(names) > 1 and "q" not in chosen
    outputs = []
    for name, text in given.texts(names):
        data = text.encode(errors="surrogateescape")
        if "c" in chosen:
            data = data[selection]
        else:
            data = b"".join(data.splitlines(keepends=True)[selection])
        title = f"==> {name} <==\n" if has_titles else ""
        outputs.append(title + data.decode(errors="surrogateescape"))
    separator = "\n" if has_titles else ""
    return separator.join(outputs), 0


def head(words: list[str], given: Input) -> tuple[str, int]:
    return _head_or_tail(words, given, "q", lambda count_text, number: slice(number))


def tail(words: list[str], given: Input) -> tuple[str, int]:
    """tail(1). `-f` returns at once, because nothing else can write while it runs."""

    def part(count_text: str, number: int) -> slice:
        if count_text.startswith("+"):
            return slice(max(number - 1, 0), None)
        if number == 0:
            return slice(0)
        return slice(-abs(number), None)

    return _head_or_tail(words, given, "qfF", part)


def sort(words: list[str], given: Input) -> tuple[str, int]:
    """sort(1), in the C locale."""
    arguments = parse(words, "nrubfVs", "kt", {"numeric-sort": "n", "reverse": "r", "unique": "u", "version-sort": "V"})
    lines = given.text(arguments.operands).splitlines()

    # Python's sort is stable, so sort by the least significant key first. That is the whole line.
    if "s" not in arguments and "u" not in arguments:
        lines.sort(reverse="r" in arguments)
    keys = [_sort_key(text, arguments.given) for text in arguments.every.get("k", ["1"])]
    for key, reverse in reversed(keys):
        lines.sort(key=key, reverse=reverse)

    if "u" in arguments:
        groups = groupby(lines, lambda line: [key(line) for key, _ in keys])
        lines = [next(group) for _, group in groups]
    return _output(lines)


def _sort_key(text: str, chosen: dict[str, str]) -> tuple[Callable[[str], Any], bool]:
    """The function for a key such as `2,2n`, and whether the order is reversed."""
    fields = re.fullmatch(r"([1-9]\d{0,3})([nrbfV]*)(?:,(\d{1,4})([nrbfV]*))?", text)
    if fields is None:
        raise unsupported(f"the key {text}")
    first, first_flags, last, last_flags = fields.groups("")
    selection = slice(int(first) - 1, int(last) if last else None)
    # A key without flags of its own takes those of the command.
    flags = set(first_flags + last_flags) or set(chosen)
    separator = chosen.get("t", "")

    def key(line: str) -> object:
        parts = line.split(separator) if separator else re.findall(r"\s*\S+", line)
        value = separator.join(parts[selection])
        if "b" in flags:
            value = value.lstrip()
        if "V" in flags:
            texts_and_numbers = re.split(r"(\d{1,20})", value)
            return [int(part) if at % 2 else part for at, part in enumerate(texts_and_numbers)]
        if "n" in flags:
            number = re.match(r"\s*-?(?:\d{1,50}(?:\.\d{0,50})?|\.\d{1,50})", value)
            return float(number[0]) if number else 0.0
        return value.upper() if "f" in flags else value

    return key, "r" in flags


def uniq(words: list[str], given: Input) -> tuple[str, int]:
    chosen = parse(words, "cdui", "", {"count": "c", "repeated": "d", "unique": "u"})
    lines = given.text(chosen.at_most(1)).splitlines()
    key = str.lower if "i" in chosen else str

    result = []
    for _, group in groupby(lines, key):
        line, *duplicates = group
        if "u" in chosen and duplicates:
            continue
        if "d" in chosen and not duplicates:
            continue
        result.append(f"{1 + len(duplicates):7} {line}" if "c" in chosen else line)
    return _output(result)


def wc(words: list[str], given: Input) -> tuple[str, int]:
    chosen, names = options(words, "", "lwcm", {"lines": "l", "words": "w", "bytes": "c", "chars": "m"})
    columns = [letter for letter in "lwmc" if letter in chosen] or ["l", "w", "c"]
    width = 1 if len(columns) == 1 else 7
    inputs = given.texts(names)
    if len(names) > 1:
        inputs.append(("total", given.text(names)))

    rows = []
    for name, text in inputs:
        counts = {"l": text.count("\n"), "w": len(text.split()), "c": len(text.encode()), "m": len(text)}
        cells = [f"{counts[letter]:{width}}" for letter in columns]
        if names:
            cells.append(name)
        rows.append(" ".join(cells))
    return _output(rows)


def cut(words: list[str], given: Input) -> tuple[str, int]:
    long_options = {"delimiter": "d", "fields": "f", "characters": "c", "bytes": "b", "only-delimited": "s"}
    chosen, names = options(words, "dfcb", "s", long_options)
    range_list = next((chosen[letter] for letter in "fcb" if letter in chosen), None)
    if range_list is None:
        raise ValueError("you must specify a list of bytes, characters, or fields")
    ranges = [_parse_range(part) for part in range_list.split(",")]
    delimiter = chosen.get("d", "\t") if "f" in chosen else ""

    def is_selected(number: int) -> bool:
        return any(low <= number <= high for low, high in ranges)

    result = []
    for line in given.text(names).splitlines():
        parts = line.split(delimiter) if delimiter else list(line)
        if len(parts) > 1 or not delimiter:
            selected = [part for number, part in enumerate(parts, 1) if is_selected(number)]
            result.append(delimiter.join(selected))
        elif "s" not in chosen:
            result.append(line)
    return _output(result)


def _parse_range(text: str) -> tuple[int, int]:
    """The first and last number of `N`, `N-`, `-M` or `N-M`."""
    match = re.fullmatch(r"(\d{0,9})(-?)(\d{0,9})", text)
    if match is None or not (match[1] or match[3]):
        raise ValueError(f"invalid field range '{text}'")
    first, dash, last = match.groups()
    low = int(first or 1)
    if last:
        return low, int(last)
    if dash:
        return low, _LAST_FIELD
    return low, low


def tr(words: list[str], given: Input) -> tuple[str, int]:
    chosen, sets = options(words, "", "dscC", {"delete": "d", "squeeze-repeats": "s", "complement": "c"})
    if not sets:
        raise ValueError("missing operand")
    first, *more = map(_expand_set, sets)
    second = more[0] if more else ""
    complement = "c" in chosen or "C" in chosen
    first_set = set(first)
    second_set = set(second)
    replacements: dict[str, str] = {}
    if second:
        # A shorter second set repeats its last character.
        replacements = dict(zip(first, second.ljust(len(first), second[-1])))

    result: list[str] = []
    for character in given.stdin:
        is_selected = (character in first_set) != complement
        if is_selected and "d" in chosen:
            continue
        if is_selected and second:
            character = second[-1] if complement else replacements[character]

        # `-s` applies to the last set that is given.
        may_squeeze = character in second_set if second else is_selected
        if "s" in chosen and may_squeeze and result and result[-1] == character:
            continue
        result.append(character)
    return "".join(result), 0


def _expand_set(text: str) -> str:
    """The characters of a set such as `a-z\\n[:digit:]`."""
    text = re.sub(r"\[:(\w+):\]", lambda match: CLASSES.get(match[1], ""), text)
    text = re.sub(r"\\(.)", lambda match: {"n": "\n", "t": "\t", "r": "\r"}.get(match[1], match[1]), text)
    return re.sub(r"(.)-(.)", _expand_range, text)


def _expand_range(match: re.Match[str]) -> str:
    first = ord(match[1])
    last = min(ord(match[2]), first + _MAX_CHARACTER_RANGE)
    return "".join(map(chr, range(first, last + 1)))


def column(words: list[str], given: Input) -> tuple[str, int]:
    """`column -t`: align the input's fields in columns."""
    chosen, names = options(words, "so", "t", {"table": "t"})
    if "t" not in chosen:
        raise unsupported("columns without -t")
    rows = [line.split(chosen.get("s")) for line in given.text(names).splitlines() if line.strip()]
    widths = [max(map(len, cells)) for cells in zip_longest(*rows, fillvalue="")]
    separator = chosen.get("o", "  ")

    lines = []
    for row in rows:
        padded = [cell.ljust(width) for cell, width in zip(row, widths)]
        lines.append(separator.join(padded).rstrip())
    return _output(lines)


def seq(words: list[str], given: Input) -> tuple[str, int]:
    # Hide negative numbers from the option parser behind a plus sign.
    words = [f"+{word}" if re.fullmatch(r"-\d+", word) else word for word in words]
    chosen, numbers = options(words, "s", "w")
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
    stop = last + 1 if step > 0 else last - 1
    texts = [str(number).zfill(width) for number in range(first, stop, step)]
    if not texts:
        return "", 0
    separator = chosen.get("s", "\n")
    return separator.join(texts) + "\n", 0


def echo(words: list[str], given: Input) -> tuple[str, int]:
    letters = ""
    while words and re.fullmatch(r"-[neE]+", words[0]):
        letters += words[0]
        words = words[1:]

    text = " ".join(words)
    if "e" in letters:
        text = unescaped(text)
    if "n" not in letters:
        text += "\n"
    return text, 0


def printf(words: list[str], given: Input) -> tuple[str, int]:
    if not words:
        raise ValueError("missing operand")
    words = parse(words, "", "", first=True).operands
    form = unescaped(words[0])
    values = words[1:]
    if other := re.search(r"%(?![-+ 0#]*\d{0,3}(?:\.\d{1,3})?l*[sdiouxXfgecb]).?", form.replace("%%", "")):
        raise unsupported(f"the format {other[0]}")
    form = form.replace("%c", "%.1s")

    # The format is repeated until it has consumed all values.
    result = fill(form, values)
    conversions = len(re.findall(r"%[^%]", form.replace("%%", "")))
    while 0 < conversions < len(values):
        values = values[conversions:]
        result += fill(form, values)
    return result, 0


def unescaped(text: str) -> str:
    r"""Replace backslash escapes such as `\x41` by the characters that they denote."""

    def character(match: re.Match[str]) -> str:
        hexadecimal, octal, letter = match.groups()
        if letter:
            return _ESCAPES.get(letter, letter)
        byte = int(hexadecimal, 16) if hexadecimal else int(octal, 8) & 0xFF
        return bytes([byte]).decode(errors="surrogateescape")

    return re.sub(r'\\(?:x([0-9a-fA-F]{1,2})|(0?[0-7]{1,3})|([abefnrtv\\"]))', character, text)


def fill(form: str, values: list[str]) -> str:
    """Format `values` with a printf(1) format string."""
    rest = iter(values)

    def value(match: re.Match[str]) -> str:
        modifiers, conversion = match.group("modifiers", "conversion")
        if conversion == "%":
            return "%"
        text = next(rest, "")
        if conversion in "fge":
            return f"%{modifiers}{conversion}" % _leading_number(text)
        if conversion in "diouxXc":
            return f"%{modifiers}{conversion}" % int(_leading_number(text))
        if conversion == "b":
            text = unescaped(text)
        return f"%{modifiers}s" % text

    return re.sub(r"%(?P<modifiers>[-+ 0#]*\d{0,3}(?:\.\d{1,3})?)l*(?P<conversion>[sdiouxXfgecbq%])", value, form)


def _leading_number(text: str) -> float:
    """The decimal or hexadecimal number at the start of a text, or 0."""
    number = re.match(r"\s*[-+]?(?:0x[0-9a-fA-F]{1,16}|\d{1,300}(?:\.\d{0,300})?)", text)
    if number is None:
        return 0.0
    if "x" in number[0]:
        return float(int(number[0], 16))
    return float(number[0])


def _input_lines(words: list[str], given: Input) -> list[str]:
    """The input of a tool that has no options."""
    _, names = options(words)
    return given.text(names).splitlines()


def nl(words: list[str], given: Input) -> tuple[str, int]:
    """nl(1): empty lines get no number."""
    numbers = count(1)
    lines = [f"{next(numbers):6}\t{line}" if line else " " * 7 for line in _input_lines(words, given)]
    return _output(lines)


def tac(words: list[str], given: Input) -> tuple[str, int]:
    return _output(_input_lines(words, given)[::-1])


def rev(words: list[str], given: Input) -> tuple[str, int]:
    return _output([line[::-1] for line in _input_lines(words, given)])


def dirname(words: list[str], given: Input) -> tuple[str, int]:
    _, names = options(words)
    paths = [name.rstrip("/") or "/" for name in names]
    return _output([posixpath.dirname(path) or "." for path in paths])


def basename(words: list[str], given: Input) -> tuple[str, int]:
    """`basename NAME [SUFFIX]`: print a path's last component, without the suffix."""
    name, *suffix = parse(words, "", "", first=True).at_most(2)
    return _output([posixpath.basename(name.rstrip("/")).removesuffix("".join(suffix))])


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
    "tac": tac,
    "rev": rev,
    "nl": nl,
    "basename": basename,
    "dirname": dirname,
}
