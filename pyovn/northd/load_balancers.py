"""Load balancers: their rows, parsed once, and the switches and routers that they apply to."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from itertools import chain
from typing import NamedTuple

from pyovn.core.number import whole_number
from pyovn.northd import global_options
from pyovn.northd.copp import controller_meter
from pyovn.northd.places import FlowScope, Member
from pyovn.northd.router.force_snat import named_addresses, uses_port_addresses
from pyovn.northd.topology import router, router_port, sides_towards_routers, switch, switch_port
from pyovn.northd.vips import Vip, parse_template, parse_vip
from pyovn.query import Engine, each, index, projection, query
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import GlobalOptions, LoadBalancerOptions, SwitchConfig
from pyovn.schemas.setting import Flag

PROTOCOL_NUMBERS = {"tcp": 6, "udp": 17, "sctp": 132}


@dataclass(frozen=True, slots=True)
class Balancer:
    uuid: str
    name: str
    protocol: str
    vips: tuple[Vip, ...]
    options: dict[str, str]
    hash_fields: str
    """The packet fields that are hashed to choose a backend; "" for Open vSwitch's default."""
    affinity_s: int
    """The affinity timeout in seconds. With 0, each connection chooses its own backend."""

    def has(self, option: Flag) -> bool:
        """The value of one of the load balancer's boolean options."""
        return option(self.options)


def is_template(row: nb.LoadBalancer) -> bool:
    """Whether VIPs and backends hold variables of Chassis_Template_Var."""
    return LoadBalancerOptions.template(row.options)


@query
def balancer(db: Engine, ref: str) -> Balancer | None:
    """Parse a Load_Balancer row, skipping invalid VIPs; None if the row does not exist."""
    row = db.get(nb.LoadBalancer, ref)
    if row is None:
        return None
    protocol = row.protocol if row.protocol in ("udp", "sctp") else "tcp"
    parse = (
        partial(parse_template, ipv6=row.options.get(LoadBalancerOptions.address_family) == "ipv6")
        if is_template(row)
        else parse_vip
    )
    vips = tuple(vip for key, value in row.vips.items() if (vip := parse(key, value)) is not None)
    fields = (
        f"{row.protocol}_{name[3:]}" if name in ("tp_src", "tp_dst") and row.protocol else name
        for name in row.selection_fields
    )
    affinity_s = min(whole_number(row.options.get(LoadBalancerOptions.affinity_timeout, "")), 65535)
    all_report = global_options.is_on(db, GlobalOptions.controller_event)
    options = {**row.options, LoadBalancerOptions.event: "true"} if all_report else row.options
    return Balancer(ref, row.name, protocol, vips, options, ",".join(fields), affinity_s)


class Placed(NamedTuple):
    """A load balancer, by uuid, and the switches or routers that it applies to."""

    balancer: str
    place: FlowScope


class Meters(NamedTuple):
    """The names of a switch's or router's meters for load balancer events and rejects; empty if there is none."""

    event: str
    reject: str


def _meters(db: Engine, holder: str) -> Meters:
    return Meters(controller_meter(db, holder, "event-elb") or "", controller_meter(db, holder, "reject") or "")


class OnSwitches(NamedTuple):
    """The properties of a switch that load balancer flows depend on."""

    meters: Meters
    stateless: bool
    """The switch's `enable-stateless-acl-with-lb`. Always False for load balancers that it has through a group."""


class OnRouters(NamedTuple):
    """The properties of a router that load balancer flows depend on."""

    meters: Meters
    forced: bool
    """`lb_force_snat_ip` is set."""
    gateways: tuple[tuple[str, str], ...]
    """Distributed gateway ports by name, with their chassis-redirect ports."""


class Held(NamedTuple):
    """The columns of a switch's or router's row that name load balancers and groups of them."""

    load_balancer: tuple[str, ...]
    load_balancer_group: tuple[str, ...]


@projection
def held(db: Engine, holder: str) -> Held:
    """The UUIDs of the load balancers and load balancer groups of a switch or router."""
    row = db.get(nb.LogicalSwitch, holder) or db.get(nb.LogicalRouter, holder)
    return Held(row.load_balancer, row.load_balancer_group) if row else Held((), ())


