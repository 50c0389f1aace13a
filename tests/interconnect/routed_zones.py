"""Zones with one router each on a transit switch, and the routes that they learn."""

from __future__ import annotations

from pyovn.schemas import nb
from tests.interconnect.zones import Zones


def start(*names: str) -> Zones:
    """Create zones with one router each on the transit switch `ts1`, with route advertisement and learning
    turned on.
    """
    zones = Zones(*names)
    zones.run("az1: ovn-ic-nbctl ts-add ts1")
    for number, name in enumerate(names, 1):
        zones.run(
            f"{name}: ovn-nbctl set NB_Global . options:ic-route-adv=true options:ic-route-learn=true",
            f"{name}: ovn-nbctl lr-add lr{number}",
            f"{name}: ovn-nbctl lrp-add lr{number} up{number} aa:aa:aa:aa:aa:0{number} 10.9.0.{number}/24 "
            f"fd09::{number}/64",
            f"{name}: ovn-nbctl lsp-add-router-port ts1 to{number} up{number}",
        )
    return zones


def learned(zones: Zones, name: str) -> list[str]:
    """The routes that a zone has learned, each as "PREFIX NEXT_HOP TABLE ORIGIN"."""
    rows = [row for row in zones.rows(name, nb.LogicalRouterStaticRoute) if "ic-learned-route" in row.external_ids]
    return sorted(f"{row.ip_prefix} {row.nexthop} {row.route_table or '-'} {row.options['origin']}" for row in rows)
