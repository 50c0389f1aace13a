"""DHCPv4 server (RFC 2131, RFC 2132): turns a client's message into the reply, with the options that the
flow provides.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping

from pyovn.controller.pinctrl.frame import UDP, Ip, parse_ip
from pyovn.core.caches import clearable_cache
from pyovn.core.value import Value
from pyovn.logical.actions.dhcp import encode_option
from pyovn.openflow.messages.packets import RECENT_SENDERS
from pyovn.packet.address import format_ipv4, format_mac
from pyovn.packet.checksum import checksum

log = logging.getLogger("pinctrl")

BOOT_REQUEST = 1
BOOT_REPLY = 2
FIXED = 236
"""The length of a DHCP message up to the magic cookie, after which the options begin."""
COOKIE = b"\x63\x82\x53\x63"
DISCOVER, OFFER, REQUEST, DECLINE, ACK, NAK, RELEASE, INFORM = range(1, 9)
PAD = 0
END = 255
REQUESTED_ADDRESS = 50
MESSAGE_TYPE = 53
SERVER_ID = 54
BOOTFILE = 67
IPXE = 175
OF_A_LEASE = {1, 51, 58, 59}
"""The codes of the options that describe a lease: netmask, lease time, renewal time and rebinding time."""
NEXT_SERVER, BOOTFILE_ALT = 253, 254
"""Pseudo option codes that occur only in flows and are never sent as options."""
KEPT_APART = {BOOTFILE, BOOTFILE_ALT, NEXT_SERVER}
BROADCAST_FLAG = 0x80
TAIL = bytes(4) + bytes((END,)) + bytes(4)


class Offer(Value, frozen=True):
    """The offered address, and options as (code, value) in order."""

    address: bytes
    options: tuple[tuple[int, bytes], ...]


class Message(Value, frozen=True):
    """A client's message: the offset of its fixed part, its type, and the relevant options."""

    ip: Ip
    at: int
    kind: int
    options: dict[int, bytes]


@clearable_cache(RECENT_SENDERS)
def parse_offer(payload: bytes) -> Offer | None:
    """Parse the offer in a flow's userdata; None if it is truncated."""
    if len(payload) < 4:
        return None
    options: dict[int, bytes] = {}
    at = 4
    while at < len(payload):
        if at + 2 > len(payload) or at + 2 + payload[at + 1] > len(payload):
            return None
        # Join the parts of an option that was split because it is long (RFC 3396).
        options[payload[at]] = options.get(payload[at], b"") + payload[at + 2 : at + 2 + payload[at + 1]]
        at += 2 + payload[at + 1]
    return Offer(payload[:4], tuple(options.items()))


def boot_file(offered: Mapping[int, bytes], code: int, *, is_ipxe: bool) -> bytes | None:
    """The boot file (ovn-nb(5), bootfile_name_alt).

    Firmware gets the alternative file, which loads iPXE, and iPXE gets the main file. If only one is configured, all
    clients get it.
    """
    first, second = (code, BOOTFILE_ALT) if is_ipxe else (BOOTFILE_ALT, code)
    return offered.get(first, offered.get(second))


def parse_message(frame: bytes, operation: int = BOOT_REQUEST) -> Message | None:
    """Parse the DHCP message in a frame; None if it is incomplete."""
    ip = parse_ip(frame)
    if ip is None or ip.version != 4 or ip.protocol != UDP:
        return None
    at = ip.data + 8
    end = min(ip.end, ip.data + int.from_bytes(frame[ip.data + 4 : ip.data + 6], "big"))
    if end < at + FIXED + 4 or frame[at] != operation or frame[at + FIXED : at + FIXED + 4] != COOKIE:
        return None
    options = dict(_options(frame[at + FIXED + 4 : end]))
    kind = options.get(MESSAGE_TYPE, b"")
    return Message(ip, at, kind[0], options) if len(kind) == 1 else None


