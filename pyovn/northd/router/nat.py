"""Parses and indexes NAT rules."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.logical.hosts import is_distributed_nat
from pyovn.northd.addresses import Network, parse_mac, parse_network
from pyovn.northd.router.force_snat import REASONS, named_addresses
from pyovn.northd.router.networks import in_network
from pyovn.northd.topology import (
    GATEWAY_PORTS,
    RouterPort,
    gateway_chassis,
    has_gateway_port,
    only_gateway_port,
    redirect_port_of,
    router_port,
)
from pyovn.query import Engine, index, projection, query
from pyovn.schemas.nb import NAT, AddressSet, LogicalRouter, LogicalRouterPort
from pyovn.schemas.nb_settings import NATOptions


@dataclass(frozen=True, slots=True)
class Nat:
    """A valid NAT rule, parsed."""

    uuid: str
    router: str
    """The router's uuid."""
    kind: str
    """`snat`, `dnat` or `dnat_and_snat`."""
    external: Network
    internal: Network
    port: RouterPort | None
    """The rule's distributed gateway port; None on a gateway router."""
    responding_ports: tuple[RouterPort, ...]
    """The gateway ports that answer ARP and ND for the external address: the rule's port, or all whose networks contain
    it.
    """
    gateway_port: str | None
    """The UUID of the router port in the rule's `gateway_port` column."""
    is_placed: bool
    """Whether any chassis applies the rule. If not, the router only answers ARP and ND for the address."""
    is_central: bool
    """Whether all routing for the gateway port's networks happens on the gateway chassis."""
    logical_port: str | None
    external_mac: str | None
    stateless: bool
    icmp_helper: bool
    port_range: str
    allowed: str | None
    """`allowed_ext_ips`: an address set; only traffic with these external addresses is translated."""
    exempted: str | None
    """`exempted_ext_ips`: an address set; traffic with these external addresses is not translated."""
    match: str
    priority: int
    routable: bool
    """`add_route`: routers on the port's network have a route to the external address."""

    @property
    def translates_sources(self) -> bool:
        return self.kind != "dnat"

    @property
    def translates_destinations(self) -> bool:
        return self.kind != "snat"

    @property
    def mac(self) -> str | None:
        """The MAC address of a distributed rule; None if the gateway chassis translates."""
        return self.own_mac if not self.is_central else None

    @property
    def own_mac(self) -> str | None:
        """The `external_mac` of a rule that is configured as distributed, even if `is_central` overrides that."""
        distributed = self.port is not None and is_distributed_nat(self.kind, self.logical_port, self.external_mac)
        return self.external_mac if distributed else None

    @property
    def resident_port(self) -> str:
        """The name of the port whose chassis answers for the external address.

        It is the VM's port for distributed NAT, otherwise the chassis-redirect port. The rule must have a gateway port.
        """
        assert self.port is not None and self.port.redirect is not None
        return self.logical_port if self.mac and self.logical_port else self.port.redirect

    @property
    def ip(self) -> str:
        """`ip4` or `ip6`."""
        return "ip6" if self.external.is_ipv6 else "ip4"


@query
def contradiction(db: Engine, ref: str) -> str:
    """The reason why a rule with valid addresses has no effect; empty if the rule is effective."""
    row = db.get(NAT, ref)
    internal = _internal(db, ref)
    routers = db.referrers(LogicalRouter, "nat", ref)
    if row is None or internal is None or not routers:
        return ""
    if row.external_mac and parse_mac(row.external_mac) is None:
        return f'external_mac "{row.external_mac}" is not a MAC address'
    if row.allowed_ext_ips and row.exempted_ext_ips:
        return "allowed_ext_ips and exempted_ext_ips exclude each other; clear one"
    if row.type != "snat" and not internal.is_host:
        return f'logical_ip "{row.logical_ip}" must be a single address unless the type is snat'
    if row.gateway_port or len(GATEWAY_PORTS(db, routers[0])) > 1:
        external = parse_network(row.external_ip)
        if external is not None and not _gateway_ports(db, routers[0], row, external.address):
            return (
                "no gateway port of the router fits; set gateway_port to the port that the external address belongs to"
            )
    return ""


def _internal(db: Engine, ref: str) -> Network | None:
    row = db.get(NAT, ref)
    return parse_network(row.logical_ip) if row else None


