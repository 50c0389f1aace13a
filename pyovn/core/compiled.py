"""Tells whether this installation has the compiled modules that setup.py lists. This module is one of them."""

from __future__ import annotations

from types import FunctionType


def _example() -> None:
    """A function whose type shows how this module runs."""


IS_COMPILED = not isinstance(_example, FunctionType)
