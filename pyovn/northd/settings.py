"""Parses numbers in options: a value that is not a number in range counts as not set."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pyovn.core.number import MAX_DIGITS

_INTEGER = re.compile(r"[+-]?\d+", re.ASCII)


def integer(settings: Mapping[str, str], name: str, default: int) -> int:
    """The option `name` as a signed 32-bit number, or `default`."""
    return _within(settings, name, default, -(1 << 31), (1 << 31) - 1)


def unsigned(settings: Mapping[str, str], name: str, default: int = 0) -> int:
    """The option `name` as an unsigned 32-bit number, or `default`."""
    return _within(settings, name, default, 0, (1 << 32) - 1)


def number64(settings: Mapping[str, str], name: str, default: int) -> int:
    """The option `name` as a signed 64-bit number, or `default`."""
    return _within(settings, name, default, -(1 << 63), (1 << 63) - 1)


def wrapped(settings: Mapping[str, str], name: str, default: int) -> int:
    """The option `name` as an unsigned 32-bit number, or `default`. Negative and larger numbers wrap around."""
    return _within(settings, name, default, -(1 << 63), (1 << 64) - 1) & 0xFFFFFFFF


def _within(settings: Mapping[str, str], name: str, default: int, low: int, high: int) -> int:
    text = settings.get(name, "").strip()
    return (
        number
        if _INTEGER.fullmatch(text) and len(text) <= MAX_DIGITS and low <= (number := int(text)) <= high
        else default
    )


def clamped(value: int, low: int, high: int) -> int:
    """The nearest value within the bounds."""
    return max(min(value, high), low)


def flag(settings: Mapping[str, str], name: str, default: bool = False) -> bool:
    """The option `name` as a case-insensitive boolean; `default` unless it is `true` or `false`."""
    return settings.get(name, "").lower() != "false" if default else settings.get(name, "").lower() == "true"
