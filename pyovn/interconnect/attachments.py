"""Routers of this availability zone on transit switches, and their route filters (ovn-nb(5), options:ic-route-…)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.interconnect.addresses import PortAddresses, Prefix, parse_port_addresses, parse_prefix, parse_prefixes
from pyovn.interconnect.switch_ports import OTHER_KIND, lsp_named
from pyovn.interconnect.transit import SWITCHES
from pyovn.interconnect.zone import my_zone
from pyovn.query import Engine, each, index, projection, query
from pyovn.schemas import ic_sb, nb
from pyovn.schemas.ic_sb_settings import TransitPortIds
from pyovn.schemas.nb_settings import GlobalOptions, RouterPortOptions, SwitchPortOptions


class Attachment(NamedTuple):
    """A router of this zone on a transit switch."""

    transit: str
    router: str
    """The Logical_Router, by uuid."""
    lrp: str
    """The Logical_Router_Port, by uuid."""
    addresses: PortAddresses
    """Its addresses on the transit switch."""


def _attachment(db: Engine, ref: str) -> Iterator[Attachment]:
    row, zone = db.get(ic_sb.PortBinding, ref), my_zone(db)
    if row is None or zone is None or row.availability_zone != zone or row.type == OTHER_KIND:
        return
    lsp = lsp_named(db, row.logical_port)
    port, router = db.get(nb.LogicalSwitchPort, lsp) if lsp else None, TransitPortIds.router_id(row.external_ids)
    found = db.find(nb.LogicalRouterPort, "name", SwitchPortOptions.router_port(port.options)) if port else ()
    addresses = parse_port_addresses(row.address)
    if port is None or port.type == "switch" or not found or addresses is None or not has_router(db, router):
        return
    if SWITCHES.named(db, row.transit_switch):
        yield Attachment(row.transit_switch, router, found[0], addresses)


@projection
def has_router(db: Engine, ref: str) -> bool:
    """Whether a router exists."""
    return db.get(nb.LogicalRouter, ref) is not None


ATTACHMENTS = each((ic_sb.PortBinding, _attachment))
"""All attachments of this zone's routers to transit switches."""


def _by_router(db: Engine, attachment: Attachment) -> Iterator[tuple[str, Attachment]]:
    yield attachment.router, attachment


def _by_switch(db: Engine, attachment: Attachment) -> Iterator[tuple[str, Attachment]]:
    yield attachment.transit, attachment


OF_ROUTER = index((ATTACHMENTS, _by_router))
"""Router → its attachments."""
ON_SWITCH = index((ATTACHMENTS, _by_switch))
"""Transit switch → the attachments to it."""


class Traffic(NamedTuple):
    """Which routes are exchanged in one direction."""

    any: bool
    default: bool
    vips: bool


class GlobalRouteOptions(NamedTuple):
    """Options of NB_Global for routes."""

    advertises: Traffic
    learns: Traffic
    denied: tuple[Prefix, ...]


@projection
def zone_settings(db: Engine) -> GlobalRouteOptions:
    """Options of NB_Global for routes."""
    rows = [db.get(nb.NBGlobal, ref) for ref in db.every(nb.NBGlobal)]
    options = next((row.options for row in rows if row), {})
    denied = parse_prefixes(options.get(GlobalOptions.ic_route_denylist) or GlobalOptions.ic_route_blacklist(options))
    advertised = GlobalOptions.ic_route_adv, GlobalOptions.ic_route_adv_default, GlobalOptions.ic_route_adv_lb
    learned = GlobalOptions.ic_route_learn, GlobalOptions.ic_route_learn_default, GlobalOptions.ic_route_learn_lb
    return GlobalRouteOptions(Traffic(*(flag(options) for flag in advertised)), Traffic(*(flag(options) for flag in learned)), denied)


class PortRouteOptions(NamedTuple):
    """Options of a router port for routes."""

    table: str
    tag: str
    filter_tag: str
    networks: tuple[Prefix, ...]


@projection
def port_settings(db: Engine, ref: str) -> PortRouteOptions:
    """Options of a router port for routes."""
    row = db.get(nb.LogicalRouterPort, ref)
    options = row.options if row else {}
    networks = (parse_prefix(network) for network in (row.networks if row else ()))
    table, tag, filter_tag = (
        options.get(name, "")
        for name in (RouterPortOptions.route_table, RouterPortOptions.ic_route_tag, RouterPortOptions.ic_route_filter_tag)
    )
    return PortRouteOptions(table, tag, filter_tag, tuple(network for network in networks if network is not None))


class RouteFilter(NamedTuple):
    """Filters of prefixes: a denied one never passes."""

    allowed: tuple[Prefix, ...] | None
    """The allowed prefixes; None allows all."""
    denied: tuple[Prefix, ...]

    def passes(self, prefix: Prefix) -> bool:
        """Whether a prefix passes the filters."""
        if any(held.holds(prefix) for held in self.denied):
            return False
        return self.allowed is None or any(held.holds(prefix) for held in self.allowed)


@projection
def listed(db: Engine, table: type[nb.LogicalRouter] | type[nb.LogicalRouterPort], ref: str, option: str) -> tuple[Prefix, ...] | None:
    """The prefixes in an option; None if it is not set."""
    row = db.get(table, ref)
    text = row.options.get(option, "") if row else ""
    return parse_prefixes(text) if text else None


@query
def route_filter(db: Engine, router: str, lrp: str, direction: str) -> RouteFilter:
    """The filters of an attachment in a direction, `adv` or `learn`: those of router, port and zone together."""
    sources: tuple[tuple[type[nb.LogicalRouter] | type[nb.LogicalRouterPort], str], ...]
    sources = ((nb.LogicalRouterPort, lrp), (nb.LogicalRouter, router))
    allowed = [found for table, ref in sources if (found := listed(db, table, ref, f"ic-route-filter-{direction}")) is not None]
    denied = [listed(db, table, ref, f"ic-route-deny-{direction}") or () for table, ref in sources]
    together = tuple(prefix for found in allowed for prefix in found)
    return RouteFilter(together if allowed else None, (*(prefix for found in denied for prefix in found), *zone_settings(db).denied))
