"""Connectivity that the logical flows do not describe: between hosts, and from a host to a physical network."""

from __future__ import annotations

from pyovn.catalogue.hosts import Host, hosts_of, title_of
from pyovn.catalogue.kinds import Kind
from pyovn.catalogue.reports import decode
from pyovn.catalogue.tunnels import obstacles
from pyovn.catalogue.upstream import runs_upstream
from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.liveness import silent, tunnel_fate, witnesses_of_death
from pyovn.diagnostics.model.network.view import ANY_HOST, NO_HOST, ReadNetwork, bridge_mappings
from pyovn.schemas import nb, sb
from pyovn.schemas.sb_settings import PortOptions


def _private(network: ReadNetwork, chassis: sb.Chassis | Host) -> sb.ChassisPrivate:
    """The `Chassis_Private` row of a chassis, without `nb_cfg`, which changes often."""
    rows = network.southbound.where(sb.ChassisPrivate, "name", chassis.name, columns="external_ids")
    return rows[0] if rows else sb.ChassisPrivate()


@remembered
def is_mapped(network: ReadNetwork, host: int, localnet: LogicalPort) -> bool:
    """Whether a host has a bridge for a port's physical network."""
    chassis = network.chassis(host)
    name = PortOptions.network_name(localnet.options)
    if chassis is None or name not in bridge_mappings(chassis):
        return host == ANY_HOST
    reports = decode(_private(network, chassis).external_ids)
    return not any(fault.kind is Kind.MISSING_BRIDGE and fault.network == name for fault in reports)


def is_compiled(network: ReadNetwork) -> bool:
    """Whether `sb_cfg` has caught up with `nb_cfg`."""
    return all(row.sb_cfg >= row.nb_cfg for row in network.northbound.where(nb.NBGlobal))


def is_linked(network: ReadNetwork, datapath: str, near: int, far: int) -> bool:
    """Whether packets on host `near` can get to host `far`: through a tunnel or, if `near` is `ANY_HOST`, from the
    physical network of the logical switch `datapath`.
    """
    if near == far or far in (ANY_HOST, NO_HOST):
        return far != NO_HOST
    if near == ANY_HOST and not network.datapath(datapath).is_router and (localnets := network.localnets(datapath)):
        return any(is_mapped(network, far, port) for port in localnets)
    return _has_tunnel(network, near, far)


@remembered
def _has_tunnel(network: ReadNetwork, near: int, far: int) -> bool:
    one = host_at(network, near)
    other = host_at(network, far)
    return one is None or other is None or not (obstacles(one, other) or tunnel_fate(network, one.name, other.name))


@remembered
def host_at(network: ReadNetwork, number: int) -> Host | None:
    """The host with a number; None for `ANY_HOST` and `NO_HOST`."""
    chassis = network.chassis(number)
    return hosts_of([chassis], network.encapsulations(chassis))[0] if chassis else None


@remembered
def all_hosts(network: ReadNetwork) -> list[Host]:
    return hosts_of(network.southbound.where(sb.Chassis), network.southbound.where(sb.Encap))


@remembered
def may_run_upstream(network: ReadNetwork, host: int) -> bool:
    """Whether a host runs upstream's ovn-controller. For `ANY_HOST` and `NO_HOST`, whether any host does."""
    chassis = network.chassis(host)
    return any(map(runs_upstream, [chassis] if chassis else network.southbound.where(sb.Chassis)))


def gateways_of(network: ReadNetwork, port: str) -> list[sb.Chassis]:
    """The chassis of a port's HA chassis group."""
    southbound = network.southbound
    bindings = southbound.where(sb.PortBinding, "logical_port", port, columns="ha_chassis_group")
    group_ids = [row.ha_chassis_group for row in bindings if row.ha_chassis_group]
    groups = southbound.among(sb.HAChassisGroup, "_uuid", group_ids, columns="ha_chassis")
    member_ids = [member for group in groups for member in group.ha_chassis]
    members = southbound.among(sb.HAChassis, "_uuid", member_ids, columns="chassis")
    chassis_ids = [member.chassis for member in members if member.chassis]
    return sorted(southbound.among(sb.Chassis, "_uuid", chassis_ids), key=title_of)


def unseen_successors(network: ReadNetwork, port: LogicalPort) -> list[sb.Chassis]:
    """The standbys that may serve a gateway port although it is still bound to a dead host.

    A hot standby's switch takes over by itself. Without its ovn-controller, no row shows that.
    """
    holder = network.chassis(network.host_of(port)) if port.chassis else None
    if holder is None or not witnesses_of_death(network, holder.name):
        return []
    without_controller = [row for row in gateways_of(network, port.name) if row.name in silent(network)]
    return [row for row in without_controller if not witnesses_of_death(network, row.name)]
