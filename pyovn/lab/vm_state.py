"""The state of a simulated VM that no command line can move or discard: its devices, connections and jobs."""

from __future__ import annotations

from collections.abc import Sequence

from pyovn.core.mistake import Mistake
from pyovn.lab.guest.guest import Guest
from pyovn.lab.node import Node
from pyovn.lab.vm import Vm
from pyovn.packet import arp, ethernet
from pyovn.packet.flow import ETH_RARP

REVERSE_REQUEST = 3


def forget_connections(node: Node, namespace: str) -> None:
    """End a VM's TCP connections without a word to their peers, as a power cut does."""
    for device in node.devices.within(namespace):
        device.stack.tcp.forget()


def discard(node: Node, namespace: str) -> None:
    """End the jobs of a VM, and remove its devices."""
    for job in node.shell.jobs.take_from(namespace):
        job.end()
    forget_connections(node, namespace)
    for device in node.devices.within(namespace):
        if not node.vswitchd.is_open(device):
            node.devices.remove(device)
    internal_devices = node.vswitchd.internal_devices
    for interface in [name for name, device in internal_devices.items() if device not in node.guests.values()]:
        del internal_devices[interface]
    for key in [key for key in node.devices.settings if key[0] == namespace]:
        del node.devices.settings[key]


def check_movable(node: Node, vms: Sequence[Vm]) -> None:
    """Raise `Mistake` unless the first VM's own port is the only link between these VMs and their host."""
    devices = _devices_of(node, vms)
    own = node.vswitchd.internal_devices.get(vms[0].device)
    if own not in devices:
        raise Mistake(f"{vms[0].name} cannot migrate, because it no longer has the interface of its port")
    outer = [device for device in node.guests.values() if device not in devices]
    for device in devices:
        is_card = any(node.guests.get(name) is device for name in node.devices.cards)
        is_linked = device.peer in outer or any(device in lower.vlans.values() for lower in outer)
        if device is not own and (device.is_virtual or is_card or is_linked):
            raise Mistake(f"{vms[0].name} cannot migrate, because its device {device.name} is tied to {node.name}")


def hand_over(vms: Sequence[Vm], source: Node, target: Node) -> None:
    """Move a VM and those nested in it to the host of its twin, which moves the other way. Then send the RARP."""
    interface = vms[0].device
    own = source.vswitchd.internal_devices[interface]
    twin = target.vswitchd.internal_devices[interface]
    moving = _devices_of(source, vms)
    target.devices.take_out(twin)
    for device in moving:
        source.devices.take_out(device)
        target.devices.take_in(device)
        if device in source.devices.bridges:
            target.devices.bridges[device] = source.devices.bridges.pop(device)
    source.devices.take_in(twin)
    source.vswitchd.add_internal_device(interface, twin)
    target.vswitchd.add_internal_device(interface, own)
    for vm in vms:
        _move_namespace(vm.namespace, source, target)
    for vm in vms[1:]:
        source.namespaces.names.discard(vm.namespace)
    # Assigning the state tells the switch about the new device.
    own.up = own.up
    own.send(_rarp(own.stack.mac))
    own.world.run(0)
    for device in moving:
        if device in own.vlans.values():
            device.send(_rarp(device.stack.mac))


def _devices_of(node: Node, vms: Sequence[Vm]) -> list[Guest]:
    return [device for vm in vms for device in node.devices.within(vm.namespace)]


def _move_namespace(name: str, source: Node, target: Node) -> None:
    target.namespaces.names.add(name)
    if name in source.namespaces.loopbacks:
        target.namespaces.loopbacks[name] = source.namespaces.loopbacks.pop(name)
    for key in [key for key in source.devices.settings if key[0] == name]:
        target.devices.settings[key] = source.devices.settings.pop(key)
    for job in source.shell.jobs.take_from(name):
        target.shell.jobs.add(job)


def _rarp(mac: int) -> bytes:
    """The frame with which QEMU announces a VM that has migrated."""
    request = arp.build(arp.Arp(REVERSE_REQUEST, mac, 0, mac, 0))
    return ethernet.build(ethernet.Ethernet(ethernet.BROADCAST, mac, ETH_RARP, request))
