"""The program that ovs-vswitchd runs on a frame of its own, to let a device of the host receive it."""

from __future__ import annotations

from typing import Annotated

from pyovn.ebpf.language import Struct, be32, sizeof, u8
from pyovn.vswitch.datapath.ebpf.program.skb import TO_INGRESS, Skb


class _Addresses(Struct):
    """The start of the frame. The last four bytes of its Ethernet source are the device's ifindex."""

    unused: Annotated[list[u8], 8]
    ifindex: be32


def inject(skb: Skb) -> int:
    """The entry point."""
    addresses = _Addresses()
    skb.load_bytes(0, addresses, sizeof(addresses))
    return skb.clone_redirect(addresses.ifindex, TO_INGRESS)
