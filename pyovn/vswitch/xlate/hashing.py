"""Packet hashes, which choose one of several paths so that all packets of a connection take the same path."""

from __future__ import annotations

from zlib import crc32

from pyovn.openflow.fields import Selection, whole
from pyovn.packet import slot
from pyovn.packet.flow import SCTP, TCP, UDP
from pyovn.vswitch.xlate.context import Xlate, peek, read
from pyovn.vswitch.xlate.prerequisites import has_header


def connection_hash(xlate: Xlate, seed: int) -> int:
    """A hash that is the same for all packets of a connection in both directions."""
    first, second = sorted(
        (
            (peek(xlate, slot.NW_SRC), peek(xlate, slot.IPV6_SRC), _port(xlate, slot.TP_SRC)),
            (peek(xlate, slot.NW_DST), peek(xlate, slot.IPV6_DST), _port(xlate, slot.TP_DST)),
        )
    )
    links = sorted((peek(xlate, slot.ETH_SRC), peek(xlate, slot.ETH_DST)))
    protocol = peek(xlate, slot.NW_PROTO)
    return crc32(repr((seed, peek(xlate, slot.ETH_TYPE), protocol, first, second, links)).encode())


def _port(xlate: Xlate, at: int) -> int:
    """A transport port for hashing.

    It is 0 for fragments, because only the first has ports and all must take the same path.
    """
    return peek(xlate, at) if peek(xlate, slot.NW_PROTO) in (TCP, UDP, SCTP) and not xlate.flow[slot.NW_FRAG] else 0


def fields_hash(xlate: Xlate, fields: Selection, seed: int) -> int:
    """A hash of a select group's fields. Fields that the packet lacks are skipped."""
    values = [read(xlate, whole(field.name)) & bits for field, bits in fields if has_header(xlate, field)]
    return crc32(repr((seed, values)).encode())


_ADDRESSES = {
    "eth_src": (slot.ETH_SRC,),
    "nw_src": (slot.NW_SRC, slot.IPV6_SRC),
    "nw_dst": (slot.NW_DST, slot.IPV6_DST),
    "symmetric_l3": (slot.NW_SRC, slot.NW_DST, slot.IPV6_SRC, slot.IPV6_DST),
}


def named_hash(xlate: Xlate, fields: str, basis: int) -> int:
    """The hashes of `multipath` and `bundle`: of addresses, or of the connection."""
    if fields not in _ADDRESSES:
        return connection_hash(xlate, basis)
    return crc32(repr((basis, sorted(peek(xlate, at) for at in _ADDRESSES[fields]))).encode())
