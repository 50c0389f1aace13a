"""Checks the types of the arguments that a Python program passes."""

from __future__ import annotations

from numbers import Real

from pyovn.core.mistake import Mistake


def wrong_type(value: object, wanted: str) -> Mistake:
    return Mistake(f"expected {wanted}, not {type(value).__name__}")


def text_of(value: object, meaning: str) -> str:
    """The value, if it is text. `meaning` is a phrase such as "an address"."""
    if not isinstance(value, str):
        raise wrong_type(value, f"{meaning} as text")
    return value


def seconds_of(value: object) -> float:
    if not isinstance(value, Real):
        raise wrong_type(value, "a number of seconds")
    return float(value)
