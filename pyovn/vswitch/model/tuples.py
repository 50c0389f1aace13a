"""Fast constructors for the named tuples that are created for every packet."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial


def maker[Named: tuple[object, ...]](kind: type[Named]) -> Callable[[tuple[object, ...]], Named]:
    """A fast constructor for a named tuple. It takes one tuple with all field values, and does not check its length."""
    return partial(tuple.__new__, kind)
