"""The commands of ovs-ofctl that decode and encode OpenFlow messages without a switch."""

from __future__ import annotations

from pyovn.openflow.error import Fault
from pyovn.openflow.message_registry import HEAD, encode
from pyovn.openflow.messages.errors import Error
from pyovn.openflow.messages.session import Hello
from pyovn.openflow.text.message_text import hex_dump
from pyovn.openflow.text.tokens import parse_hex, parse_number, require
from pyovn.openflow.versions import VERSIONS
from pyovn.openflow.wire.error_numbers import numbers_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.ofctl.call import OfctlCall


def message_from_hex(text: str) -> bytes:
    """Parse a complete message from hexadecimal digits."""
    data = parse_hex(text, "Trailing garbage in hex data")
    require(len(data) >= HEAD.size, "Message too short for OpenFlow")
    require(len(data) == HEAD.unpack_from(data)[2], "Message size does not match length in OpenFlow header")
    return data


def digits_of(data: bytes) -> str:
    """A hex dump of a command's encoded output."""
    return hex_dump(data, letters=False).replace("-\n", "\n")


def format_time(seconds: float) -> str:
    """Format a time stamp in UTC, such as `2026-03-01 12:00:00.123`."""
    from datetime import UTC, datetime

    return datetime.fromtimestamp(seconds, UTC).isoformat(" ", "milliseconds").removesuffix("+00:00")


def take_messages(stream: bytearray) -> Iterator[bytes]:
    """Remove and yield the complete OpenFlow messages at the start of a byte stream."""
    while len(stream) >= max(size := int.from_bytes(stream[2:4]), HEAD.size):
        require(size >= HEAD.size, f"{size}-byte message is too short for OpenFlow")
        yield bytes(stream[:size])
        del stream[:size]


def ofp_print(call: OfctlCall) -> None:
    """`ofp-print HEX [VERBOSITY]`: print a message; - reads it from the standard input."""
    if call.words[0] == "-" and "raw" in call.options:
        data = call.world.read("-")
    else:
        data = parse_hex(
            call.text("-") if call.words[0] == "-" else call.words[0], "trailing garbage following hex bytes"
        )
    call.out(call.format(data, parse_number(call.word(1, "2"), 8, "verbosity")))


def ofp_parse(call: OfctlCall) -> None:
    """`ofp-parse FILE`: print the messages in a file of their bytes."""
    stream = bytearray(call.world.read(call.words[0]))
    for data in take_messages(stream):
        call.out(call.format(data, 2))
    require(not stream, f"{call.words[0]}: unexpected end of file mid-message")


def encode_hello(call: OfctlCall) -> None:
    """`encode-hello BITMAP`: print the hello for a set of versions."""
    versions = tuple(version for version in range(1, 32) if parse_number(call.words[0]) >> version & 1)
    require(versions, f"{call.words[0]}: the version bitmap has no OpenFlow version set")
    data = encode(Hello(versions), max(versions), next(call.xids))
    call.out(digits_of(data) + call.format(data, 0))


def _fault(name: str) -> Fault:
    require(any(fault.name == name for fault in Fault), f'unknown error "{name}"')
    return Fault[name]


def encode_error_reply(call: OfctlCall) -> None:
    """`encode-error-reply ERROR HEX`: print the bytes of an error that answers a request."""
    fault = _fault(call.words[0])
    request = message_from_hex(call.words[1])
    version, _, _, xid = HEAD.unpack_from(request)
    data = encode(Error.of(fault, request), version, xid)
    if numbers_in(fault.value, version) is None:
        call.log("ofp_errors", "ERR", f"cannot encode {fault.name} for OpenFlow 1.{version - 1}")
    call.out(digits_of(data))


def print_error(call: OfctlCall) -> None:
    """`print-error ERROR`: print the numbers of an error in each version."""
    for version in VERSIONS:
        if numbers := numbers_in(_fault(call.words[0]).value, version):
            kind, code, vendor = numbers
            call.out(f"OpenFlow 1.{version - 1}: vendor {hex(vendor) if vendor else 0}, type {kind}, code {code}\n")
