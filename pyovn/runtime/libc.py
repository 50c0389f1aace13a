"""The C library, for the calls that Python does not wrap."""

from __future__ import annotations

from functools import cache

# The CNI plugin imports this module, and starts faster without `typing`.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


@cache
def libc() -> Any:
    """The library, whose functions set `ctypes.get_errno`.

    It is loaded once, because each `CDLL` makes a reference cycle, which a daemon with frozen objects never frees. It
    is loaded late, because most commands do not need ctypes.
    """
    import ctypes

    return ctypes.CDLL(None, use_errno=True)
