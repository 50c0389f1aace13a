"""Keeps control characters in users' text from reaching a terminal."""

_OF_SCRIPTS = "\u00a0\u200c\u200d\u202f\u3000"
"""The no-break spaces, the zero-width non-joiner and joiner, and the full-width space."""


def printable(text: str) -> str:
    """The text with its control characters escaped."""
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def legible(text: str) -> str:
    """Like `printable`, for a web page: it keeps the spaces and joiners that some scripts need."""
    if text.isprintable():
        return text
    return "".join(char if char in _OF_SCRIPTS else printable(char) for char in text)
