"""The key of one direction of a connection: zone, protocol, addresses, ports."""

from __future__ import annotations

from typing import NamedTuple

from pyovn.packet import slot
from pyovn.packet.flow import (
    ETH_IPV4,
    ETH_IPV6,
    ICMP,
    ICMPV6,
    SCTP,
    TCP,
    UDP,
    Layers,
    PacketFields,
    dissect,
    empty_flow,
)
from pyovn.vswitch.model.tuples import maker

_ECHO = {
    ICMP: {8: 0, 0: 8, 13: 14, 14: 13, 15: 16, 16: 15, 17: 18, 18: 17},
    ICMPV6: {128: 129, 129: 128},
}
"""The opposite type of each ICMP request and reply type, by protocol (RFC 792, RFC 4443)."""

_ERRORS = {ICMP: (3, 4, 5, 11, 12), ICMPV6: (1, 2, 3, 4)}


WITH_PORTS = {TCP: 20, UDP: 8, SCTP: 12}
"""The protocols that have ports, each with its minimum header size in bytes."""


class Key(NamedTuple):
    """One direction of a connection.

    For ICMP, `sport` holds the identifier and `dport` the type. For protocols without ports, such as GRE, ESP and VRRP,
    both are 0.
    """

    zone: int
    family: int
    protocol: int
    src: int
    dst: int
    sport: int
    dport: int


make_key = maker(Key)


def key_of(flow: PacketFields, frame: bytes, layers: Layers, zone: int) -> Key | None:
    """The key of a packet; None if it cannot be tracked: not IP, truncated, a later fragment, or an ICMP message that
    is neither request nor reply.
    """
    eth_type = flow[slot.ETH_TYPE]
    protocol = flow[slot.NW_PROTO]
    if layers.l4 < 0 or flow[slot.NW_FRAG] & slot.FRAG_LATER:
        return None
    if eth_type == ETH_IPV4:
        family = 4
        src = flow[slot.NW_SRC]
        dst = flow[slot.NW_DST]
    elif eth_type == ETH_IPV6:
        family = 6
        src = flow[slot.IPV6_SRC]
        dst = flow[slot.IPV6_DST]
    else:
        return None
    if protocol in WITH_PORTS:
        sport = flow[slot.TP_SRC]
        dport = flow[slot.TP_DST]
        return (
            make_key((zone, family, protocol, src, dst, sport, dport))
            if layers.end - layers.l4 >= WITH_PORTS[protocol]
            else None
        )
    if protocol not in _ECHO:
        return Key(zone, family, protocol, src, dst, 0, 0)
    if flow[slot.TP_SRC] in _ECHO[protocol] and layers.end - layers.l4 >= 8:
        identifier = int.from_bytes(frame[layers.l4 + 4 : layers.l4 + 6], "big")
        return Key(zone, family, protocol, src, dst, identifier, flow[slot.TP_SRC])
    return None


def reversed_key(key: Key) -> Key:
    """The key of the other direction."""
    zone, family, protocol, src, dst, sport, dport = key
    if protocol in _ECHO:
        return Key(zone, family, protocol, dst, src, sport, _ECHO[protocol][dport])
    return make_key((zone, family, protocol, dst, src, dport, sport))


class Inner(NamedTuple):
    """The packet quoted by an ICMP error: its key, and the offsets of its network and transport headers in
    the frame.
    """

    key: Key
    l3: int
    l4: int


def quoted(flow: PacketFields, frame: bytes, layers: Layers, zone: int) -> Inner | None:
    """The packet quoted by an ICMP error.

    None if the frame is not an ICMP error, or quotes less than 8 bytes of the transport header (RFC 1122, 3.2.2).
    """
    protocol = flow[slot.NW_PROTO]
    if layers.l4 < 0 or protocol not in _ERRORS or flow[slot.TP_SRC] not in _ERRORS[protocol]:
        return None
    at = layers.l4 + 8
    ethernet = bytes(12) + (b"\x08\x00" if flow[slot.ETH_TYPE] == ETH_IPV4 else b"\x86\xdd")
    quote = bytearray(frame[at : layers.end])
    whole = _make_whole(quote, flow[slot.ETH_TYPE])
    if whole is None:
        return None
    inner = empty_flow()
    found = dissect(ethernet + whole, inner)
    key = key_of(inner, ethernet + whole, found, zone)
    return None if key is None else Inner(key, at, at + found.l4 - 14)


def _make_whole(quote: bytearray, eth_type: int) -> bytes | None:
    """Pad the quoted packet to its full length so that the parser accepts it.

    Returns None if the quote is too short.
    """
    if eth_type == ETH_IPV4:
        if len(quote) < 28 or len(quote) < (quote[0] & 0xF) * 4 + 8:
            return None
        total = int.from_bytes(quote[2:4], "big")
        header = (quote[0] & 0xF) * 4
        protocol = quote[9]
    else:
        if len(quote) < 48:
            return None
        total = int.from_bytes(quote[4:6], "big") + 40
        header = 40
        protocol = quote[6]
    quote += bytes(max(0, total - len(quote), header + 20 - len(quote)))
    if protocol == TCP and quote[header + 12] >> 4 < 5:
        # Set a valid TCP data offset, so that the parser accepts a truncated header. Only the ports are needed.
        quote[header + 12] = 0x50
    return bytes(quote)
