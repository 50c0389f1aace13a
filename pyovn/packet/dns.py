"""DNS messages with one question, and their answers (RFC 1035, 4)."""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pyovn.packet.malformed import Malformed

PORT = 53
A, CNAME, PTR, AAAA, ANY = 1, 5, 12, 28, 255
"""Resource record types."""
RESPONSE = 0x8000
AUTHORITATIVE = 0x0400
RECURSION_DESIRED = 0x0100
INTERNET = 1
_HEADER = Struct("!HHHHHH")
_QUESTION = Struct("!HH")
_ANSWER = Struct("!HHHIH")
_RECORD = Struct("!HHIH")
_TO_QUESTION = 0xC000 | _HEADER.size
"""A compressed name that refers to the question's name."""


class Answer(NamedTuple):
    """A record for the question's name."""

    type: int
    ttl_s: int
    data: bytes


class Dns(NamedTuple):
    """A DNS query, or the response to build.

    `name` is in lower case without the final dot. `rest` holds the bytes after a query's question, and `additional` is
    the number of additional records in those bytes.
    """

    ident: int
    flags: int
    name: str
    type: int
    answers: tuple[Answer, ...] = ()
    rest: bytes = b""
    additional: int = 0


def parse(data: bytes) -> Dns:
    """Parse a query; `Malformed` unless it has exactly one question of class IN and no answers."""
    if len(data) < _HEADER.size:
        raise Malformed("dns", f"{len(data)} bytes are too short for a DNS header")
    ident, flags, questions, answers, authorities, additional = _HEADER.unpack_from(data)
    if flags & RESPONSE or questions != 1 or answers or authorities:
        raise Malformed(
            "dns", f"not a standard query with one question: flags {flags:#x}, {questions} questions, {answers} answers"
        )
    name, at = _name(data, _HEADER.size)
    if at + _QUESTION.size > len(data):
        raise Malformed("dns", "the question is cut off")
    kind, network = _QUESTION.unpack_from(data, at)
    if network != INTERNET:
        raise Malformed("dns", f"unsupported question class {network}")
    return Dns(ident, flags, name, kind, (), data[at + _QUESTION.size :], additional)


def _name(data: bytes, at: int) -> tuple[str, int]:
    """An uncompressed name and its end."""
    labels: list[str] = []
    while True:
        size = data[at] if at < len(data) else 0xFF
        if size > 63 or at + 1 + size > len(data):
            raise Malformed("dns", "a label is compressed or cut off")
        at += 1
        if size == 0:
            return ".".join(labels), at
        labels.append(data[at : at + size].decode("ascii", "replace").lower())
        at += size


class Record(NamedTuple):
    """A resource record in a parsed response."""

    name: str
    type: int
    ttl_s: int
    data: bytes
    target: str = ""
    """The name in a CNAME or PTR record."""


class Reply(NamedTuple):
    """A parsed response. The low four bits of `flags` are the response code."""

    ident: int
    flags: int
    name: str
    type: int
    answers: tuple[Record, ...]
    authorities: tuple[Record, ...] = ()

    @property
    def error(self) -> int:
        """The response code; 0 for success."""
        return self.flags & 15


def parse_reply(data: bytes) -> Reply:
    """Parse a response. Raises `Malformed` if the message is a query or is truncated."""
    if len(data) < _HEADER.size:
        raise Malformed("dns", f"{len(data)} bytes are too short for a DNS header")
    ident, flags, questions, answers, authorities, _ = _HEADER.unpack_from(data)
    if not flags & RESPONSE or questions != 1:
        raise Malformed("dns", f"not a response with one question: flags {flags:#x}, {questions} questions")
    name, at = _any_name(data, _HEADER.size)
    if at + _QUESTION.size > len(data):
        raise Malformed("dns", "the question is cut off")
    kind, _ = _QUESTION.unpack_from(data, at)
    records = []
    at = at + _QUESTION.size
    for _ in range(answers + authorities):
        record, at = _record(data, at)
        records.append(record)
    return Reply(ident, flags, name, kind, tuple(records[:answers]), tuple(records[answers:]))


def _record(data: bytes, at: int) -> tuple[Record, int]:
    """The record at an offset, and its end."""
    name, at = _any_name(data, at)
    if at + _RECORD.size > len(data):
        raise Malformed("dns", "a record is cut off")
    kind, _, ttl, size = _RECORD.unpack_from(data, at)
    at += _RECORD.size
    if at + size > len(data):
        raise Malformed("dns", "a record is cut off")
    target = _any_name(data, at)[0] if kind in (CNAME, PTR) else ""
    return Record(name, kind, ttl, data[at : at + size], target), at + size


def _any_name(data: bytes, at: int) -> tuple[str, int]:
    """Parse a possibly compressed name (RFC 1035, 4.1.4). Returns the name and its end offset."""
    labels: list[str] = []
    end = 0
    start = at
    while at < len(data) and data[at]:
        size = data[at]
        if size >= 0xC0 and at + 1 < len(data):
            earlier = int.from_bytes(data[at : at + 2], "big") & 0x3FFF
            # Require each pointer to lead to an offset before the labels that were just read, so that pointers cannot
            # form a loop.
            if earlier >= start:
                raise Malformed("dns", "a compression pointer does not point backwards")
            end = end or at + 2
            at = earlier
            start = earlier
        elif size < 64 and at + 1 + size <= len(data):
            labels.append(data[at + 1 : at + 1 + size].decode("ascii", "replace").lower())
            at += 1 + size
        else:
            raise Malformed("dns", "a name is cut off")
    if at >= len(data):
        raise Malformed("dns", "a name is cut off")
    return ".".join(labels), end or at + 1


def encode_name(name: str) -> bytes:
    """Encode a name as length-prefixed labels, without compression."""
    labels = [label.encode("ascii", "replace") for label in name.split(".") if label]
    return b"".join(bytes((len(label),)) + label for label in labels) + b"\0"


def build(message: Dns) -> bytes:
    """The bytes of a message; answers are for the question's name."""
    head = _HEADER.pack(message.ident, message.flags, 1, len(message.answers), 0, message.additional)
    question = encode_name(message.name) + _QUESTION.pack(message.type, INTERNET)
    answers = b"".join(
        _ANSWER.pack(_TO_QUESTION, a.type, INTERNET, a.ttl_s, len(a.data)) + a.data for a in message.answers
    )
    return head + question + answers + message.rest
