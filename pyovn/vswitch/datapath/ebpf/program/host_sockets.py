"""Finds out whether one of the host's own sockets would receive a packet."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Struct, be16, be32, helper, separate, sizeof, u32, view
from pyovn.packet.flow import TCP, UDP
from pyovn.vswitch.datapath.ebpf.program.key import Tuple
from pyovn.vswitch.datapath.ebpf.program.skb import Skb

_OWN_NAMESPACE = -1


class _Ipv4Ends(Struct):
    """struct bpf_sock_tuple for IPv4."""

    src: be32
    dst: be32
    sport: be16
    dport: be16


class _Ipv6Ends(Struct):
    """struct bpf_sock_tuple for IPv6, with which a `Tuple` begins."""

    addresses: Annotated[list[u32], 8]
    sport: be16
    dport: be16


@helper(99)
def _find_tcp(skb: Skb, ends: Struct, size: int, namespace: int, flags: int) -> int:
    """A reference to a socket in any state, or 0."""
    raise NotImplementedError


@helper(85)
def _find_udp(skb: Skb, ends: Struct, size: int, namespace: int, flags: int) -> int:
    raise NotImplementedError


@helper(86)
def _release(reference: int) -> int:
    raise NotImplementedError


@separate
def has_socket(skb: Skb, ends: Tuple) -> bool:
    """Whether the host has a connection with this tuple, or a socket that is bound to its destination."""
    if ends.family == 4:
        return _find(skb, _Ipv4Ends(ends.src.low, ends.dst.low, ends.sport, ends.dport), ends.protocol)
    return _find(skb, view(ends, _Ipv6Ends), ends.protocol)


def _find(skb: Skb, ends: Struct, protocol: int) -> bool:
    if protocol == TCP:
        reference = _find_tcp(skb, ends, sizeof(ends), _OWN_NAMESPACE, 0)
    elif protocol == UDP:
        reference = _find_udp(skb, ends, sizeof(ends), _OWN_NAMESPACE, 0)
    else:
        return False
    if not reference:
        return False
    _release(reference)
    return True
