"""The devices of ports for the eBPF and Python datapaths.

Both use the same devices, so each can take over from the other.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from pyovn.runtime.io.worker import Chore, in_worker
from pyovn.runtime.linux import netdev
from pyovn.runtime.linux.device_users import DeviceUsers
from pyovn.runtime.linux.ingress_drop import Barrier
from pyovn.runtime.linux.internal import InternalPorts, near_end
from pyovn.runtime.linux.netdev import LinkState, NetdevError
from pyovn.vswitch.host.devices import PacketPort, Tap, open_packet, open_tap
from pyovn.vswitch.host.provider import ProviderContext
from pyovn.vswitch.host.rx import COUNT_S


class HostDevice(NamedTuple):
    """The open device of a port. For an internal port, this is the end of the veth pair that ovs-vswitchd uses."""

    io: PacketPort | Tap
    first: LinkState
    """The device's state when it was opened."""


class HostDevices:
    """The open devices by port name, and the nftables rules (`Barrier`) that keep their frames from the host's network
    stack.
    """

    def __init__(self, context: ProviderContext, follow: Callable[[str], None]) -> None:
        """The worker calls `follow` with a port's name when upper devices or tc filters of its device have changed."""
        self.open: dict[str, HostDevice] = {}
        self.barrier = Barrier()
        self.users = DeviceUsers(context.loop.now)
        self._loop = context.loop
        self._intake = context.intake
        self._follow = follow
        self._internal = InternalPorts()
        self._following = Chore(context.worker, self._follow_users, [self.users.fileno()])
        self._counting = Chore(context.worker, self._count_drops)

    async def add(self, name: str, kind: str, *, send_only: bool) -> HostDevice:
        """Open or create a device. Raises `NetdevError` if that fails.

        An internal port is a veth pair, unless Open vSwitch's userspace datapath has left a TAP device. With
        `send_only`, the packet socket receives nothing, but keeps its device in promiscuous mode.
        """
        try:
            device = self.open[name] = await in_worker(self._open, name, kind, send_only=send_only)
        finally:
            self._following.request(self.users.due())
        if isinstance(device.io, Tap):
            self._counting.request(self._loop.now() + COUNT_S)
        return device

    def _open(self, name: str, kind: str, *, send_only: bool) -> HostDevice:
        self._users_changed()
        io: PacketPort | Tap
        try:
            if kind == "tap" or (kind == "internal" and netdev.is_tap(name)):
                io = open_tap(name)
                io.persist(True)
                io.count_drops()
            elif kind == "internal":
                self._internal.make(name)
                io = open_packet(near_end(name), send_only=send_only)
            else:
                io = open_packet(name, send_only=send_only)
        except NetdevError:
            self.barrier.open_at(name)
            raise
        try:
            return HostDevice(io, netdev.must_read_link(io.name))
        except NetdevError:
            io.close()
            raise

    async def remove(self, name: str, *, delete: bool) -> None:
        await in_worker(self._close, name, self.open.pop(name, None), delete=delete)

    def _close(self, name: str, device: HostDevice | None, *, delete: bool) -> None:
        # Remove the device's ingress filter. Otherwise the filter would stay on a renamed device, and the next device
        # with this name could not get a filter.
        if delete or (device is not None and isinstance(device.io, PacketPort) and not device.io.is_bound):
            self.barrier.open_at(name if device is None else device.io.name)
        if device is not None:
            if delete and isinstance(device.io, Tap):
                device.io.persist(False)
            device.io.close()
        if delete:
            self._internal.remove(name)

    async def link(self, name: str) -> LinkState | None:
        return await in_worker(self._read_link, name, self.open[name]) if name in self.open else None

    def _read_link(self, name: str, device: HostDevice) -> LinkState | None:
        io, first = device
        if isinstance(io, Tap):
            return _link_of_tap(io, first)
        link = netdev.read_link(name) if io.name == name else self._internal.state(name)
        return link if io.is_bound else None

    async def _count_drops(self) -> None:
        """Count the frames that TAP devices have dropped. Unlike that of a socket, their counter is read under the RTNL
        lock.
        """
        taps = [io for io, _ in self.open.values() if isinstance(io, Tap)]
        if taps:
            await in_worker(_read_drops, taps)
            self._counting.request(self._loop.now() + COUNT_S)
        for tap in taps:
            self._intake.count_drops(tap)

    async def _follow_users(self) -> None:
        await in_worker(self._users_changed)
        self._following.request(self.users.due())

    def _users_changed(self) -> None:
        changed = self.users.changed()
        if changed is not None and not changed:
            return
        for name, device in self.open.items():
            if isinstance(device.io, PacketPort) and (changed is None or device.first.ifindex in changed):
                self._follow(name)

    def release_stale_ports(self, *, has_upcall_tap: bool) -> None:
        """Delete the veth pairs that only a previous process used. For the worker.

        This is done only by the ovs-vswitchd that holds the namespace's `Barrier` or its upcall TAP device
        (`has_upcall_tap`), so that a second ovs-vswitchd does not delete the pairs of the first.
        """
        if self.barrier.open_others() or has_upcall_tap:
            for name in set(self._internal.names()) - set(self.open):
                self._internal.remove(name)

    def close(self, *, is_final: bool) -> None:
        """Stop watching the devices, and release the `Barrier`. All devices must have been removed before."""
        self._following.cancel()
        self._counting.cancel()
        self.users.close()
        self._internal.close()
        self.barrier.end(is_final=is_final)


def _read_drops(taps: list[Tap]) -> None:
    for tap in taps:
        tap.count_drops()


def _link_of_tap(tap: Tap, first: LinkState) -> LinkState | None:
    """The state of a TAP device.

    If it was moved to another namespace, it is reported as down, although its frames still arrive.
    """
    if (identity := tap.identity()) is None:
        return None
    name, mac = identity
    if (link := netdev.read_link(name)) is None or link.mac != mac:
        return replace(first, up=False, running=False)
    return link if name == tap.name else None
