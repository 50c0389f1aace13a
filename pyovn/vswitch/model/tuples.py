"""Creates named tuples in half the time, for those of which each packet needs one."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TypeVar

Named = TypeVar("Named", bound=tuple[object, ...])


def maker(kind: type[Named]) -> Callable[[tuple[object, ...]], Named]:
    """A function that takes the values of all fields, and does not check their number."""
    return partial(tuple.__new__, kind)
