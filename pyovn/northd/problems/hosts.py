"""Checks for northbound rows that name a missing chassis or physical network, and collects the problems that hosts
report.

Hosts may join after the rows are written, and may leave for a while. So ovn-northd does not log these problems; only
`ovn-nbctl problems` and the network map show them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from difflib import get_close_matches
from itertools import combinations
from typing import Any

from pyovn.catalogue.binding import Facts, Group, Lagging, SharedAddress, why_unbound
from pyovn.catalogue.entries import with_member
from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, joined, nbctl, northbound_changes, setting_fix
from pyovn.catalogue.hosts import (
    Host,
    as_similar_name,
    hosts_of,
    network_fix,
    runs_controller,
    similar_network,
    unmapped,
)
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.placement import GATEWAYS, changed_hostname, half_claimed, not_claimed
from pyovn.catalogue.ports import (
    Port,
    request_fix,
    requested_elsewhere,
    without_remote_host,
)
from pyovn.catalogue.releases import (
    ControllerAge,
    controller_age,
    needs_current_controllers,
    northd_release,
    outdated_controllers,
    upgrade_fix,
)
from pyovn.catalogue.reports import decode, unbound_ports
from pyovn.catalogue.tunnels import (
    families,
    large_datapath_key,
    large_port_key,
    loopback_endpoint,
    obstacles,
    tunnel_fault,
)
from pyovn.core.listing import some_of
from pyovn.logical.hosts import listed, parse_bridge_mappings
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, VXLAN_FLOOD_KEY
from pyovn.northd import topology
from pyovn.ovsdb.row import Table
from pyovn.packet.address_list import canonical_ip, is_loopback, is_unicast
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb import (
    NAT,
    GatewayChassis,
    HAChassis,
    HAChassisGroup,
    LogicalRouter,
    LogicalRouterPort,
    LogicalSwitch,
    LogicalSwitchPort,
    NBGlobal,
)
from pyovn.schemas.nb_settings import RouterOptions, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, ChassisReports, DatapathIds, PortOptions

REPORTED = ChassisReports.ovn_problems
"""The key in `external_ids` under which a host reports its problems, one on each line."""

PORT = "Logical_Switch_Port"
ROUTER_PORT = "Logical_Router_Port"


def by_chassis_name(db: Engine, fault: Fault) -> Fault:
    """A fault of the catalogue as `problems` lists it: a Chassis row has its `name`, and not its host name."""
    host = all_hosts(db).get(fault.uuid) if fault.table == "Chassis" else None
    return fault.with_row(name=host.name) if host else fault


@query
def all_hosts(db: Engine) -> dict[str, Host]:
    """The hosts by the UUIDs of their Chassis rows."""
    rows = filter(None, (db.get(sb.Chassis, ref) for ref in db.every(sb.Chassis)))
    encaps = filter(None, (db.get(sb.Encap, ref) for ref in db.every(sb.Encap)))
    return {host.uuid: host for host in hosts_of(rows, encaps)}


def bindings_with(db: Engine, column: str, value: str) -> list[sb.PortBinding]:
    return list(filter(None, (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, column, value))))


def _names(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.Chassis, ref)
    if row is not None:
        yield from (("", row.name), (row.name, row.name), (row.hostname, row.name))


_CHASSIS = index((sb.Chassis, _names))
"""Chassis names, indexed by chassis name and by host name. The key "" lists all chassis."""


def _mapped(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.Chassis, ref)
    for network, _ in parse_bridge_mappings(ChassisConfig.ovn_bridge_mappings(row.other_config) if row else ""):
        yield from (("", network), (network, network))


_NETWORKS = index((sb.Chassis, _mapped))
"""The physical networks in the bridge mappings of any chassis, indexed by name. The key "" lists them all."""


def _near(name: str, known: tuple[str, ...]) -> str:
    """The known name that is most similar to a misspelled name; empty if none is similar."""
    return next(iter(get_close_matches(name, known, 1)), "")


def _chassis(db: Engine, name: str, *, by_host: bool = False) -> tuple[str, str] | None:
    """If chassis exist but none is called `name`, returns a message and the name that was probably meant; otherwise
    None.
    """
    known = _CHASSIS(db, "")
    found = _CHASSIS(db, name)
    if not known or not name or (found and (by_host or name in found)):
        return None
    if found:
        return f'"{name}" is a hostname; the name of its chassis is {found[0]}', found[0]
    meant = _near(name, known)
    return f'chassis "{name}" does not exist{f"; did you mean {meant}?" if meant else ""}', as_similar_name(
        meant, "CHASSIS"
    ) if meant else Blank("CHASSIS")


def gateway(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a gateway port's `gateway_chassis` that does not exist."""
    row = db.get(LogicalRouterPort, ref)
    if row is None:
        return
    for each in row.gateway_chassis:
        member = db.get(GatewayChassis, each)
        wrong = _chassis(db, member.chassis_name) if member else None
        if row and member and wrong:
            remedy = nbctl(
                "lrp-del-gateway-chassis",
                row.name,
                member.chassis_name,
                "--",
                "lrp-set-gateway-chassis",
                row.name,
                wrong[1],
                *([member.priority] if member.priority else []),
            )
            yield row_fault(ROUTER_PORT, row.name, f"gateway_chassis: {wrong[0]}", remedy)


