"""The machines at the edge of a twin: VMs, and machines on physical networks."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pyovn.diagnostics.engine.twin.packets import Neighbor, neighbor_in
from pyovn.diagnostics.model.network.addresses import MULTICAST_BIT
from pyovn.packet import ethernet


class Attachment(NamedTuple):
    """The place of a machine: behind a logical port on a host, or on a physical network."""

    port: str = ""
    host: str = ""
    """The UUID of the Chassis row."""
    network: str = ""
    vlan: int = 0


class Identity(NamedTuple):
    """A machine, as far as the twin needs to know it."""

    name: str
    attachment: Attachment
    mac: int
    has_ip: Callable[[int], bool]
    has_mac: Callable[[int], bool]


class Machine:
    """A machine that answers ARP and neighbor discovery, and keeps the other frames that it receives."""

    def __init__(self, identity: Identity, transmit: Callable[[bytes], None]) -> None:
        self.identity = identity
        self._transmit = transmit
        self.frames: list[bytes] = []
        self.neighbors: dict[int, int] = {}
        """The MAC address of each IP address that has replied."""

    def send(self, frame: bytes) -> None:
        vlan = self.identity.attachment.vlan
        self._transmit(ethernet.build(ethernet.parse(frame)._replace(vlan=vlan)) if vlan else frame)

    def receive(self, frame: bytes) -> None:
        header = ethernet.parse(frame)
        own = self.identity
        # The tag's upper bits have the priority.
        vlan_id = (header.vlan or 0) & 0xFFF
        if vlan_id != own.attachment.vlan:
            return
        is_multicast = (header.dst >> MULTICAST_BIT) & 1
        if not is_multicast and not own.has_mac(header.dst):
            return
        message = neighbor_in(frame)
        if message is None:
            self.frames.append(frame)
        elif not message.is_request:
            self.neighbors.setdefault(message.ip, message.mac)
        elif message.ip != message.other_ip and own.has_ip(message.other_ip):
            self.send(Neighbor(message.is_ipv6, False, own.mac, message.other_ip, message.ip).frame(message.mac))
