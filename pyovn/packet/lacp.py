"""Parses and builds the two IEEE "slow protocols" of link aggregation: LACPDUs and marker PDUs (IEEE 802.1AX-2014,
6.4.2 and 6.5.3).
"""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple

from pyovn.packet import ethernet
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.malformed import Malformed

ADDRESS = 0x0180_C200_0002
TYPE = 0x8809
ACTIVITY, TIMEOUT, AGGREGATION, SYNCHRONIZATION, COLLECTING, DISTRIBUTING, DEFAULTED, EXPIRED = (
    1 << bit for bit in range(8)
)
"""The bits of a port's state. `TIMEOUT` selects the short timeout."""

_LACP = 1
_MARKER = 2
_VERSION = 1
_LENGTH = 110
_ACTOR = b"\1\x14"
_PARTNER = b"\2\x14"
_COLLECTOR = b"\3\x10"
_MARKER_INFORMATION = b"\1\x10"
_MARKER_RESPONSE = b"\2\x10"
_INFO = Struct("!2xH6sHHHB3x")


class PortInfo(NamedTuple):
    """One end of a link, as an LACPDU describes it."""

    system_priority: int = 0
    system: int = 0
    key: int = 0
    port_priority: int = 0
    port: int = 0
    state: int = 0


class Lacpdu(NamedTuple):
    """An LACPDU: the sender's own port (`actor`), and its view of the port at the other end (`partner`)."""

    actor: PortInfo
    partner: PortInfo


class Marker(NamedTuple):
    """A marker PDU or its response.

    `requester` holds the requester's port, system and transaction id, which the response repeats.
    """

    requester: bytes
    is_response: bool = False


def parse(frame: bytes) -> Lacpdu | Marker | None:
    """Parse a slow-protocols frame.

    Returns None unless it is LACP or a marker. Later versions are parsed like version 1 (802.1AX, 6.4.12).
    """
    data = ethernet.parse(frame).payload
    if data and data[0] not in (_LACP, _MARKER):
        return None
    if len(data) < _LENGTH:
        raise Malformed("lacp", f"{len(data)} bytes are too short for a LACP PDU")
    if data[0] == _LACP:
        return Lacpdu(_parse_info(data, 2), _parse_info(data, 2 + _INFO.size))
    if data[2:4] not in (_MARKER_INFORMATION, _MARKER_RESPONSE):
        raise Malformed("lacp", f"invalid marker PDU: type {data[2]} and length {data[3]}")
    return Marker(data[4:16], data[2:4] == _MARKER_RESPONSE)


def _parse_info(data: bytes, at: int) -> PortInfo:
    priority, system, *rest = _INFO.unpack_from(data, at)
    return PortInfo(priority, int.from_bytes(system, "big"), *rest)


def build(pdu: Lacpdu | Marker, source: int) -> bytes:
    """Encode a PDU as an Ethernet frame from the MAC address `source`."""
    if isinstance(pdu, Marker):
        data = (
            bytes((_MARKER, _VERSION)) + (_MARKER_RESPONSE if pdu.is_response else _MARKER_INFORMATION) + pdu.requester
        )
    else:
        data = (
            bytes((_LACP, _VERSION)) + _build_info(_ACTOR, pdu.actor) + _build_info(_PARTNER, pdu.partner) + _COLLECTOR
        )
    return ethernet.build(Ethernet(ADDRESS, source, TYPE, data.ljust(_LENGTH, b"\0")))


def _build_info(header: bytes, info: PortInfo) -> bytes:
    return header + _INFO.pack(info.system_priority, info.system.to_bytes(6, "big"), *info[2:])[2:]