def gateway_router(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a gateway router whose `options:chassis` does not exist."""
    row = db.get(LogicalRouter, ref)
    wrong = _chassis(db, RouterOptions.chassis(row.options)) if row else None
    if row and wrong:
        remedy = nbctl("set", "Logical_Router", ref, "options:chassis=" + wrong[1])
        yield row_fault("Logical_Router", row.name, f"options:chassis: {wrong[0]}", remedy)


def group(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports members of an HA chassis group whose chassis does not exist."""
    row = db.get(HAChassisGroup, ref)
    if row is None:
        return
    for each in row.ha_chassis:
        member = db.get(HAChassis, each)
        wrong = _chassis(db, member.chassis_name) if member else None
        if row and member and wrong:
            remedy = nbctl("set", "HA_Chassis", each, "chassis_name=" + wrong[1])
            yield row_fault("HA_Chassis_Group", row.name, f"ha_chassis: {wrong[0]}", remedy)


def _requests(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(LogicalSwitchPort, ref):
        yield from ((name, row.name) for name in listed(SwitchPortOptions.requested_chassis(row.options)))


_REQUESTING = some(LogicalSwitchPort, lambda row: SwitchPortOptions.requested_chassis in row.options)
_REQUESTS = index((_REQUESTING, _requests))
"""The ports that have each name in their `requested-chassis`."""


@query
def renamed(db: Engine, name: str) -> Iterator[Fault]:
    """Reports a changed hostname, once for all ports that request it."""
    if _CHASSIS(db, name):
        return
    hosts = list(all_hosts(db).values())
    requests = {each: len(_REQUESTS(db, each)) for each in (name, *(host.hostname for host in hosts))}
    if fault := changed_hostname(name, hosts, requests):
        yield by_chassis_name(db, fault)


def awaits_renamed_host(db: Engine, port: str) -> bool:
    """Whether `renamed` already reports why a port is unbound."""
    names = [name for ref in db.find(LogicalSwitchPort, "name", port) for name, _ in _requests(db, ref)]
    return len(names) == 1 and any(renamed(db, names[0]))


def requested(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a switch port whose `requested-chassis` does not exist, or is not the host of its parent port."""
    row = db.get(LogicalSwitchPort, ref)
    if row is None or awaits_renamed_host(db, row.name):
        return
    own = _binding(db, row.name) if row.parent_name else None
    parent = _binding(db, own.parent_port) if own and own.parent_port and not own.chassis else None
    # A parent with an additional chassis is in a live migration.
    if (
        parent
        and not parent.additional_chassis
        and (fault := _excluded(db, row.name, parent.chassis, parent.logical_port))
    ):
        yield by_chassis_name(db, fault)
        return
    names = SwitchPortOptions.requested_chassis(row.options).split(",")
    for name in names:
        wrong = _chassis(db, name, by_host=True)
        if wrong and row.type == "remote":
            # A chassis with a similar name is another node.
            yield by_chassis_name(
                db, without_remote_host(Port(row.name, {SwitchPortOptions.requested_chassis: name}, title="the port"))
            )
        elif wrong:
            yield row_fault(
                PORT,
                row.name,
                f"options:requested-chassis: {wrong[0]}",
                request_fix(row.name, with_member(names, wrong[1], instead_of=name)),
            )


def _excluded(db: Engine, port: str, chassis: str | None, parent: str = "") -> Fault | None:
    """The fault if a port may not be on the host with this UUID."""
    row = _binding(db, port)
    hosts = all_hosts(db)
    if row is None or chassis is None or chassis not in hosts:
        return None
    return requested_elsewhere(
        Port(port, row.options, holder=row.chassis or ""), hosts[chassis], list(hosts.values()), parent
    )


def _binding(db: Engine, port: str) -> sb.PortBinding | None:
    return next(iter(bindings_with(db, "logical_port", port)), None)


def physical(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a port whose `network_name` is in no chassis's bridge mappings."""
    row = db.get(LogicalSwitchPort, ref)
    network = SwitchPortOptions.network_name(row.options) if row else ""
    if row and network and _CHASSIS(db, "") and not _NETWORKS(db, network):
        meant = similar_network(network, _NETWORKS(db, ""))
        unused = _unused(db, _NETWORKS(db, ""))
        fact = f'options:network_name: no host maps the network "{network}" to a bridge'
        remedy = _new_mapping(db, network)
        switch = topology.switch_of(db, ref)
        segments = (db.get(LogicalSwitchPort, each) for each in topology.wires(db, switch)) if switch else ()
        mapped = {
            name for each in segments if each and _NETWORKS(db, name := SwitchPortOptions.network_name(each.options))
        }
        if meant and meant not in mapped:
            fact = f"{fact}; did you mean {meant}?"
            remedy = network_fix(row.name, as_similar_name(meant, "NETWORK"))
        elif unused:
            fact += f"; either a mapping is missing, or the port is meant for {some_of(unused)}, which no port uses"
        # A switch with several segments may have one without hosts.
        yield row_fault(PORT, row.name, fact, remedy, is_warning=bool(mapped))


def _new_mapping(db: Engine, network: str) -> Fix:
    """The command that maps a further network. It repeats the other mappings, so they are a blank if hosts differ."""
    hosts = filter(runs_controller, all_hosts(db).values())
    present = {ChassisConfig.ovn_bridge_mappings(host.other_config) for host in hosts}
    others = [Blank("ITS_OTHER_MAPPINGS")] if len(present) > 1 else filter(None, present)
    mappings = joined(",", [*others, f"{network}:" + Blank("BRIDGE")])
    return setting_fix("each host on that network", ChassisConfig.ovn_bridge_mappings, mappings, joins=True)


def _named_network(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(LogicalSwitchPort, ref):
        yield SwitchPortOptions.network_name(row.options), ref


_PHYSICAL_PORTS = some(LogicalSwitchPort, lambda row: row.type in ("localnet", "l2gateway"))
_NAMING = index((_PHYSICAL_PORTS, _named_network))
"""The ports that name each physical network."""


def _unused(db: Engine, networks: Iterable[str]) -> list[str]:
    """Those of some physical networks that no port names."""
    return sorted(network for network in networks if not _NAMING(db, network))


def _unmapped(db: Engine, host: Host, localnets: dict[str, str]) -> Fault | None:
    return unmapped(host, localnets, list(all_hosts(db).values()), _unused(db, host.mappings))


def _mapping_remedy(db: Engine, port: str, chassis: str | None) -> Fix | None:
    """The fix for a report of a port whose physical network the host does not map.

    A host alone cannot tell which name is misspelled.
    """
    row = _binding(db, port)
    host = all_hosts(db).get(chassis or "")
    if row is None or host is None:
        return None
    network = PortOptions.network_name(row.options)
    if _NETWORKS(db, network):
        fault = _unmapped(db, host, {network: port})
        return fault.fix if fault else None
    problems = (problem for ref in db.find(LogicalSwitchPort, "name", port) for problem in physical(db, ref))
    return next((problem.fix for problem in problems if northbound_changes(problem.remedy)), None)


def has_hosts(db: Engine) -> bool:
    """Whether at least one chassis is registered in the southbound database."""
    return bool(_CHASSIS(db, ""))


def is_bound(db: Engine, port: str) -> bool:
    """Whether a port is bound to a chassis."""
    return any(binding.chassis for binding in bindings_with(db, "logical_port", port))


class SilentHost(Table, table="_Silent_Host", root=True):
    """A chassis whose ovn-controller has no session with the southbound server.

    No database has this table: a caller that has asked the server feeds a row to the engine, with the chassis's name in
    place of a UUID.
    """

    name: str


@query
def _lagging_hosts(db: Engine) -> tuple[Lagging, ...]:
    roots = filter(None, (db.get(NBGlobal, ref) for ref in db.every(NBGlobal)))
    wanted = max((root.sb_cfg for root in roots), default=0)
    rows = filter(None, (db.get(sb.ChassisPrivate, ref) for ref in db.every(sb.ChassisPrivate)))
    behind = {row.name for row in rows if row.nb_cfg < wanted}
    lagging = []
    for host in filter(runs_controller, all_hosts(db).values()):
        is_cut_off = db.get(SilentHost, host.name) is not None
        if is_cut_off or host.name in behind:
            lagging.append(Lagging(host, is_cut_off))
    return tuple(lagging)


@query
def _reporters(db: Engine) -> dict[str, tuple[str, ...]]:
    """The names of the chassis which report that they cannot bind a port, by the name of the port."""
    found: dict[str, tuple[str, ...]] = {}
    for row in filter(None, (db.get(sb.ChassisPrivate, ref) for ref in db.every(sb.ChassisPrivate))):
        for port in unbound_ports(row.external_ids):
            found[port] = tuple(sorted((*found.get(port, ()), row.name)))
    return found


class _RowFacts(Facts):
    """The facts that the rows have about one port without a host."""

    def __init__(self, db: Engine, row: LogicalSwitchPort) -> None:
        super().__init__(sorted(all_hosts(db).values(), key=lambda host: host.name))
        self._db = db
        self._row = row
        self._binding = _binding(db, row.name)

    def is_compiled(self, port: Port) -> bool:
        return self._binding is not None

    def is_still_up(self, port: Port) -> bool:
        return bool(self._binding and self._binding.up)

    def additional_hosts(self, port: Port) -> Sequence[str]:
        return self._binding.additional_chassis if self._binding else ()

    def requests(self, name: str) -> int:
        return len(_REQUESTS(self._db, name))

    def lagging_hosts(self) -> Sequence[Lagging]:
        return _lagging_hosts(self._db)

    def hosts_with_interface(self, port: Port) -> Sequence[Host]:
        names = _reporters(self._db).get(port.name, ())
        return [host for host in self.hosts if host.name in names]

    def _floating_ips(self) -> list[str]:
        """The addresses of the port to which a NAT rule leads."""
        words = " ".join(self._binding.mac if self._binding else ()).split()
        return [word for word in words if self._db.find(NAT, "logical_ip", word)]

    def has_floating_ip(self, port: Port) -> bool:
        return bool(self._floating_ips())

    def shared_address(self, port: Port) -> SharedAddress | None:
        # To search the whole switch for each unbound port would be too slow.
        switch = topology.switch_of(self._db, self._row.uuid)
        for address in self._floating_ips():
            if switch and (users := allowed_to_use(self._db, switch, address, port.name)):
                return SharedAddress(address, users)
        return None

    def chassis_group(self, port: Port) -> Group | None:
        row = self._db.get(HAChassisGroup, self._row.ha_chassis_group) if self._row.ha_chassis_group else None
        if row is None:
            return None
        members = filter(None, (self._db.get(HAChassis, ref) for ref in row.ha_chassis))
        return Group(row.name, sorted(member.chassis_name for member in members))


def unclaimed_port(db: Engine, row: LogicalSwitchPort) -> Iterator[Fault]:
    """Reports why a port has no host, unless `renamed` does so for all ports of that host."""
    if not has_hosts(db) or is_bound(db, row.name) or row.enabled is False:
        return
    fault = why_unbound(Port(row.name, row.options, title="the port", type=row.type), _RowFacts(db, row))
    if fault and fault.kind is not Kind.CHANGED_HOSTNAME:
        yield fault


def external_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an external port whose HA chassis group is missing or empty. `group` reports a wrong member."""
    if row := db.get(LogicalSwitchPort, ref):
        yield from (fault for fault in unclaimed_port(db, row) if fault.kind is Kind.EXTERNAL_PORT)


def allowed_to_use(db: Engine, switch: str, address: str, owner: str) -> list[str]:
    """The bound ports of a switch, apart from `owner`, that have exactly this address in their port security."""
    row = db.get(LogicalSwitch, switch)
    ports = filter(None, (db.get(LogicalSwitchPort, ref) for ref in row.ports)) if row else ()
    listing = [port.name for port in ports if any(address in entry.split() for entry in port.port_security)]
    return sorted(name for name in listing if name != owner and is_bound(db, name))


def reported(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports the problems that a host's ovn-controller has written to its Chassis_Private row."""
    row = db.get(sb.ChassisPrivate, ref)
    if row is None:
        return
    # RBAC lets a host put any chassis into the column `chassis`, but only its own name into `name`.
    chassis = next(iter(db.find(sb.Chassis, "name", row.name)), "")
    host = all_hosts(db).get(chassis)
    for report in decode(row.external_ids):
        is_unbound = report.kind is Kind.UNCLAIMED_PORT
        if is_unbound and awaits_renamed_host(db, report.port):
            continue
        fix = report.fix
        is_of_interface = fix is not None and not fix.details.is_northbound
        if report.kind is Kind.BRIDGE_MAPPING:
            fix = _mapping_remedy(db, report.port, chassis) or fix
        elif is_unbound and not is_of_interface and (fault := _excluded(db, report.port, chassis)):
            fix = fault.fix
        if fix and not fix.details.is_northbound:
            fix = fix.but(host=host.machine if host else row.name, is_host_implied=True)
        yield row_fault("Chassis", row.name, report.sentence, fix, chassis, is_warning=report.is_warning)


def gateway_peer(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports the unbound chassisredirect port of a switch whose router port has a gateway."""
    row = db.get(sb.PortBinding, ref)
    side = _binding(db, PortOptions.distributed_port(row.options)) if row else None
    peer = _binding(db, PortOptions.peer(side.options)) if side else None
    bound = _binding(db, PortOptions.chassis_redirect_port(peer.options)) if peer else None
    if row and peer and bound and (host := all_hosts(db).get(bound.chassis or "")):
        yield by_chassis_name(db, half_claimed(peer.logical_port, row.logical_port, host))


def unclaimed_gateway(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports the unbound chassisredirect port of a router, if one of its gateway chassis is registered."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return
    name = PortOptions.distributed_port(row.options)
    for port in db.find(LogicalRouterPort, "name", name):
        registered = {host.name: host for host in all_hosts(db).values() if runs_controller(host)}
        if hosts := [registered[each] for each in _gateway_names(db, port) if each in registered]:
            yield by_chassis_name(db, not_claimed(name, row.logical_port, hosts))


def _gateway_names(db: Engine, ref: str) -> list[str]:
    """The names of a router port's gateway chassis, the preferred one first."""
    port = db.get(LogicalRouterPort, ref) or LogicalRouterPort(ref)
    members: list[HAChassis | GatewayChassis | None] = [db.get(GatewayChassis, each) for each in port.gateway_chassis]
    if port.ha_chassis_group and (shared := db.get(HAChassisGroup, port.ha_chassis_group)):
        members = [db.get(HAChassis, each) for each in shared.ha_chassis]
    return [member.chassis_name for member in sorted(filter(None, members), key=lambda member: -member.priority)]


def gateway_mapping(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an active gateway that lacks a bridge mapping which other hosts have."""
    row = db.get(sb.PortBinding, ref)
    port = row and (_binding(db, PortOptions.distributed_port(row.options)) or row)
    side = _binding(db, PortOptions.peer(port.options)) if port else None
    if row and side and (host := all_hosts(db).get(row.chassis or "")):
        localnets = dict(_LOCALNETS(db, side.datapath))
        if any(_NETWORKS(db, network) for network in localnets) and (fault := _unmapped(db, host, localnets)):
            yield by_chassis_name(db, fault)


def _localnet(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, str]]]:
    if row := db.get(sb.PortBinding, ref):
        yield row.datapath, (PortOptions.network_name(row.options), row.logical_port)


_LOCALNETS = index((some(sb.PortBinding, lambda row: row.type == "localnet"), _localnet))
"""The physical network and the name of each localnet port, by datapath."""


def _distinct(hosts: Iterable[Host]) -> list[Host]:
    """One host for each combination of tunnel settings."""
    by_name = sorted(hosts, key=lambda host: host.name)
    return list({(host.types, host.transport_zones, families(host)): host for host in by_name}.values())


@query
def _hosts_differ(db: Engine) -> bool:
    return len(_distinct(all_hosts(db).values())) > 1


def missing_tunnels(db: Engine, datapath: str) -> Iterator[Fault]:
    """Reports hosts that can have no tunnel, although both have VMs on a switch without a localnet port."""
    if not _hosts_differ(db) or _LOCALNETS(db, datapath):
        return
    hosts = all_hosts(db)
    used = [
        hosts[row.chassis] for row in bindings_with(db, "datapath", datapath) if row.chassis in hosts and not row.type
    ]
    for near, far in combinations(_distinct(used), 2):
        for kind in obstacles(near, far):
            yield by_chassis_name(db, tunnel_fault(kind, near, far, list(hosts.values())))


def _by_address(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(sb.Encap, ref):
        yield canonical_ip(row.ip), row.chassis_name


_BY_ADDRESS = index((sb.Encap, _by_address))
"""The names of chassis, by the addresses of their tunnel endpoints."""


def endpoints(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a tunnel endpoint that other hosts cannot reach, or whose address another chassis also uses."""
    row = all_hosts(db).get(ref)
    if row is None:
        return
    for ip in sorted(row.ips):
        ips = with_member(sorted(row.ips), Blank("ADDRESS"), instead_of=ip)
        remedy = setting_fix(row.machine, "ovn-encap-ip", ips, is_host_implied=True)
        sharing = set(_BY_ADDRESS(db, canonical_ip(ip))) - {row.name}
        if sharing:
            yield row_fault(
                "Chassis", row.name, f"tunnel endpoint {ip} is also that of chassis {min(sharing)}", remedy, ref
            )
        elif not is_unicast(ip):
            yield row_fault("Chassis", row.name, f"tunnel endpoint {ip} is not a unicast IP address", remedy, ref)
        elif is_loopback(ip):
            others = sorted(
                (other for other in all_hosts(db).values() if other is not row), key=lambda other: other.name
            )
            faults = (loopback_endpoint(row._replace(ips=frozenset([ip])), other) for other in others)
            if fault := next(filter(None, faults), None):
                yield by_chassis_name(db, fault)


@query
def _has_current_flows(db: Engine) -> bool:
    roots = filter(None, (db.get(sb.SBGlobal, ref) for ref in db.every(sb.SBGlobal)))
    return needs_current_controllers(northd_release(roots))


def old_controller(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a host whose ovn-controller is too old for the logical flows."""
    row = db.get(sb.Chassis, ref)
    if row is not None and controller_age(row) is ControllerAge.TOO_OLD and _has_current_flows(db):
        host = all_hosts(db)[ref]
        yield row_fault("Chassis", row.name, outdated_controllers(host.title), upgrade_fix(host.machine), ref)


@query
def _uses_vxlan(db: Engine) -> bool:
    """Whether two hosts have a VXLAN tunnel between them: both support VXLAN, and one of them does not
    support Geneve.
    """
    hosts = [
        host
        for host in all_hosts(db).values()
        if "vxlan" in host.types and not ChassisConfig.is_vtep(host.other_config)
    ]
    return len(hosts) > 1 and any("geneve" not in host.types for host in hosts)


def datapath_key(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a switch or router whose tunnel key is too large for VXLAN. ovn-northd keeps the keys that it has
    assigned for Geneve.
    """
    row = db.get(sb.DatapathBinding, ref)
    if (
        row is not None
        and DatapathIds.interconn_ts not in row.external_ids
        and _uses_vxlan(db)
        and (fault := large_datapath_key(row))
    ):
        yield by_chassis_name(db, fault)


def port_key(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a bound port whose tunnel key is too large for VXLAN."""
    row = db.get(sb.PortBinding, ref)
    datapath = db.get(sb.DatapathBinding, row.datapath) if row else None
    if row and datapath and _uses_vxlan(db) and (fault := large_port_key(row, datapath)):
        yield by_chassis_name(db, fault)


_UNBOUND_GATEWAYS = some(sb.PortBinding, lambda row: row.type == "chassisredirect" and not row.chassis)
PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(LogicalRouterPort, lambda row: bool(row.gateway_chassis)), gateway),
    (some(LogicalRouter, lambda row: RouterOptions.chassis in row.options), gateway_router),
    (HAChassisGroup, group),
    (_REQUESTING, requested),
    (some(LogicalSwitchPort, lambda row: row.type == "external"), external_port),
    (_REQUESTS, lambda db, name: iter(renamed(db, name))),
    (sb.DatapathBinding, missing_tunnels),
    (some(sb.PortBinding, lambda row: row.type in GATEWAYS and bool(row.chassis)), gateway_mapping),
    (_UNBOUND_GATEWAYS, gateway_peer),
    (_UNBOUND_GATEWAYS, unclaimed_gateway),
    (_PHYSICAL_PORTS, physical),
    (sb.Chassis, endpoints),
    (sb.Chassis, old_controller),
    (sb.ChassisPrivate, reported),
    (some(sb.DatapathBinding, lambda row: row.tunnel_key > MAX_VXLAN_DATAPATH_KEY), datapath_key),
    (some(sb.PortBinding, lambda row: row.tunnel_key > VXLAN_FLOOD_KEY and bool(row.chassis)), port_key),
)
"""The checks of this module, each with the table or collection whose items it checks."""
