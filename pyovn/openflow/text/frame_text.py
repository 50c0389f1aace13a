"""Prints a frame as its fields and its transport checksum."""

from __future__ import annotations

from pyovn.openflow.text.match_text import format_flow
from pyovn.packet import slot
from pyovn.packet.flow import dissect, empty_flow

_CHECKSUMS = {
    6: ("tcp", 16, 2, 20),
    17: ("udp", 6, 2, 8),
    132: ("sctp", 8, 4, 12),
    1: ("icmp", 2, 2, 8),
    58: ("icmp6", 2, 2, 4),
}
"""For each IP protocol number: the protocol's name, the offset and size of its checksum, and the size of its header."""


def format_frame(frame: bytes) -> str:
    """Format a frame, such as `udp,vlan_tci=0x0000,…,tp_dst=53 udp_csum:1f3a`."""
    flow = empty_flow()
    layers = dissect(frame, flow, 2)
    name, offset, size, header = _CHECKSUMS.get(flow[slot.NW_PROTO], ("", 0, 0, 0))
    if not name or layers.l4 < 0 or layers.end - layers.l4 < header:
        return format_flow(flow)
    return f"{format_flow(flow)} {name}_csum:{int.from_bytes(frame[layers.l4 + offset :][:size]):x}"
