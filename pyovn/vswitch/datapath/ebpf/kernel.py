"""The eBPF programs and maps, the devices that they are attached to, and the upcall TAP device.

All of these stay in the kernel when ovs-vswitchd exits, and the next ovs-vswitchd takes them over if it uses the same
map layout.
"""

from __future__ import annotations

import os
import platform
import re
import secrets
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from itertools import compress, count
from typing import Any, NamedTuple

from pyovn.ebpf.language import Map, offsetof
from pyovn.ebpf.linking import Image
from pyovn.runtime.linux import bpf, ingress_programs, netdev
from pyovn.runtime.linux.bpf_loader import Maps
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.datapath.ebpf.compiled_programs import compiled
from pyovn.vswitch.datapath.ebpf.fragments import KernelFragments
from pyovn.vswitch.datapath.ebpf.program import injection, programs, upkeep
from pyovn.vswitch.datapath.ebpf.program.actions import ACTIONS
from pyovn.vswitch.datapath.ebpf.program.connections import (
    CONNECTION_INDEX,
    CONNECTIONS,
    SOURCE_INDEX,
    buckets_for,
    source_buckets_for,
)
from pyovn.vswitch.datapath.ebpf.program.flow_table import FLOW_INDEX, FLOWS, SHAPE, SHARDS, STATISTICS, Shape
from pyovn.vswitch.datapath.ebpf.program.index import ENTRIES_IN_USE
from pyovn.vswitch.datapath.ebpf.program.settings import (
    DEVICES,
    IP_UNDERLAY,
    MAX_PORTS,
    PORTS,
    SETTINGS,
    UNDERLAY,
    UPCALL_TAP,
    Device,
    Port,
    Role,
)
from pyovn.vswitch.datapath.ebpf.upcalls import Upcalls
from pyovn.vswitch.host.devices import open_tap

UPCALL_TAP_NAME = "ovs-uplink"
LAYOUT = 7
"""The version of the map layout, which is part of the names of programs and maps.

Increment it when the layout or meaning of any map changes, unless zeros are valid for a new map or field. A change to
`Connection` also needs a conversion in `leftovers`.
"""
PROGRAMS = (programs.receive, upkeep.upkeep, injection.inject)
RELEASE = [int(each) for each in re.findall(r"\d+", platform.release())[:2]]
"""The version of the running kernel."""
_UPCALL_QUEUE_LENGTH = 32767
"""The most that Linux allows. It cuts some long frames before it queues them, so one upcall can take many places."""
ACTIONS_PER_FLOW = 4
"""The ratio between the tables of actions and of flows, at their first and at their largest size."""


class TableSizes(NamedTuple):
    """The numbers of slots in the two tables that grow."""

    flows: int
    actions: int


def _flow_lengths(sizes: TableSizes) -> dict[Map[Any], int]:
    """The lengths of the maps that are replaced when a table grows."""
    return {
        FLOWS: sizes.flows,
        FLOW_INDEX: sizes.flows // ENTRIES_IN_USE,
        STATISTICS: SHARDS * sizes.flows,
        SHAPE: 1,
        ACTIONS: sizes.actions,
    }


def require_supported_machine() -> None:
    """Raise `NetdevError` if the programs would load on this machine, but not work."""
    if platform.machine() not in ("x86_64", "aarch64"):
        raise NetdevError(f"the memory ordering of {platform.machine()} is not supported")
    if "PREEMPT_RT" in platform.version() and RELEASE >= [6, 12]:
        # Refuse such kernels, because two packets could use the program's per-CPU memory at once
        # (CONFIG_PREEMPT_RT_NEEDS_BH_LOCK).
        raise NetdevError("real-time kernels are not supported, because they can preempt the eBPF program")


