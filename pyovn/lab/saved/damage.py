"""Finds the damage in a saved lab that its types do not show, before anything starts.

A file with a digest is whole. These checks are for files without one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator

import msgspec

from pyovn.core.mistake import Mistake
from pyovn.lab.saved.file import SavedDevice, SavedLab, SavedMachine
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.storage.log import decode
from pyovn.schemas import nb, sb, vswitch

SNAPSHOT_RECORDS = 2
"""A saved database has its schema, and one record with all rows."""


def check(lab: SavedLab) -> None:
    """Raise `Mistake` for the first damage."""
    for damage in _in_lab(lab):
        raise Mistake(f"the saved lab is damaged: {damage}")


def _in_lab(lab: SavedLab) -> Iterator[str]:
    for name in _repeated(machine.name for machine in lab.machines) + _repeated(vm.name for vm in lab.vms):
        yield f"several machines have the name {name}"
    for address in _repeated(machine.address for machine in lab.machines if machine.address):
        yield f"several hosts have the address {address}"
    hosts = {machine.name for machine in lab.machines if machine.address}
    for vm in lab.vms:
        for host in (vm.host, vm.target or vm.host):
            if host not in hosts:
                yield f"the host {host} of {vm.name} is missing"
    for machine in lab.machines:
        yield from _in_databases(machine)
        yield from _in_devices(machine)


def _in_databases(machine: SavedMachine) -> Iterator[str]:
    expected = {vswitch.SCHEMA} if machine.address else set()
    if machine.is_central:
        expected |= {nb.SCHEMA, sb.SCHEMA}
    for name in sorted(expected ^ machine.databases.keys()):
        yield f"{machine.name} {'lacks' if name in expected else 'cannot have'} the database {name}"
    for name, text in machine.databases.items():
        try:
            contents = decode(text.encode(), name, members=msgspec.Raw)
        except OvsdbError, UnicodeError:
            yield f"the database {name} of {machine.name} is unreadable"
            continue
        if contents.warning or len(contents.records) < SNAPSHOT_RECORDS:
            yield f"the database {name} of {machine.name} is cut off or changed"


def _in_devices(machine: SavedMachine) -> Iterator[str]:
    if machine.address and not machine.devices:
        yield f"{machine.name} has no devices"
    for key in _repeated(device.key for device in machine.devices):
        yield f"{machine.name} has the device {key} twice"
    if sum(device.kind == "uplink" for device in machine.devices) > bool(machine.address):
        yield f"{machine.name} has too many uplinks"
    devices = {device.key: device for device in machine.devices}
    for device in machine.devices:
        if not _is_wired(device, devices) or (device.kind == "internal" and not machine.address):
            yield f"the device {device.key} of {machine.name} is connected to something that does not exist"
        if device.namespace and device.namespace not in machine.namespaces:
            yield f"{machine.name} lacks the namespace {device.namespace}"


def _is_wired(device: SavedDevice, devices: dict[str, SavedDevice]) -> bool:
    bridge = devices.get(device.bridge)
    if device.bridge and (bridge is None or bridge is device or bridge.kind != "bridge"):
        return False
    other = devices.get(device.link)
    if device.kind == "veth":
        return other is not None and other is not device and other.link == device.key
    if device.kind == "vlan":
        # The chain of lower devices must end.
        for _ in devices:
            if other is None or other.kind != "vlan":
                return other is not None
            other = devices.get(other.link)
        return False
    return device.kind != "card" or bool(device.link)


def _repeated(names: Iterable[str]) -> list[str]:
    return [name for name, count in Counter(names).items() if count > 1]
