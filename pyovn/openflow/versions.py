"""The versions of OpenFlow, by the numbers in a message's header."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Final

OF10: Final = 1
OF11: Final = 2
OF12: Final = 3
OF13: Final = 4
OF14: Final = 5
OF15: Final = 6
VERSIONS = (OF10, OF11, OF12, OF13, OF14, OF15)
VERSION_NAMES = {version: f"OpenFlow1{version - 1}" for version in VERSIONS}
"""The version names that the option -O and a bridge's `protocols` column use."""


def version_range(text: str) -> range:
    """Parse a range of versions, such as `1.0`, `1.1-1.3` or `1.4+`."""
    return range(int(text[2]) + 1, (OF15 if text[-1] == "+" else int(text[-1]) + 1) + 1)
