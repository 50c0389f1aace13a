"""mypyc's class decorator, for modules that must also run without the package `mypy_extensions`.

mypyc reads the decorator when it compiles a class. At run time, it does nothing.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from mypy_extensions import mypyc_attr
else:

    def mypyc_attr(**attributes):
        return lambda decorated: decorated


__all__ = ["mypyc_attr"]
