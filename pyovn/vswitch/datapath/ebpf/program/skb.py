"""The packet buffer of tc programs, and the kernel's helpers for it (bpf-helpers(7)). Helpers return 0 for success."""

from __future__ import annotations

from typing import Annotated, ClassVar

from pyovn.ebpf.language import Context, Struct, be16, helper, u8, u32

# Return values of a program: NEXT_PROGRAM leaves the frame to other programs and the host, and SHOT drops it.
NEXT_PROGRAM = -1
SHOT = 2

RECOMPUTE_CSUM = 1
"""A flag of `store_bytes`: update a network card's sum over the whole packet."""

# The flags of `l4_csum_replace`.
PSEUDO_HEADER = 0x10
ZERO_IS_NONE = 0x20

# The mode and the flags of `adjust_room`.
AFTER_MAC = 1
KEEP_GSO_SIZE = 1
OUTER_IPV4 = 1 << 1
OUTER_IPV6 = 1 << 2
INNER_IPV4 = 1 << 7
INNER_IPV6 = 1 << 8

QUERY_LEVEL = 0
"""The request that makes `csum_level` return the number of checksums that the network card has verified, minus one."""
RAISE_LEVEL = 1
"""The request that marks one more checksum as verified."""
LOWER_LEVEL = 2
"""The request that undoes RAISE_LEVEL."""

TO_INGRESS = 1
"""A flag of `redirect` and `clone_redirect`: let the device receive the frame."""

MAX_SUMMED = 512
"""The most bytes that `csum_diff` sums in one call."""


class Quad(Struct):
    """An IPv6 address, or in the first part an IPv4 address in the host's byte order."""

    at: Annotated[list[u32], 4]


class TunnelKey(Struct):
    """The outer headers for a kernel tunnel device (struct bpf_tunnel_key)."""

    vni: u32
    remote: Quad
    tos: u8
    ttl: u8
    flags: be16
    label: u32
    local: Quad


class Skb(Context):
    """struct __sk_buff. The outermost VLAN tag is in its fields, not in the frame's bytes."""

    kernel_name: ClassVar[str] = "__sk_buff"

    length: u32
    pkt_type: u32
    mark: u32
    queue_mapping: u32
    protocol: u32
    vlan_present: u32
    vlan_tci: u32
    vlan_proto: u32
    priority: u32
    ingress_ifindex: u32
    ifindex: u32
    unused: Annotated[list[u32], 33]
    gso_size: u32

    @helper(26)
    def load_bytes(self, offset: int, into: Struct, size: int) -> int:
        raise NotImplementedError

    @helper(9)
    def store_bytes(self, offset: int, source: Struct, size: int, flags: int) -> int:
        raise NotImplementedError

    @helper(11)
    def l4_csum_replace(self, offset: int, zero: int, difference: int, flags: int) -> int:
        raise NotImplementedError

    @helper(13)
    def clone_redirect(self, ifindex: int, flags: int) -> int:
        raise NotImplementedError

    @helper(18)
    def vlan_push(self, protocol: int, tci: int) -> int:
        raise NotImplementedError

    @helper(19)
    def vlan_pop(self) -> int:
        raise NotImplementedError

    @helper(20)
    def get_tunnel_key(self, into: TunnelKey, size: int, flags: int) -> int:
        raise NotImplementedError

    @helper(21)
    def set_tunnel_key(self, key: TunnelKey, size: int, flags: int) -> int:
        raise NotImplementedError

    @helper(29)
    def get_tunnel_options(self, into: Struct, size: int) -> int:
        raise NotImplementedError

    @helper(30)
    def set_tunnel_options(self, options: Struct, size: int) -> int:
        raise NotImplementedError

    @helper(32)
    def change_type(self, pkt_type: int) -> int:
        raise NotImplementedError

    @helper(38)
    def change_tail(self, length: int, flags: int) -> int:
        raise NotImplementedError

    @helper(43)
    def change_head(self, size: int, flags: int) -> int:
        raise NotImplementedError

    @helper(40)
    def csum_update(self, difference: int) -> int:
        """Add to a network card's sum over the whole packet. Negative if the frame has no such sum."""
        raise NotImplementedError

    @helper(135)
    def csum_level(self, request: int) -> int:
        raise NotImplementedError

    @helper(50)
    def adjust_room(self, difference: int, mode: int, flags: int) -> int:
        raise NotImplementedError


@helper(28)
def csum_diff(old: int, old_size: int, new: Struct, new_size: int, seed: int) -> int:
    """With `old` and `old_size` 0, the ones' complement sum of `new`.

    Its size must be a multiple of 4, and at most `MAX_SUMMED`.
    """
    raise NotImplementedError


@helper(23)
def redirect(ifindex: int, flags: int) -> int:
    """Send the frame out of a device. The program must return the result."""
    raise NotImplementedError


@helper(152)
def redirect_neigh(ifindex: int, next_hop: int, size: int, flags: int) -> int:
    """Like `redirect`, but fill in the Ethernet header from the host's routing and neighbor tables."""
    raise NotImplementedError
