"""The errors of the CNI plugin, with the codes of the specification (section 5)."""

from __future__ import annotations

INCOMPATIBLE_VERSION = 1
UNSUPPORTED_FIELD = 2
INVALID_ENVIRONMENT = 4
IO_FAILURE = 5
DECODING_FAILURE = 6
INVALID_CONFIG = 7
TRY_AGAIN_LATER = 11
NOT_AVAILABLE, LIMITED_CONNECTIVITY = 50, 51
"""Error codes of the STATUS command. Both mean that no container can be added. With LIMITED_CONNECTIVITY, running
containers may have lost connectivity too.
"""
IN_USE, REFUSED, NOT_AS_ADDED = 100, 101, 102
"""Plugin-specific codes: a name or address is taken; a database refuses a transaction; CHECK has found a difference."""
MAX_MESSAGE_LENGTH = 400


class CniError(Exception):
    """A CNI command has failed. The container runtime shows the message to its user, so the message is always reduced
    to one printable line.
    """

    def __init__(self, code: int, text: str) -> None:
        if len(text) > MAX_MESSAGE_LENGTH:
            text = f"{text[: MAX_MESSAGE_LENGTH // 2]} ... {text[-MAX_MESSAGE_LENGTH // 2 :]}"
        super().__init__("".join(character if character.isprintable() else "?" for character in text))
        self.code = code


class ConditionUnmet(CniError):
    """A `wait` operation of a transaction has timed out."""
