"""JSON-RPC 1.0 as in RFC 7047 section 4: splits a byte stream into messages, and decodes and encodes them.

Each byte is examined a bounded number of times, however the stream is fragmented, so a slow sender cannot waste the
server's CPU time.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple, TypeGuard

import msgspec

LARGEST_MESSAGE = 512 * 1024 * 1024
"""The default maximum size of a message in bytes."""

LARGEST_DATABASE = 4 * 1024 * 1024 * 1024
"""The maximum size in bytes of a message that may hold a whole database. A million logical flows take about 400 MB."""

TOO_DEEP = "syntax error: input exceeds maximum nesting depth"


class ProtocolError(Exception):
    """The stream is not JSON-RPC and cannot be used further."""


class Request(NamedTuple):
    """A request, answered by a reply with the same `id`."""

    method: str
    params: Any
    id: Any


class Notify(NamedTuple):
    """A notification, which has no reply."""

    method: str
    params: Any


class Reply(NamedTuple):
    """The reply to request `id`; `error` is None if it succeeded."""

    id: Any
    result: Any
    error: Any = None


Message = Request | Notify | Reply

# Matches a whole string without escapes, a single quote character or a brace. Strings with escapes are scanned
# separately, because a regular expression for them would store a backtracking position for each escape.
_TOKEN = re.compile(rb'"[^"\\]*"|["{}]')
_BACKSLASH = 0x5C
_OPEN, _CLOSE = b"{}"
_BLANK = b" \t\r\n"
_NO_MARKS = bytes(set(range(256)) - set(b'"{}'))

USUALLY_WHOLE = 65536
WORTH_A_GLANCE = 1024
GLANCE = 16384
USUAL_DEPTH = 6

WORTH_A_GUESS = 65536
MAX_GUESSES = 6
"""How many possible ends of a long message are tried with the JSON decoder before falling back to scanning."""
_MAY_END = re.compile(rb"\}(?=[ \t\r\n]*(?:\{|\Z))")


def _is_escaped(buffer: bytearray, position: int) -> bool:
    """Whether an odd number of backslashes precedes a position."""
    before = position - 1
    while before >= 0 and buffer[before] == _BACKSLASH:
        before -= 1
    return (position - before) % 2 == 0


def marks_outside_strings(text: bytes, in_string: bool, other_bytes: bytes) -> tuple[bytes, bool]:
    """Return the bytes outside strings, without `other_bytes`, and whether the text ends within a string.

    The text must not begin within an escape sequence.
    """
    if b"\\" in text:
        text = text.replace(b"\\\\", b"").replace(b'\\"', b"")
    # Remove adjacent quotes, so that the split yields few parts. They are either an empty string or the gap between two
    # strings, so no mark changes sides.
    marks = text.translate(None, other_bytes)
    parts = (b'"' + marks if in_string else marks).replace(b'""', b"").split(b'"')
    return b"".join(parts[::2]), len(parts) % 2 == 0


class Framer:
    """Splits a byte stream into JSON objects. An incomplete object is kept until the rest arrives.

    The end of an object is found by counting braces outside strings. For long objects there are two faster methods:
    `_skip_piece` counts the braces of a whole chunk at once, and `_guess` tries likely ends with the JSON decoder.
    """

    def __init__(self, largest: int = LARGEST_MESSAGE) -> None:
        self._buffer = bytearray()
        self._scanned = 0
        self._depth = 0
        self._in_string = False
        self.largest = largest
        self._guesses = MAX_GUESSES
        self._guessed = 0
        """How many bytes of the current message `_guess` has already searched for a possible end."""

    @property
    def pending(self) -> int:
        """The number of bytes of an incomplete message."""
        return len(self._buffer)

    def take(self, data: bytes) -> list[bytes | Any]:
        """Like `feed`, with a much faster path for the usual case that `data` consists of whole messages.

        On that path, the messages are returned as decoded dicts instead of bytes.
        """
        if not self._buffer and len(data) <= USUALLY_WHOLE and (values := _decode_whole_messages(data)) is not None:
            return values
        return [*self.feed(data)]

    def feed(self, data: bytes) -> list[bytes]:
        """Add `data`, and return the messages that it completes.

        Raises `ProtocolError` as soon as the stream cannot be a sequence of JSON objects.
        """
        self._buffer += data
        start = 0
        whole: list[bytes] = []
        end = self._find_end(start)
        while end is not None:
            whole.append(bytes(memoryview(self._buffer)[start:end]))
            start = self._scanned = end
            self._guesses = MAX_GUESSES
            self._guessed = 0
            end = self._find_end(start)
        if start:
            del self._buffer[:start]
            self._scanned -= start
        if len(self._buffer) > self.largest:
            raise ProtocolError(f"message exceeds {self.largest} bytes")
        return whole

    def _find_end(self, start: int) -> int | None:
        """The end of the object that begins at `start`, if it has arrived."""
        buffer = self._buffer
        if not self._depth and not self._enter(start):
            return None
        size = len(buffer)
        while self._scanned < size:
            if (
                self._guesses
                and self._scanned - start >= WORTH_A_GUESS
                and ((end := self._guess(start)) or self._guesses)
            ):
                return end
            is_long = self._scanned - start >= WORTH_A_GLANCE <= size - self._scanned
            if is_long and self._skip_piece():
                continue
            if self._step_to(min(size, self._scanned + (GLANCE if is_long else WORTH_A_GLANCE))):
                return self._scanned
            if self._in_string:
                return None
        return None

    def _guess(self, start: int) -> int | None:
        """Find the end of a long object by trial decoding, or return None.

        An object can only end before another object or at the end of the buffer. Few closing braces are in such a
        position, and the JSON decoder checks such a candidate at a tenth of the cost of scanning.
        """
        buffer = self._buffer
        position = max(self._scanned, start + self._guessed)
        self._guessed = len(buffer) - start
        while self._guesses and (found := _MAY_END.search(buffer, position)):
            position = found.end()
            try:
                _skip_json(memoryview(buffer)[start:position])
            except (msgspec.DecodeError, RecursionError) as error:
                self._guesses = self._guesses - 1 if "truncated" in str(error) else 0
            else:
                self._depth = 0
                self._in_string = False
                return position
        return None

    def _step_to(self, stop: int) -> bool:
        """Scan until the object ends (returning True) or the offset `stop` is passed.

        Stops within a string only if its closing quote has not arrived.
        """
        while not self._in_string or self._leave_string():
            if self._scanned >= stop:
                break
            if self._step_over(stop):
                return True
        return False

    def _leave_string(self) -> bool:
        """Advance past the closing quote of the current string.

        Returns False if that quote has not arrived; an incomplete escape sequence is then examined again on the next
        call.
        """
        buffer = self._buffer
        position = self._scanned
        while (quote := buffer.find(b'"', position)) >= 0:
            position = quote + 1
            if not _is_escaped(buffer, quote):
                self._scanned = position
                self._in_string = False
                return True
        self._scanned = len(buffer) - _is_escaped(buffer, len(buffer))
        return False

    def _step_over(self, stop: int) -> bool:
        """Scan up to the end of the object, the start of a string with escapes, or the offset `stop`.

        Returns whether the object ended.
        """
        buffer = self._buffer
        for found in _TOKEN.finditer(buffer, self._scanned, stop):
            at, end = found.span()
            if buffer[at] == _OPEN:
                self._depth += 1
            elif buffer[at] == _CLOSE:
                self._depth -= 1
            elif end - at == 1:
                self._in_string = True
            if self._in_string or not self._depth:
                self._scanned = end
                return not self._depth
        self._scanned = stop
        return False

    def _skip_piece(self) -> bool:
        """Skip the next `GLANCE` bytes if the object cannot end in them, and return whether that was possible. This is
        several times faster than scanning.

        The text outside strings is reduced to its braces, and matching pairs are removed, which leaves some `}`
        followed by some `{`.
        """
        text = bytes(memoryview(self._buffer)[self._scanned : self._scanned + GLANCE])
        if text.endswith(b"\\"):
            return False
        braces, in_string = marks_outside_strings(text, self._in_string, _NO_MARKS)
        for _ in range(USUAL_DEPTH):
            braces = braces.replace(b"{}", b"")
        closing = braces.count(b"}")
        if closing >= self._depth or braces != b"}" * closing + b"{" * (len(braces) - closing):
            return False
        self._depth += len(braces) - 2 * closing
        self._in_string = in_string
        self._scanned += len(text)
        return True

    def _enter(self, start: int) -> bool:
        """Skip white space between messages and enter the next object, if it has begun."""
        buffer = self._buffer
        position = start
        size = len(self._buffer)
        while position < size and buffer[position] in _BLANK:
            position += 1
        self._scanned = position
        if position == size:
            return False
        if buffer[position] != _OPEN:
            raise ProtocolError(f"syntax error at byte {position - start}: an object was expected")
        self._depth = 1
        self._scanned = position + 1
        return True


def _plain(value: object) -> Any:
    """Convert values that msgspec cannot encode: a subclass of `str` becomes `str`, and a lazy sequence (`Undecoded`)
    becomes a list.
    """
    if isinstance(value, str):
        return str(value)
    if isinstance(value, Sequence):
        return list(value)
    raise TypeError(f"{type(value).__name__} cannot be encoded as JSON")


_decode_json = msgspec.json.Decoder().decode
_skip_json = msgspec.json.Decoder(msgspec.Raw).decode
_decode_lines = msgspec.json.Decoder().decode_lines
encode_json = msgspec.json.Encoder(enc_hook=_plain).encode
"""Encodes a value as JSON bytes."""


_ZERO = rb"\u0000"
_ESCAPED_ZERO = re.compile(rb"(?<!\\)(?:\\\\)*\\u0000")


def _decode_whole_messages(data: bytes) -> list[Any] | None:
    """Decode `data` if it is only a sequence of complete JSON objects.

    Returns None if that is uncertain, for example with `}{` in a string.
    """
    if _ZERO in data:
        return None
    try:
        values = _decode_lines(data.replace(b"}{", b"}\n{"))
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return None
    return values if {*map(type, values)} == {dict} else None


def may_have_zero(frame: bytes | dict[str, Any]) -> TypeGuard[bytes]:
    """Whether a message may contain U+0000, and must be checked after decoding."""
    return isinstance(frame, bytes) and _ZERO in frame


def decode(frame: bytes | dict[str, Any]) -> Message:
    """Decode a message that `Framer` returned. Raises `ProtocolError` if it is not JSON, nested too deeply, or not
    JSON-RPC.

    Strings may not contain U+0000 (RFC 7047 3.1), because Open vSwitch's programs could then not read the table or the
    database file.
    """
    if may_have_zero(frame) and _ESCAPED_ZERO.search(frame):
        raise ProtocolError("null bytes not supported in quoted strings")
    try:
        value = frame if isinstance(frame, dict) else _decode_json(frame)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ProtocolError(str(error)) from None
    except RecursionError:
        raise ProtocolError(TOO_DEEP) from None
    return _classify(value)


def _classify(value: Any) -> Message:
    assert isinstance(value, dict)
    ident = value.get("id")
    method = value.get("method")
    if method is not None:
        if not isinstance(method, str):
            raise ProtocolError("method must be string")
        if not isinstance(value.get("params"), list) and value.get("params") is not None:
            raise ProtocolError("params must be array")
        params = value.get("params") or []
        if value.get("result") is not None or value.get("error") is not None:
            raise ProtocolError("a message with a method cannot have a result or an error")
        return Notify(method, params) if ident is None else Request(method, params, ident)
    if ident is None or ("result" not in value and "error" not in value):
        raise ProtocolError("the JSON-RPC message is neither a request nor a reply")
    return Reply(ident, value.get("result"), value.get("error"))


def encode(message: Message) -> bytes:
    if isinstance(message, Request):
        return encode_json({"id": message.id, "method": message.method, "params": message.params})
    if isinstance(message, Notify):
        return encode_json({"id": None, "method": message.method, "params": message.params})
    return encode_json({"id": message.id, "result": message.result, "error": message.error})


def messages(framer: Framer, data: bytes) -> Iterator[Message]:
    """The messages that `data` completes, decoded."""
    for frame in framer.take(data):
        yield decode(frame)
