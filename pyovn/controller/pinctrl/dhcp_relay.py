"""DHCP relay (RFC 1542 4): forwards clients' messages to a DHCP server with the router as relay agent, and the server's
replies to the clients.

The flows change the addresses and UDP ports. This module checks and changes the DHCP messages.
"""

from __future__ import annotations

from pyovn.controller.pinctrl.dhcp4 import ACK, BOOT_REPLY, BROADCAST_FLAG, OFFER, Message, parse_message
from pyovn.controller.pinctrl.frame import UDP, with_checksum
from pyovn.packet.checksum import pseudo_header

NETMASK = 1
SERVER = 54
HOPS, CURRENT, GIVEN, RELAY, CLIENT = 3, 12, 16, 24, 28
"""Offsets in the fixed part: hops, ciaddr, yiaddr, giaddr and chaddr."""
MAX_HOPS = 16
NOBODY = bytes(4)


def to_server(frame: bytes, payload: bytes) -> bytes | None:
    """A client's message with the relay's address; None if it was already relayed or is invalid."""
    message = parse_message(frame)
    if message is None or len(payload) < 8:
        return None
    fixed = frame[message.at : message.at + CLIENT]
    if fixed[RELAY:CLIENT] != NOBODY or fixed[HOPS] >= MAX_HOPS:
        return None
    fixed = fixed[:HOPS] + bytes((fixed[HOPS] + 1,)) + fixed[HOPS + 1 : RELAY] + payload[:4]
    return _finished(frame[: message.at] + fixed + frame[message.at + CLIENT :], message)


def to_client(frame: bytes, payload: bytes) -> bytes | None:
    """A server's reply, addressed to its client; None if it is from another server, for another relay, or offers an
    address of another network.
    """
    message = parse_message(frame, BOOT_REPLY)
    relay = payload[:4]
    server = payload[4:8]
    if message is None or len(server) < 4:
        return None
    fixed = frame[message.at : message.at + CLIENT + 6]
    given = fixed[GIVEN : GIVEN + 4]
    if fixed[RELAY:CLIENT] != relay or message.options.get(SERVER) != server:
        return None
    if (
        message.kind in (OFFER, ACK)
        and given != NOBODY
        and not _is_beside(given, relay, message.options.get(NETMASK, NOBODY))
    ):
        return None
    to = given if given != NOBODY else fixed[CURRENT : CURRENT + 4]
    if fixed[10] & BROADCAST_FLAG or to == NOBODY:
        to = b"\xff" * 4
    ip = message.ip
    head = with_checksum(frame[ip.at : ip.at + 16] + to + frame[ip.at + 20 : ip.data], 10)
    return _finished(fixed[CLIENT:] + frame[6 : ip.at] + head + frame[ip.data :], message)


def _is_beside(address: bytes, relay: bytes, netmask: bytes) -> bool:
    """Whether `address` is in the same subnet as `relay`."""
    return all((one ^ other) & mask == 0 for one, other, mask in zip(address, relay, netmask))


def _finished(frame: bytes, message: Message) -> bytes:
    """The frame with the UDP checksum updated, if the sender set one (RFC 768)."""
    ip = message.ip
    if frame[ip.data + 6 : ip.data + 8] == b"\0\0":
        return frame
    src, dst = (int.from_bytes(frame[at : at + 4], "big") for at in (ip.at + 12, ip.at + 16))
    datagram = frame[ip.data : ip.end]
    return frame[: ip.data] + with_checksum(datagram, 6, pseudo_header(src, dst, UDP, len(datagram))) + frame[ip.end :]
