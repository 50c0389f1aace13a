"""Recognizes the tenants that others see only as their NAT addresses on a provider switch.

Most tenants of a cloud are of this kind, and many have the same private subnets. A rule of one tenant then cannot match
the private addresses of another, and gets connections from other tenants only through a floating IP.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from pyovn.diagnostics.model.database.memory import remembered
from pyovn.diagnostics.model.database.ports import LogicalPort
from pyovn.diagnostics.model.network.addresses import addresses_in, parse_address
from pyovn.diagnostics.model.network.links import has_gateway
from pyovn.diagnostics.model.network.prefixes import subnets, union
from pyovn.diagnostics.model.network.ranges import NOTHING, RangeSet, exactly
from pyovn.diagnostics.model.network.view import ReadNetwork
from pyovn.diagnostics.model.outside.inward import routes_into
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import RouterOptions

_NAT_COLUMNS = "type external_ip logical_ip match allowed_ext_ips exempted_ext_ips"


class Border(NamedTuple):
    """The addresses of one family that matter at a router's only port on a provider switch."""

    own: RangeSet
    """The router's own and NAT addresses there. No packet for another address is routed in from outside."""
    floating: RangeSet
    """The part of `own` that is translated to VMs."""
    exposed: RangeSet
    """The private addresses to which `floating` is translated."""
    replaced: RangeSet
    """The source addresses that no packet keeps when it leaves."""


def border_of(network: ReadNetwork, router: str, providers: frozenset[str], *, ipv6: bool) -> Border | None:
    """None if a physical router may have a route to the private subnets, or if the router has no single
    gateway port.
    """
    uplinks = _uplinks(network, providers).get(router, {})
    if len(uplinks) != 1:
        return None
    ((port, provider),) = uplinks.values()
    row = _routers(network).get(network.datapath(router).northbound)
    if row is None or not has_gateway(port) or RouterOptions.mcast_relay(row.options):
        return None
    rules = [_nat_rules(network)[uuid] for uuid in row.nat]
    addresses = addresses_in(port.addresses)
    own = _hosts([*map(str, addresses), *(rule.external_ip for rule in rules)], ipv6)
    routed_in = union(routes_into(network, provider, ipv6).get(each.mac, NOTHING) for each in addresses)
    if routed_in - own:
        return None
    inward = [rule for rule in rules if rule.type != "snat"]
    floating = _hosts([rule.external_ip for rule in inward], ipv6)
    exposed = subnets((parse_address(rule.logical_ip) for rule in inward), ipv6=ipv6)
    has_address = any(each.ipv6 == ipv6 for each in addresses)
    return Border(own, floating, exposed, _replaced(rules, ipv6) if has_address else NOTHING)


def _replaced(rules: list[nb.NAT], ipv6: bool) -> RangeSet:
    # One rule with exempted addresses can keep all others from applying.
    if any(rule.match or rule.allowed_ext_ips or rule.exempted_ext_ips for rule in rules):
        return NOTHING
    valid = (
        rule
        for rule in rules
        if rule.type == "snat" and _hosts([rule.external_ip], ipv6) and "/" not in rule.external_ip
    )
    return subnets((parse_address(rule.logical_ip) for rule in valid), ipv6=ipv6)


def _hosts(texts: Collection[str], ipv6: bool) -> RangeSet:
    return exactly(each.ip for each in map(parse_address, texts) if each and each.ipv6 == ipv6)


@remembered
def _uplinks(network: ReadNetwork, providers: frozenset[str]) -> dict[str, dict[str, tuple[LogicalPort, str]]]:
    """For each router, its ports on provider switches by name, each with its switch."""
    found: dict[str, dict[str, tuple[LogicalPort, str]]] = {}
    for provider in providers:
        for port in network.peers(provider):
            found.setdefault(port.datapath, {})[port.name] = port, provider
    return found


@remembered
def _routers(network: ReadNetwork) -> dict[str, nb.LogicalRouter]:
    return {row.uuid: row for row in network.northbound.where(nb.LogicalRouter, columns="nat options")}


@remembered
def _nat_rules(network: ReadNetwork) -> dict[str, nb.NAT]:
    return {row.uuid: row for row in network.northbound.where(nb.NAT, columns=_NAT_COLUMNS)}
