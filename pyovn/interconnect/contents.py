"""The list of `ovn-ic`'s queries, and the tables that they read."""

from __future__ import annotations

from pyovn.interconnect import (
    advertised,
    gateways,
    learned,
    monitors,
    router_ports,
    switch_ports,
    transit,
    zone,
)
from pyovn.query import each
from pyovn.schemas import ic_nb, ic_sb, nb, sb

EDITS = each(
    (nb.NBGlobal, zone.registration),
    (nb.NBGlobal, zone.global_rows),
    (sb.Chassis, gateways.advertised_gateway),
    (ic_sb.Gateway, gateways.remote_chassis),
    (sb.Chassis, gateways.stale_chassis),
    (ic_nb.TransitSwitch, transit.own_switch),
    (ic_nb.TransitSwitch, transit.shared_switch),
    (nb.LogicalSwitch, transit.SWITCHES.leftover),
    (ic_sb.DatapathBinding, transit.leftover_shared_switch),
    (ic_nb.TransitRouter, transit.own_router),
    (ic_nb.TransitRouter, transit.shared_router),
    (nb.LogicalRouter, transit.ROUTERS.leftover),
    (ic_sb.DatapathBinding, transit.leftover_shared_router),
    (nb.LogicalSwitchPort, switch_ports.port),
    (ic_sb.PortBinding, switch_ports.binding),
    (ic_nb.TransitRouterPort, router_ports.port),
    (nb.LogicalRouterPort, router_ports.leftover_part),
    (ic_sb.PortBinding, router_ports.leftover_binding),
    (advertised.OFFERS, advertised.route),
    (ic_sb.Route, advertised.leftover),
    (learned.ROUTES_TO_LEARN, learned.learn),
    (nb.LogicalRouterStaticRoute, learned.forget),
    (sb.ServiceMonitor, monitors.elsewhere),
    (ic_sb.ServiceMonitor, monitors.asked_for),
    (sb.ServiceMonitor, monitors.leftover),
)
"""All edits that are pending in the local and IC northbound and southbound databases."""

PROGRESS = each((ic_nb.ICNBGlobal, zone.progress))
"""The updates of sequence numbers, written once no other edit is pending."""

TABLES: dict[str, tuple[type, ...]] = {
    nb.__name__: (
        nb.NBGlobal,
        nb.LogicalSwitch,
        nb.LogicalSwitchPort,
        nb.LogicalRouter,
        nb.LogicalRouterPort,
        nb.LogicalRouterStaticRoute,
        nb.LoadBalancer,
        nb.LoadBalancerGroup,
    ),
    sb.__name__: (
        sb.SBGlobal,
        sb.Chassis,
        sb.Encap,
        sb.DatapathBinding,
        sb.PortBinding,
        sb.LearnedRoute,
        sb.ServiceMonitor,
    ),
    ic_nb.__name__: (ic_nb.ICNBGlobal, ic_nb.TransitSwitch, ic_nb.TransitRouter, ic_nb.TransitRouterPort),
    ic_sb.__name__: (
        ic_sb.ICSBGlobal,
        ic_sb.AvailabilityZone,
        ic_sb.Gateway,
        ic_sb.Encap,
        ic_sb.DatapathBinding,
        ic_sb.PortBinding,
        ic_sb.Route,
        ic_sb.ServiceMonitor,
    ),
}
"""Tables that queries read, by the module of their schema."""
