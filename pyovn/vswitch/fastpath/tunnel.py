"""The tunnels that the kernel fast path supports: Geneve with OVN's option and VXLAN, over IPv4 and IPv6."""

from __future__ import annotations

from pyovn.vswitch.datapath.actions import TunnelOutput
from pyovn.vswitch.fastpath.entries import HEADER_SIZES, Tunnel
from pyovn.vswitch.fastpath.headers import Headers
from pyovn.vswitch.model.port import TunnelConfig
from pyovn.vswitch.tunnel.arrivals import Arrival
from pyovn.vswitch.tunnel.encap import header_of, outer_of


def arriving(arrival: Arrival) -> Tunnel | None:
    """The headers of datagrams from a sender; None if the program does not support them."""
    config = arrival.port.tunnel
    if config is None or not _is_usual(config, arrival.header):
        return None
    return Tunnel(packed(arrival.remote, arrival.family) + packed(arrival.local, arrival.family), arrival.header, config.port, arrival.tos)


def leaving(op: TunnelOutput, headers: Headers, local: bytes) -> Tunnel | None:
    """The tunnel headers for packets with these headers, sent from address `local`; None if the program does not support them."""
    config, header = op.port.tunnel, header_of(op)
    # A VLAN tag on the frame would be taken for one on the datagram.
    if config is None or headers.vlan is not None or not _is_usual(config, header):
        return None
    # The program writes no UDP checksum. Over IPv6 that has to be asked for (RFC 8926, 3.3).
    if op.family == 6 and config.has_checksum(6):
        return None
    tos, ttl = outer_of(config, headers.tos, headers.ttl)
    return Tunnel(local + packed(op.remote, op.family), header, config.port, tos, ttl, config.may_fragment)


def _is_usual(config: TunnelConfig, header: bytes) -> bool:
    """Tunnels with IPsec are left to the host, whose encryption the program would bypass."""
    return config.port != 0 and not config.ipsec and HEADER_SIZES.get(header[:4]) == len(header)


def packed(address: int, family: int) -> bytes:
    """An address as bytes."""
    return address.to_bytes(4 if family == 4 else 16, "big")
