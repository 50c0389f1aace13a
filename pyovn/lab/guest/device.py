"""A simulated network device, which connects a network stack to a cable."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from ipaddress import ip_interface, ip_network
from typing import Any

from pyovn.lab.capture import Capture, Seen, Tap
from pyovn.lab.guest.packets import Address, address
from pyovn.lab.guest.routing import EVERYWHERE, Interface, Route
from pyovn.lab.guest.stack import Stack
from pyovn.lab.link import Hear, Link
from pyovn.lab.world import World
from pyovn.packet.address import format_mac
from pyovn.packet.ethernet import TYPE_VLAN, mac_from_text

TAG = TYPE_VLAN.to_bytes(2, "big")


@dataclass(slots=True)
class Counter:
    """The traffic counters of one direction."""

    bytes: int = 0
    packets: int = 0

    def record(self) -> dict[str, int]:
        """The device's counters, as `ip -s` prints them."""
        return {"bytes": self.bytes, "packets": self.packets}


class Device:
    """A simulated network device.

    Sent frames cross the cable and are passed to `far`. Received frames go to the stack, or to `master` if the device
    is a port of a bridge.
    """

    def __init__(self, name: str, mac: int, world: World, far: Hear, *, host: str = "") -> None:
        self.name = name
        self.namespace = ""
        self.is_virtual = False
        """Whether ovs-vswitchd created the device, as for an internal port."""
        self.index = 0
        """The device's ifindex."""
        self.peer: Device | None = None
        """The other end of a veth pair."""
        self.vlans: dict[int, Device] = {}
        """The VLAN subinterfaces, by VLAN ID."""
        self.sent = Counter()
        self.received = Counter()
        self.world = world
        self.far = far
        self.master: Hear | None = None
        self.link = Link(world, f"{host} {name}")
        """The cable, which may drop, delay or rate-limit frames."""
        self.queue: Link | None = None
        """The egress qdisc, if any; it can delay, drop and limit frames like a cable."""
        self.taps: list[Tap] = []
        self.changed: list[Callable[[], None]] = []
        """Called after the device's state, MAC address or MTU has changed."""
        self.stack = Stack(name, mac)
        self.wake = world.join(self.stack, self._send_all)
        """A callback that schedules the stack to run. Call it after changing the stack from outside."""

    @property
    def up(self) -> bool:
        return self.stack.up

    @up.setter
    def up(self, up: bool) -> None:
        self.stack.set_up(up, self.world.now)
        self._has_changed()

    @property
    def mtu(self) -> int:
        return self.stack.mtu

    @mtu.setter
    def mtu(self, mtu: int) -> None:
        self.stack.mtu = mtu
        self._has_changed()

    @property
    def mac(self) -> str:
        return format_mac(self.stack.mac)

    @mac.setter
    def mac(self, text: str) -> None:
        self.set_mac(text)

    def set_mac(self, text: str) -> None:
        """Change the MAC address; ValueError if it is invalid."""
        self.stack.set_mac(mac_from_text(text))
        self._has_changed()

    def _has_changed(self) -> None:
        self.wake()
        for notify in self.changed:
            notify()

    def move(self, namespace: str) -> None:
        """Move the device to another namespace; as with a real one, it goes down and its addresses are lost."""
        self.up = False
        self.namespace = namespace
        self.stack.routing.clear()

    def send(self, frame: bytes) -> None:
        """Send a raw frame on the device."""
        if self._is_dead:
            return
        self.see(frame, outwards=True)
        if self.queue is not None:
            self.queue.carry(len(frame), lambda: self._leave(frame), outwards=True)
        else:
            self._leave(frame)

    def send_tagged(self, vlan: int, frame: bytes) -> None:
        """Send a frame with an 802.1Q tag."""
        self.send(frame[:12] + TAG + vlan.to_bytes(2, "big") + frame[12:])

    def _leave(self, frame: bytes) -> None:
        self.link.carry(len(frame), lambda: self.far(frame), outwards=True)

    def hear(self, frame: bytes) -> None:
        """Receive a frame from the other end of the cable."""
        self.link.carry(len(frame), lambda: self._arrive(frame), outwards=False)

    def capture(self, wanted: Callable[[bytes], bool] | None = None, *, most: int = 0) -> Capture:
        """Start capturing the frames on the device for which `wanted` is true.

        The capture ends after `most` frames, if that is not 0.
        """
        return Capture([self.taps], wanted, most)

    @property
    def _is_dead(self) -> bool:
        """Whether this is a card of a bridge, and is down. The stack of any other device obeys that state itself."""
        return self.master is not None and not self.up

    def _arrive(self, frame: bytes) -> None:
        if self._is_dead:
            return
        self.see(frame, outwards=False)
        if (
            self.vlans
            and frame[12:14] == TAG
            and (tagged := self.vlans.get(int.from_bytes(frame[14:16], "big") & 0xFFF))
        ):
            tagged.hear(frame[:12] + frame[16:])
        elif self.master is not None:
            self.master(frame)
        else:
            self.stack.receive(None, frame, self.world.now)
            self.wake()

    def see(self, frame: bytes, *, outwards: bool) -> None:
        """Count a frame, and pass it to the captures."""
        counter = self.sent if outwards else self.received
        counter.bytes = counter.bytes + len(frame)
        counter.packets = counter.packets + 1
        for tap in tuple(self.taps):
            tap(Seen(self.world.now, frame, outwards))

    def _send_all(self, frames: list[Any]) -> None:
        for frame in frames:
            self.send(frame)

    @property
    def addresses(self) -> list[Interface]:
        """The addresses with their prefix lengths."""
        return list(self.stack.routing.addresses)

    @property
    def address(self) -> Address | None:
        """The first address that is not link-local, or None."""
        return next(
            (interface.ip for interface in self.stack.routing.addresses if not interface.ip.is_link_local), None
        )

    def add_address(self, text: str) -> None:
        """Add an address such as `10.0.0.1/24`; ValueError if it is invalid."""
        self.stack.routing.assign(ip_interface(text))
        self.wake()

    def add_route(self, prefix: str, via: str | Address) -> None:
        """Add a route through a next hop; the prefix may be `default`. ValueError if one of them is invalid."""
        hop = address(str(via))
        self.stack.routing.add(Route(EVERYWHERE[hop.version] if prefix == "default" else ip_network(prefix), hop))

    def reaches(self, destination: Address) -> bool:
        """Whether there is a route to an address, or it is the device's own."""
        return self.stack.source(destination) is not None
