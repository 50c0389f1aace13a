"""Ports of transit routers (ovn-ic-nb(5), Transit_Router_Port).

Every availability zone has a Logical_Router_Port for each of these ports. A port on another zone's chassis is a remote
port.
"""

from __future__ import annotations

from collections.abc import Iterator

from pyovn.interconnect.gateways import chassis_named
from pyovn.interconnect.keys import port_key
from pyovn.interconnect.switch_ports import OTHER_KIND as KIND
from pyovn.interconnect.switch_ports import shared_binding
from pyovn.interconnect.transit import ROUTERS
from pyovn.interconnect.zone import my_zone
from pyovn.query import Engine, index, query
from pyovn.query.edits.values import Edit, Join, Part, Remove, differing, differing_key, new
from pyovn.schemas import ic_nb, ic_sb, nb
from pyovn.schemas.nb_settings import RouterPortOptions
from pyovn.schemas.sb_settings import ChassisConfig


@query
def is_ours(db: Engine, chassis: str) -> bool | None:
    """Whether a chassis belongs to this zone; None if it does not exist."""
    row = chassis_named(db, chassis)
    return None if row is None else not ChassisConfig.is_remote(row.other_config)


@query
def router_of(db: Engine, port: str) -> str:
    """The name of the transit router that a port is on; empty if there is none."""
    for router in db.referrers(ic_nb.TransitRouter, "ports", port):
        row = db.get(ic_nb.TransitRouter, router)
        if row is not None:
            return row.name
    return ""


@query
def is_here(db: Engine, name: str, router: str) -> bool:
    """Whether the transit router has a port with this name on one of this zone's chassis."""
    for ref in db.find(ic_nb.TransitRouterPort, "name", name):
        row = db.get(ic_nb.TransitRouterPort, ref)
        if row is not None and router_of(db, ref) == router and is_ours(db, row.chassis):
            return ROUTERS.logical(db, router) is not None
    return False


def _wants_key(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(ic_nb.TransitRouterPort, ref)
    router = router_of(db, ref)
    if (
        row is not None
        and my_zone(db) is not None
        and is_here(db, row.name, router)
        and shared_binding(db, row.name) is None
    ):
        yield router, row.name


WANTING = index((ic_nb.TransitRouterPort, _wants_key))
"""The names of this zone's ports that need a tunnel key, by transit router."""


def lrp_named(db: Engine, name: str) -> nb.LogicalRouterPort | None:
    found = db.find(nb.LogicalRouterPort, "name", name)
    return db.get(nb.LogicalRouterPort, found[0]) if found else None


def port(db: Engine, ref: str) -> Iterator[Edit]:
    """Advertises a transit router port if its chassis is in this zone, and creates or updates the local
    Logical_Router_Port for it.
    """
    row = db.get(ic_nb.TransitRouterPort, ref)
    zone = my_zone(db)
    name = router_of(db, ref)
    router = ROUTERS.logical(db, name) if name else None
    if row is None or zone is None or router is None:
        return
    shared = shared_binding(db, row.name)
    here = is_here(db, row.name, name)
    if shared is None:
        key = port_key(db, WANTING, name, row.name) if here else None
        if key is not None:
            origin = db.referrers(ic_nb.TransitRouter, "ports", ref)[0]
            yield new(
                ic_sb.PortBinding,
                logical_port=row.name,
                transit_switch=name,
                availability_zone=zone,
                tunnel_key=key,
                type=KIND,
                nb_ic_uuid=origin,
                address=row.mac,
            )
    elif shared.transit_switch == name and (shared.availability_zone == zone or not here):
        yield from part(db, row, router, str(shared.tunnel_key))


def part(db: Engine, row: ic_nb.TransitRouterPort, router: nb.LogicalRouter, key: str) -> Iterator[Edit]:
    """Creates or updates this zone's Logical_Router_Port for a transit router port."""
    lrp = lrp_named(db, row.name)
    if lrp is None:
        options: dict[str, str] = {
            ROUTERS.mark: row.name,
            RouterPortOptions.requested_tnl_key: key,
            **({RouterPortOptions.requested_chassis: row.chassis} if row.chassis else {}),
        }
        made = new(nb.LogicalRouterPort, name=row.name, mac=row.mac, networks=row.networks, options=options)
        yield Join(nb.LogicalRouter, router.uuid, "ports", made)
    elif ROUTERS.mark in lrp.options:
        yield from differing(lrp, mac=row.mac, networks=row.networks)
        yield from differing_key(lrp, "options", RouterPortOptions.requested_chassis, row.chassis or None)
        yield from differing_key(lrp, "options", RouterPortOptions.requested_tnl_key, key)


def leftover_part(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes this zone's Logical_Router_Port for a transit router port that was deleted or is no longer advertised."""
    lrp = db.get(nb.LogicalRouterPort, ref)
    if lrp is None or ROUTERS.mark not in lrp.options or my_zone(db) is None:
        return
    for router in db.referrers(nb.LogicalRouter, "ports", ref):
        holder = db.get(nb.LogicalRouter, router)
        name = holder.options.get(ROUTERS.mark) if holder else None
        if name is None:
            continue
        wanted = any(router_of(db, port) == name for port in db.find(ic_nb.TransitRouterPort, "name", lrp.name))
        if not wanted or (shared_binding(db, lrp.name) is None and not is_here(db, lrp.name, name)):
            yield Part(nb.LogicalRouter, router, "ports", ref)


def leftover_binding(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes this zone's advertisement of a port that is gone or has moved to another zone."""
    shared = db.get(ic_sb.PortBinding, ref)
    zone = my_zone(db)
    if shared is None or shared.type != KIND or shared.availability_zone != zone:
        return
    for port in db.find(ic_nb.TransitRouterPort, "name", shared.logical_port):
        row = db.get(ic_nb.TransitRouterPort, port)
        if row is not None and router_of(db, port) == shared.transit_switch and is_ours(db, row.chassis) is not False:
            return
    yield Remove(ic_sb.PortBinding, ref)
