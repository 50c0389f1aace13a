"""The handling of a received packet before the flow tables.

BFD, LACP and STP take their frames, and a spanning tree may discard the rest.
"""

from __future__ import annotations

from functools import partial

from pyovn.packet import bpdu, lacp, slot
from pyovn.packet.flow import ETH_NONE
from pyovn.vswitch.datapath.actions import SlowPath
from pyovn.vswitch.model.bfd_monitor import is_control
from pyovn.vswitch.model.port import BridgePort
from pyovn.vswitch.spanning_tree.tree import State
from pyovn.vswitch.xlate import normal
from pyovn.vswitch.xlate.context import Xlate, peek, remark, userspace

RECEIVERS = {"bfd": "the BFD session", "lacp": "LACP", "stp": "the spanning tree"}


def to_protocol(xlate: Xlate, port: BridgePort) -> bool:
    """If a received packet belongs to BFD, LACP or the spanning tree on its port, send it there and return True."""
    protocol = _protocol(xlate, port)
    if protocol:
        remark(xlate, f"for {RECEIVERS[protocol]} of {port.name}")
        userspace(xlate, SlowPath(port, protocol))
    return bool(protocol)


def _protocol(xlate: Xlate, port: BridgePort) -> str:
    """The link protocol of the port that a packet belongs to ("lacp", "stp" or "bfd"), or an empty string.

    The Ethernet type is read without being recorded, because all megaflows match on it anyway.
    """
    eth_type = xlate.flow[slot.ETH_TYPE]
    if port.lacp_enabled is not None and eth_type == lacp.TYPE and _is_sent_to(xlate, lacp.ADDRESS):
        return "lacp"
    if port.stp_state is not None and eth_type == ETH_NONE and _is_sent_to(xlate, bpdu.ADDRESS):
        return "stp"
    return "bfd" if port.monitor is not None and is_control(port.monitor.config, partial(peek, xlate)) else ""


def _is_sent_to(xlate: Xlate, address: int) -> bool:
    """Whether the frame has this destination and no VLAN id.

    A tagged frame belongs to a VLAN, not to the link's own protocols.
    """
    return peek(xlate, slot.ETH_DST) == address and not normal.outer_tag(xlate) & 0xFFF


def is_discarded(xlate: Xlate, port: BridgePort) -> bool:
    """Whether the input port's spanning tree state discards the packet before the flow tables.

    A port in the learning state still learns the source address.
    """
    if port.stp_state is State.LEARNING:
        normal.learn_source(xlate, port)
    if port.is_blocked:
        remark(xlate, f"{xlate.bridge.spanning_tree} not in forwarding state, dropping")
    return port.is_blocked
