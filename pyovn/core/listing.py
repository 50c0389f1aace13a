"""Lists and counts in messages."""

from collections.abc import Sequence


def some_of(names: Sequence[str], limit: int = 8) -> str:
    """The first few names, and how many more there are."""
    return ", ".join(names[:limit]) + (f" and {len(names) - limit} more" if len(names) > limit else "") or "none"


def counted(number: int, noun: str) -> str:
    """A number with a noun, such as `1 pair` or `2 pairs`."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"