class Kernel:
    """The loaded eBPF programs and their maps. Raises `OSError` or `NetdevError` if the kernel rejects the programs."""

    def __init__(self, connection_slots: int, flow_slots: int, rundir: str = "") -> None:
        """Load the programs, which are cached in `rundir`.

        Existing maps are reused, unless their table of connections is too small.
        """
        require_supported_machine()
        with ExitStack() as opened:
            self.upcall_tap = open_tap(UPCALL_TAP_NAME)
            opened.callback(lambda: self.upcall_tap.close())
            self.maps = opened.enter_context(closing(self._inherit(connection_slots, flow_slots)))
            image, upkeep_image, injection_image = (compiled(each, rundir) for each in PROGRAMS)
            self.program = self._load(image)
            opened.callback(lambda: os.close(self.program))
            self.upkeep = self.maps.load(upkeep_image)
            opened.callback(os.close, self.upkeep)
            self.injection = self.maps.load(injection_image)
            opened.callback(os.close, self.injection)
            self._image = replace(image, places=[])
            self.settings, self.ports, self.devices = (
                self.maps.array(SETTINGS)[0],
                self.maps.array(PORTS),
                self.maps.hash(DEVICES),
            )
            self.fragments = KernelFragments(self.maps)
            self.slots = self.maps.array(CONNECTIONS).length
            self._configure()
            self._use_upcall_tap()
            self._opened = opened.pop_all()
        self.upcalls = Upcalls(self.maps, self.upcall_tap, self.fragments)
        first_bytes = self.ports.memory[offsetof(Port, "name") :: self.ports.stride]
        stored = ((bytes(self.ports[number].name).rstrip(b"\0"), number) for number in compress(count(), first_bytes))
        self.numbers = {os.fsdecode(name): number for name, number in stored}
        """Datapath port numbers by name, including those of a previous process. Port 0 is for packets that ovs-vswitchd
        itself originates.
        """
        self.names = {0: "", **{number: name for name, number in self.numbers.items()}}
        self._last_number = max(self.names)
        self.inherited_ports: set[int] = set()
        """The port numbers that the flows of a previous process refer to. They are not given to new ports."""

    def _inherit(self, slots: int, flow_slots: int) -> Maps:
        prefix = f"{ingress_programs.FAMILY}{LAYOUT}"
        inherited = ingress_programs.maps_at(netdev.must_read_link(UPCALL_TAP_NAME).ifindex)
        existing = inherited.get(prefix + CONNECTIONS.name)
        self.has_new_table = existing is None or existing.entries < slots
        slots = max(slots, existing.entries if existing else 0)
        for name in list(inherited):
            if not name.startswith(prefix) or self.has_new_table:
                os.close(inherited.pop(name).descriptor)
        lengths = _flow_lengths(TableSizes(flow_slots, ACTIONS_PER_FLOW * flow_slots))
        lengths |= {CONNECTIONS: slots, CONNECTION_INDEX: buckets_for(slots), SOURCE_INDEX: source_buckets_for(slots)}
        return Maps(prefix, inherited, lengths)

    def _load(self, image: Image) -> int:
        self.maps.array(SHAPE)[0] = Shape(self.maps.array(FLOWS).length, self.maps.array(FLOW_INDEX).length)
        return self.maps.load(image)

    def load_with_new_flow_maps(self, sizes: TableSizes) -> int:
        """Replace the maps of flows and actions by empty ones, and return a program that uses them, for
        `use_program`.
        """
        self.maps.replace(_flow_lengths(sizes))
        return self._load(self._image)

    def use_program(self, program: int) -> None:
        """Attach a program in place of the present one, on all devices."""
        old, self.program = self.program, program
        os.close(old)
        hooks = {(device.ifindex, bpf.INGRESS) for device, _ in self.devices.items()}
        for ifindex, hook in ((self.settings.upcall_tap, bpf.EGRESS), *hooks):
            # The device may be gone. Otherwise its packets take the slow path, because the old program is left without
            # flows.
            with suppress(OSError):
                ingress_programs.exchange(program, ifindex, hook)

    def _configure(self) -> None:
        settings = self.settings
        settings.secret = settings.secret or secrets.randbits(63)
        settings.vlan_limit = settings.vlan_limit or 1
        settings.connection_buckets, settings.usable_slots = buckets_for(self.slots), self.slots
        settings.can_change_family = RELEASE >= [6, 3]

    def _use_upcall_tap(self) -> None:
        netdev.silence(UPCALL_TAP_NAME)
        netdev.set_queue_length(UPCALL_TAP_NAME, _UPCALL_QUEUE_LENGTH)
        netdev.set_up(UPCALL_TAP_NAME)
        self.settings.upcall_tap = netdev.must_read_link(UPCALL_TAP_NAME).ifindex
        # The egress comes first, because before Linux 6.6 its qdisc serves both directions.
        ingress_programs.attach(self.program, self.settings.upcall_tap, bpf.EGRESS)
        self.attach(self.settings.upcall_tap, Role(UPCALL_TAP))
        self.upcall_tap.persist(True)

    def renew_upcall_tap(self) -> None:
        """Recreate the upcall TAP device after it has been deleted."""
        self.devices.remove(Device(self.settings.upcall_tap))
        self.upcall_tap.close()
        self.upcall_tap = self.upcalls.tap = open_tap(UPCALL_TAP_NAME)
        self._use_upcall_tap()

    def attach(self, ifindex: int, role: Role) -> None:
        """Attach the eBPF program to a device's ingress."""
        self.devices.put(Device(ifindex), role)
        ingress_programs.attach(self.program, ifindex)

    def attach_underlay(self) -> None:
        """Attach this process's program to the underlay devices, replacing the program of a previous process."""
        for device, role in list(self.devices.items()):
            if role.kind in (UNDERLAY, IP_UNDERLAY):
                try:
                    self.attach(device.ifindex, role)
                except OSError:
                    self.devices.remove(device)

    def detach(self, ifindex: int) -> None:
        """Detach the eBPF program from a device, so that the host receives the device's packets again."""
        ingress_programs.detach(ifindex)
        self.devices.remove(Device(ifindex))

    def add_port(self, name: str, ifindex: int = 0, mtu: int = 0) -> int:
        """Add or update a port, and return its number.

        New ports get numbers round-robin, which delays the reuse of a number.
        """
        if name not in self.numbers:
            free = ((self._last_number + step) % MAX_PORTS for step in range(1, MAX_PORTS + 1))
            if (
                number := next(
                    (each for each in free if each not in self.names and each not in self.inherited_ports), None
                )
            ) is None:
                raise NetdevError(f"the datapath has {MAX_PORTS - 1} ports, which is the maximum")
            self.numbers[name] = number
            self.names[number] = name
            self._last_number = number
        port = self.ports[self.numbers[name]]
        port.name[:] = list(os.fsencode(name).ljust(len(port.name), b"\0"))
        port.mtu = mtu
        port.ifindex = ifindex
        return self.numbers[name]

    def remove_port(self, name: str) -> None:
        """Free a port's number; packets for it are dropped from now on."""
        number = self.numbers.pop(name)
        del self.names[number]
        port = self.ports[number]
        port.ifindex, port.name[:] = 0, [0] * len(port.name)

    def close(self, *, is_final: bool) -> None:
        """Close the file descriptors.

        Unless `is_final`, the eBPF program stays attached and keeps forwarding with its installed flows.
        """
        if is_final:
            for device, _ in list(self.devices.items()):
                self.detach(device.ifindex)
            self.upcall_tap.persist(False)
        self._opened.close()
        self.upkeep = -1
