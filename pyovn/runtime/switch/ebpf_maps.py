"""The switch's eBPF programs at network devices. They stay when the process ends, and the next one finds them by the names of their
maps."""

from __future__ import annotations

import os
import struct
from collections.abc import Iterator

from pyovn.runtime.linux import bpf
from pyovn.vswitch.conntrack.record import RECORD_SIZE
from pyovn.vswitch.fastpath.entries import COUNTERS, ENTRY, KEY, STATES, USAGE_WORDS
from pyovn.vswitch.fastpath.program import PORT, Descriptors
from pyovn.vswitch.fastpath.shortcut import MAX_SHORTCUTS

MAX_PORTS = 16_384
INDEX, NUMBER = struct.Struct("=I"), struct.Struct("=Q")
FLOWS, PORTS, RECORDS, USAGE, TCP_STATES = "ovs_flows", "ovs_ports", "ovs_connections", "ovs_usage", "ovs_tcp_states"
_SHAPES = {
    FLOWS: (bpf.HASH, KEY.size, ENTRY.size, MAX_SHORTCUTS),
    PORTS: (bpf.HASH, INDEX.size, PORT.size, MAX_PORTS),
    RECORDS: (bpf.HASH, NUMBER.size, RECORD_SIZE, 2 * MAX_SHORTCUTS),
    USAGE: (bpf.ARRAY, INDEX.size, 8 * USAGE_WORDS * COUNTERS, 1),
    TCP_STATES: (bpf.ARRAY, INDEX.size, 8 * STATES, 1),
}
"""The kind, the sizes of keys and values, and the number of entries, by map name."""


def open_maps(inherited: dict[str, bpf.Map], most: int = STATES) -> dict[str, bpf.Map]:
    """All maps; new ones have room for at most `most` entries."""
    return {
        name: inherited.get(name) or bpf.create_map(kind, key_size, value_size, min(entries, most), name)
        for name, (kind, key_size, value_size, entries) in _SHAPES.items()
    }


def descriptors(maps: dict[str, bpf.Map]) -> Descriptors:
    """The maps as programs refer to them."""
    return Descriptors(*(maps[name].descriptor for name in (FLOWS, PORTS, RECORDS, USAGE, TCP_STATES)))


def maps_at(index: int) -> dict[str, bpf.Map]:
    """The maps of a previous process at a device. If a format differs, only ports and connections are taken over."""
    found: dict[str, bpf.Map] = {}
    for program in _programs_at(index):
        found = found or bpf.maps_of(program)
        os.close(program)
    usable = {name for name, shape in _SHAPES.items() if name in found and (found[name].key_size, found[name].value_size) == shape[1:3]}
    if len(usable) < len(_SHAPES):
        usable &= {PORTS, RECORDS}
    for key in keys_of(found[PORTS]) if PORTS in found.keys() - usable else ():
        release(*INDEX.unpack_from(key))
    for name in found.keys() - usable:
        os.close(found.pop(name).descriptor)
    return found


def attach(program: int, index: int) -> None:
    """Attach a program to a device; a previous one processes every frame until it is detached."""
    former = _programs_at(index)
    bpf.attach(program, index)
    _detach(former, index)


def release(index: int) -> None:
    """Detach the program from a device, if it exists."""
    _detach(_programs_at(index), index)


def items_of(table: bpf.Map) -> Iterator[tuple[bytes, bytes]]:
    """All keys of a map, with their values."""
    for keys, values in table.portions():
        for key_at, at in zip(range(0, len(keys), table.key_size), range(0, len(values), table.value_size)):
            yield keys[key_at : key_at + table.key_size], values[at : at + table.value_size]


def keys_of(table: bpf.Map) -> list[bytes]:
    """All keys of a map."""
    return [key for key, _ in items_of(table)]


def _programs_at(index: int) -> list[int]:
    """A switch's programs at a device."""
    programs = []
    for program in bpf.attached(index):
        maps = bpf.maps_of(program)
        for each in maps.values():
            os.close(each.descriptor)
        if FLOWS in maps:
            programs.append(program)
        else:
            os.close(program)
    return programs


def _detach(programs: list[int], index: int) -> None:
    for program in programs:
        bpf.detach(program, index)
        os.close(program)
