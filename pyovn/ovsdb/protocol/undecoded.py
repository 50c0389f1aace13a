"""Decodes the parts of a long message one at a time: the operations of a transaction, and the reply to
`monitor_cond_since`. Decoding everything at once would need several times the memory of the resulting rows, and the
process would not return most of that memory to the system.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, overload

import msgspec

from pyovn.ovsdb.protocol.jsonrpc import Message, Notify, Reply, Request, decode, may_have_zero


class Undecoded(Sequence[Any]):
    """The parts of a message as a lazy sequence of JSON values; decoded parts are not cached."""

    __slots__ = ("_parts",)

    def __init__(self, parts: list[msgspec.Raw]) -> None:
        self._parts = parts

    def __len__(self) -> int:
        return len(self._parts)

    @overload
    def __getitem__(self, index: int) -> Any: ...

    @overload
    def __getitem__(self, index: slice) -> Undecoded: ...

    def __getitem__(self, index: int | slice) -> Any:
        if isinstance(index, slice):
            return Undecoded(self._parts[index])
        return _decode_part(self._parts[index])

    def part(self, index: int) -> msgspec.Raw:
        """One part, still encoded."""
        return self._parts[index]

    def __iter__(self) -> Iterator[Any]:
        return map(_decode_part, self._parts)


class _Long(msgspec.Struct):
    id: int | str | list[Any] | dict[str, Any] | None
    method: str | None = None
    params: list[msgspec.Raw] | None = None
    result: list[msgspec.Raw] | None = None
    error: None = None


_decode_part = msgspec.json.Decoder().decode
_decode_long = msgspec.json.Decoder(_Long).decode


def decode_long(frame: bytes) -> Message:
    """Like `jsonrpc.decode`, but the parameters of transactions and updates, and results that are arrays, are left
    `Undecoded`.
    """
    # msgspec checks the syntax of undecoded parts but not their UTF-8, so decode non-ASCII messages in full.
    if not frame.isascii() or may_have_zero(frame):
        return decode(frame)
    try:
        message = _decode_long(frame)
    except msgspec.DecodeError, RecursionError:
        return decode(frame)
    if message.id is None:
        is_update = message.method in ("update2", "update3") and message.params is not None and message.result is None
        return Notify(str(message.method), Undecoded(message.params or [])) if is_update else decode(frame)
    if message.method == "transact" and message.params is not None and message.result is None:
        return Request(message.method, Undecoded(message.params), message.id)
    if message.method is None and message.result is not None:
        return Reply(message.id, Undecoded(message.result))
    return decode(frame)
