"""ovs-vswitchd on a simulated host.

The network devices belong to the host, and keep their settings when the daemon exits.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from ipaddress import ip_address
from typing import Any

from pyovn.core.management import Command, Later
from pyovn.core.value import replace
from pyovn.daemons import ovs_vswitchd
from pyovn.lab.daemons.channel import WakingChannel
from pyovn.lab.daemons.log_file import ACTIVE_LOG
from pyovn.lab.daemons.process import Host, LabDaemon, LabProcess
from pyovn.lab.devices import Devices
from pyovn.lab.guest.guest import Guest
from pyovn.lab.underlay import Parcel, Underlay
from pyovn.openflow.channel import Channel, LocalChannel
from pyovn.openflow.message import Message
from pyovn.openflow.messages.bundles import BundleAdd
from pyovn.openflow.messages.flow_mods import FlowMod
from pyovn.openflow.messages.groups import GroupMod
from pyovn.openflow.messages.meters import MeterMod
from pyovn.openflow.messages.ports import PortMod
from pyovn.packet.address import format_mac
from pyovn.vswitch.effects import (
    CloseBridge,
    CloseDevice,
    Datagram,
    DeviceChanged,
    DeviceFailed,
    DeviceOpened,
    DeviceSet,
    Export,
    OpenBridge,
    OpenDevice,
    SetDevice,
    Transmit,
    Udp,
)
from pyovn.vswitch.sampling.sflow import datagram_start
from pyovn.vswitch.sessions.session import Session
from pyovn.vswitch.switch import Switch

SYSTEM = "system"
"""The interface type of devices that exist independently of ovs-vswitchd."""
CHANGES = (FlowMod, GroupMod, MeterMod, PortMod, BundleAdd)
_WITHOUT_LASTING_EFFECT = re.compile(
    r"show|list|dump|get|stats|statistics|status|trace|lookup|hash|bkts|neighbor|version|observe/"
    r"|flush|purge|wait|reconnect|tcn|exit"
)
"""The management commands that only read, or whose effect passes by itself."""
_QUERY_WITHOUT_ARGUMENTS = re.compile("aging|port_range|standby")


class Vswitchd(LabDaemon[Switch]):
    """A simulated ovs-vswitchd, and the event loop task that connects it to the host's devices.

    `wake_agent` wakes ovn-controller when a bridge is added or removed.
    """

    def __init__(
        self, host: Host, devices: Devices, underlay: Underlay, address: int, wake_agent: Callable[[], None]
    ) -> None:
        super().__init__(host, "ovs-vswitchd", self._set_up)
        self.devices = devices
        self.underlay = underlay
        self.address = address
        self.world = devices.world
        self.taps: list[Callable[[str, bytes], None]] = []
        """Callbacks for every frame that ovs-vswitchd sends to a device."""
        self.snoopers: dict[object, tuple[str, Callable[[bytes], None]]] = {}
        """For each running `ovs-ofctl snoop`, its bridge and a callback. The callback gets a copy of each OpenFlow
        message between ovn-controller and that bridge.
        """
        self.edited_bridges: set[str] = set()
        """The bridges that other programs than ovn-controller have changed by OpenFlow."""
        self.changing_commands: dict[str, None] = {}
        """The management commands that may have changed the running process, which no database shows."""
        self._wake_agent = wake_agent
        self._agents: dict[LocalChannel, tuple[str, object, Session]] = {}
        """The sessions of ovn-controller, each with its bridge and process."""
        self._opened: dict[str, Guest] = {}
        self.internal_devices: dict[str, Guest] = {}
        """The devices of internal ports, by interface name. A device stays here after it is renamed or moved to another
        namespace.
        """

    def _set_up(self, process: LabProcess) -> Switch:
        process.at_exit.append(self._close_sessions)
        process.commands.register("exit", process.leave, usage="[--cleanup]", max_args=1)
        switch = ovs_vswitchd.setup(process, lambda switch: self)
        self.changing_commands.clear()
        commands = process.commands.by_name
        for name, command in commands.items():
            if not _WITHOUT_LASTING_EFFECT.search(name):
                commands[name] = replace(command, handler=partial(self._run_and_note, command))
        return switch

    def _run_and_note(self, command: Command, arguments: list[str]) -> str | Later:
        reply = command.handler(arguments)
        if arguments or not _QUERY_WITHOUT_ARGUMENTS.search(command.name):
            self.changing_commands[command.name] = None
        return reply

    @property
    def switch(self) -> Switch:
        """The `Switch` object of the most recently started ovs-vswitchd process."""
        return self.machine

    def stop(self, *, abruptly: bool = False) -> None:
        super().stop(abruptly=abruptly)
        self._close_sessions()

    def _close_sessions(self) -> None:
        self._opened.clear()
        self.edited_bridges.clear()
        for bridge, _, _ in tuple(self._agents.values()):
            self._end_sessions(bridge)

    def has_bridge(self, name: str) -> bool:
        """Whether a bridge accepts OpenFlow sessions."""
        return self.running and name in self.switch.applied.bridges and self.switch.applied.bridges[name].is_offered

    def bridges(self) -> list[str]:
        """The bridges that accept OpenFlow sessions."""
        if not self.running:
            return []
        return [name for name in self.switch.applied.bridges if self.has_bridge(name)]

    def attach_agent(self, bridge: str, end: LocalChannel, channel: Channel, process: object) -> None:
        """Serve a new OpenFlow session of ovn-controller, and close those of its earlier processes.

        `end` is ovs-vswitchd's end of the session, and `channel` wraps it.
        """
        self._end_sessions(bridge, spared=process)
        self._agents[end] = bridge, process, self.switch.attach(bridge, channel)
        self.ring()

    def attach_client(self, bridge: str, channel: Channel, bell: Callable[[], None] = lambda: None) -> Session:
        """Serve an OpenFlow session of another program than ovn-controller. `bell` wakes that program."""

        def note(message: Message) -> None:
            if isinstance(message, CHANGES):
                self.edited_bridges.add(bridge)

        return self.switch.attach(bridge, WakingChannel(channel, bell, on_receipt=note))

    def _end_sessions(self, bridge: str, spared: object = None) -> None:
        for end, (name, process, session) in tuple(self._agents.items()):
            if name == bridge and not (process is spared and end.connected):
                del self._agents[end]
                end.close()
                self.switch.detach(session)
        self._wake_agent()

    def receive(self, port: str | None, data: Any) -> None:
        """Pass a frame, a device event or a datagram to ovs-vswitchd.

        Frames and datagrams are dropped while the process is frozen.
        """
        if self.running and not (self.process.loop.is_frozen and isinstance(data, bytes | Datagram)):
            token = ACTIVE_LOG.set(self.process.loop.log)
            try:
                self.switch.receive(port, data, self.world.now)
            finally:
                ACTIVE_LOG.reset(token)
            self.process.loop.ring()

    def turn(self, now: float) -> bool:
        switch = self.switch
        switch.tick(now)
        self._carry(switch.take())
        has_output, switch.has_output = switch.has_output, False
        return has_output

    def due(self) -> float:
        return self.switch.due()

    def _carry(self, effects: list[Any]) -> None:
        for effect in effects:
            if isinstance(effect, Transmit):
                self._transmit(effect.interface, effect.frame)
            elif isinstance(effect, Udp):
                for each in effect.segments():
                    self.devices.see_tunneled(each.port, each.payload, outwards=True)
                    source = each.local or self.address
                    self.underlay.send(
                        Parcel(source, each.remote, each.port, each.payload, each.source, each.may_fragment)
                    )
            elif isinstance(effect, Export):
                start = b"" if effect.agent is None else datagram_start(str(ip_address(self.address)))
                self.underlay.send(
                    Parcel(
                        self.address, int(ip_address(effect.address)), effect.port, start + effect.payload, effect.port
                    )
                )
            elif isinstance(effect, OpenDevice):
                self._open(effect)
            elif isinstance(effect, SetDevice):
                self._set(effect)
            elif isinstance(effect, CloseDevice):
                self._give_back(effect.interface)
            elif isinstance(effect, OpenBridge):
                self._wake_agent()
                self.world.announce_sockets()
            elif isinstance(effect, CloseBridge):
                self._end_sessions(effect.bridge)
                self.world.announce_sockets()

    def _transmit(self, interface: str, frame: bytes) -> None:
        for tap in self.taps:
            tap(interface, frame)
        device = self._opened.get(interface)
        if device is None:
            return
        if not device.is_virtual:
            device.send(frame)
        else:
            device.hear(frame)

    def _open(self, wanted: OpenDevice) -> None:
        """Open a device.

        A device of type `system` must exist already. A device of any other type is created with its own network stack,
        and starts down.
        """
        name = wanted.interface
        device = self.internal_devices.get(name) or self.devices.find(name)
        if device is None and wanted.kind == SYSTEM:
            self.receive(name, DeviceFailed("No such device"))
            return
        receive = partial(self.receive, name)
        if device is None:
            device = self.internal_devices[name] = self.devices.add(name, wanted.mac, receive)
            device.is_virtual = True
        elif not device.is_virtual:
            device.master = receive
        self._opened[name] = device
        device.changed[:] = [partial(self._notify, name, device)]
        has_carrier = device.up and device.link.up
        self.receive(name, DeviceOpened(device.stack.mac, device.mtu, device.index, device.up, has_carrier))

    def add_internal_device(self, interface: str, device: Guest) -> None:
        """Make a device that of an internal port, in place of any earlier one."""
        self.internal_devices[interface] = device
        device.is_virtual = True
        device.far = partial(self.receive, interface)
        device.changed[:] = [partial(self._notify, interface, device)]
        if interface in self._opened:
            self._opened[interface] = device

    def is_open(self, device: Guest) -> bool:
        """Whether a device is that of a port now. Deleting the port then removes an internal device."""
        return device in self._opened.values()

    def _notify(self, name: str, device: Guest) -> None:
        if self._opened.get(name) is device:
            self.receive(
                name, DeviceChanged(device.stack.mac, device.mtu, device.index, device.up, device.up and device.link.up)
            )

    def _set(self, wanted: SetDevice) -> None:
        """Change a device's settings, unless it is in another namespace."""
        device = self._opened.get(wanted.interface)
        if device is None or device.namespace:
            if not wanted.may_fail:
                self.receive(wanted.interface, DeviceSet("No such device"))
            if device is not None and wanted.up is not None:
                self._notify(wanted.interface, device)
            return
        if wanted.mac:
            device.mac = format_mac(wanted.mac)
        if wanted.mtu:
            device.mtu = wanted.mtu
        if wanted.up is not None:
            device.up = wanted.up
        if not wanted.may_fail:
            self.receive(wanted.interface, DeviceSet())

    def _give_back(self, interface: str) -> None:
        device = self._opened.pop(interface, None)
        if device is not None and device.is_virtual:
            self.devices.remove(self.internal_devices.pop(interface))
        elif device is not None:
            device.master = None
