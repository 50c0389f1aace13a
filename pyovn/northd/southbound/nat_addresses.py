"""Computes Port_Binding's `nat_addresses`: the addresses that a router's chassis announces to the physical network.

Each entry is "MAC IP…". At a distributed gateway port, it ends with an `is_chassis_resident` condition that selects the
announcing chassis.
"""

from __future__ import annotations

from pyovn.northd import topology
from pyovn.northd.addresses import parse_addresses
from pyovn.northd.load_balancers import vips
from pyovn.northd.router.gateway import on_gateway, resident
from pyovn.northd.router.nat import NATS, OWN, belongs, nat
from pyovn.northd.topology import GATEWAY_PORTS, RouterPort, SwitchPort, router_port
from pyovn.query import Engine
from pyovn.schemas.nb_settings import RouterPortOptions, SwitchPortOptions


def announced(db: Engine, side: SwitchPort) -> tuple[str, ...]:
    """The `nat_addresses` of a switch port that connects to a router."""
    port = router_port(db, side.peer) if side.is_router and side.peer else None
    if port is None:
        return ()
    is_central = topology.has_gateway_port(db, port.router)
    if not is_central and not topology.gateway_chassis(db, port.router):
        return ()
    wish = SwitchPortOptions.nat_addresses(side.options)
    speaker = port if port.redirect or not is_central else router_port(db, GATEWAY_PORTS(db, port.router)[0])
    where = on_gateway(speaker).removeprefix(" &&") if speaker else ""
    entries = []
    if wish == "router":
        entries += _translated(db, side, port)
    elif parse_addresses(wish):
        entries.append(wish + where)
    if _announces_itself(db, side, port):
        entries.append(" ".join((port.mac, *(network.address for network in port.ipv4))) + where)
    return tuple(sorted(entries))


def _announces_itself(db: Engine, side: SwitchPort, port: RouterPort) -> bool:
    """Whether gratuitous ARPs are sent for the router port's own addresses: at a gateway port, with
    `reside-on-redirect-chassis`, or on a gateway router's physical network.
    """
    if SwitchPortOptions.exclude_router_ips_from_garp(side.options):
        return False
    if not topology.has_gateway_port(db, port.router):
        return bool(topology.ports_of_type(db, side.switch, "localnet"))
    if port.redirect:
        return True
    return (
        RouterPortOptions.reside_on_redirect_chassis(port.options)
        and topology.only_gateway_port(db, port.router) is not None
    )


def _translated(db: Engine, side: SwitchPort, port: RouterPort) -> list[str]:
    """The entries for VIPs and external NAT addresses: one for all centralized addresses, and one for each distributed
    rule.
    """
    central = []
    alone = []
    for rule in (nat(db, ref) for ref in NATS(db, port.router)):
        if rule is None or not belongs(db, rule, port):
            continue
        address = rule.external.address
        if rule.mac:
            alone.append(f"{rule.mac} {address} {resident(rule.resident_port)}")
        elif port.uuid not in OWN(db, (rule.router, address)):
            central.append(address)
    if not SwitchPortOptions.exclude_lb_vips_from_garp(side.options):
        central += vips(db, port.router)
    together = [" ".join((port.mac, *central)) + on_gateway(port).removeprefix(" &&")] if central else []
    return alone + together
