"""Rows that still name an old subnet after its ports have got new addresses: NAT rules, DHCP's router and DNS records.

A renumbering takes several steps, so ovn-northd does not log these problems.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Guess, address_atom, atom, nbctl
from pyovn.northd import topology
from pyovn.northd.addresses import Network, parse_network
from pyovn.northd.problems.switch_ports import BY_ADDRESS
from pyovn.northd.switch.dhcp import is_within
from pyovn.query import Engine, some
from pyovn.schemas.nb import (
    DNS,
    NAT,
    DHCPOptions,
    LoadBalancer,
    LogicalRouter,
    LogicalRouterPolicy,
    LogicalRouterStaticRoute,
    LogicalSwitch,
    LogicalSwitchPort,
)
from pyovn.schemas.nb_settings import RouterOptions


def _overlaps(first: Network, second: Network) -> bool:
    return first.is_ipv6 == second.is_ipv6 and (is_within(first, second) or is_within(second, first))


def _has(port: topology.RouterPort, address: Network) -> bool:
    return any(_overlaps(address, network) for network in (*port.ipv4, *port.given_ipv6))


def nat(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a NAT rule for an internal address that its router does not lead to."""
    rule = db.get(NAT, ref)
    internal = parse_network(rule.logical_ip) if rule else None
    if rule is None or internal is None:
        return
    for holder in db.referrers(LogicalRouter, "nat", ref):
        router = db.get(LogicalRouter, holder)
        if router is None or _may_reach(db, router, rule, internal):
            continue
        fact = f"router {router.name} has neither a subnet nor a route for {rule.logical_ip}"
        fix = nbctl("set", "NAT", ref, "logical_ip=" + address_atom(Blank("IP")))
        name = f"{rule.type} {rule.external_ip} {rule.logical_ip}"
        # An unused SNAT rule loses no packet.
        yield row_fault("NAT", name, fact, fix, column="logical_ip", is_warning=rule.type == "snat")


def _may_reach(db: Engine, router: LogicalRouter, rule: NAT, internal: Network) -> bool:
    ports = list(filter(None, (topology.router_port(db, ref) for ref in router.ports)))
    if any(_has(port, internal) for port in ports):
        return True
    policies = filter(None, (db.get(LogicalRouterPolicy, ref) for ref in router.policies))
    if any(policy.action == "reroute" for policy in policies) or RouterOptions.dynamic_routing(router.options):
        return True

    external = parse_network(rule.external_ip)
    outer_ports = [port for port in ports if port.redirect or (external and _has(port, external))]
    for route in filter(None, (db.get(LogicalRouterStaticRoute, ref) for ref in router.static_routes)):
        prefix = parse_network(route.ip_prefix)
        next_hop = parse_network(route.nexthop)
        if prefix is None or not (_overlaps(prefix, internal) or route.policy == "src-ip"):
            continue
        # The default route to the outside leads to no VM.
        if prefix.prefix or not (next_hop and any(_has(port, next_hop) for port in outer_ports)):
            return True
    return False


def dhcp_router(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports DHCP options whose router is outside their subnet, so that clients get no default route."""
    row = db.get(DHCPOptions, ref)
    if row is None or "classless_static_route" in row.options:
        return
    subnet = parse_network(row.cidr)
    router = parse_network(row.options["router"])
    if subnet is None or router is None or _overlaps(router, subnet):
        return
    clients = db.referrers(LogicalSwitchPort, "dhcpv4_options", ref)
    if not clients:
        return
    switch = topology.switch_of(db, min(clients))
    gateways = [each.address for each in _router_addresses(db, switch) if _overlaps(each, subnet)] if switch else []
    meant = gateways[0] if len(gateways) == 1 else Blank("IP")
    fact = f"options:router {router.address} is outside the subnet, so its clients cannot reach their router"
    yield row_fault("DHCP_Options", row.cidr, fact, nbctl("set", "DHCP_Options", ref, "options:router=" + meant))


def _router_addresses(db: Engine, switch: str) -> Iterator[Network]:
    for ref in topology.sides_towards_routers(db, switch):
        side = topology.switch_port(db, ref)
        port = topology.router_port(db, side.peer) if side and side.peer else None
        if port is not None:
            yield from (*port.ipv4, *port.given_ipv6)


def _addresses_in(value: str) -> list[Network]:
    return list(filter(None, map(parse_network, value.replace(",", " ").split())))


def dns_records(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a record that has the name of a port, but addresses that nothing in the network has.

    The name is the only evidence, because a record may also be for a machine outside.
    """
    row = db.get(DNS, ref)
    if row is None:
        return
    for name, value in row.records.items():
        port_ref = topology.switch_port_named(db, name.partition(".")[0])
        port = topology.switch_port(db, port_ref) if port_ref else None
        if port is None:
            continue
        own = [network.address for entry in port.addresses for network in (*entry.ipv4, *entry.ipv6)]
        recorded = _addresses_in(value)
        if not own or not recorded or any(_is_in_use(db, port, address) for address in recorded):
            continue
        fact = f"resolves to {value}, but the port {port.name} has {' '.join(own)}"
        meant = Guess(" ".join(own), "ADDRESSES", f"the record has the name of the port {port.name}")
        fix = nbctl("set", "DNS", ref, f"records:{atom(name)}=" + atom(meant))
        yield row_fault("DNS", name, fact, fix, column="records", is_warning=True)


def _is_in_use(db: Engine, port: topology.SwitchPort, address: Network) -> bool:
    """Whether an address belongs to a port of the same switch, to a NAT rule or to a load balancer of that switch."""
    if BY_ADDRESS(db, (port.switch, address.address)) or db.find(NAT, "external_ip", address.address):
        return True
    switch = db.get(LogicalSwitch, port.switch)
    balancers = filter(None, (db.get(LoadBalancer, ref) for ref in switch.load_balancer)) if switch else ()
    return any(address.address in vip for row in balancers for vip in row.vips)


def dns_conflicts(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a name that two DNS rows of a switch resolve differently, as after a script has added a row again."""
    switch = db.get(LogicalSwitch, ref)
    if switch is None:
        return
    first: dict[tuple[str, bool], tuple[str, set[str]]] = {}
    for row in filter(None, (db.get(DNS, each) for each in sorted(switch.dns_records))):
        for name, value in row.records.items():
            for is_ipv6 in (False, True):
                addresses = {each.address for each in _addresses_in(value) if each.is_ipv6 == is_ipv6}
                if not addresses:
                    continue
                other_value, others = first.setdefault((name.lower(), is_ipv6), (value, addresses))
                if others != addresses:
                    yield _conflict(row, name, other_value)
                    break


def _conflict(row: DNS, name: str, other_value: str) -> Fault:
    fact = f"resolves to {row.records[name]}, and to {other_value} in another row of the same switch; VMs get both"
    wrong_row = Guess(row.uuid, "ROW", "either row may be the outdated one")
    fix = nbctl("remove", "DNS", wrong_row, "records", atom(name))
    return row_fault("DNS", name, fact, fix, row.uuid, column="records", is_warning=True)


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (NAT, nat),
    (some(DHCPOptions, lambda row: "router" in row.options), dhcp_router),
    (DNS, dns_records),
    (some(LogicalSwitch, lambda row: len(row.dns_records) > 1), dns_conflicts),
)
"""The checks of this module, each with the table or collection whose items it checks."""
