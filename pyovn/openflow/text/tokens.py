"""The tokens of `ovs-ofctl`'s syntax: lists of `key=value`, numbers, bytes. Invalid text raises ValueError."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

_BLANKS = str.maketrans(",\t\r\n", "    ")


class PlacedError(ValueError):
    """A syntax error, with its offset in the text."""

    def __init__(self, problem: Exception, offset: int) -> None:
        super().__init__(str(problem))
        self.offset = offset


def split_list(text: str) -> list[tuple[int, str]]:
    """Split at commas and white space, except within parentheses or quotation marks. Returns (offset, part) pairs."""
    parts = []
    start = 0
    at = 0
    depth = 0
    is_quoted = False
    blanked = text.replace(",", " ")
    for word in (blanked if blanked.isprintable() else blanked.translate(_BLANKS)).split(" "):
        at += len(word) + 1
        if "(" in word or ")" in word:
            depth += word.count("(") - word.count(")")
        if '"' in word:
            is_quoted ^= bool((word.count('"') - word.count('\\"')) & 1)
        if (depth <= 0 and not is_quoted) or at > len(text):
            if at - 1 > start:
                parts.append((start, text[start : at - 1]))
            start = at
            depth = 0
    return parts


def split_pair(part: str) -> tuple[str, str]:
    """Key and value of `key=value`, `key:value`, `key(value)` or `key`.

    Text after the parentheses stays in the value.
    """
    key, _, value = part.partition("=")
    if ":" not in key and "(" not in key:
        return key, value
    key = key.partition(":")[0].partition("(")[0]
    value = part[len(key) + 1 :]
    is_closed = part.startswith("(", len(key)) and value.endswith(")") and value.count(")") > value.count("(")
    return key, value[:-1] if is_closed else value


def pairs(text: str) -> list[tuple[str, str]]:
    """Split a list such as `a=1,b` into (key, value) pairs."""
    return [split_pair(part) for _, part in split_list(text)]


def each_pair(text: str, take: Callable[[str, str], object]) -> None:
    """Call `take` with each key and value of a list.

    A ValueError from `take` is raised as a `PlacedError` with the item's offset.
    """
    for offset, part in split_list(text):
        try:
            take(*split_pair(part))
        except ValueError as problem:
            raise PlacedError(problem, offset) from None


def integer(text: str) -> int | None:
    """A decimal, hexadecimal (0x1f) or octal (017) number; None for other text."""
    if not text.isascii() or "_" in text:
        return None
    is_octal = text.isdecimal() and text[0] == "0"
    try:
        return int(text, 8 if is_octal else 0)
    except ValueError:
        return None


def parse_number(text: str, bits: int = 32, name: str = "") -> int:
    """Parse a number of at most `bits` bits.

    If `bits` is 32 or more, -1 means all ones. `name` appears in the error message.
    """
    number = (1 << bits) - 1 if text == "-1" and bits >= 32 else integer(text)
    if number is not None and not number >> bits:
        return number
    if name:
        raise ValueError(f'invalid {name} "{text}"')
    if text:
        raise ValueError(f"invalid numeric format {text}")
    raise ValueError("missing required numeric argument")


def parse_hex(text: str, error: str) -> bytes:
    """Pairs of hexadecimal digits, with or without dots and spaces between them."""
    try:
        return bytes.fromhex(text.replace(".", " "))
    except ValueError:
        raise ValueError(error) from None


def require(condition: object, error: str) -> None:
    """Raise ValueError unless the condition holds."""
    if not condition:
        raise ValueError(error)