@projection
def groups_of(db: Engine, balancer: str) -> tuple[str, ...]:
    """The groups that a load balancer is in, by uuid."""
    return db.referrers(nb.LoadBalancerGroup, "load_balancer", balancer)


@query
def is_on(db: Engine, balancer: str, holder: str) -> bool:
    """Whether a switch or router has a load balancer, directly or through a group."""
    has = held(db, holder)
    return balancer in has.load_balancer or any(group in has.load_balancer_group for group in groups_of(db, balancer))


Holder = type[nb.LogicalSwitch] | type[nb.LogicalRouter]


@query
def holders(db: Engine, balancer: str, table: Holder) -> tuple[str, ...]:
    """The switches, or the routers, that have a load balancer, by uuid."""
    return holders_by(db, (balancer, *groups_of(db, balancer)), table)


def holders_by(db: Engine, ways: tuple[str, ...], table: Holder) -> tuple[str, ...]:
    """The UUIDs of the switches or routers in `table` that refer to one of `ways`, which are UUIDs of load balancers or
    load balancer groups.
    """
    several = [found for way in ways for column in Held._fields if (found := db.referrers(table, column, way))]
    return several[0] if len(several) == 1 else tuple(sorted({holder for found in several for holder in found}))


def _lenders(db: Engine, switch: str) -> Iterator[str]:
    """The attached routers whose load balancers the switch also applies, if `install_ls_lb_from_router` is set."""
    if not global_options.is_on(db, GlobalOptions.install_ls_lb_from_router):
        return
    for ref in sides_towards_routers(db, switch):
        side = switch_port(db, ref)
        port = router_port(db, side.peer) if side and side.peer else None
        if port is not None:
            yield port.router


