"""DHCP messages (RFC 2131) and their options (RFC 2132), as they travel in UDP between ports 67 and 68."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from struct import Struct

from pyovn.packet.malformed import Malformed

SERVER_PORT = 67
CLIENT_PORT = 68
BOOT_REQUEST = 1
BOOT_REPLY = 2
DISCOVER, OFFER, REQUEST, DECLINE, ACK, NAK, RELEASE, INFORM = range(1, 9)

PAD = 0
END = 255
NETMASK = 1
ROUTER = 3
REQUESTED_ADDRESS = 50
LEASE_TIME = 51
OVERLOAD = 52
MESSAGE_TYPE = 53
SERVER_ID = 54
PARAMETERS = 55
COOKIE = 0x63825363
_HEADER = Struct("!BBBBIHHIIII16s64s128sI")


@dataclass(frozen=True, slots=True)
class Dhcp4:
    """A message; addresses are numbers, `chaddr` holds the first six octets of the hardware address."""

    op: int
    xid: int
    chaddr: int
    options: Mapping[int, bytes] = field(default_factory=dict)
    """The options in message order, keyed by code. Repeated options are concatenated (RFC 3396)."""
    secs: int = 0
    flags: int = 0
    ciaddr: int = 0
    yiaddr: int = 0
    siaddr: int = 0
    giaddr: int = 0
    sname: bytes = bytes(64)
    file: bytes = bytes(128)
    hops: int = 0

    @property
    def message_type(self) -> int:
        """DISCOVER, OFFER …; 0 if the option is missing."""
        value = self.options.get(MESSAGE_TYPE, b"")
        return value[0] if len(value) == 1 else 0

    def address_option(self, code: int) -> int | None:
        """The IPv4 address in the option `code`, or the first address if it has several.

        None if the option is missing or too short.
        """
        value = self.options.get(code, b"")
        return int.from_bytes(value[:4], "big") if len(value) >= 4 else None


def parse(data: bytes) -> Dhcp4:
    """Parse a DHCP message.

    Raises `Malformed` if the message or an option is truncated, or the magic cookie is missing.
    """
    if len(data) < _HEADER.size:
        raise Malformed("dhcp", f"{len(data)} bytes are too short for a DHCP message")
    op, _, _, hops, xid, secs, flags, ciaddr, yiaddr, siaddr, giaddr, chaddr, sname, file, cookie = _HEADER.unpack_from(
        data
    )
    if cookie != COOKIE:
        raise Malformed("dhcp", "the magic cookie is missing")
    options: dict[int, bytes] = {}
    for code, value in read_options(data[_HEADER.size :]):
        options[code] = options.get(code, b"") + value
    return Dhcp4(
        op,
        xid,
        int.from_bytes(chaddr[:6], "big"),
        options,
        secs,
        flags,
        ciaddr,
        yiaddr,
        siaddr,
        giaddr,
        sname,
        file,
        hops,
    )


def read_options(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield (code, value) for each option before END. Raises `Malformed` if an option is truncated."""
    at = 0
    while at < len(data) and data[at] != END:
        if data[at] == PAD:
            at += 1
            continue
        if at + 1 >= len(data) or at + 2 + data[at + 1] > len(data):
            raise Malformed("dhcp", f"option {data[at]} is cut off")
        yield data[at], data[at + 2 : at + 2 + data[at + 1]]
        at += 2 + data[at + 1]


def build(message: Dhcp4) -> bytes:
    """Encode a message, with the END option last."""
    header = _HEADER.pack(
        message.op,
        1,
        6,
        message.hops,
        message.xid,
        message.secs,
        message.flags,
        message.ciaddr,
        message.yiaddr,
        message.siaddr,
        message.giaddr,
        message.chaddr.to_bytes(6, "big") + bytes(10),
        message.sname,
        message.file,
        COOKIE,
    )
    options = b"".join(bytes((code, len(value))) + value for code, value in message.options.items())
    return header + options + bytes((END,))
