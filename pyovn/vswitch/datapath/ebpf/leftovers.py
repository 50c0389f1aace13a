"""The state that an eBPF datapath has left in the kernel, whether from a previous process, an earlier release, or this
process before it changed providers.

The maps are found through the eBPF program that is attached to the upcall TAP device. Connections and their
limits are taken over from any map layout.
"""

from __future__ import annotations

import os
import re
import socket
from contextlib import suppress
from itertools import starmap
from mmap import mmap

from pyovn.ebpf.language import sizeof
from pyovn.runtime.linux import bpf, ingress_programs, netdev
from pyovn.runtime.linux.bpf_loader import SharedArray
from pyovn.runtime.linux.netdev import NetdevError
from pyovn.vswitch.conntrack import record
from pyovn.vswitch.datapath.ebpf import old_slots
from pyovn.vswitch.datapath.ebpf.connections import pack, zones_with
from pyovn.vswitch.datapath.ebpf.kernel import UPCALL_TAP_NAME
from pyovn.vswitch.datapath.ebpf.program.connections import CONNECTIONS, ZONES, Connection, Zone
from pyovn.vswitch.datapath.ebpf.program.settings import SETTINGS, Settings
from pyovn.vswitch.datapath.module.vports import delete_device

UPCALL_TAP_NAMES = UPCALL_TAP_NAME, "ovs-ebpf"
"""The names of the upcall TAP device: the current name, and the name in map layout 1."""
_TUNNEL_DEVICE = re.compile(r"(genev|vxlan)_sys_\d+")


class Leftovers:
    """The eBPF datapath state left in this network namespace.

    Empty while another ovs-vswitchd has the upcall TAP device open.
    """

    def __init__(self, now: float) -> None:
        self._upcall_taps = [name for name in UPCALL_TAP_NAMES if netdev.is_unused_tap(name)]
        self._now = now
        self._tables: dict[str, bpf.Map] = {}
        self.limits: dict[int | None, int] = {}
        """The limits by conntrack zone; None is the key of the default."""
        for name in self._upcall_taps:
            with suppress(OSError, NetdevError):
                self._keep_tables(ingress_programs.maps_at(netdev.must_read_link(name).ifindex))

    def _keep_tables(self, maps: dict[str, bpf.Map]) -> None:
        for name, kernel_map in maps.items():
            is_table = (name, kernel_map.value_size) == (record.MAP_NAME, record.RECORD.size)
            if is_table or (
                name.endswith(CONNECTIONS.name) and kernel_map.value_size in (sizeof(Connection), old_slots.OLD_SIZE)
            ):
                self._tables[name] = kernel_map
            else:
                self._note_limits(name, kernel_map)
                os.close(kernel_map.descriptor)

    def _note_limits(self, name: str, limit_map: bpf.Map) -> None:
        """Read the conntrack limits from an old map.

        Since layout 5, `Zone` is unchanged and `Settings` has only grown at its end.
        """
        layout, declared = re.findall(rf"^(?:{ingress_programs.FAMILY}(\d+))?(.*)", name)[0]
        if int(layout or 0) >= 5 and declared == ZONES.name:
            zones = SharedArray(limit_map, Zone)
            self.limits |= {zone: zones[zone].limit - 1 for zone in zones_with(zones, "limit")}
        elif int(layout or 0) >= 5 and declared == SETTINGS.name:
            ((_, settings),) = limit_map.items()
            self.limits[None] = Settings.from_buffer_copy(settings.ljust(sizeof(Settings), b"\0")).default_zone_limit

    @property
    def are_there(self) -> bool:
        """Whether an upcall TAP device exists that no process has open, so that `remove` has work to do."""
        return bool(self._upcall_taps)

    def take_connections(self, *, is_wanted: bool = True) -> bytes:
        """A copy of the entries of the old connection table. Later calls return no entries."""
        slots = b"".join(starmap(self._slots_of, self._tables.items())) if is_wanted else b""
        while self._tables:
            os.close(self._tables.popitem()[1].descriptor)
        return slots

    def _slots_of(self, name: str, table: bpf.Map) -> bytes:
        if name == record.MAP_NAME:
            return pack(record.read_record(stored, self._now) for _, stored in table.items())
        with mmap(table.descriptor, table.entries * table.value_size) as memory:
            return old_slots.converted(memory[:]) if table.value_size == old_slots.OLD_SIZE else memory[:]

    def remove_tunnel_devices(self, but: int = -1) -> None:
        """Delete the kernel tunnel devices that have a pyovn eBPF program attached, unless it is the program with file
        descriptor `but`.
        """
        if not self._upcall_taps:
            return
        for ifindex, name in socket.if_nameindex():
            if _TUNNEL_DEVICE.fullmatch(name) and ingress_programs.detach(ifindex, but):
                delete_device(name)

    def remove(self, but: int = -1) -> None:
        """Remove the leftover programs and their devices. The program with descriptor `but` and its devices stay."""
        self.take_connections(is_wanted=False)
        self.remove_tunnel_devices(but)
        if not self._upcall_taps:
            return
        for ifindex, name in socket.if_nameindex():
            if name not in self._upcall_taps:
                ingress_programs.detach(ifindex, but)
            elif but < 0 or name != UPCALL_TAP_NAME:
                delete_device(name)
        self._upcall_taps = []