def _options(data: bytes) -> Iterator[tuple[int, bytes]]:
    """The (code, value) pairs of the options, up to the end option or the first truncated option."""
    at = 0
    while at < len(data) and data[at] != END:
        if data[at] == PAD:
            at += 1
            continue
        if at + 2 > len(data) or at + 2 + data[at + 1] > len(data):
            return
        yield data[at], data[at + 2 : at + 2 + data[at + 1]]
        at += 2 + data[at + 1]


def reply(frame: bytes, offer: Offer) -> bytes | None:
    """The reply to a frame; None if there is none (RFC 2131 4.3)."""
    message = parse_message(frame)
    kind = _kind(frame, message, offer) if message else None
    if message is None or kind is None:
        if message is not None:
            _log_release(frame, message, offer)
        return None
    return _build(frame, message, kind, offer)


def _log_release(frame: bytes, message: Message, offer: Offer) -> None:
    """Log messages that get no reply, such as DHCPRELEASE (RFC 2131 4.3.3, 4.3.4)."""
    client = format_mac(int.from_bytes(frame[6:12], "big"))
    current = frame[message.at + 12 : message.at + 16]
    if message.kind == RELEASE:
        log.info("DHCPRELEASE %s %s", client, format_ipv4(int.from_bytes(current, "big")))
    elif message.kind == DECLINE and message.options.get(REQUESTED_ADDRESS, current) == offer.address:
        log.info("DHCPDECLINE from %s, %s duplicated", client, format_ipv4(int.from_bytes(offer.address, "big")))


def _kind(frame: bytes, message: Message, offer: Offer) -> int | None:
    """The type of the reply: a request for another address than the offered one gets a NAK."""
    if message.kind == DISCOVER:
        return OFFER
    if message.kind == INFORM:
        return ACK
    if message.kind != REQUEST:
        return None
    current = frame[message.at + 12 : message.at + 16]
    return ACK if message.options.get(REQUESTED_ADDRESS, current) == offer.address else NAK


def _build(frame: bytes, message: Message, kind: int, offer: Offer) -> bytes:
    """Build the reply on the client's Ethernet and IP headers; the flow sets the server's addresses and ports."""
    ip = message.ip
    at = message.at
    next_server, options = _settings(offer.options, kind, message.kind == INFORM, IPXE in message.options)
    address = bytes(4) if kind == NAK or message.kind == INFORM else offer.address
    fixed = bytearray(frame[at : at + FIXED])
    fixed[0] = BOOT_REPLY
    fixed[16:20] = address
    fixed[20:24] = next_server
    body = bytes(fixed) + COOKIE + options + TAIL
    udp = frame[ip.data : ip.data + 4] + (8 + len(body)).to_bytes(2, "big") + b"\0\0"
    head = bytearray(frame[ip.at : ip.data])
    head[2:4] = (len(head) + 8 + len(body)).to_bytes(2, "big")
    head[16:20] = b"\xff\xff\xff\xff" if frame[at + 10] & BROADCAST_FLAG else offer.address
    head[10:12] = b"\0\0"
    head[10:12] = checksum(bytes(head)).to_bytes(2, "big")
    return frame[: ip.at] + bytes(head) + udp + body


@clearable_cache(RECENT_SENDERS)
def _settings(offered: tuple[tuple[int, bytes], ...], kind: int, is_inform: bool, is_ipxe: bool) -> tuple[bytes, bytes]:
    """The next server's address and the encoded options of a reply. All ports of a subnet share them."""
    # A NAK has only the server's identifier, and the reply to a DHCPINFORM has no lease times or netmask (RFC 2131,
    # table 3 and 4.3.5).
    given = dict(offered)
    if kind == NAK:
        given = {code: value for code, value in offered if code == SERVER_ID}
    elif is_inform:
        given = {code: value for code, value in offered if code not in OF_A_LEASE}

    encoded = [bytes((MESSAGE_TYPE, 1, kind))]
    file = boot_file(given, BOOTFILE, is_ipxe=is_ipxe)
    if file is not None:
        encoded.append(encode_option(BOOTFILE, file))
    encoded += [encode_option(code, value) for code, value in given.items() if code not in KEPT_APART]
    next_server = given.get(NEXT_SERVER, b"")[:4].ljust(4, b"\0")
    return next_server, b"".join(encoded)