@query
def nat(db: Engine, ref: str) -> Nat | None:
    """Parse a NAT row; None if it belongs to no router, has an invalid address, or contradicts itself."""
    row = db.get(NAT, ref)
    routers = db.referrers(LogicalRouter, "nat", ref)
    if row is None or not routers:
        return None
    external = parse_network(row.external_ip)
    internal = parse_network(row.logical_ip)
    if external is None or internal is None or external.is_ipv6 != internal.is_ipv6:
        return None

    is_gateway_router = gateway_chassis(db, routers[0]) is not None
    responding_ports = () if is_gateway_router else _gateway_ports(db, routers[0], row, external.address)
    port = responding_ports[0] if responding_ports else None
    mac = parse_mac(row.external_mac or "")
    if contradiction(db, ref):
        return None
    return Nat(
        uuid=ref,
        router=routers[0],
        kind=row.type,
        external=external,
        internal=internal,
        port=port,
        responding_ports=responding_ports,
        is_placed=is_gateway_router or port is not None,
        is_central=bool(port and port.peer and redirect_port_of(db, port.peer)),
        gateway_port=row.gateway_port,
        logical_port=row.logical_port,
        external_mac=mac,
        stateless=row.type == "dnat_and_snat" and NATOptions.stateless(row.options),
        icmp_helper=NATOptions.stateless_icmp_helper(row.options),
        port_range=row.external_port_range,
        allowed=_set_name(db, row.allowed_ext_ips),
        exempted=_set_name(db, row.exempted_ext_ips),
        match=row.match,
        priority=row.priority,
        routable=NATOptions.add_route(row.options),
    )


def _gateway_ports(db: Engine, router: str, row: NAT, external: str) -> tuple[RouterPort, ...]:
    """The rule's `gateway_port`, or the router's only one, or those whose networks contain the external address."""
    refs = (row.gateway_port,) if row.gateway_port else GATEWAY_PORTS(db, router)
    candidates = [router_port(db, ref) for ref in refs]
    ports = tuple(port for port in candidates if port is not None and port.redirect and port.router == router)
    if row.gateway_port or len(refs) == 1:
        return ports
    return tuple(port for port in ports if any(in_network(external, network) for network in port.ipv4 + port.ipv6))


def _set_name(db: Engine, ref: str | None) -> str | None:
    row = db.get(AddressSet, ref) if ref else None
    return row.name if row else None


def _sources(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    rule = nat(db, ref)
    if rule is not None and rule.kind == "snat":
        yield (rule.router, rule.external.address), ref


_SOURCES = index((NAT, _sources))


@query
def is_source(db: Engine, router: str, address: str) -> bool:
    """Whether a router uses `address` for SNAT, so that packets to it may be replies."""
    forced = (network for reason in REASONS for network in named_addresses(db, router, reason))
    return bool(_SOURCES(db, (router, address))) or any(network.address == address for network in forced)


def belongs(db: Engine, rule: Nat, port: RouterPort) -> bool:
    """Whether a port answers for the rule's external address.

    With several gateway ports, its networks must contain the address.
    """
    return any_port_responds(db, port.router) or any(other.uuid == port.uuid for other in rule.responding_ports)


def any_port_responds(db: Engine, router: str) -> bool:
    """Whether the router has at most one gateway port, so that any of its ports may answer for any NAT rule."""
    return not has_gateway_port(db, router) or only_gateway_port(db, router) is not None


def is_port_source(db: Engine, rule: Nat) -> bool:
    """Whether a port of the router has the external address, and so answers ARP and ND for it."""
    return rule.kind == "snat" and bool(OWN(db, (rule.router, rule.external.address)))


def _macs(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    rule = nat(db, ref)
    if rule is not None and rule.translates_destinations and rule.external_mac:
        yield rule.router, rule.external_mac


def _distributed(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    rule = nat(db, ref)
    if rule is not None and is_distributed_nat(rule.kind, rule.logical_port, rule.external_mac):
        yield rule.router, True


DISTRIBUTED = index((NAT, _distributed))
"""Non-empty for the UUID of a router that has a distributed NAT rule."""

EXTERNAL_MACS = index((NAT, _macs))
"""The `external_mac` values of a router's DNAT rules, by router UUID."""


def _by_router(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    rule = nat(db, ref)
    if rule is not None:
        yield rule.router, ref


NATS = index((NAT, _by_router))
"""The UUIDs of a router's valid NAT rules, by router UUID."""


def _own(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = router_port(db, ref)
    if port is None:
        return
    for network in port.ipv4 + port.ipv6:
        yield (port.router, network.address), ref


OWN = index((LogicalRouterPort, _own))
"""Router ports that have an address, by (router, address)."""


@projection
def translates(db: Engine, router: str) -> bool:
    """Whether the router has NAT rules, valid or not."""
    row = db.get(LogicalRouter, router)
    return row is not None and bool(row.nat)


def _stateful(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    rule = nat(db, ref)
    if rule is not None and rule.is_placed and not rule.stateless:
        yield rule.router, True


_STATEFUL = index((NAT, _stateful))


@query
def has_stateful(db: Engine, router: str) -> bool:
    """Whether some NAT rule of a router uses conntrack."""
    return bool(_STATEFUL(db, router))
