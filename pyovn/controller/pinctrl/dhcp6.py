"""DHCPv6 server (RFC 8415): turns a client's message into the reply, with the options that the flow provides."""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pyovn.controller.pinctrl.dhcp4 import BOOTFILE_ALT, boot_file
from pyovn.controller.pinctrl.frame import UDP, Ip, parse_ip, with_udp_payload
from pyovn.logical.actions.dhcp import encode_domain

log = logging.getLogger("pinctrl")

SOLICIT, ADVERTISE, REQUEST, CONFIRM, RENEW, REBIND, REPLY, RELEASE, DECLINE, RECONFIGURE, INFORMATION = range(1, 12)
ANSWERS = {SOLICIT: ADVERTISE, REQUEST: REPLY, CONFIRM: REPLY, DECLINE: REPLY, INFORMATION: REPLY, RELEASE: REPLY}
"""The reply type for each message type. Renewals get no reply, as upstream, so clients solicit again."""
CLIENT_ID = 1
SERVER_ID = 2
IA_NA = 3
IA_ADDRESS = 5
STATUS = 13
USER_CLASS = 15
DOMAINS = 24
NAME = 39
BOOTFILE = 59
SERVER_UPDATES, OVERRIDDEN, NO_UPDATES = 1, 2, 4
"""The flags of the Client FQDN option, which say whether the server updates the DNS (RFC 4704 4.1)."""
IPXE = b"\0\4iPXE"
"""The user class of iPXE (RFC 8415 21.15)."""
FOR_EVER = b"\xff" * 4
LINK_LAYER_DUID = b"\0\x03\0\x01"
"""The type of a server DUID made from a MAC address (RFC 8415 11.4)."""
SUCCESS = b"\0\0"

Options = tuple[tuple[int, bytes], ...]


class Message(NamedTuple):
    ip: Ip
    kind: int
    transaction: bytes
    options: dict[int, bytes]


def parse_options(data: bytes) -> Options | None:
    """Options as (code, value) in order; None if they are truncated (RFC 8415 21.1)."""
    options = []
    at = 0
    while at < len(data):
        end = at + 4 + int.from_bytes(data[at + 2 : at + 4], "big")
        if at + 4 > len(data) or end > len(data):
            return None
        options.append((int.from_bytes(data[at : at + 2], "big"), data[at + 4 : end]))
        at = end
    return tuple(options)


def format_option(code: int, value: bytes) -> bytes:
    """Encode an option as code, length and value."""
    return code.to_bytes(2, "big") + len(value).to_bytes(2, "big") + value


def parse_message(frame: bytes) -> Message | None:
    """Parse the client's message in a frame; None if it is incomplete."""
    ip = parse_ip(frame)
    if ip is None or ip.version != 6 or ip.protocol != UDP or ip.end - ip.data < 12:
        return None
    at = ip.data + 8
    options = parse_options(frame[at + 4 : ip.end])
    return Message(ip, frame[at], frame[at + 1 : at + 4], dict(options)) if options is not None else None


def reply(frame: bytes, payload: bytes) -> bytes | None:
    """The DHCPv6 reply to a frame; None if there is none.

    The reply keeps the request's source and destination, which the flow then exchanges.
    """
    message = parse_message(frame)
    offered = parse_options(payload)
    if message is None or CLIENT_ID not in message.options:
        log.warning("DHCPv6 option - Client id not present, or message truncated: no reply to %s", frame[6:12].hex(":"))
        return None
    if offered is None or message.kind not in ANSWERS:
        return None
    options = _released(offered) if message.kind == RELEASE else _offer(offered, message.options)
    own = format_option(CLIENT_ID, message.options[CLIENT_ID])
    body = bytes((ANSWERS[message.kind],)) + message.transaction + own + b"".join(options)
    return with_udp_payload(frame, message.ip, body)


def _server(offered: Options) -> Iterator[bytes]:
    for code, value in offered:
        if code == SERVER_ID:
            yield format_option(SERVER_ID, LINK_LAYER_DUID + value)


def _released(offered: Options) -> Iterator[bytes]:
    """The options of the reply to a Release message.

    It reports success but frees nothing, because addresses are static.
    """
    yield from _server(offered)
    yield format_option(STATUS, SUCCESS)


def _offer(offered: Options, asked: Mapping[int, bytes]) -> Iterator[bytes]:
    """The options of the reply, in the flow's order.

    The address is included only if the client has sent an IA_NA option, and has an infinite lifetime.
    """
    association = asked.get(IA_NA)
    file = boot_file(dict(offered), BOOTFILE, is_ipxe=IPXE in asked.get(USER_CLASS, b""))
    for code, value in offered:
        if code == SERVER_ID:
            yield from _server(((code, value),))
        elif code == DOMAINS:
            yield format_option(DOMAINS, b"".join(encode_domain(name.strip()) for name in value.decode().split(",")))
        elif code == NAME:
            yield from _name(value, asked.get(NAME))
        elif code == IA_ADDRESS:
            if association is not None and len(association) >= 4:
                address = format_option(IA_ADDRESS, value + FOR_EVER + FOR_EVER)
                yield format_option(IA_NA, association[:4] + FOR_EVER + FOR_EVER + address)
        elif code not in (BOOTFILE, BOOTFILE_ALT):
            yield format_option(code, value)
        elif value == file:
            yield format_option(BOOTFILE, value)
            file = None


def _name(name: bytes, asked: bytes | None) -> Iterator[bytes]:
    """The Client FQDN option, if the client requests it. Its flags say that the server does not update the DNS."""
    if asked:
        yield format_option(NAME, bytes((NO_UPDATES | (OVERRIDDEN if asked[0] & SERVER_UPDATES else 0),)) + name)
