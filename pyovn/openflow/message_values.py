"""The base class of messages, and the options for printing them.

They are apart from `message_registry.py`, because a compiled module can declare a value class only with msgspec.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.openflow.versions import OF15

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from pyovn.openflow.ports import Names


class Message(Value, frozen=True):
    """A message between controller and switch, the same value in every version."""


class Printing(Value, frozen=True):
    """Options for printing a message.

    `log` is called with the module, level and text of each warning. `version`, `form` and `data` describe how the
    message was encoded.
    """

    verbosity: int = 1
    names: Names = None
    log: Callable[[str, str, str], object] | None = None
    version: int = OF15
    form: str = ""
    data: bytes = b""
