"""The network devices of a simulated host, in all its namespaces, and IP forwarding between them."""

from __future__ import annotations

from functools import partial
from itertools import count

from pyovn.lab.capture import Seen, Tap
from pyovn.lab.guest.device import Device
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.linux_bridge import LinuxBridge
from pyovn.lab.guest.packets import Address, Packet
from pyovn.lab.lan import Lan, physical_mac
from pyovn.lab.link import Hear
from pyovn.lab.world import World

GENEVE_PORT = 6081
TUNNEL_HEADER = 8
FORWARDING = {4: "net.ipv4.ip_forward", 6: "net.ipv6.conf.all.forwarding"}


class Devices:
    def __init__(self, world: World, host: str) -> None:
        self.world = world
        self.host = host
        self.guests: dict[str, Guest] = {}
        """The devices by original name. If another device already had that name, the key is the name followed by `#`
        and the ifindex.
        """
        self.cards: set[str] = set()
        """The names of the devices on physical networks."""
        self.settings: dict[tuple[str, str], str] = {}
        """The values that sysctl(8) has set, by namespace and name."""
        self.bridges: dict[Device, LinuxBridge] = {}
        self.tunnel_taps: dict[int, list[Tap]] = {}
        """The capture callbacks for the inner frames of tunnels, by the tunnel's UDP port."""
        self._indices = count(2)

    def add(self, name: str, mac: int, far: Hear, namespace: str = "") -> Guest:
        """Add a device, which starts down. `far` is called with each frame that the device sends."""
        index = next(self._indices)
        key = f"{name}#{index}" if name in self.guests else name
        guest = self.guests[key] = Guest(name, mac or physical_mac(self.host, key), self.world, far, host=self.host)
        guest.index = index
        guest.namespace = namespace
        self._connect_stack(guest)
        return guest

    def take_out(self, guest: Guest) -> None:
        """Remove a device that goes on running on another host."""
        del self.guests[next(key for key, each in self.guests.items() if each is guest)]

    def take_in(self, guest: Guest) -> None:
        """Add a device of another host, with its addresses and connections."""
        guest.index = next(self._indices)
        self.guests[f"{guest.name}#{guest.index}" if guest.name in self.guests else guest.name] = guest
        self._connect_stack(guest)

    def _connect_stack(self, guest: Guest) -> None:
        guest.stack.send_elsewhere, guest.stack.pass_on = (
            partial(self._send_elsewhere, guest),
            partial(self._pass_on, guest),
        )

    def plug(self, name: str, lan: Lan) -> Guest:
        """Add a device on a physical network, and set it up."""
        device = self.add(
            name, physical_mac(self.host, name), lan.plug((self.host, name), lambda frame: device.hear(frame))
        )
        device.up = True
        self.cards.add(name)
        return device

    def remove(self, device: Device) -> None:
        """Remove a device, and its peer if it is one end of a veth pair."""
        for lower in self.guests.values():
            lower.vlans = {vlan: upper for vlan, upper in lower.vlans.items() if upper is not device}
        for key, guest in list(self.guests.items()):
            if guest in (device, device.peer):
                self.release(guest)
                if guest in self.bridges:
                    for port in self.bridges.pop(guest).ports:
                        port.master = None
                guest.master = None
                guest.up = False
                del self.guests[key]
                self.world.leave(guest.stack)

    def see_tunneled(self, port: int, datagram: bytes, *, outwards: bool) -> None:
        """Pass the inner frame of a Geneve or VXLAN datagram to the captures."""
        for tap in tuple(self.tunnel_taps.get(port, ())):
            options = (datagram[0] & 0x3F) * 4 if port == GENEVE_PORT else 0
            tap(Seen(self.world.now, datagram[TUNNEL_HEADER + options :], outwards))

    def release(self, device: Device) -> None:
        """Take a device out of its Linux bridge, if it is in one."""
        for bridge in self.bridges.values():
            if device in bridge.ports:
                bridge.remove(device)

    def find(self, name: str, namespace: str = "") -> Guest | None:
        """The device of a namespace that has this name now."""
        return next(
            (guest for guest in self.guests.values() if (guest.name, guest.namespace) == (name, namespace)), None
        )

    def wake(self, name: str) -> None:
        """Schedule the stack of the device `name` to run, so that it sends its queued frames."""
        self.guests[name].wake()

    def within(self, namespace: str) -> list[Guest]:
        """The devices in a network namespace. The host's root namespace is ""."""
        return [guest for guest in self.guests.values() if guest.namespace == namespace]

    # Each device has its own stack. The following methods make the stacks of one namespace behave like a single one.

    def owner(self, address: Address, namespace: str = "") -> Guest | None:
        """The device that has an address."""
        return next((guest for guest in self.within(namespace) if guest.stack.routing.is_own(address)), None)

    def towards(self, destination: Address, namespace: str) -> Guest | None:
        """The device of the namespace that owns `destination`, or else the device with the best route to it."""
        able = [guest for guest in self.within(namespace) if guest.reaches(destination)]
        return self.owner(destination, namespace) or max(
            able, key=lambda guest: _rank(guest, destination), default=None
        )

    def _send_elsewhere(self, sender: Guest, packet: Packet) -> bool:
        """If another device of the namespace has a better route than `sender`, send the packet through that device and
        return True.
        """
        better = [
            guest
            for guest in self.within(sender.namespace)
            if guest is not sender and _rank(guest, packet.dst) > _rank(sender, packet.dst)
        ]
        if better:
            better[0].stack.send(packet, self.world.now)
            better[0].wake()
        return bool(better)

    def _pass_on(self, receiver: Guest, packet: Packet) -> None:
        """Deliver a packet to the device of the namespace that owns its destination address, or else forward it if IP
        forwarding is on.
        """
        now = self.world.now
        owner = self.owner(packet.dst, receiver.namespace)
        if owner is not None:
            owner.stack.send(packet, now)
            owner.wake()
        elif self.settings.get((receiver.namespace, FORWARDING[packet.dst.version])) == "1":
            leaving = self.towards(packet.dst, receiver.namespace)
            receiver.stack.forward(packet, leaving.mtu if leaving else 0, now)


def _rank(guest: Guest, destination: Address) -> tuple[int, int]:
    """A sort key that is greater for a better route: by prefix length, then by metric."""
    way = guest.stack.way(destination) if guest.up else None
    return (way.route.network.prefixlen, -way.route.metric) if way else (-1, 0)
