"""Adds site-packages to the import path on demand.

The launchers start Python without it, because scanning it takes longer than a short command.
"""

from __future__ import annotations

import sys


def reach_packages() -> None:
    """Make third-party packages importable, if Python was started with -S."""
    if "site" not in sys.modules:
        import site

        site.main()
