"""Fast constructors for the named tuples that are created for every packet."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeVar

Named = TypeVar("Named", bound=tuple[object, ...])


def maker(kind: type[Named]) -> Callable[[tuple[object, ...]], Named]:
    """A function that takes the values of all fields, and does not check their number."""
    return partial(tuple.__new__, kind)
