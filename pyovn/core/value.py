"""Values: classes whose instances never change, are equal if their fields are, and can be keys.

    class Output(Value, frozen=True):
        port: int
        max_len: int = 0

Daemons make them by the hundred thousand, so `Value` is msgspec's `Struct` there, and named numbers are those of `enum`. A command line
takes less time to run than these two take to import: its launcher starts Python without `site`, and gets the classes of `plain_value`,
which behave alike.
"""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING or not sys.flags.no_site:
    from enum import Enum, IntEnum, IntFlag

    from msgspec import Struct as Value
    from msgspec.structs import replace
else:
    from pyovn.core.plain_value import Enum, IntEnum, IntFlag, Value, replace

__all__ = ["Enum", "IntEnum", "IntFlag", "Value", "replace"]
