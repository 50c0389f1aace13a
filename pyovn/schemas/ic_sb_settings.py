"""The settings in map columns of the interconnection southbound database."""

from __future__ import annotations

from pyovn.schemas.setting import ZONES, Settings, Text


class TransitPortIds(Settings, of="Port_Binding.external_ids"):
    """Information about the router behind a port of a transit switch."""

    router_id = Text("router-id", "a uuid", readers=(ZONES,))
    """The uuid of the attached Logical_Router, in the northbound database of its availability zone."""


class AdvertisedIds(Settings, of="Route.external_ids"):
    """Keys that identify the origin of an advertised route."""

    nb_id = Text("nb-id", "a uuid", readers=(ZONES,))
    """The northbound row that is advertised."""

    lr_id = Text("lr-id", "a uuid", readers=(ZONES,))
    """The router that advertises the route."""

    ic_route_tag = Text("ic-route-tag", readers=(ZONES,))
    """The tag of the advertising router port, by which other availability zones filter routes."""
