"""Checks for northbound rows that name a missing chassis or physical network, and collects the problems that hosts report.

Hosts may join after the rows are written, and may leave for a while. So ovn-northd does not log these problems; only `ovn-nbctl
problems` and the network map show them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from difflib import get_close_matches
from shlex import quote
from typing import Any

from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, MAX_VXLAN_PORT_KEY, VXLAN_FLOOD_KEY
from pyovn.northd.flow import Problem, nbctl
from pyovn.packet.address_list import canonical_ip, is_loopback, is_unicast
from pyovn.query import Engine, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.nb import GatewayChassis, HAChassis, HAChassisGroup, LogicalRouter, LogicalRouterPort, LogicalSwitchPort
from pyovn.schemas.nb_settings import RouterOptions, SwitchPortOptions
from pyovn.schemas.sb_settings import ChassisConfig, ChassisReports, DatapathIds, PortOptions

REPORTED = ChassisReports.ovn_problems
"""The key in `external_ids` under which a host reports its problems, one on each line."""
REMEDIES = ChassisReports.ovn_remedies
"""The key in `external_ids` under which a host lists the commands that fix its problems. `ovs-vsctl` commands must be run on that host."""

PORT, ROUTER_PORT = "Logical_Switch_Port", "Logical_Router_Port"
_TYPES = "vxlan", "geneve"


def _names(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.Chassis, ref)
    if row is not None:
        yield from (("", row.name), (row.name, row.name), (row.hostname, row.name))


_CHASSIS = index((sb.Chassis, _names))
"""Chassis names, indexed by chassis name and by host name. The key "" lists all chassis."""


def _mapped(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(sb.Chassis, ref)
    for pair in ChassisConfig.ovn_bridge_mappings(row.other_config).split(",") if row else ():
        network, _, bridge = pair.partition(":")
        yield from (("", network), (network, network)) if bridge else ()


_NETWORKS = index((sb.Chassis, _mapped))
"""The physical networks in the bridge mappings of any chassis, indexed by name. The key "" lists them all."""


def _near(name: str, known: tuple[str, ...]) -> str:
    """The known name that is most similar to a misspelled name; empty if none is similar."""
    return next(iter(get_close_matches(name, known, 1)), "")


def _chassis(db: Engine, name: str, *, by_host: bool = False) -> tuple[str, str] | None:
    """If chassis exist but none is called `name`, returns a message and the name that was probably meant; otherwise None."""
    known, found = _CHASSIS(db, ""), _CHASSIS(db, name)
    if not known or not name or (found and (by_host or name in found)):
        return None
    if found:
        return f'"{name}" is a hostname; the name of its chassis is {found[0]}', found[0]
    meant = _near(name, known)
    return f'chassis "{name}" does not exist{f"; did you mean {meant}?" if meant else ""}', meant or "CHASSIS"


def gateway(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a gateway port's `gateway_chassis` that does not exist."""
    row = db.get(LogicalRouterPort, ref)
    for each in row.gateway_chassis if row else ():
        member = db.get(GatewayChassis, each)
        wrong = _chassis(db, member.chassis_name) if member else None
        if row and member and wrong:
            remedy = nbctl("lrp-del-gateway-chassis", row.name, member.chassis_name, "--", "lrp-set-gateway-chassis", row.name, wrong[1])
            yield Problem(ROUTER_PORT, row.name, f"gateway_chassis: {wrong[0]}", remedy)


