"""The socket on which the link process receives frames from the eBPF program; see `program.upcall.divert`."""

from __future__ import annotations

import socket

from pyovn.runtime.linux import socket_filter as f
from pyovn.runtime.linux.socket_buffers import set_buffer_size
from pyovn.vswitch.datapath.ebpf.kernel import UPCALL_TAP_NAME, Kernel
from pyovn.vswitch.datapath.ebpf.program.upcall import DIVERTED
from pyovn.vswitch.host.devices import ARRIVALS_SIZE, ETH_P_ALL
from pyovn.vswitch.host.link_messages import Format
from pyovn.vswitch.host.link_worker import Inlet, LinkWorker

_SO_RCVMARK = 75
_SOL_PACKET = 263
_PACKET_IGNORE_OUTGOING = 23
_MARK = 0xFFFFF014
"""The offset at which a socket filter reads a packet's mark (SKF_AD_OFF + SKF_AD_MARK)."""
_ONLY_MARKED: f.Program = (
    (f.LOAD_WORD, 0, 0, _MARK),
    (f.IF_EQUAL, 1, 0, 0),
    (f.RETURN, 0, 0, 0xFFFF),
    (f.RETURN, 0, 0, 0),
)
"""Rejects the frames that ovs-vswitchd injects, which have no mark."""


def link_inlet(kernel: Kernel, links: LinkWorker) -> Inlet:
    """The inlet for the present upcall TAP device."""
    diverted = kernel.maps.array(DIVERTED)[0]

    def lend() -> int:
        with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as sock:
            sock.setsockopt(socket.SOL_SOCKET, _SO_RCVMARK, 1)
            sock.setsockopt(_SOL_PACKET, _PACKET_IGNORE_OUTGOING, 1)
            set_buffer_size(sock, socket.SO_RCVBUF, ARRIVALS_SIZE)
            f.attach_filter(sock, _ONLY_MARKED)
            sock.bind((UPCALL_TAP_NAME, ETH_P_ALL))
            diverted.value = kernel.settings.generation
            return sock.detach()

    def take_back() -> None:
        diverted.value = 0

    take_back()
    return Inlet(Format.MARKED, lend, take_back, links.serve_upcall)
