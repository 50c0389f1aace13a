"""Puts the rows of several zones into one northbound and one southbound database.

Names, UUIDs and tunnel keys that several zones use are made unique. A host that is remote in one zone and real in
another gets one row. Each remote port gets an option that names the real port, or else says why the path ends there.

For example, the zones a and b each have a VM `web`, and a copy of a transit switch with a's port `ts-a`. The VMs become
`web.a` and `web.b`. The real port keeps the name `ts-a`, and b's remote copy becomes `ts-a.in_zone_1`, with the option
`HOME` set to `ts-a`. `unmarked` removes such suffixes from the output.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import count

from pyovn.catalogue.fix import Fix
from pyovn.diagnostics.model.database.ports import GAP, HOME
from pyovn.diagnostics.model.network.provenance import Provenance
from pyovn.diagnostics.model.network.view import MACHINES
from pyovn.diagnostics.model.network.words import missing_zone
from pyovn.diagnostics.model.zones.agreement import Homes, tunnel_fault
from pyovn.diagnostics.model.zones.rows import Renaming, ZoneRows, insertions
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.foreign import Origin
from pyovn.ovsdb.row import NO_UUID, Table, replace
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import ChassisConfig

_MARK = ".in_zone_"
_MARKED = re.compile(rf"{re.escape(_MARK)}\d+")


def unmarked(text: str) -> str:
    """A text with the original names of address sets, and of the ports that are no VMs."""
    return _MARKED.sub("", text)


class Joined:
    """The rows of some zones, as one network. A VM whose name another zone uses too is called NAME.ZONE."""

    def __init__(self, zones: Sequence[ZoneRows], *, on_hosts: bool) -> None:
        self.zones = zones
        self._on_hosts = on_hosts
        self._homes = Homes(zones)
        self.renamings = {zone: Renaming() for zone in zones}
        self._dropped: set[tuple[ZoneRows, str]] = set()
        """The rows that are left out because another zone has an equal or better one."""
        self._keys: dict[ZoneRows, dict[int, int]] = {}
        self._name_ports()
        self._name_sets()
        self._separate_uuids()
        self._merge_hosts()
        self._number_datapaths()
        self._owners: dict[str, ZoneRows] = {}
        self.northbound = insertions(row for zone in zones for row in self._rows(zone, is_northbound=True))
        self.southbound = insertions(row for zone in zones for row in self._rows(zone, is_northbound=False))

    def zone_of(self, uuid: str) -> ZoneRows | None:
        """The zone of a northbound row, of a datapath, or of a host's template variables."""
        return self._owners.get(uuid)

    def provenance_of(self, zone: ZoneRows) -> Provenance | None:
        """The origin of a zone's rows, with the names and UUIDs of the joined network."""
        if zone.provenance is None:
            return None
        renaming = self.renamings[zone]
        northbound, southbound, _ = zone.provenance

        def renamed(change: Change) -> Change:
            old, new = (row and renaming.row(row) for row in (change.old, change.new))
            return Change(change.table, renaming.uuids.get(change.uuid, change.uuid), old, new)

        northbound = northbound._replace(tail=tuple(tuple(map(renamed, changes)) for changes in northbound.tail))
        if southbound:
            southbound = southbound._replace(
                moving_ports=frozenset(renaming.uuids.get(uuid, uuid) for uuid in southbound.moving_ports)
            )
        northbound_root = next(iter(zone.table(nb.NBGlobal).values()), nb.NBGlobal())
        southbound_root = next(iter(zone.table(sb.SBGlobal).values()), sb.SBGlobal())
        return Provenance(northbound, southbound, (northbound_root, southbound_root))

    def in_zone(self, zone: ZoneRows, command: Fix) -> Fix:
        """A command with the names and UUIDs that its rows have in their zone."""
        renaming = self.renamings[zone]
        old = {new: old for old, new in (*renaming.ports.items(), *renaming.uuids.items()) if _MARK not in new}
        names = re.compile("|".join(rf"(?<![\w.-]){re.escape(new)}(?![\w.-])" for new in old) or "(?!)")

        def restored(text: str) -> str:
            return unmarked(names.sub(lambda found: old[found[0]], text))

        return command.rewritten(restored)

    def _name_ports(self) -> None:
        types = {zone: _port_types(zone) for zone in self.zones}
        vm_names = Counter[str]()
        for zone in self.zones:
            vm_names.update(name for name, kind in types[zone].items() if kind in MACHINES)

        taken = set(vm_names)
        # Real ports come first, so that they keep their names, and their remote copies are renamed.
        for is_remote in (False, True):
            for number, zone in enumerate(self.zones):
                new_names = self.renamings[zone].ports
                suffix = re.sub(r"[^A-Za-z0-9_.-]+", "-", zone.name).strip("-.")
                for name, kind in types[zone].items():
                    if kind in MACHINES:
                        if vm_names[name] > 1:
                            new_names[name] = f"{name}.{suffix}"
                    elif (kind == "remote") == is_remote:
                        if name in taken:
                            new_names[name] = f"{name}{_MARK}{number}"
                        taken.add(name)

    def _name_sets(self) -> None:
        """Keep one row for an address set that is equal in all zones.

        Otherwise each zone gets its own name, even one that lacks it.
        """
        contents: dict[str, list[frozenset[str]]] = {}
        for zone in self.zones:
            for row in zone.table(sb.AddressSet).values():
                contents.setdefault(row.name, []).append(frozenset(row.addresses))
        equal = {name for name, some in contents.items() if len(some) == len(self.zones) and len(set(some)) == 1}
        kept: set[str] = set()
        for number, zone in enumerate(self.zones):
            rows = {row.name: row.uuid for row in zone.table(sb.AddressSet).values()}
            if number > 0:
                self._dropped |= {(zone, rows[name]) for name in equal}
            # The first zone that has a set keeps its name.
            own = (rows.keys() - kept) | equal
            self.renamings[zone].sets = {name: f"{name}{_MARK}{number}" for name in contents if name not in own}
            kept |= own

    def _separate_uuids(self) -> None:
        """Zones share UUIDs if they were cloned or compiled here.

        The first digits stay, because stage hints refer to them.
        """
        taken: set[str] = set()
        for number, zone in enumerate(self.zones):
            own = {row.uuid for row in (*zone.northbound, *zone.southbound)} - {NO_UUID}
            # The third group of a random UUID begins with 4, so one that begins with f is free.
            third_group = f"{0xF000 + number:x}"
            self.renamings[zone].uuids = {uuid: uuid[:14] + third_group + uuid[18:] for uuid in own & taken}
            taken |= own

    def _merge_hosts(self) -> None:
        rows = [(zone, row) for zone in self.zones for row in zone.table(sb.Chassis).values()]
        kept: dict[str, str] = {}
        for zone, row in sorted(rows, key=lambda each: ChassisConfig.is_remote(each[1].other_config)):
            uuids = self.renamings[zone].uuids
            parts = list[str](row.encaps)
            if row.name in kept and ChassisConfig.is_remote(row.other_config):
                uuids[row.uuid] = kept[row.name]
                self._dropped |= {(zone, str(row.uuid)), *((zone, uuid) for uuid in parts)}
            kept.setdefault(row.name, uuids.get(row.uuid, row.uuid))

    def _number_datapaths(self) -> None:
        """Port groups and learned MAC addresses refer to datapaths by key.

        Choose the next free one, so that small keys stay small.
        """
        taken = {row.tunnel_key for zone in self.zones for row in zone.table(sb.DatapathBinding).values()}
        used = set[int]()
        searches = dict[int, Iterator[int]]()
        for zone in self.zones:
            keys = self._keys[zone] = {}
            for key in sorted(row.tunnel_key for row in zone.table(sb.DatapathBinding).values()):
                if key in used:
                    keys[key] = next(free for free in searches.setdefault(key, count(key)) if free not in taken)
                    taken.add(keys[key])
                used.add(key)

    def _rows(self, zone: ZoneRows, *, is_northbound: bool) -> Iterator[Table]:
        renaming = self.renamings[zone]
        compiled = max((row.sb_cfg for row in zone.table(nb.NBGlobal).values()), default=0)
        for change in zone.northbound if is_northbound else zone.southbound:
            if change.new is None or (zone, change.uuid) in self._dropped:
                continue
            row = change.new if change.table is Origin else renaming.row(self._adapted(zone, change.new, compiled))
            if is_northbound or change.table in (sb.DatapathBinding, sb.ChassisTemplateVar):
                self._owners[row.uuid] = zone
            yield row

    def _adapted(self, zone: ZoneRows, row: Table, compiled: int) -> Table:
        """A row with the keys of the joined network.

        Sequence numbers are counted from the one that the zone has compiled.
        """
        keys = self._keys[zone]
        match row:
            case sb.PortBinding(type="remote"):
                return replace(row, options=row.options | self._continuation(zone, row))
            case sb.DatapathBinding():
                return replace(row, tunnel_key=keys.get(row.tunnel_key, row.tunnel_key))
            case sb.FDB():
                return replace(row, dp_key=keys.get(row.dp_key, row.dp_key))
            case sb.PortGroup():
                key, _, name = row.name.partition("_")
                return replace(row, name=f"{keys[int(key)]}_{name}") if key.isdecimal() and int(key) in keys else row
            case sb.ChassisPrivate():
                return replace(row, nb_cfg=row.nb_cfg - compiled)
            case nb.NBGlobal():
                return replace(row, nb_cfg=row.nb_cfg - compiled, sb_cfg=0)
        return row

    def _continuation(self, zone: ZoneRows, remote: sb.PortBinding) -> dict[str, str]:
        home = self._homes.of(zone, remote)
        name = remote.logical_port
        if remote.datapath not in zone.switches:
            return {GAP: f"the path continues at {name}, and pyovn does not follow a transit router into another zone"}
        if home is None:
            return {GAP: missing_zone(remote, zone.chassis_of(remote))}
        if self._on_hosts and (fault := tunnel_fault(zone, remote, home)):
            return {GAP: f"the remote port {name} of zone {zone.name} may not lead to zone {home.zone.name}: {fault}"}
        return {HOME: self.renamings[home.zone].ports.get(name, name)}


def _port_types(zone: ZoneRows) -> dict[str, str]:
    """The type of each port, also of those that ovn-northd has skipped."""
    types = {row.name: "patch" for row in zone.table(nb.LogicalRouterPort).values()}
    types |= {row.name: row.type for row in zone.table(nb.LogicalSwitchPort).values()}
    return types | {name: row.type for name, row in zone.ports.items()}
