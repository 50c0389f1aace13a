"""The devices of the eBPF datapath's ports.

The openvswitch module receives a frame after tc filters and the host's VLAN devices, whereas the eBPF program runs
before them. To behave like the module, the program ignores frames with the tag of a host VLAN device. If other tools
have filters on a port, the program lets frames pass, and nftables forwards them to the egress of the upcall TAP device,
where the program runs again. If a port has other upper devices, such as macvlan, the frames pass too, and only copies
go to the upcall TAP device.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from functools import partial
from itertools import islice

from pyovn.packet.offload import Offload
from pyovn.runtime.io.worker import Chore, in_worker, run_blocking
from pyovn.runtime.linux import ingress_programs, links, netdev
from pyovn.runtime.linux.device_users import Sharing
from pyovn.runtime.linux.netdev import LinkState
from pyovn.runtime.linux.netlink import LINKS, Watch
from pyovn.vswitch.datapath.ebpf import keys
from pyovn.vswitch.datapath.ebpf.kernel import Kernel
from pyovn.vswitch.datapath.ebpf.program.settings import (
    BY_DAEMON,
    FILTERED_PORT,
    HOST_VLAN,
    MACVLAN_PORT,
    PORT,
    SHARED_PORT,
    TUNNEL_DEVICE,
    Device,
    Role,
)
from pyovn.vswitch.datapath.module.vports import delete_device
from pyovn.vswitch.effects import OffloadedFrame
from pyovn.vswitch.host.devices import PacketPort, Tap
from pyovn.vswitch.host.host_devices import HostDevices
from pyovn.vswitch.host.provider import ProviderContext

log = logging.getLogger("bridge")

CHECKED_AT_ONCE = 10
_ROLES = {Sharing.NONE: PORT, Sharing.FOR_OTHER_HOSTS: MACVLAN_PORT, Sharing.UNCHANGED: SHARED_PORT}
_PORT_ROLES = (*_ROLES.values(), FILTERED_PORT)


class Ports:
    """Opens port devices and attaches the eBPF program to them. Methods named as in `Provider` implement that
    interface.

    Of the other methods, only `write` and `_inject` may be called in the loop's thread. The rest is for the worker.
    """

    def __init__(self, kernel: Kernel, context: ProviderContext) -> None:
        self._kernel = kernel
        self._intake = context.intake
        self._lose = context.lose
        self._devices = HostDevices(context, self._follow)
        self._users: dict[str, tuple[frozenset[int], bool]] = {}
        """For each port, the tags of its VLAN devices and whether other tools have filters on it. The least recently
        checked port is first.
        """
        self._attached: set[int] = set()
        """The ifindexes of the devices to which the program has been attached."""
        self._watch = Watch(LINKS)
        self._following = Chore(context.worker, self._follow_links, [self._watch.fileno()])

    async def open_device(self, name: str, kind: str) -> str:
        """Open a port's device. A port's TAP device is read and written by ovs-vswitchd; other devices get the eBPF
        program.
        """
        io, link = await self._devices.add(name, kind, send_only=True)
        try:
            number = self._kernel.add_port(name, BY_DAEMON if isinstance(io, Tap) else link.ifindex, link.mtu)
            if isinstance(io, Tap):
                self._intake.add(io, name, partial(self._lose, name), partial(self._inject, number))
            else:
                await in_worker(self._attach, name)
        except (OSError, netdev.NetdevError) as error:
            await self._devices.remove(name, delete=False)
            raise netdev.refusal(error) from None
        return io.name

    def _attach(self, name: str) -> None:
        io, link = self._devices.open[name]
        kernel = self._kernel
        old_tags, had_filters = self._users.pop(name, (frozenset(), False))
        uppers = self._devices.users.uppers(link.ifindex)
        tags, has_filters = self._users[name] = uppers.tags, ingress_programs.has_others(link.ifindex)
        for tag in tags:
            kernel.devices.put(Device(link.ifindex, tag), Role(HOST_VLAN))
        is_forwarded = has_filters and self._devices.barrier.forward(io.name, uppers, kernel.settings.upcall_tap)
        kernel.attach(
            link.ifindex, Role(FILTERED_PORT if is_forwarded else _ROLES[uppers.sharing], kernel.numbers[name])
        )
        self._attached.add(link.ifindex)
        if not is_forwarded:
            self._devices.barrier.open_at(io.name)
        if has_filters and not is_forwarded and not had_filters:
            log.warning(
                "tc ingress filters and programs on %s see no packets; they need Linux 6.9 and nftables", io.name
            )
        for tag in old_tags - tags:
            kernel.devices.remove(Device(link.ifindex, tag))

    def _follow(self, name: str) -> None:
        # Attach only while the packet socket is still bound: the device may be gone by now, and its ifindex reused.
        if isinstance(io := self._devices.open[name].io, PacketPort) and io.is_bound:
            with suppress(OSError):
                self._attach(name)

    def _detach(self, number: int, ifindex: int, tags: frozenset[int]) -> None:
        """Detach the eBPF program from a port's device, unless the device is gone and its ifindex now belongs to
        another port.
        """
        kernel = self._kernel
        role = kernel.devices.get(Device(ifindex))
        if role is not None and role.kind in _PORT_ROLES and role.port == number:
            kernel.detach(ifindex)
            for tag in tags:
                kernel.devices.remove(Device(ifindex, tag))

    async def _follow_links(self) -> None:
        await in_worker(self._links_changed)

    def _links_changed(self) -> None:
        """Detach the eBPF program from devices that have moved to another namespace, where they may get the same
        ifindex as a port.
        """
        news = self._watch.news()
        gone = [
            link
            for reply in news or ()
            if reply.kind == links.RTM_DELLINK and not (link := links.parse(reply.body)).family
        ]
        if news is None or any(
            link.ifindex in self._attached and links.IFLA_NEW_IFINDEX in link.attributes for link in gone
        ):
            ingress_programs.detach_elsewhere(self._kernel.program)
        if unused := self._attached.intersection(link.ifindex for link in gone):
            devices = (device for device in self._devices.open.values() if device.first.ifindex in unused)
            self._attached -= unused - {
                link.ifindex for io, link in devices if isinstance(io, PacketPort) and io.is_bound
            }

    def check_some(self) -> None:
        """Check the next few ports for eBPF programs of other tools.

        This polls, because the kernel sends no notification for tcx attachments.
        """
        for name in list(islice(self._users, CHECKED_AT_ONCE)):
            if self._users[name][1] == ingress_programs.has_others(self._devices.open[name].first.ifindex):
                self._users[name] = self._users.pop(name)
            else:
                self._follow(name)

    def follow_upcall_tap(self) -> None:
        """Update the nftables rules after the upcall TAP device was recreated."""
        for name in [name for name, (_, has_filters) in self._users.items() if has_filters]:
            self._follow(name)

    def _inject(self, number: int, got: bytes | OffloadedFrame, now: float) -> None:
        frame, offload = got if isinstance(got, OffloadedFrame) else (got, None)
        self._kernel.upcalls.execute(frame, keys.stored(number << keys.IN_PORT.shift), 0, offload=offload)

    def write(self, name: str, frame: bytes, offload: Offload | None) -> None:
        """Send a frame out of a TAP device."""
        if name in self._devices.open:
            self._devices.open[name].io.write(frame, offload)

    async def close_device(self, name: str, *, delete: bool) -> None:
        """Close a port's device. Unless the port is deleted or the device is gone, the program stays attached for the
        next process.
        """
        tags, _ = self._users.pop(name, (frozenset(), False))
        if (device := self._devices.open.get(name)) is not None:
            if isinstance(device.io, Tap):
                self._intake.remove(device.io)
            elif delete or not device.io.is_bound:
                await in_worker(self._detach, self._kernel.add_port(name), device.first.ifindex, tags)
        await self._devices.remove(name, delete=delete)
        if delete and name in self._kernel.numbers:
            self._kernel.remove_port(name)

    async def link(self, name: str) -> LinkState | None:
        """The link state of a port's device. This is called after each link change, so it also updates the MTU in the
        eBPF port map.
        """
        link = await self._devices.link(name)
        if link is not None:
            self._kernel.ports[self._kernel.numbers[name]].mtu = link.mtu
        return link

    async def release_stale_ports(self, tunnels: set[str]) -> None:
        """Release the ports that a previous process had and this process does not. `tunnels` names the tunnel ports to
        keep.
        """
        await in_worker(self._release_stale_devices, tunnels)
        for name in {*self._kernel.numbers} - {*self._devices.open, *tunnels}:
            self._kernel.remove_port(name)

    def _release_stale_devices(self, tunnels: set[str]) -> None:
        kernel = self._kernel
        wanted = {
            (self._devices.open[name].first.ifindex, tag)
            for name, (tags, _) in self._users.items()
            for tag in (0, *tags)
        }
        ingress_programs.detach_elsewhere(kernel.program)
        for device, role in list(kernel.devices.items()):
            if role.kind == TUNNEL_DEVICE and (name := kernel.names.get(role.port, "")) not in tunnels:
                kernel.detach(device.ifindex)
                delete_device(name)
            elif role.kind == HOST_VLAN and (device.ifindex, device.tag) not in wanted:
                kernel.devices.remove(device)
            elif role.kind in _PORT_ROLES and (device.ifindex, 0) not in wanted:
                kernel.detach(device.ifindex)
        self._devices.release_stale_ports(has_upcall_tap=True)

    def close(self, *, is_final: bool) -> None:
        """Close all devices. With `is_final`, also delete the ports."""
        for name in list(self._devices.open):
            run_blocking(self.close_device(name, delete=is_final))
        self._following.cancel()
        self._watch.close()
        self._devices.close(is_final=is_final)
