"""The simulated physical network between nodes.

It carries Ethernet frames, tunnel datagrams and database connections.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from ipaddress import IPv4Address
from typing import Protocol

from pyovn.lab.databases import Databases
from pyovn.lab.devices import Devices
from pyovn.lab.guest.device import Device
from pyovn.lab.lan import LATENCY_S, Lan
from pyovn.lab.world import World
from pyovn.packet import ethernet, ipv4, udp
from pyovn.packet.ethernet import Ethernet
from pyovn.packet.ipv4 import Ipv4

GRE = 47
HEADERS = {True: 42, False: 34}
"""The size of the Ethernet and IPv4 headers, with UDP (True) or without it, for GRE (False)."""
UPLINK = "ens3"
"""The device that connects a node to the underlay."""
JUMBO = 9000
"""The MTU of the nodes' uplinks, large enough for a full-size guest frame with tunnel headers."""


class Endpoint(Protocol):
    """A node as the underlay sees it."""

    def receive_datagram(self, remote: int, local: int, port: int, payload: bytes) -> None:
        """Receive a tunnel datagram. The IPv4 addresses are integers."""

    def listening(self, port: int) -> Databases | None:
        """The server that listens on a TCP port."""

    def connect_southbound(self) -> None:
        """Make the node's daemons retry their connections now."""


@dataclass(frozen=True, slots=True)
class Parcel:
    """A datagram of a tunnel between two addresses; `port` 0 means GRE."""

    source: int
    destination: int
    port: int
    payload: bytes
    source_port: int = 0
    may_fragment: bool = False

    @property
    def size(self) -> int:
        """The size of the frame on the wire, in bytes."""
        return len(self.payload) + HEADERS[bool(self.port)]

    def frame(self, macs: tuple[int, int]) -> bytes:
        """The datagram as a frame for captures, with the MAC addresses of receiver and sender."""
        body = (
            udp.build(udp.Udp(self.source_port, self.port, self.payload), self.source, self.destination)
            if self.port
            else self.payload
        )
        packet = Ipv4(
            self.source,
            self.destination,
            ipv4.UDP if self.port else GRE,
            body,
            fragment=0 if self.may_fragment else 0x4000,
        )
        return ethernet.build(Ethernet(*macs, ethernet.TYPE_IPV4, ipv4.build(packet)))


@dataclass(slots=True)
class Underlay:
    """The nodes by address. Packets to unknown addresses or over cut paths are dropped."""

    world: World
    nodes: dict[int, Endpoint] = field(default_factory=dict)
    uplinks: list[Device] = field(default_factory=list)
    """Each node's device on the underlay."""
    hosts: list[tuple[Devices, Endpoint]] = field(default_factory=list)
    """Each node with all its devices, so that an address that is added later to any device can be found."""
    cut: set[frozenset[int]] = field(default_factory=set)
    """Pairs of addresses that cannot reach each other."""
    filtered: set[tuple[int, int]] = field(default_factory=set)
    """Blocked TCP connections, as (source address, destination port)."""
    latency: Callable[[], float] = lambda: 0.0
    """Returns the delay of a TCP segment between two daemons, in seconds. Replacing the function does not affect open
    connections.
    """
    packets: int = 0
    """The number of datagrams delivered."""
    lan: Lan = field(init=False)
    _found: dict[int, Device | None] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.lan = Lan(self.world)

    def endpoint(self, address: int) -> Endpoint | None:
        """The node that owns an IPv4 address, or None. The underlay does not carry IPv6 tunnels."""
        if address in self.nodes or address >> 32:
            return self.nodes.get(address)
        return next((node for devices, node in self.hosts if devices.owner(IPv4Address(address))), None)

    def uplink(self, address: int) -> Device | None:
        """The underlay device that owns an address, or None."""
        own = IPv4Address(address)
        found = self._found.get(address)
        if found is None or not found.stack.routing.is_own(own):
            found = next((device for device in self.uplinks if device.stack.routing.is_own(own)), None)
            self._found[address] = found
        return found

    def reaches(self, source: int, destination: int) -> bool:
        """Whether packets can get from one address to another."""
        ends = self.uplink(source), self.uplink(destination)
        return frozenset((source, destination)) not in self.cut and all(
            end is None or (end.up and end.link.up) for end in ends
        )

    def send(self, parcel: Parcel) -> None:
        """Send a datagram, which arrives after the latency unless a device or cable prevents it."""
        node = self.endpoint(parcel.destination)
        if node is None or frozenset((parcel.source, parcel.destination)) in self.cut:
            return
        sender = self.uplink(parcel.source)
        receiver = self.uplink(parcel.destination)

        def arrive() -> None:
            self.packets += 1
            node.receive_datagram(parcel.source, parcel.destination, parcel.port, parcel.payload)

        def frame() -> bytes:
            return parcel.frame((receiver.stack.mac if receiver else 0, sender.stack.mac if sender else 0))

        def enter() -> None:
            _pass(receiver, parcel.size, frame, arrive, outwards=False)

        if sender is None or parcel.size - 14 <= sender.mtu or parcel.may_fragment:
            _pass(sender, parcel.size, frame, lambda: self.world.after(LATENCY_S, enter), outwards=True)

    def connects(self, source: int, destination: int, port: int) -> bool:
        """Whether the segments of a TCP connection get through."""
        return (source, port) not in self.filtered and self.reaches(source, destination)


def _pass(
    device: Device | None, size: int, frame: Callable[[], bytes], then: Callable[[], None], *, outwards: bool
) -> None:
    """Pass a datagram through a device, its qdisc and its cable, and then call `then`.

    Captures on the device record it as an Ethernet frame.
    """
    if device is None:
        then()
    elif device.up:
        if device.taps:
            device.see(frame(), outwards=outwards)
        through_cable = partial(device.link.carry, size, then, outwards=outwards)
        if outwards and device.queue is not None:
            device.queue.carry(size, through_cable, outwards=True)
        else:
            through_cable()
