"""A packet that is passed between a datapath and the slow path."""

from __future__ import annotations

from typing import Any, NamedTuple, final

from pyovn.packet.flow import PacketFields


class TunnelKey(NamedTuple):
    """The outer headers of a received tunnel packet. Addresses are numbers, and options are (class, type, data)."""

    family: int
    remote: int
    local: int
    key: int
    tos: int = 0
    ttl: int = 0
    oam: bool = False
    options: tuple[tuple[int, int, bytes], ...] = ()


@final
class DpPacket:
    """A frame with the metadata that the datapath has for it."""

    def __init__(self, frame: bytes, flow: PacketFields, port: str = "", tunnel: TunnelKey | None = None) -> None:
        self.frame = frame
        self.flow = flow
        """The packet's headers, `pkt_mark`, `dp_hash` and conntrack fields, as the datapath matches on them. The slow
        path adds the tunnel fields.
        """
        self.port = port
        """The datapath port that received the packet (`dp_ports.datapath_name`). Empty if ovs-vswitchd generated it."""
        self.tunnel = tunnel
        self.recirc_id = 0
        self.userdata = 0
        """The `userdata` of a `Userspace` action, or 0 for a miss."""
        self.handle: Any = None
        """Private data of the provider, which is passed back to `put` and `execute`."""

    def rewritten(self, frame: bytes, flow: PacketFields) -> DpPacket:
        """The same packet after actions have changed it."""
        packet = DpPacket(frame, flow, self.port, self.tunnel)
        packet.recirc_id = self.recirc_id
        packet.userdata = self.userdata
        packet.handle = self.handle
        return packet
