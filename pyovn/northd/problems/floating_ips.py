"""NAT rules whose columns contradict each other, or the ports that they name.

A CMS may write the ports later than the rule, so ovn-northd does not log these problems.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from pyovn.catalogue.fault import Fault, Row, row_fault
from pyovn.catalogue.fix import Blank, Guess, atom, nbctl
from pyovn.catalogue.ports import virtual_port_fix
from pyovn.core.listing import some_of
from pyovn.logical.port_security import allows_source, entries_in_effect
from pyovn.northd import topology
from pyovn.northd.addresses import Network, number_of, parse_network
from pyovn.northd.problems import neutron
from pyovn.northd.problems.hosts import PORT, allowed_to_use, has_hosts, is_bound
from pyovn.northd.problems.switch_ports import BY_ADDRESS
from pyovn.northd.switch.dhcp import is_within
from pyovn.query import Engine, some
from pyovn.schemas.nb import NAT, LogicalRouter, LogicalSwitchPort


def _problem(rule: NAT, column: str, fact: str, value: str) -> Fault:
    """The problem of a rule, with the fix that gives a column another value."""
    fix = nbctl("set", "NAT", rule.uuid, f"{column}=" + atom(value))
    return row_fault("NAT", f"{rule.type} {rule.external_ip} {rule.logical_ip}", fact, fix, column=column)


def _router_ports(db: Engine, rule: NAT) -> Iterator[topology.RouterPort]:
    for holder in db.referrers(LogicalRouter, "nat", rule.uuid):
        router = db.get(LogicalRouter, holder)
        if router is not None:
            yield from filter(None, (topology.router_port(db, ref) for ref in router.ports))


def _covers(port: topology.RouterPort, address: Network) -> bool:
    networks = port.given_ipv6 if address.is_ipv6 else port.ipv4
    return any(is_within(address, network) for network in networks)


def _switches_of(db: Engine, rule: NAT, address: Network) -> Iterator[str]:
    """The switches on which the router of a rule has the subnet of an address."""
    for port in _router_ports(db, rule):
        switch = topology.switch_of(db, port.peer) if port.peer and _covers(port, address) else None
        if switch:
            yield switch


def _named(db: Engine, name: str | None) -> LogicalSwitchPort | None:
    refs = db.find(LogicalSwitchPort, "name", name) if name else ()
    return db.get(LogicalSwitchPort, refs[0]) if refs else None


def at_other_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a `gateway_port` that lacks the subnet of the external address, if another gateway port of the router has
    it.
    """
    rule = db.get(NAT, ref)
    named = topology.router_port(db, rule.gateway_port) if rule and rule.gateway_port else None
    external = parse_network(rule.external_ip) if rule else None
    if rule is None or named is None or external is None or _covers(named, external):
        return
    for port in _router_ports(db, rule):
        if port.redirect and _covers(port, external):
            fact = f"applies only at {named.name}, but {rule.external_ip} is at {port.name}"
            yield _problem(
                rule,
                "gateway_port",
                fact,
                Guess(port.uuid, "PORT", f"{port.name} has the subnet of the external address"),
            )
            return


def distributed(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a rule with `external_mac` and `logical_port` that has another type, or that names the wrong port."""
    rule = db.get(NAT, ref)
    internal = parse_network(rule.logical_ip) if rule else None
    if rule is None or internal is None:
        return
    if rule.type != "dnat_and_snat":
        fact = "has an external_mac, which only dnat_and_snat uses"
        yield _problem(rule, "type", fact, Guess("dnat_and_snat", "TYPE", "the rule has the columns of a floating IP"))
        return
    named = _named(db, rule.logical_port)
    if named and _may_have(db, named, internal):
        return
    if any(neutron.floating_ip(db, ref)):
        # That check knows which of the two columns is wrong.
        return
    holders = [
        name for switch in _switches_of(db, rule, internal) for name in BY_ADDRESS(db, (switch, internal.address))
    ]
    if len(holders) == 1:
        yield _for_other_port(db, rule, named, holders[0])
    elif named is None:
        fact = f"applies on the host of {rule.logical_port}, but there is no such port"
        yield _problem(rule, "logical_port", fact, Blank("PORT"))


def _addresses_of(db: Engine, row: LogicalSwitchPort, *, ipv6: bool) -> list[str]:
    port = topology.switch_port(db, row.uuid)
    entries = port.addresses if port else ()
    return [network.address for entry in entries for network in (entry.ipv6 if ipv6 else entry.ipv4)]


def _may_have(db: Engine, row: LogicalSwitchPort, address: Network) -> bool:
    """Whether a port has an address, or its port security allows it."""
    own = _addresses_of(db, row, ipv6=address.is_ipv6)
    if address.address in own or not own:
        return True
    version = 6 if address.is_ipv6 else 4
    return any(
        allows_source(entry, entry.mac, version, number_of(address.address))
        for entry in entries_in_effect(row.port_security)
    )


def _for_other_port(db: Engine, rule: NAT, named: LogicalSwitchPort | None, holder: str) -> Fault:
    fact = f"names the port {rule.logical_port}, but {holder} has {rule.logical_ip}"
    own = _addresses_of(db, named, ipv6=":" in rule.logical_ip) if named else []
    if own and db.find(NAT, "logical_port", holder):
        return _problem(rule, "logical_ip", fact, Guess(own[0], "IP", f"{holder} has another floating IP"))
    return _problem(rule, "logical_port", fact, Guess(holder, "PORT", "either logical_port or logical_ip may be wrong"))


def reserved_port(db: Engine, ref: str) -> Iterator[Fault]:
    """Reports a floating IP for a port without a VM, whose address the port security of other VMs lists.

    OVN sends the packets to that port, unless it is virtual.
    """
    rule = db.get(NAT, ref)
    internal = parse_network(rule.logical_ip) if rule else None
    if rule is None or internal is None or not has_hosts(db):
        return
    for switch in _switches_of(db, rule, internal):
        for name in BY_ADDRESS(db, (switch, internal.address)):
            row = _named(db, name)
            if (
                row
                and not row.type
                and not is_bound(db, name)
                and (users := allowed_to_use(db, switch, internal.address, name))
            ):
                yield _not_virtual(rule, row, users)


def _not_virtual(rule: NAT, row: LogicalSwitchPort, users: list[str]) -> Fault:
    fact = (
        f"leads to {row.name}, which has no VM; {some_of(users)} may use {rule.logical_ip}, but get its packets only "
        "through a virtual port"
    )
    fix = virtual_port_fix(row.name, rule.logical_ip, users)
    return row_fault(
        "NAT",
        f"{rule.type} {rule.external_ip} {rule.logical_ip}",
        fact,
        fix,
        blamed=Row(PORT, row.name, "type", row.uuid),
    )


PARTS: tuple[tuple[Any, Callable[[Engine, Any], Iterator[Fault]]], ...] = (
    (some(NAT, lambda row: row.gateway_port is not None), at_other_port),
    (some(NAT, lambda row: bool(row.external_mac and row.logical_port)), distributed),
    (some(NAT, lambda row: row.type != "snat"), reserved_port),
)
"""The checks of this module, each with the table or collection whose items it checks."""
