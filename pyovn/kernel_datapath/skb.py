"""A frame as programs at tc see it, and the kernel's helpers for it (bpf-helpers(7)). Helpers return 0 for success."""

from __future__ import annotations

from typing import Annotated, ClassVar

from pyovn.ebpf.language import Context, Struct, helper, u32

NEXT_PROGRAM, SHOT = -1, 2
"""Results of a program: leave the frame to other programs and the host; drop it."""
RECOMPUTE_CSUM = 1
"""For `store_bytes`: update a network card's sum over the whole packet."""
PSEUDO_HEADER, ZERO_IS_NONE = 0x10, 0x20
"""For `l4_csum_replace`."""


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

    @helper(50)
    def adjust_room(self, difference: int, mode: int, flags: int) -> int:
        raise NotImplementedError


@helper(23)
def redirect(ifindex: int, flags: int) -> int:
    """The result of a program that sends its frame by a device."""
    raise NotImplementedError


@helper(152)
def redirect_neigh(ifindex: int, next_hop: int, size: int, flags: int) -> int:
    """The same, with the Ethernet header that the host's routes and neighbors give."""
    raise NotImplementedError
