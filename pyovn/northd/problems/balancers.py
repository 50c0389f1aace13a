"""Load balancers that are valid, but whose health checks or switches keep them from working.

A CMS writes these rows in several transactions, so ovn-northd does not log the problems.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, Row, row_fault
from pyovn.catalogue.fix import Blank, address_atom, nbctl
from pyovn.catalogue.health_checks import Backend, mapped_to_other_port, unmapped_backend, unusable_source
from pyovn.core.listing import some_of
from pyovn.northd import load_balancers, topology
from pyovn.northd.backend_health import Probe, check_of, port_of, prober, probes_of
from pyovn.northd.load_balancers import Balancer, balancer, groups_of, holders, is_on, is_template, switches_by
from pyovn.northd.problems.hosts import by_chassis_name
from pyovn.northd.problems.switch_ports import BY_ADDRESS
from pyovn.northd.vips import Vip, parse_endpoint
from pyovn.packet.address_objects import as_interface
from pyovn.query import Engine, query, some
from pyovn.schemas.nb import LoadBalancer, LoadBalancerHealthCheck, LogicalRouter, LogicalSwitch, LogicalSwitchPort

TABLE = "Load_Balancer"


def unmatched_checks(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a health check whose `vip` is no key of `vips`. It is only a warning if no VIP has its address either."""
    row = db.get(LoadBalancer, ref)
    found = balancer(db, ref)
    if row is None or found is None:
        return
    for check in filter(None, (db.get(LoadBalancerHealthCheck, each) for each in row.health_check)):
        # Octavia leaves `vip` empty until the pool has a listener.
        if check.vip and check.vip not in row.vips:
            named = parse_endpoint(check.vip)
            meant = [
                vip.key
                for vip in found.vips
                if named and vip.seen.address == named.address and not check_of(db, found, vip)
            ]
            fact = (
                f'the vip "{check.vip}" of a health check is none of its vips ({some_of(list(row.vips))}), so '
                "nothing is checked"
            )
            remedy = nbctl(
                "set",
                "Load_Balancer_Health_Check",
                check.uuid,
                "vip=" + address_atom(meant[0] if len(meant) == 1 else Blank("IP:PORT")),
            )
            yield row_fault(TABLE, row.name, fact, remedy, is_warning=not meant)


