"""Packet hashes, which choose one of several paths so that all packets of a connection take the same."""

from __future__ import annotations

from zlib import crc32

from pyovn.openflow.fields import Selection, whole
from pyovn.packet import slot
from pyovn.packet.flow import SCTP, TCP, UDP
from pyovn.vswitch.xlate.context import Walk, peek, read
from pyovn.vswitch.xlate.prerequisites import has_header


def connection_hash(walk: Walk, seed: int) -> int:
    """A hash that is the same for all packets of a connection in both directions."""
    first, second = sorted(
        (
            (peek(walk, slot.NW_SRC), peek(walk, slot.IPV6_SRC), _port(walk, slot.TP_SRC)),
            (peek(walk, slot.NW_DST), peek(walk, slot.IPV6_DST), _port(walk, slot.TP_DST)),
        )
    )
    links = sorted((peek(walk, slot.ETH_SRC), peek(walk, slot.ETH_DST)))
    protocol = peek(walk, slot.NW_PROTO)
    return crc32(repr((seed, peek(walk, slot.ETH_TYPE), protocol, first, second, links)).encode())


def _port(walk: Walk, at: int) -> int:
    """Only the first fragment has ports, and all must take the same path."""
    return peek(walk, at) if peek(walk, slot.NW_PROTO) in (TCP, UDP, SCTP) and not walk.flow[slot.NW_FRAG] else 0


def fields_hash(walk: Walk, fields: Selection, seed: int) -> int:
    """A hash of those of a group's fields that the packet has."""
    values = [read(walk, whole(field.name)) & bits for field, bits in fields if has_header(walk, field.need)]
    return crc32(repr((seed, values)).encode())


_ADDRESSES = {
    "eth_src": (slot.ETH_SRC,),
    "nw_src": (slot.NW_SRC, slot.IPV6_SRC),
    "nw_dst": (slot.NW_DST, slot.IPV6_DST),
    "symmetric_l3": (slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST),
}


def named_hash(walk: Walk, fields: str, basis: int) -> int:
    """The hashes of `multipath` and `bundle`: of addresses, or of the connection."""
    if fields not in _ADDRESSES:
        return connection_hash(walk, basis)
    return crc32(repr((basis, sorted(peek(walk, at) for at in _ADDRESSES[fields]))).encode())
