"""The devices of ports for the eBPF and Python datapaths. Both use the same devices, so each can take over from the other."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from pyovn.runtime.io.loop import Loop
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.device_users import DeviceUsers
from pyovn.runtime.linux.ingress_drop import Barrier
from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.vswitch.host.devices import PacketPort, Tap, open_packet, open_tap


class HostDevice(NamedTuple):
    """The open device of a port. For an internal port, this is the end of the veth pair that ovs-vswitchd uses."""

    io: PacketPort | Tap
    first: LinkState
    """The device's state when it was opened."""


class HostDevices:
    """The open devices by port name, and the nftables rules (`Barrier`) that keep their frames from the host's network stack."""

    def __init__(self, loop: Loop, follow: Callable[[str], None]) -> None:
        """`follow` is called with a port's name when upper devices or tc filters of its device have changed."""
        self.open: dict[str, HostDevice] = {}
        self.barrier, self.users = Barrier(), DeviceUsers(loop.now)
        self._loop, self._follow, self._internal = loop, follow, InternalPorts()
        loop.watch_read(self.users.fileno(), self._users_changed)

    def add(self, name: str, kind: str, *, send_only: bool) -> HostDevice:
        """Open or create a device. Raises `NetdevError` if that fails.

        An internal port is a veth pair, unless Open vSwitch's userspace datapath has left a TAP device. With `send_only`, the packet
        socket receives nothing, but keeps its device in promiscuous mode.
        """
        self._users_changed()
        io: PacketPort | Tap
        try:
            if kind == "tap" or (kind == "internal" and netdev.is_tap(name)):
                io = open_tap(name)
                io.persist(True)
            elif kind == "internal":
                self._internal.make(name)
                io = open_packet(near_end(name), send_only=send_only)
            else:
                io = open_packet(name, send_only=send_only)
        except NetdevError:
            self.barrier.open_at(name)
            raise
        try:
            self.open[name] = HostDevice(io, netdev.must_read_link(io.name))
        except NetdevError:
            io.close()
            raise
        return self.open[name]

    def remove(self, name: str, *, delete: bool) -> None:
        device = self.open.pop(name, None)
        # Remove the device's ingress filter. Otherwise the filter would stay on a renamed device, and the next device with this name
        # could not get a filter.
        if delete or (device is not None and isinstance(device.io, PacketPort) and not device.io.is_bound):
            self.barrier.open_at(name if device is None else device.io.name)
        if device is not None:
            if delete and isinstance(device.io, Tap):
                device.io.persist(False)
            device.io.close()
        if delete:
            self._internal.remove(name)

    def link(self, name: str) -> LinkState | None:
        if name not in self.open:
            return None
        io, first = self.open[name]
        if isinstance(io, Tap):
            return _link_of_tap(io, first)
        link = netdev.read_link(name) if io.name == name else self._internal.state(name)
        return link if io.is_bound else None

    def turn(self, now: float) -> None:
        """Run a search for upper devices that had to wait; `users.due()` gives its time."""
        if now >= self.users.due():
            self._users_changed()

    def _users_changed(self) -> None:
        changed = self.users.changed()
        for name, device in self.open.items() if changed is None or changed else ():
            if isinstance(device.io, PacketPort) and (changed is None or device.first.ifindex in changed):
                self._follow(name)

    def release_stale_ports(self, *, has_upcall_tap: bool) -> None:
        """Delete the veth pairs that only a previous process used.

        This is done only by the ovs-vswitchd that holds the namespace's `Barrier` or its upcall TAP device (`has_upcall_tap`), so that a
        second ovs-vswitchd does not delete the pairs of the first.
        """
        if self.barrier.open_others() or has_upcall_tap:
            for name in set(self._internal.names()) - set(self.open):
                self._internal.remove(name)

    def close(self, *, is_final: bool) -> None:
        """Stop watching the devices, and release the `Barrier`. All devices must have been removed before."""
        self._loop.forget(self.users.fileno())
        self.users.close()
        self._internal.close()
        self.barrier.end(is_final=is_final)


def _link_of_tap(tap: Tap, first: LinkState) -> LinkState | None:
    """The state of a TAP device. If it was moved to another namespace, it is reported as down, although its frames still arrive."""
    if (identity := tap.identity()) is None:
        return None
    name, mac = identity
    if (link := netdev.read_link(name)) is None or link.mac != mac:
        return replace(first, up=False, running=False)
    return link if name == tap.name else None
