"""Starts the network of a saved lab."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from ipaddress import ip_address, ip_interface
from zlib import crc32

from msgspec.structs import replace

from pyovn.core.mistake import Mistake
from pyovn.daemons.process import ProgramError
from pyovn.lab.databases import PLACES
from pyovn.lab.guest.guest import Guest
from pyovn.lab.guest.linux_bridge import LinuxBridge
from pyovn.lab.link import change
from pyovn.lab.machine import Machine
from pyovn.lab.network import Network
from pyovn.lab.node import Node
from pyovn.lab.saved.file import SavedDevice, SavedLab, SavedMachine, SavedSwitch, SavedVm
from pyovn.lab.saved.stacks import restore_stack
from pyovn.lab.switches import LabSwitch, rows_of, subnets_in
from pyovn.lab.underlay import UPLINK
from pyovn.lab.vm import Vm
from pyovn.ovsdb.errors import OvsdbError
from pyovn.schemas import nb

NORTHD = "ovn-northd"
SWITCH = "ovs-vswitchd"

Devices = dict[str, Guest]
"""The devices of a machine by their keys."""


def seed_for(lab: SavedLab) -> int:
    """A seed that differs from that of the saved network, whose UUIDs would otherwise be generated again."""
    seed = 0
    for machine in lab.machines:
        for text in machine.databases.values():
            seed = crc32(text.encode(), seed)
    return seed


def start_saved[N: Network](lab: SavedLab, network: N, progress: Callable[[str], None] = lambda text: None) -> N:
    """Fill an empty network, which must have the seed from `seed_for`.

    Raises `Mistake` if the description contradicts itself.
    """
    if not any(machine.is_central for machine in lab.machines):
        raise Mistake("the saved lab is damaged: it has no central node")
    try:
        _start(lab, network, progress)
    except KeyError as error:
        raise Mistake(f"the saved lab is damaged: it refers to {error}, which it lacks") from None
    except (ValueError, OvsdbError, ProgramError) as error:
        raise Mistake(f"the saved lab is damaged: {error}") from None
    return network


def _start(lab: SavedLab, network: Network, progress: Callable[[str], None]) -> None:
    network.world.now = lab.now
    network.time_of_day = max(0.0, lab.now + lab.clock_offset_s)
    at_first = _machines_at_first(lab)
    devices: dict[str, Devices] = {}
    for number, saved in enumerate(at_first, 1):
        progress(f"host {saved.name} ({number} of {len(lab.machines)})")
        devices[saved.name] = _add_machine(network, saved)
    for saved in lab.machines:
        _configure_devices(network.host(saved.name), saved, devices[saved.name])
    # The hosts get their flows from the central databases, so these run for a while even if their node is off.
    for saved in at_first:
        if saved.is_off and not saved.is_central:
            network.nodes[saved.name].stop()
            network.stopped.add(saved.name)
        network.leftovers[saved.name] = list(saved.leftovers)

    progress("daemons")
    network.wait(0)
    _restore_registry(lab, network)
    for vm in lab.vms:
        network.vms[vm.name] = _vm_of(network, vm)
    network.settle()

    progress("addresses")
    for saved in lab.machines:
        for device in saved.devices:
            if device.clients is None:
                _obtain_leases(devices[saved.name][device.key], device)
    for saved in lab.machines:
        _restore_faults(network, saved, devices[saved.name])
    if at_first != lab.machines or any(map(_has_faults, lab.machines)):
        network.await_elections()


def _machines_at_first(lab: SavedLab) -> list[SavedMachine]:
    """The machines until their guests have addresses.

    A file of 26.3.10 has no leases. Its guests ask DHCP again, so their hosts and switches have to run that long.
    """
    if all(device.clients is not None for machine in lab.machines for device in machine.devices):
        return lab.machines
    return [_with_running_switch(machine) for machine in lab.machines]


def _with_running_switch(saved: SavedMachine) -> SavedMachine:
    stopped = [name for name in saved.stopped_daemons if name != SWITCH]
    # A central node runs at first in any case, and without ovn-northd if it is off.
    return replace(saved, is_off=saved.is_off and saved.is_central, stopped_daemons=stopped)


def _add_machine(network: Network, saved: SavedMachine) -> Devices:
    """Add a machine with its files, its databases, and its devices."""
    machine: Machine
    if saved.address:
        uplink = next((device.key for device in saved.devices if device.kind == "uplink"), UPLINK)
        machine = network.node(saved.name, saved.address, central=saved.is_central, uplink=uplink)
    else:
        machine = network.machine(saved.name)
    machine.shell.clock_offset_s = saved.clock_offset_s
    machine.shell.files.folders.update(saved.directories)
    machine.namespaces.names.update(saved.namespaces)
    machine.namespaces.loopbacks.update(saved.loopbacks)
    for namespace, name, value in saved.sysctls:
        machine.devices.settings[namespace, name] = value

    devices = _create_devices(network, machine, saved)
    if isinstance(machine, Node):
        _replace_databases(machine, saved.databases)
        # ovn-northd must not compile the changes that were waiting for it, and a switch that was stopped must not make
        # its host a gateway. ovn-controller has to run once, to rebuild the flows.
        _halt(machine, saved, (NORTHD,))
        if SWITCH in saved.stopped_daemons:
            machine.stop(SWITCH)
        if saved.is_off and saved.is_central:
            machine.stop(NORTHD)
    return devices


def _halt(node: Node, saved: SavedMachine, names: Iterable[str]) -> None:
    """Stop, pause or freeze those of some daemons that were so."""
    for name in names:
        if name in saved.stopped_daemons:
            node.stop(name)
        if name in saved.paused_daemons:
            node.daemons[name].machine.paused = True
        if name in saved.frozen_daemons:
            node.daemons[name].freeze()


def _replace_databases(node: Node, databases: dict[str, str]) -> None:
    node.stop()
    for name, text in databases.items():
        path, _, _ = PLACES[name]
        node.disk.remove(path)
        file = node.disk.create(path)
        file.append(text.encode())
        file.sync()
    node.disk.sync_folder("/")
    node.start()


def _create_devices(network: Network, machine: Machine, saved: SavedMachine) -> Devices:
    devices: Devices = {}
    for device in saved.devices:
        if device.kind == "uplink" and isinstance(machine, Node):
            devices[device.key] = machine.uplink
        elif device.kind == "card":
            lan = network.lans.get(device.link) or network.lan(device.link)
            devices[device.key] = machine.plug(device.key, lan)
        elif device.kind == "internal" and isinstance(machine, Node):
            devices[device.key] = machine.devices.add(device.key, 0, lambda frame: None)
            machine.vswitchd.add_internal_device(device.key, devices[device.key])
        else:
            devices[device.key] = machine.devices.add(device.name, 0, lambda frame: None, device.namespace)
    return devices


def _configure_devices(machine: Machine, saved: SavedMachine, devices: Devices) -> None:
    # Adding a node writes /etc/hosts on all nodes, so the files come only now.
    machine.shell.files.texts.update(saved.files)
    for device in saved.devices:
        _wire(machine, devices, device)
    for device in saved.devices:
        guest = devices[device.key]
        if device.bridge:
            machine.devices.bridges[devices[device.bridge]].add(guest)
        _configure(guest, device)
        for address in saved.loopbacks.get(device.namespace, ()):
            guest.stack.routing.local.add(ip_interface(address).ip)


def _wire(machine: Machine, devices: Devices, saved: SavedDevice) -> None:
    guest = devices[saved.key]
    if saved.kind == "veth":
        guest.peer = devices[saved.link]
        guest.far = guest.peer.hear
    elif saved.kind == "vlan":
        lower = devices[saved.link]
        lower.vlans[saved.vlan] = guest
        guest.far = partial(lower.send_tagged, saved.vlan)
    elif saved.kind == "bridge":
        machine.devices.bridges[guest] = LinuxBridge(guest)


def _configure(guest: Guest, saved: SavedDevice) -> None:
    guest.move(saved.namespace)
    guest.name = saved.name
    guest.mac = saved.mac
    guest.mtu = saved.mtu
    guest.up = saved.up
    restore_stack(guest, saved)
    guest.wake()


def _restore_registry(lab: SavedLab, network: Network) -> None:
    network.registry.own_routers.update(lab.routers)
    for saved in (*_switches_noted_in_rows(network), *lab.switches):
        switch = LabSwitch(network.northbound, "", saved.uuid, tuple(subnets_in(saved.subnets)))
        switch.dhcp = saved.dhcp
        network.registry.own_switches[saved.uuid] = switch


def _switches_noted_in_rows(network: Network) -> Iterator[SavedSwitch]:
    """The lab's switches in a file of 26.3.10, which described them in their `external_ids`."""
    for row in rows_of(network.northbound(), nb.LogicalSwitch).values():
        if subnets := row.external_ids.get("lab-subnets"):
            yield SavedSwitch(row.uuid, subnets.split(), row.external_ids.get("lab-dhcp", ""))


