"""Finds the real port for each remote port, and the facts on which zones disagree."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from pyovn.catalogue.hosts import title_of
from pyovn.core.listing import some_of
from pyovn.diagnostics.model.network.addresses import addresses_in, macs_in
from pyovn.diagnostics.model.network.words import missing_zone
from pyovn.diagnostics.model.zones.rows import ZoneRows, insertions
from pyovn.ovsdb.row import Table, defaults_of, make
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import SwitchConfig
from pyovn.schemas.sb_settings import ChassisConfig, PortOptions

_OWNER_TYPE = "k8s.ovn.org/owner-type"
_OF_ALL_NODES = ("Namespace", "PodSelector")
"""The owners of the address sets that ovn-kubernetes fills with the pods of all nodes."""
_COMPARED: dict[type[Table], str] = {
    nb.AddressSet: "name addresses external_ids",
    nb.LogicalSwitch: "name other_config",
    sb.Chassis: "name hostname encaps other_config",
    sb.DatapathBinding: "tunnel_key external_ids",
    sb.Encap: "ip",
    sb.PortBinding: "logical_port type datapath tunnel_key chassis mac options external_ids",
}
"""The columns that this module reads."""


class Home(NamedTuple):
    """A port in the zone in which it is not remote."""

    zone: ZoneRows
    port: sb.PortBinding

    @property
    def entries(self) -> tuple[str, ...]:
        """The addresses of the port's VM or router."""
        return self.zone.ports.get(PortOptions.peer(self.port.options), self.port).mac

    @property
    def chassis(self) -> sb.Chassis | None:
        """The host to which other zones must send the port's packets, if only one will do."""
        router_port = self.zone.ports.get(PortOptions.peer(self.port.options), self.port)
        return self.zone.chassis_of(
            self.zone.ports.get(PortOptions.chassis_redirect_port(router_port.options), router_port)
        )


class Disagreement(NamedTuple):
    zone: str
    table: str
    row: str
    fact: str
    column: str = ""
    home: Home | None = None
    """The real port, if the zone has no remote port for it, or one with other addresses."""


class Homes:
    """The ports of some zones' switches. Copies of a switch have the same name, and so have the copies of a port."""

    def __init__(self, zones: Sequence[ZoneRows]) -> None:
        self.by_switch: dict[str, dict[str, list[Home]]] = {}
        for zone in zones:
            for port in zone.ports.values():
                if port.type != "remote" and port.datapath in zone.switches:
                    by_port = self.by_switch.setdefault(zone.switches[port.datapath], {})
                    by_port.setdefault(port.logical_port, []).append(Home(zone, port))

    def of(self, zone: ZoneRows, remote: sb.PortBinding) -> Home | None:
        """The port that a remote port stands for. While a VM migrates, two zones have it."""
        homes = self.by_switch.get(zone.switches.get(remote.datapath, ""), {}).get(remote.logical_port, [])
        chassis = zone.chassis_of(remote)
        return max(
            homes, key=lambda home: bool(chassis and home.chassis and home.chassis.name == chassis.name), default=None
        )


class ComparedRows:
    """Reduces zones to the rows and columns that this module reads.

    The nodes of a cluster repeat most values, which are stored once.
    """

    def __init__(self) -> None:
        self._values: dict[object, Any] = {}

    def of(self, zone: ZoneRows) -> ZoneRows:
        sets = [row for row in zone.table(nb.AddressSet).values() if row.external_ids.get(_OWNER_TYPE) in _OF_ALL_NODES]
        northbound = [*zone.table(nb.LogicalSwitch).values(), *sets]
        southbound = [
            row
            for table in (sb.Chassis, sb.DatapathBinding, sb.Encap, sb.PortBinding)
            for row in zone.table(table).values()
        ]
        reduced = (insertions(map(self._reduced, rows)) for rows in (northbound, southbound))
        return ZoneRows(zone.name, *reduced, has_hosts=zone.has_hosts)

    def _reduced(self, row: Table) -> Table:
        table = type(row)
        values = {column: self._shared(getattr(row, column)) for column in _COMPARED[table].split()}
        return make(table, row.uuid, (defaults_of(table) | values).values(), "")

    def _shared(self, value: Any) -> Any:
        if isinstance(value, dict):
            return self._values.setdefault((dict, *value.items()), value)
        return self._values.setdefault(value, value) if isinstance(value, str | tuple) else value


def tunnel_fault(zone: ZoneRows, remote: sb.PortBinding, home: Home) -> str:
    """The reason why the packets that a zone sends to a remote port may not get to the real one; empty if there is
    none.
    """
    there = f"in zone {home.zone.name}"
    key_here = zone.table(sb.DatapathBinding)[remote.datapath].tunnel_key
    key_there = home.zone.table(sb.DatapathBinding)[home.port.datapath].tunnel_key
    if key_here != key_there:
        return f"its switch has the tunnel key {key_here}, but {key_there} {there}"
    if remote.tunnel_key != home.port.tunnel_key:
        return f"it has the tunnel key {remote.tunnel_key}, but {home.port.tunnel_key} {there}"
    chassis = zone.chassis_of(remote)
    if chassis is None:
        return "it is not bound to a host"
    own = next((row for row in home.zone.table(sb.Chassis).values() if row.name == chassis.name), None)
    if own is None or ChassisConfig.is_remote(own.other_config):
        return f"it is bound to the chassis {chassis.name}, which is not {there}"
    if home.chassis is not None and home.chassis is not own:
        return f"it is bound to {title_of(own)}, but to {title_of(home.chassis)} {there}"
    used = _endpoints(zone, chassis)
    real = _endpoints(home.zone, own)
    if not used <= real:
        return f"its host has the tunnel endpoint {some_of(sorted(used))}, but {some_of(sorted(real))} {there}"
    return ""


