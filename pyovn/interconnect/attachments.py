"""Routers of this availability zone on transit switches, and their route filters (ovn-nb(5), options:ic-route-…)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.interconnect.addresses import PortAddresses, parse_port_addresses, parse_prefixes
from pyovn.interconnect.switch_ports import OTHER_KIND, lsp_named
from pyovn.interconnect.transit import SWITCHES
from pyovn.interconnect.zone import my_zone
from pyovn.packet.address_list import IpAddress, parse_prefix
from pyovn.query import Engine, each, index, projection, query
from pyovn.schemas import ic_sb, nb
from pyovn.schemas.ic_sb_settings import TransitPortIds
from pyovn.schemas.nb_settings import GlobalOptions, RouterPortOptions, SwitchPortOptions


class Attachment(NamedTuple):
    """A router's connection to a transit switch, in this zone."""

    transit: str
    router: str
    """The UUID of the Logical_Router."""
    lrp: str
    """The UUID of the Logical_Router_Port."""
    addresses: PortAddresses
    """The router port's addresses on the transit switch."""


def _attachment(db: Engine, ref: str) -> Iterator[Attachment]:
    row = db.get(ic_sb.PortBinding, ref)
    zone = my_zone(db)
    if row is None or zone is None or row.availability_zone != zone or row.type == OTHER_KIND:
        return
    lsp = lsp_named(db, row.logical_port)
    port = db.get(nb.LogicalSwitchPort, lsp) if lsp else None
    router = TransitPortIds.router_id(row.external_ids)
    router_ports = db.find(nb.LogicalRouterPort, "name", SwitchPortOptions.router_port(port.options)) if port else ()
    addresses = parse_port_addresses(row.address)
    if port is None or port.type == "switch" or not router_ports or addresses is None or not has_router(db, router):
        return
    if SWITCHES.named(db, row.transit_switch):
        yield Attachment(row.transit_switch, router, router_ports[0], addresses)


@projection
def has_router(db: Engine, ref: str) -> bool:
    return db.get(nb.LogicalRouter, ref) is not None


ATTACHMENTS = each((ic_sb.PortBinding, _attachment))
"""All attachments of this zone's routers to transit switches."""


def _by_router(db: Engine, attachment: Attachment) -> Iterator[tuple[str, Attachment]]:
    yield attachment.router, attachment


def _by_switch(db: Engine, attachment: Attachment) -> Iterator[tuple[str, Attachment]]:
    yield attachment.transit, attachment


OF_ROUTER = index((ATTACHMENTS, _by_router))
"""Attachments by router UUID."""
ON_SWITCH = index((ATTACHMENTS, _by_switch))
"""Attachments by transit switch name."""


class Traffic(NamedTuple):
    """The kinds of route that are advertised, or learned: any at all, default routes, and load balancer VIPs."""

    any: bool
    default: bool
    vips: bool


class GlobalRouteOptions(NamedTuple):
    """The `ic-route-…` options of NB_Global."""

    advertises: Traffic
    learns: Traffic
    denied: tuple[IpAddress, ...]


@projection
def zone_settings(db: Engine) -> GlobalRouteOptions:
    rows = [db.get(nb.NBGlobal, ref) for ref in db.every(nb.NBGlobal)]
    options = next((row.options for row in rows if row), {})
    denied = parse_prefixes(options.get(GlobalOptions.ic_route_denylist) or GlobalOptions.ic_route_blacklist(options))
    advertised = GlobalOptions.ic_route_adv, GlobalOptions.ic_route_adv_default, GlobalOptions.ic_route_adv_lb
    learned = GlobalOptions.ic_route_learn, GlobalOptions.ic_route_learn_default, GlobalOptions.ic_route_learn_lb
    return GlobalRouteOptions(
        Traffic(*(flag(options) for flag in advertised)), Traffic(*(flag(options) for flag in learned)), denied
    )


class PortRouteOptions(NamedTuple):
    """The options and networks of a router port that determine which routes it exchanges."""

    table: str
    tag: str
    filter_tag: str
    networks: tuple[IpAddress, ...]


@projection
def port_settings(db: Engine, ref: str) -> PortRouteOptions:
    row = db.get(nb.LogicalRouterPort, ref)
    options = row.options if row else {}
    texts = row.networks if row else ()
    networks = (parse_prefix(text) for text in texts)
    table, tag, filter_tag = (
        options.get(name, "")
        for name in (
            RouterPortOptions.route_table,
            RouterPortOptions.ic_route_tag,
            RouterPortOptions.ic_route_filter_tag,
        )
    )
    return PortRouteOptions(table, tag, filter_tag, tuple(network for network in networks if network is not None))


class RouteFilter(NamedTuple):
    """An allow list and a deny list of prefixes. The deny list takes precedence."""

    allowed: tuple[IpAddress, ...] | None
    """The allowed prefixes; None allows all."""
    denied: tuple[IpAddress, ...]

    def passes(self, prefix: IpAddress) -> bool:
        if any(held.holds(prefix) for held in self.denied):
            return False
        return self.allowed is None or any(held.holds(prefix) for held in self.allowed)


@projection
def listed(
    db: Engine, table: type[nb.LogicalRouter] | type[nb.LogicalRouterPort], ref: str, option: str
) -> tuple[IpAddress, ...] | None:
    """The prefixes in an option; None if it is not set."""
    row = db.get(table, ref)
    text = row.options.get(option, "") if row else ""
    return parse_prefixes(text) if text else None


@query
def route_filter(db: Engine, router: str, lrp: str, direction: str) -> RouteFilter:
    """The combined filters of the router, the port and the zone for `direction`, which is `adv` or `learn`."""
    sources: tuple[tuple[type[nb.LogicalRouter] | type[nb.LogicalRouterPort], str], ...]
    sources = ((nb.LogicalRouterPort, lrp), (nb.LogicalRouter, router))
    allowed = [
        found for table, ref in sources if (found := listed(db, table, ref, f"ic-route-filter-{direction}")) is not None
    ]
    denied = [listed(db, table, ref, f"ic-route-deny-{direction}") or () for table, ref in sources]
    together = tuple(prefix for found in allowed for prefix in found)
    return RouteFilter(
        together if allowed else None, (*(prefix for found in denied for prefix in found), *zone_settings(db).denied)
    )
