"""Socket filters that make the kernel queue packets on separate sockets: LACP, STP and BFD apart from data, and the VMs
behind a tunnel apart from each other.
"""

from __future__ import annotations

from pyovn.packet import bfd, bpdu, lacp
from pyovn.packet.flow import ETH_IPV4, UDP
from pyovn.runtime.linux import socket_filter as f
from pyovn.runtime.linux.socket_filter import Program

GUEST_BITS = 3
GUEST_QUEUES = 1 << GUEST_BITS
_WHOLE_FRAME = 0x7FFFFFFF
_BRIDGED_ETHERNET = 0x6558


def link_protocols(*, are_wanted: bool) -> Program:
    """A filter for a packet socket.

    It accepts only the frames of LACP, STP and BFD if `are_wanted`, and otherwise only the other frames.
    """
    return (
        (f.LOAD_WORD, 0, 0, 0), (f.IF_EQUAL, 0, 2, bpdu.ADDRESS >> 16), (f.LOAD_HALF, 0, 0, 4),
        (f.IF_EQUAL, 8, 0, bpdu.ADDRESS & 0xFFFF), (f.LOAD_HALF, 0, 0, 12), (f.IF_EQUAL, 6, 0, lacp.TYPE),
        (f.IF_EQUAL, 0, 6, ETH_IPV4),
        (f.LOAD_BYTE, 0, 0, 23), (f.IF_EQUAL, 0, 4, UDP),
        (f.INDEX_FROM_IP_HEADER, 0, 0, 14), (f.LOAD_HALF + f.INDEXED, 0, 0, 16), (f.IF_EQUAL, 0, 1, bfd.PORT),
        (f.RETURN, 0, 0, _WHOLE_FRAME * are_wanted), (f.RETURN, 0, 0, _WHOLE_FRAME * (not are_wanted)),
    )  # fmt: skip


BY_GUEST: Program = (
    # Set the index register to the length of the Geneve options, or to 0 for VXLAN.
    (f.SET_INDEX, 0, 0, 0),
    (f.LOAD_HALF, 0, 0, 2),
    (f.IF_EQUAL, 0, 4, _BRIDGED_ETHERNET),
    (f.LOAD_BYTE, 0, 0, 0),
    (f.AND, 0, 0, 0x3F),
    (f.MULTIPLY, 0, 0, 4),
    (f.TO_INDEX, 0, 0, 0),
    (f.LOAD_HALF + f.INDEXED, 0, 0, 20),
    (f.IF_EQUAL, 0, 5, ETH_IPV4),
    (f.LOAD_BYTE + f.INDEXED, 0, 0, 31),
    (f.IF_EQUAL, 0, 3, UDP),
    (f.LOAD_HALF + f.INDEXED, 0, 0, 44),
    (f.IF_EQUAL, 0, 1, bfd.PORT),
    (f.RETURN, 0, 0, GUEST_QUEUES),
    # Hash the VNI together with OVN's logical ports or, without options, the end of the Ethernet destination.
    (f.LOAD_WORD, 0, 0, 4),
    (f.TO_INDEX, 0, 0, 0),
    (f.LOAD_WORD, 0, 0, 12),
    (f.ADD_INDEX, 0, 0, 0),
    (f.MULTIPLY, 0, 0, 0x9E3779B1),
    (f.SHIFT_RIGHT, 0, 0, 32 - GUEST_BITS),
    (f.RETURN_RESULT, 0, 0, 0),
)
"""The socket selector of a Geneve or VXLAN port: picks one of `GUEST_QUEUES` sockets by a hash, and an extra socket for
BFD.
"""
