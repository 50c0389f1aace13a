"""The role of this process, which its launcher states.

A *lean* process is started with `python -S -X pyovn_lean`. Imports would take most of a short command's time, so it
runs without site-packages, and gets the value classes of `plain_value`. Every other process is treated as a daemon,
however Python was started.
"""

from __future__ import annotations

import sys

LEAN_OPTION = ("-X", "pyovn_lean")

_is_lean = LEAN_OPTION[1] in sys._xoptions


def is_lean() -> bool:
    return _is_lean


def reach_packages() -> None:
    """Make third-party packages importable, for work that takes longer than their import.

    The process is no longer lean, but the modules that it has already imported stay as they are.
    """
    global _is_lean
    _is_lean = False
    if "site" not in sys.modules:
        import site

        site.main()