def _vm_of(network: Network, saved: SavedVm) -> Vm:
    switch = network.switch_with(saved.port)
    addresses = tuple(ip_address(address) for address in saved.addresses)
    vm = Vm(
        network,
        saved.name,
        saved.host,
        switch,
        saved.mac,
        addresses,
        saved.port,
        saved.device,
        saved.uses_dhcp,
        saved.is_routed_by_lab,
    )
    vm.interfaces = tuple(saved.interfaces or (f"{each}/{switch.subnet_of(each).prefixlen}" for each in addresses))
    vm.owns_port = saved.owns_port
    vm.is_running = saved.is_running
    vm.target = saved.target
    vm.own_options = saved.own_options
    vm._cable = tuple(saved.cable)
    vm._starts_with_parent = saved.starts_with_parent
    return vm


def _obtain_leases(guest: Guest, saved: SavedDevice) -> None:
    if saved.dhcp4 and saved.up:
        guest.dhcp()
    if saved.dhcp6 and saved.up:
        guest.dhcp6()


def _has_faults(saved: SavedMachine) -> bool:
    """Whether the machine has a fault that begins only after its daemons have run."""
    has_bad_cable = any(device.cable and not device.namespace for device in saved.devices)
    return has_bad_cable or bool(saved.frozen_daemons) or (saved.is_off and saved.is_central)


def _restore_faults(network: Network, saved: SavedMachine, devices: Devices) -> None:
    for device in saved.devices:
        change(devices[device.key].link, device.cable.split())
    if node := network.nodes.get(saved.name):
        _halt(node, saved, node.daemons)
        if saved.is_off:
            node.stop()
            network.stopped.add(saved.name)