def gateway_router(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a gateway router whose `options:chassis` does not exist."""
    row = db.get(LogicalRouter, ref)
    wrong = _chassis(db, RouterOptions.chassis(row.options)) if row else None
    if row and wrong:
        remedy = nbctl("set", "Logical_Router", ref, f"options:chassis={wrong[1]}")
        yield Problem("Logical_Router", row.name, f"options:chassis: {wrong[0]}", remedy)


def group(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports members of an HA chassis group whose chassis does not exist."""
    row = db.get(HAChassisGroup, ref)
    for each in row.ha_chassis if row else ():
        member = db.get(HAChassis, each)
        wrong = _chassis(db, member.chassis_name) if member else None
        if row and member and wrong:
            remedy = nbctl("set", "HA_Chassis", each, f"chassis_name={wrong[1]}")
            yield Problem("HA_Chassis_Group", row.name, f"ha_chassis: {wrong[0]}", remedy)


def requested(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a switch port whose `requested-chassis` does not exist, or is not the host of its parent port."""
    row = db.get(LogicalSwitchPort, ref)
    if row is None:
        return
    names = SwitchPortOptions.requested_chassis(row.options)
    away = _away_from_parent(db, row.name, names) if row.parent_name and names else None
    for fact, meant in [away] if away else filter(None, (_chassis(db, name, by_host=True) for name in names.split(","))):
        remedy = nbctl("set", PORT, row.name, f"options:requested-chassis={meant}")
        yield Problem(PORT, row.name, f"options:requested-chassis: {fact}", remedy)


def _away_from_parent(db: Engine, port: str, names: str) -> tuple[str, str] | None:
    """If a subport is unbound and its parent is on none of the chassis `names`, returns a message and the parent's chassis."""
    own = _binding(db, port)
    parent = _binding(db, own.parent_port) if own and own.parent_port and not own.chassis else None
    # A parent with an additional chassis is in a live migration.
    host = db.get(sb.Chassis, parent.chassis) if parent and parent.chassis and not parent.additional_chassis else None
    if parent and host and {host.name, host.hostname}.isdisjoint(names.split(",")):
        return f"the port asks for {names}, but its parent {parent.logical_port} is on {host.name}", host.name
    return None


def _binding(db: Engine, port: str) -> sb.PortBinding | None:
    return next((db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", port)), None)


def physical(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a port whose `network_name` is in no chassis's bridge mappings."""
    row = db.get(LogicalSwitchPort, ref)
    network = SwitchPortOptions.network_name(row.options) if row else ""
    if row and network and _CHASSIS(db, "") and not _NETWORKS(db, network):
        meant = _near(network, _NETWORKS(db, ""))
        fact = f'options:network_name: no host maps the network "{network}" to a bridge'
        remedy = f"ovs-vsctl set Open_vSwitch . external_ids:ovn-bridge-mappings={quote(network)}:BRIDGE"
        if meant:
            fact, remedy = f"{fact}; did you mean {meant}?", nbctl("set", PORT, row.name, f"options:network_name={meant}")
        yield Problem(PORT, row.name, fact, remedy)


def has_hosts(db: Engine) -> bool:
    """Whether at least one chassis is registered in the southbound database."""
    return bool(_CHASSIS(db, ""))


def is_bound(db: Engine, port: str) -> bool:
    """Whether a port is bound to a chassis."""
    bindings = (db.get(sb.PortBinding, ref) for ref in db.find(sb.PortBinding, "logical_port", port))
    return any(binding and binding.chassis for binding in bindings)


def reported(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports the problems that a host's ovn-controller has written to its Chassis_Private row."""
    row = db.get(sb.ChassisPrivate, ref)
    if row is not None:
        remedies = iter(row.external_ids.get(REMEDIES, "").splitlines())
        for fact in row.external_ids.get(REPORTED, "").splitlines():
            yield Problem("Chassis", row.name, fact, next(remedies, ""), row.chassis or "")


def _by_reach(db: Engine, ref: str) -> Iterator[tuple[bool, str]]:
    row = db.get(sb.Encap, ref)
    if row is not None:
        yield is_loopback(row.ip), row.chassis_name


_BY_LOOPBACK = index((sb.Encap, _by_reach))
"""The names of chassis, by whether they have a tunnel endpoint at a loopback address."""


def _by_address(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    if row := db.get(sb.Encap, ref):
        yield canonical_ip(row.ip), row.chassis_name


_BY_ADDRESS = index((sb.Encap, _by_address))
"""The names of chassis, by the addresses of their tunnel endpoints."""


@query
def _routed_chassis(db: Engine) -> tuple[str, ...]:
    """Up to two chassis whose tunnel endpoint is not a loopback address. If there are none, all chassis share one machine."""
    return tuple(sorted(set(_BY_LOOPBACK(db, False)))[:2])


def endpoints(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a tunnel endpoint that other hosts cannot reach, or whose address another chassis also uses."""
    row = db.get(sb.Chassis, ref)
    if row is None:
        return
    remedy = "ovs-vsctl set Open_vSwitch . external_ids:ovn-encap-ip=ADDRESS"
    for ip in sorted({encap.ip for each in row.encaps if (encap := db.get(sb.Encap, each))}):
        sharing = set(_BY_ADDRESS(db, canonical_ip(ip))) - {row.name}
        if sharing:
            yield Problem("Chassis", row.name, f"tunnel endpoint {ip} is also that of chassis {min(sharing)}", remedy, ref)
        elif not is_unicast(ip):
            yield Problem("Chassis", row.name, f"tunnel endpoint {ip} is not a unicast IP address", remedy, ref)
        elif is_loopback(ip) and set(_routed_chassis(db)) - {row.name}:
            yield Problem("Chassis", row.name, f"tunnel endpoint {ip} is a loopback address, which other hosts cannot reach", remedy, ref)


@query
def _uses_vxlan(db: Engine) -> bool:
    """Whether two hosts have a VXLAN tunnel between them: both support VXLAN, and one of them does not support Geneve."""
    vxlan, geneve = ({row.chassis_name for ref in db.find(sb.Encap, "type", kind) if (row := db.get(sb.Encap, ref))} for kind in _TYPES)
    rows = (db.get(sb.Chassis, ref) for name in vxlan for ref in db.find(sb.Chassis, "name", name))
    hosts = {row.name for row in rows if row and not ChassisConfig.is_vtep(row.other_config)}
    return len(hosts) > 1 and not hosts <= geneve


def datapath_key(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a switch or router whose tunnel key is too large for VXLAN. ovn-northd keeps the keys that it has assigned for Geneve."""
    row = db.get(sb.DatapathBinding, ref)
    if row is not None and DatapathIds.interconn_ts not in row.external_ids and _uses_vxlan(db):
        router = DatapathIds.logical_router(row.external_ids)
        table, column = ("Logical_Router", "options") if router else ("Logical_Switch", "other_config")
        uuid = router or DatapathIds.logical_switch(row.external_ids)
        remedy = nbctl("set", table, uuid, f"{column}:requested-tnl-key=KEY")
        yield Problem(table, DatapathIds.name(row.external_ids), _too_large(row.tunnel_key, MAX_VXLAN_DATAPATH_KEY), remedy, uuid)


def port_key(db: Engine, ref: str) -> Iterator[Problem]:
    """Reports a bound port whose tunnel key is too large for VXLAN."""
    row = db.get(sb.PortBinding, ref)
    if row is None or not _uses_vxlan(db):
        return
    fact = _too_large(row.tunnel_key, MAX_VXLAN_PORT_KEY)
    if row.type == "chassisredirect":
        yield Problem(ROUTER_PORT, PortOptions.distributed_port(row.options), f"{row.logical_port}: {fact}")
    else:
        table = ROUTER_PORT if db.find(LogicalRouterPort, "name", row.logical_port) else PORT
        yield Problem(table, row.logical_port, fact, nbctl("set", table, row.logical_port, "options:requested-tnl-key=KEY"))


def _too_large(key: int, limit: int) -> str:
    return f"the tunnel key {key} is above {limit}, so VXLAN tunnels cannot carry its packets"


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Problem]]], ...] = (
    (some(LogicalRouterPort, lambda row: bool(row.gateway_chassis)), gateway),
    (some(LogicalRouter, lambda row: RouterOptions.chassis in row.options), gateway_router),
    (HAChassisGroup, group),
    (some(LogicalSwitchPort, lambda row: SwitchPortOptions.requested_chassis in row.options), requested),
    (some(LogicalSwitchPort, lambda row: row.type in ("localnet", "l2gateway")), physical),
    (sb.Chassis, endpoints),
    (sb.ChassisPrivate, reported),
    (some(sb.DatapathBinding, lambda row: row.tunnel_key > MAX_VXLAN_DATAPATH_KEY), datapath_key),
    (some(sb.PortBinding, lambda row: row.tunnel_key > VXLAN_FLOOD_KEY and bool(row.chassis)), port_key),
)
"""The checks of this module, each with the table or collection whose items it checks."""