def _endpoints(zone: ZoneRows, chassis: sb.Chassis) -> set[str]:
    encaps = zone.table(sb.Encap)
    return {encaps[uuid].ip for uuid in chassis.encaps if uuid in encaps}


def disagreements(zones: Sequence[ZoneRows]) -> Iterator[Disagreement]:
    homes = Homes(zones)
    hosts = {
        row.name: zone
        for zone in zones
        for row in zone.table(sb.Chassis).values()
        if not ChassisConfig.is_remote(row.other_config)
    }
    for zone in zones:
        for remote in zone.ports.values():
            if remote.type == "remote" and remote.datapath in zone.switches:
                yield from _of_remote_port(zone, remote, homes.of(zone, remote), hosts)
    yield from _missing_ports(zones, homes)
    yield from _stale_sets(zones)


def _of_remote_port(
    zone: ZoneRows, remote: sb.PortBinding, home: Home | None, hosts: dict[str, ZoneRows]
) -> Iterator[Disagreement]:
    row = zone.name, "Logical_Switch_Port", remote.logical_port
    if home is None:
        chassis = zone.chassis_of(remote)
        if chassis and chassis.name in hosts:
            yield Disagreement(*row, f"the zone {hosts[chassis.name].name} of its host has no such port")
        return
    if zone.has_hosts and home.zone.has_hosts and (fault := tunnel_fault(zone, remote, home)):
        yield Disagreement(*row, fault)
    ours, theirs = ({*macs_in(texts), *map(str, addresses_in(texts))} for texts in (remote.mac, home.entries))
    if ours != theirs and "dynamic" not in "".join(home.entries):
        fact = (
            f"it has the addresses {', '.join(remote.mac) or 'none'}, but {', '.join(home.entries) or 'none'} in zone "
            f"{home.zone.name}"
        )
        yield Disagreement(*row, fact, "addresses", home)


def missing_zones(zones: Sequence[ZoneRows]) -> list[str]:
    """A sentence for each remote port whose zone is not among these."""
    own = {port.logical_port for zone in zones for port in zone.ports.values() if port.type != "remote"}
    hosts = {
        row.name
        for zone in zones
        for row in zone.table(sb.Chassis).values()
        if not ChassisConfig.is_remote(row.other_config)
    }
    gaps: dict[str, str] = {}
    for zone in zones:
        for name, port in sorted(zone.ports.items()):
            host = chassis.name if (chassis := zone.chassis_of(port)) else name
            if name not in own and host not in hosts:
                gaps.setdefault(name, missing_zone(port, chassis))
    return sorted(gaps.values())


def shared_switches(zone: ZoneRows) -> set[str]:
    """The names of the switches that a zone shares with others."""
    marked = {row.name for row in zone.table(nb.LogicalSwitch).values() if SwitchConfig.interconn_ts(row.other_config)}
    datapaths = {port.datapath for port in zone.ports.values() if port.type == "remote"}
    return marked | {name for uuid, name in zone.switches.items() if uuid in datapaths}


def _missing_ports(zones: Sequence[ZoneRows], homes: Homes) -> Iterator[Disagreement]:
    """The ports that a zone does not know.

    A transit switch announces all its router ports; any other port counts if it is a pod's, or if some zone has it as a
    remote port.
    """
    announced = {port.logical_port for zone in zones for port in zone.ports.values() if port.type == "remote"}
    shared = {zone: shared_switches(zone) for zone in zones}
    for zone in zones:
        for switch in sorted(shared[zone]):
            for name, (home, *_) in homes.by_switch.get(switch, {}).items():
                is_due = name in announced or home.port.external_ids.get("pod") == "true" or _is_transit_port(home)
                if is_due and name not in zone.ports and switch in shared[home.zone]:
                    fact = f"it has no remote port for {name} of zone {home.zone.name}"
                    yield Disagreement(zone.name, "Logical_Switch", switch, fact, "ports", home)


def _is_transit_port(home: Home) -> bool:
    """Whether a port joins a router to a switch that has no VMs in this zone."""
    beside = (port for port in home.zone.ports.values() if port.datapath == home.port.datapath)
    return PortOptions.peer in home.port.options and all(port.type for port in beside)


def _stale_sets(zones: Sequence[ZoneRows]) -> Iterator[Disagreement]:
    """The address sets that should be equal in all zones, and differ from the most common contents."""
    copies: dict[str, list[tuple[ZoneRows, nb.AddressSet]]] = {}
    for zone in zones:
        for row in zone.table(nb.AddressSet).values():
            if row.external_ids.get(_OWNER_TYPE) in _OF_ALL_NODES:
                copies.setdefault(row.name, []).append((zone, row))
    for name, some in sorted(copies.items()):
        contents = [frozenset(row.addresses) for _, row in some]
        usual = Counter(contents).most_common(1)[0][0]
        other = some[contents.index(usual)][0].name
        for (zone, row), own in zip(some, contents):
            parts = []
            if missing := usual - own:
                parts.append(f"lacks {some_of(sorted(missing))}")
            if extra := own - usual:
                parts.append(f"has {some_of(sorted(extra))}")
            if parts:
                owner = row.external_ids.get("k8s.ovn.org/name", name)
                yield Disagreement(
                    zone.name,
                    "Address_Set",
                    name,
                    f"unlike in zone {other}, this set for {owner} {' and '.join(parts)}",
                )
