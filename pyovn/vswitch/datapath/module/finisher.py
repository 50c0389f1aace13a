"""The guard's veth pair (see `ebpf.program.guard`), and the removal of the guard from the kernel."""

from __future__ import annotations

import socket
from contextlib import closing, suppress

from pyovn.runtime.linux import ingress_programs, links, netdev
from pyovn.runtime.linux.netlink import CREATE, EXCLUSIVE, Netlink
from pyovn.vswitch.datapath.module.encoding import u32
from pyovn.vswitch.datapath.module.vports import delete_device

NEAR_END = "ovs-finish"
FAR_END = "ovs-finished"
_MTU = u32(links.IFLA_MTU, 65535)


def make_finisher() -> tuple[int, int]:
    """Create the pair unless it exists, and return the ifindexes of the near and the far end. New ends are down."""
    request = links.by_name(NEAR_END) + _MTU + links.veth_info(links.by_name(FAR_END) + _MTU)
    with closing(Netlink()) as netlink, suppress(FileExistsError):
        netlink.request(links.RTM_NEWLINK, request, CREATE | EXCLUSIVE)
    netdev.disable_transmit_offloads(NEAR_END)
    netdev.silence(NEAR_END)
    netdev.silence(FAR_END)
    return netdev.must_read_link(NEAR_END).ifindex, netdev.must_read_link(FAR_END).ifindex


def remove_guard() -> None:
    """Detach the guard from all devices, and delete its veth pair. A running ovs-vswitchd would put both back."""
    for ifindex, _ in socket.if_nameindex():
        # The device may be deleted meanwhile.
        with suppress(OSError):
            ingress_programs.detach(ifindex, names=ingress_programs.GUARD)
    delete_device(NEAR_END)