def mappings(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a checked backend without an entry in `ip_port_mappings`, and an entry whose source address
    is not free.
    """
    row = db.get(LoadBalancer, ref)
    found = balancer(db, ref)
    if row is None or found is None:
        return
    addresses = {backend.address for vip in found.vips if check_of(db, found, vip) for backend in vip.backends}
    for address in sorted(addresses):
        if (f"[{address}]" if ":" in address else address) not in row.ip_port_mappings:
            yield by_chassis_name(db, unmapped_backend(_backend(db, found, address, _port_with(db, ref, address))))
    for probe in {probe.backend.address: probe for _, probe in probes_of(db, found)}.values():
        port = None if probe.az else port_of(db, probe)
        if port is None:
            continue
        address = probe.backend.address
        owner = None if port.name in BY_ADDRESS(db, (port.switch, address)) else _port_with(db, ref, address)
        if owner is not None:
            yield by_chassis_name(db, mapped_to_other_port(_backend(db, found, address, owner), port.name))
        elif fault := unusable_source(
            _backend(db, found, address, port), probe.source, _rival(db, found, probe, port.switch)
        ):
            yield by_chassis_name(db, fault)


def _port_with(db: Engine, ref: str, address: str) -> topology.SwitchPort | None:
    """The only port with an address on the switches that have a load balancer."""
    names = [name for switch in holders(db, ref, LogicalSwitch) for name in BY_ADDRESS(db, (switch, address))]
    port = topology.switch_port_named(db, names[0]) if len(names) == 1 else None
    return topology.switch_port(db, port) if port else None


def _backend(db: Engine, found: Balancer, address: str, port: topology.SwitchPort | None) -> Backend:
    is_unique = found.name and len(db.find(LoadBalancer, "name", found.name)) == 1
    backend = Backend(
        Row(TABLE, found.name, "ip_port_mappings", found.uuid), found.name if is_unique else found.uuid, address
    )
    if port is None:
        return backend
    routers = [
        as_interface(f"{own.address}/{own.prefix}")
        for peer in _routers(db, port.switch)
        for own in (*peer.ipv4, *peer.given_ipv6)
    ]
    return backend._replace(
        port=port.name, routers=routers, owner_of=lambda ip: min(BY_ADDRESS(db, (port.switch, ip)), default="")
    )


def _routers(db: Engine, switch: str) -> Iterator[topology.RouterPort]:
    for ref in topology.sides_towards_routers(db, switch):
        side = topology.switch_port(db, ref)
        if side and side.peer and (peer := topology.router_port(db, side.peer)):
            yield peer


def _rival(db: Engine, found: Balancer, probe: Probe, switch: str) -> str:
    """The port that needs the probes' source address.

    A localport only reserves it, and a router with the load balancer shares it.
    """
    if prober(db, found, probe):
        return ""
    rivals = [
        peer.name
        for peer in _routers(db, switch)
        if any(own.address == probe.source for own in (*peer.ipv4, *peer.ipv6))
    ]
    for name in BY_ADDRESS(db, (switch, probe.source)):
        row = db.get(LogicalSwitchPort, topology.switch_port_named(db, name) or "")
        if row and row.type not in ("localport", "router"):
            rivals.append(name)
    return min(rivals, default="")


@query
def _is_tenants(db: Engine, switch: str) -> bool:
    """Whether a switch has VMs and no localnet port. Clouds leave load balancers off the other switches on purpose."""
    return bool(topology.ports_of_type(db, switch, "")) and not topology.wires(db, switch)


@query
def _tenant_switches(db: Engine, router: str) -> Iterator[str]:
    """The switches of a distributed router whose VMs need a load balancer on their own switch."""
    row = db.get(LogicalRouter, router)
    if row is None or topology.gateway_chassis(db, router):
        return
    for port in filter(None, (topology.router_port(db, ref) for ref in row.ports)):
        side = topology.switch_port(db, port.peer) if port.peer and not port.redirect else None
        if side and _is_tenants(db, side.switch):
            yield side.switch


def lacking_switches(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a router's load balancer that most of its switches have, but not all.

    A router balances only the traffic of its gateway, so the replies to the VMs of the other switches bypass it.
    """
    found = balancer(db, ref)
    routers = holders(db, ref, LogicalRouter)
    if found is None or not routers:
        return
    having = set(switches_by(db, (ref, *groups_of(db, ref))))
    vips = [vip for vip in found.vips if vip.backends and not vip.is_variable]
    for router in routers:
        switches = set(_tenant_switches(db, router))
        facts = topology.router(db, router)
        lacking = [each for each in switches - having if not all(_is_served(db, found, vip, each) for vip in vips)]
        if facts and 0 < len(lacking) < len(switches & having):
            named = sorted((switch.name, each) for each in lacking if (switch := topology.switch(db, each)))
            fact = (
                f"is attached to router {facts.name} and {len(switches & having)} of its switches, but not to "
                f"{some_of([name for name, _ in named])}, whose VMs cannot use {some_of([vip.key for vip in vips], 3)}"
            )
            words = [word for _, each in named for word in ("--", "ls-lb-add", each, ref)]
            yield row_fault(TABLE, found.name, fact, nbctl(*words[1:]))


def _is_served(db: Engine, found: Balancer, vip: Vip, switch: str) -> bool:
    """Whether a switch has another load balancer for the same VIP."""
    others = filter(
        None, (balancer(db, ref) for ref in load_balancers.BY_ADDRESS(db, vip.seen.address) if is_on(db, ref, switch))
    )
    return any(other.protocol == found.protocol and vip.seen in (each.seen for each in other.vips) for other in others)


CHECKED = some(LoadBalancer, lambda row: bool(row.health_check) and row.protocol != "sctp" and not is_template(row))

PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (CHECKED, unmatched_checks),
    (CHECKED, mappings),
    (LoadBalancer, lacking_switches),
)
"""The checks of this module, each with the table or collection whose items it checks."""
