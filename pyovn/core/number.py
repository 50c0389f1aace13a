"""Parses whole numbers in options: decimal digits only, with a limit on their count.

`int` raises for some strings that `str.isdigit` accepts ("²", or 5,000 digits), so external input is parsed here.
"""

from __future__ import annotations

MAX_DIGITS = 40


def whole_number(text: str, otherwise: int = 0) -> int:
    """The value of a string of decimal digits; `otherwise` for any other string."""
    return int(text) if text.isascii() and text.isdecimal() and len(text) <= MAX_DIGITS else otherwise
