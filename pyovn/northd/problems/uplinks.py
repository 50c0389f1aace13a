"""Routers that cannot reach their next hops, because a gateway has no host or its switch no physical network.

These rows are often completed later, so ovn-northd does not log the problems.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, Row, row_fault
from pyovn.catalogue.fix import Blank, Guess, nbctl
from pyovn.catalogue.hosts import runs_controller
from pyovn.catalogue.uplinks import bfd_without_host, missing_localnet
from pyovn.northd import topology
from pyovn.northd.problems.hosts import ROUTER_PORT, all_hosts, by_chassis_name
from pyovn.northd.problems.switch_ports import BY_ADDRESS
from pyovn.northd.router.route import is_link_local
from pyovn.northd.router.static_routes import configured_route
from pyovn.query import Engine, index, some
from pyovn.schemas.nb import BFD, HAChassisGroup, LogicalRouterPort, LogicalRouterStaticRoute
from pyovn.schemas.nb_settings import SwitchConfig

_WAYS_OUT = ("localnet", "l2gateway", "vtep", "remote", "switch", "")
"""The types of switch ports behind which a next hop may be."""


def _is_gateway(db: Engine, port: topology.RouterPort) -> bool:
    return bool(port.redirect or topology.gateway_chassis(db, port.router))


def empty_group(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a gateway port whose HA chassis group has no members."""
    row = db.get(LogicalRouterPort, ref)
    group = db.get(HAChassisGroup, row.ha_chassis_group) if row and row.ha_chassis_group else None
    if row and group and not group.ha_chassis and topology.router_port(db, ref):
        hosts = [host.name for host in all_hosts(db).values() if runs_controller(host) and host.mappings]
        remedy = nbctl(
            "ha-chassis-group-add-chassis",
            group.name,
            Guess(hosts[0], "HOST", "no other host has a bridge mapping") if len(hosts) == 1 else Blank("HOST"),
            "1",
        )
        yield row_fault(
            ROUTER_PORT,
            row.name,
            f"no host is its gateway, because its HA chassis group {group.name} has no members",
            remedy,
        )


def _uplink(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    """The switch by which a gateway's default route leaves, if no port there has the next hop.

    A link-local next hop counts only with `output_port`.
    """
    row = db.get(LogicalRouterStaticRoute, ref)
    route = configured_route(db, ref)
    if row is None or route is None or route.port is None or not route.next_hop or not _is_gateway(db, route.port):
        return
    side = topology.switch_port(db, route.port.peer) if route.port.peer else None
    if side is None or topology.wires(db, side.switch) or BY_ADDRESS(db, (side.switch, route.next_hop)):
        return
    if not is_link_local(route.next_hop) or (
        row.output_port and len(topology.sides_towards_routers(db, side.switch)) == 1
    ):
        yield side.switch, ref


_UPLINKS = index((some(LogicalRouterStaticRoute, lambda row: row.ip_prefix.endswith("/0")), _uplink))


def dead_end(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports an uplink without a localnet port, or another port that may lead to the next hop."""
    switch = topology.switch(db, ref)
    if switch and SwitchConfig.interconn_ts not in switch.other_config:
        if not any(topology.ports_of_type(db, ref, kind) for kind in _WAYS_OUT):
            yield by_chassis_name(db, missing_localnet(Row("Logical_Switch", switch.name, "ports", ref), ref))


def session(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a BFD session that no host runs."""
    row = db.get(BFD, ref)
    named = topology.router_port_named(db, row.logical_port) if row else None
    port = topology.router_port(db, named) if named else None
    if row and port and not _is_gateway(db, port):
        yield bfd_without_host(port.name, row.dst_ip).with_row(uuid=port.uuid)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(LogicalRouterPort, lambda row: row.ha_chassis_group is not None), empty_group),
    (_UPLINKS, dead_end),
    (BFD, session),
)
"""The checks of this module, each with the table or collection whose items it checks."""
