"""Value classes: their instances are immutable, are equal if their fields are, and can be dictionary keys.

    class Output(Value, frozen=True):
        port: int
        max_len: int = 0

Daemons create hundreds of thousands of instances, so there `Value` is msgspec's `Struct` and the enumerations come from
`enum`. Importing those two modules takes longer than running a command-line tool. So in a lean process (`role.py`),
this module exports the equivalent classes of `plain_value`.
"""

from __future__ import annotations

from pyovn.core import role

TYPE_CHECKING = False
if TYPE_CHECKING or not role.is_lean():
    role.reach_packages()
    from enum import Enum, IntEnum, IntFlag

    from msgspec import Struct as Value
    from msgspec.structs import replace
else:
    from pyovn.core.plain_value import Enum, IntEnum, IntFlag, Value, replace

__all__ = ["Enum", "IntEnum", "IntFlag", "Value", "replace"]
