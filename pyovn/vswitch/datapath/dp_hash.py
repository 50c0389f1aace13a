"""`dp_hash`, as the Python datapath and traces compute it."""

from __future__ import annotations

from zlib import crc32

from pyovn.packet import slot
from pyovn.packet.flow import ETH_IPV4, ETH_IPV6, SCTP, TCP, UDP, PacketFields


def dp_hash(flow: PacketFields, basis: int) -> int:
    """A nonzero hash that is equal for all packets of a connection, in both directions.

    Fragments are hashed without L4 ports.
    """
    if flow[slot.ETH_TYPE] in (ETH_IPV4, ETH_IPV6):
        ports = flow[slot.NW_PROTO] in (TCP, UDP, SCTP) and not flow[slot.NW_FRAG]
        source = flow[slot.NW_SRC] | flow[slot.IPV6_SRC], flow[slot.TP_SRC] * ports
        target = flow[slot.NW_DST] | flow[slot.IPV6_DST], flow[slot.TP_DST] * ports
    else:
        source = (flow[slot.ETH_SRC], 0)
        target = (flow[slot.ETH_DST], 0)
    # Hash twice, because a single CRC is linear: a different basis would split the connections into the same groups.
    checksum = crc32(repr((flow[slot.NW_PROTO], sorted((source, target)))).encode())
    return crc32(b"%d" % (checksum + basis)) or 1
