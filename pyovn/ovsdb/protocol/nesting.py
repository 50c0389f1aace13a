"""Limits the depth of JSON, such as that which a server's client sends.

Python's decoders accept whatever fits on the stack, which is some hundred thousand levels. Code that later walks or
encodes such a value could fail in the middle of other work, so a server refuses it while it arrives.
"""

from __future__ import annotations

import json
from itertools import accumulate
from typing import Any

from pyovn.ovsdb.protocol.jsonrpc import TOO_DEEP, ProtocolError, marks_outside_strings

MAX_DEPTH = 1000
"""As in Open vSwitch."""
USUAL_DEPTH = 8

_OTHER_BYTES = bytes(set(range(256)) - set(b'"[]{}'))
_AS_BRACKETS = bytes.maketrans(b"{}", b"[]")
_STEPS = {ord("["): 1, ord("]"): -1}


class Nesting:
    """The depth at the end of a stream that arrives in pieces."""

    def __init__(self) -> None:
        self._depth = 0
        self._in_string = False
        self._open_escape = b""

    def check(self, piece: bytes) -> None:
        """Raise `ProtocolError` if the stream gets too deep within its next piece."""
        text = self._open_escape + piece
        backslashes = len(text) - len(text.rstrip(b"\\"))
        self._open_escape = b"\\" if backslashes % 2 else b""
        marks, self._in_string = marks_outside_strings(text, self._in_string, _OTHER_BYTES)
        brackets = marks.translate(_AS_BRACKETS)

        opened = brackets.count(b"[")
        room = MAX_DEPTH - self._depth
        if opened > room and _rises_above(brackets, room):
            raise ProtocolError(TOO_DEEP)
        self._depth += 2 * opened - len(brackets)


def parse_limited(text: str | bytes) -> Any:
    """Like `json.loads`, but a text that is too deep raises `ValueError` too."""
    if isinstance(text, bytes):
        text = text.decode(json.detect_encoding(text))
    try:
        Nesting().check(text.encode(errors="replace"))
    except ProtocolError as error:
        raise ValueError(error) from None
    return json.loads(text)


def _rises_above(brackets: bytes, room: int) -> bool:
    # Each pass removes at most one level. That settles the usual case without a step for each bracket.
    outer = brackets
    for _ in range(USUAL_DEPTH):
        outer = outer.replace(b"[]", b"")
    if outer.count(b"[") + USUAL_DEPTH <= room:
        return False
    return max(accumulate(map(_STEPS.__getitem__, brackets))) > room