def _by_lender(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    return ((router, ref) for router in _lenders(db, ref))


_BORROWERS = index((nb.LogicalSwitch, _by_lender))
"""The switches that apply a router's load balancers, by router UUID."""


def switches_by(db: Engine, ways: tuple[str, ...]) -> tuple[str, ...]:
    """The UUIDs of the switches that use one of `ways` (load balancers or load balancer groups), directly or through an
    attached router.
    """
    own = holders_by(db, ways, nb.LogicalSwitch)
    if not global_options.is_on(db, GlobalOptions.install_ls_lb_from_router):
        return own
    borrowers = {switch for router in holders_by(db, ways, nb.LogicalRouter) for switch in _BORROWERS(db, router)}
    return tuple(sorted({*own, *borrowers}))


@projection
def is_stateless(db: Engine, switch: str) -> bool:
    """Whether `enable-stateless-acl-with-lb` is set."""
    row = db.get(nb.LogicalSwitch, switch)
    return row is not None and SwitchConfig.enable_stateless_acl_with_lb(row.other_config)


def members_of_switch(db: Engine, ref: str) -> Iterator[Member]:
    """Yields the switch's membership in a `FlowScope` for each of its load balancers and load balancer groups."""
    if switch(db, ref) is None:
        return
    stateless = is_stateless(db, ref)
    several = [held(db, holder) for holder in (ref, *_lenders(db, ref))]
    for via in dict.fromkeys(via for has in several for via in has.load_balancer):
        yield Member(FlowScope(via, OnSwitches(_meters(db, ref), stateless)), ref)
    for via in dict.fromkeys(via for has in several for via in has.load_balancer_group):
        yield Member(FlowScope(via, OnSwitches(_meters(db, ref), False)), ref)


def members_of_router(db: Engine, ref: str) -> Iterator[Member]:
    """Yields the router's membership in a `FlowScope` for each of its load balancers and load balancer groups."""
    facts = router(db, ref)
    has = held(db, ref)
    if facts is None or not facts.enabled:
        return
    forced = uses_port_addresses(db, ref) or bool(named_addresses(db, ref, "lb"))
    traits = OnRouters(
        _meters(db, ref), forced, _GATEWAYS(db, ref) if has.load_balancer or has.load_balancer_group else ()
    )
    for via in (*has.load_balancer, *has.load_balancer_group):
        yield Member(FlowScope(via, traits), ref)


def _gateway(db: Engine, ref: str) -> Iterator[tuple[str, tuple[str, str]]]:
    port = router_port(db, ref)
    if port is not None and port.redirect:
        yield port.router, (port.name, port.redirect)


_GATEWAYS = index((nb.LogicalRouterPort, _gateway))
"""A router's distributed gateway ports by name, with their chassis-redirect ports."""


def _place_of_switch(db: Engine, ref: str) -> Iterator[tuple[str, FlowScope]]:
    return ((place.via, place) for place, _ in members_of_switch(db, ref))


def _place_of_router(db: Engine, ref: str) -> Iterator[tuple[str, FlowScope]]:
    return ((place.via, place) for place, _ in members_of_router(db, ref))


_PLACES_OF_SWITCHES = index((nb.LogicalSwitch, _place_of_switch))
_PLACES_OF_ROUTERS = index((nb.LogicalRouter, _place_of_router))


def _on_switches(db: Engine, ref: str) -> Iterator[Placed]:
    for via in (ref, *groups_of(db, ref)):
        yield from (Placed(ref, place) for place in _PLACES_OF_SWITCHES(db, via))


def _on_routers(db: Engine, ref: str) -> Iterator[Placed]:
    for via in (ref, *groups_of(db, ref)):
        yield from (Placed(ref, place) for place in _PLACES_OF_ROUTERS(db, via))


ON_SWITCHES = each((nb.LoadBalancer, _on_switches))
"""Every load balancer with each `FlowScope` of switches that have it, directly or through a group."""

ON_ROUTERS = each((nb.LoadBalancer, _on_routers))
"""Every load balancer with each `FlowScope` of routers that have it, directly or through a group."""


@query
def _vips_of(db: Engine, ref: str) -> tuple[str, ...]:
    """The addresses of a load balancer's VIPs."""
    found = balancer(db, ref)
    return tuple(dict.fromkeys(vip.seen.address for vip in found.vips)) if found else ()


@query
def _vips_of_group(db: Engine, ref: str) -> frozenset[str]:
    """The addresses of the VIPs of a group's load balancers."""
    row = db.get(nb.LoadBalancerGroup, ref)
    if row is None:
        return frozenset()
    return frozenset(address for member in row.load_balancer for address in _vips_of(db, member))


@query
def vips(db: Engine, holder: str) -> tuple[str, ...]:
    """The addresses of the VIPs of a switch or router, sorted."""
    has = held(db, holder)
    alone = {address for ref in has.load_balancer for address in _vips_of(db, ref)}
    return tuple(sorted(alone.union(*(_vips_of_group(db, group) for group in has.load_balancer_group))))


def _with_vips(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    row = db.get(nb.LoadBalancer, ref)
    if row is not None and row.vips:
        yield from ((via, True) for via in (ref, *groups_of(db, ref)))


_WITH_VIPS = index((nb.LoadBalancer, _with_vips))
"""The load balancers that have a VIP, and the groups that contain such a load balancer."""


@query
def has_vips(db: Engine, holder: str) -> bool:
    """Whether a switch or router has a load balancer with a VIP."""
    return any(_WITH_VIPS(db, via) for via in chain(*held(db, holder)))


def _distributed(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    row = db.get(nb.LoadBalancer, ref)
    if row is not None and LoadBalancerOptions.distributed(row.options):
        yield from ((via, True) for via in (ref, *groups_of(db, ref)))


_DISTRIBUTED = index((nb.LoadBalancer, _distributed))
"""The distributed load balancers, and the groups that contain any."""


@query
def is_distributing(db: Engine, holder: str) -> bool:
    """Whether a switch or router has a load balancer with `distributed`."""
    return any(_DISTRIBUTED(db, via) for via in chain(*held(db, holder)))


def _by_address(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    return ((address, ref) for address in _vips_of(db, ref))


BY_ADDRESS = index((nb.LoadBalancer, _by_address))
"""The UUIDs of load balancers, by VIP address."""


@query
def is_vip(db: Engine, holder: str, address: str) -> bool:
    """Whether a load balancer of a switch or router has a VIP with this address."""
    return any(is_on(db, ref, holder) for ref in BY_ADDRESS(db, address))
