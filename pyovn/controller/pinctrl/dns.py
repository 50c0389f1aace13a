"""DNS server (RFC 1035): answers queries for names in the network's DNS records; other queries continue to their
server.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.controller.pinctrl.frame import UDP, Ip, parse_ip, with_udp_payload
from pyovn.core.coverage import counter
from pyovn.core.value import Value
from pyovn.packet.address_list import parse_host
from pyovn.query import Engine, index
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import DNSOptions

A = 1
POINTER = 12
AAAA = 28
ANY = 255
INTERNET = b"\0\x01"
HEADER = 12
RESPONSE = 0x80
AUTHORITATIVE = 0x04
RECURSION_AVAILABLE = 0x80
LIFETIME_S = 3600

QUERIES = counter("dns_query_total")
INVALID = counter("dns_error_parse_failure")
ANSWERED = counter("dns_response_sent")
KNOWN = counter("dns_cache_hit")
UNKNOWN = counter("dns_cache_miss")
EMPTY = counter("dns_unsupported_ovn_owned")
BY_TYPE = {
    kind: counter(f"dns_query_type_{name}") for kind, name in ((A, "a"), (AAAA, "aaaa"), (POINTER, "ptr"), (ANY, "any"))
}
OTHER_TYPES = counter("dns_query_type_other")


class Recorded(NamedTuple):
    """The value that a DNS row holds for one name."""

    value: str
    is_owned: bool
    """Whether OVN is authoritative (`options:ovn-owned`): no query for the name goes on to another server.
    """


def _records(db: Engine, ref: str) -> Iterator[tuple[tuple[int, str], Recorded]]:
    row = db.get(sb.DNS, ref)
    if row is None:
        return
    for datapath in row.datapaths:
        if binding := db.get(sb.DatapathBinding, datapath):
            for name, value in row.records.items():
                yield (binding.tunnel_key, name.lower()), Recorded(value, DNSOptions.ovn_owned(row.options))


RECORDS = index((sb.DNS, _records))
"""The records by datapath key and name in lower case."""


class Question(Value, frozen=True):
    """The only question of a query."""

    ip: Ip
    header: bytes
    text: bytes
    """Name, type and class as encoded in the query."""
    name: str
    type: int


def parse_question(frame: bytes) -> Question | None:
    """Parse the question in a frame; None if it is not a standard query."""
    ip = parse_ip(frame)
    if ip is None or ip.protocol != UDP or ip.end - ip.data < 8 + HEADER:
        return None
    message = frame[ip.data + 8 : ip.end]
    # Accept only a query, not a response, with opcode QUERY and a single question.
    if message[2] & 0xF8 or message[4:6] != b"\0\x01":
        return None
    end = HEADER
    labels = []
    while end < len(message) and 0 < message[end] < 64:
        labels.append(message[end + 1 : end + 1 + message[end]])
        end += 1 + message[end]
    text = message[HEADER : end + 5]
    if end >= len(message) or message[end] or text[-2:] != INTERNET or len(message) < end + 5:
        return None
    name = b".".join(labels).decode("ascii", "replace").lower()
    return Question(ip, message[:HEADER], text, name, int.from_bytes(text[-4:-2], "big"))


def answer(db: Engine, datapath: int, frame: bytes) -> bytes | None:
    """The DNS response to the query in `frame`; None for unknown names.

    The response keeps the query's source and destination, which the flow then exchanges.
    """
    question = parse_question(frame)
    QUERIES.count += 1
    if question is None:
        INVALID.count += 1
        return None
    records = RECORDS(db, (datapath, question.name))
    BY_TYPE.get(question.type, OTHER_TYPES).count += 1
    (KNOWN if records else UNKNOWN).count += 1
    answers = [_record(question, kind, data) for record in records for kind, data in _data(record.value, question.type)]
    if not answers and not any(record.is_owned for record in records):
        return None
    ANSWERED.count += 1
    if answers:
        flags = bytes((question.header[2] | RESPONSE, 0))
    else:
        # The name exists without this type (RFC 2308, 2.2). glibc needs both flags. musl fails on a REFUSED.
        EMPTY.count += question.type in (A, AAAA)
        flags = bytes((question.header[2] | RESPONSE | AUTHORITATIVE, RECURSION_AVAILABLE))
    counts = b"\0\x01" + len(answers).to_bytes(2, "big") + bytes(4)
    header = question.header[:2] + flags + counts
    return with_udp_payload(frame, question.ip, header + question.text + b"".join(answers))


def _data(value: str, wanted: int) -> Iterator[tuple[int, bytes]]:
    """The addresses in a record's value that have the requested type, or the name for a PTR query."""
    if wanted == POINTER:
        labels = value.strip().rstrip(".").encode().split(b".")
        if all(0 < len(label) < 64 for label in labels):
            yield POINTER, b"".join(bytes((len(label),)) + label for label in labels) + b"\0"
        return
    for word in value.replace(",", " ").split():
        address = parse_host(word)
        if address is None:
            continue
        kind = A if address.version == 4 else AAAA
        if wanted in (kind, ANY):
            yield kind, address.number.to_bytes(address.bits // 8)


def _record(question: Question, kind: int, data: bytes) -> bytes:
    name = question.text[:-4]
    return (
        name + kind.to_bytes(2, "big") + INTERNET + LIFETIME_S.to_bytes(4, "big") + len(data).to_bytes(2, "big") + data
    )
