"""Checks whether a packet in the pipeline has the header that a field belongs to.

Protocols share storage in `PacketFields`, so an action on a missing field would change another. A flow's match normally
rules that out, but group buckets, packet-outs and OpenFlow 1.0 actions can be applied to any packet.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final, final

from pyovn.openflow.fields import ALL_FIELDS, FIELDS, Field, Need
from pyovn.openflow.match import ETH_ARP, ETH_IPV4, ETH_IPV6, ETH_RARP
from pyovn.packet import slot
from pyovn.packet.flow import ICMP, ICMPV6, SCTP, TCP, UDP
from pyovn.packet.icmp6 import NEIGHBOR_ADVERT, NEIGHBOR_SOLICIT
from pyovn.packet.packet import MPLS_TYPES
from pyovn.vswitch.xlate.context import Xlate, peek

PORTS = (Need.TCP, Need.UDP, Need.SCTP)
_DISCOVERY = {
    Need.ND: (NEIGHBOR_SOLICIT, NEIGHBOR_ADVERT),
    Need.ND_SOLICIT: (NEIGHBOR_SOLICIT,),
    Need.ND_ADVERT: (NEIGHBOR_ADVERT,),
}
_PROTOCOLS = {
    Need.TCP: TCP,
    Need.UDP: UDP,
    Need.SCTP: SCTP,
    Need.ICMPV4: ICMP,
    **dict.fromkeys((Need.ICMPV6, *_DISCOVERY), ICMPV6),
}
_ETH_TYPES: dict[Need, Collection[int]] = {
    Need.ARP: (ETH_ARP, ETH_RARP),
    Need.MPLS: MPLS_TYPES,
    **dict.fromkeys((Need.IPV4, Need.ICMPV4), (ETH_IPV4,)),
    **dict.fromkeys((Need.IPV6, Need.ICMPV6, *_DISCOVERY), (ETH_IPV6,)),
    **dict.fromkeys((Need.IP, *PORTS), (ETH_IPV4, ETH_IPV6)),
}


@final
class _Header:
    """The packets that have a header. An empty set or the protocol 0 allows all."""

    def __init__(self, need: Need) -> None:
        self.eth_types = frozenset(_ETH_TYPES.get(need, ()))
        self.protocol = _PROTOCOLS.get(need, 0)
        self.icmp_types = frozenset(_DISCOVERY.get(need, ()))


_HEADERS: Final = {field: _Header(field.need) for field in ALL_FIELDS}
PORT_FIELDS: Final = (FIELDS["tcp_src"], FIELDS["udp_src"], FIELDS["sctp_src"])
"""One field of each protocol in `PORTS`."""


def has_header(xlate: Xlate, field: Field) -> bool:
    """Whether the packet has the header that a field belongs to."""
    header = _HEADERS[field]
    if header.eth_types and xlate.flow[slot.ETH_TYPE] not in header.eth_types:
        return False
    if header.protocol and (
        peek(xlate, slot.NW_PROTO) != header.protocol or xlate.flow[slot.NW_FRAG] & slot.FRAG_LATER
    ):
        return False
    return not header.icmp_types or peek(xlate, slot.TP_SRC) in header.icmp_types
