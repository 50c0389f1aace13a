"""Ports of transit switches (ovn-ic-sb(5), Port_Binding).

Each availability zone advertises its own ports, and creates a remote port for each port of another zone.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.interconnect.gateways import chassis_named
from pyovn.interconnect.keys import port_key
from pyovn.interconnect.transit import SWITCHES, transit_of
from pyovn.interconnect.zone import my_zone
from pyovn.query import Engine, index, projection, query
from pyovn.query.edits.values import Edit, Join, Part, Remove, differing, differing_key, new
from pyovn.schemas import ic_sb, nb, sb
from pyovn.schemas.ic_sb_settings import TransitPortIds
from pyovn.schemas.nb_settings import SwitchPortOptions
from pyovn.schemas.sb_settings import PortOptions

KIND = "transit-switch-port"
OTHER_KIND = "transit-router-port"
LOCAL_TYPES = ("router", "switch")
"""The types of the transit switch ports that belong to this zone, as opposed to `remote` ports."""


@query
def sb_binding(db: Engine, port: str) -> sb.PortBinding | None:
    """A port's Port_Binding in this zone's southbound database."""
    found = db.find(sb.PortBinding, "logical_port", port)
    return db.get(sb.PortBinding, found[0]) if found else None


@query
def shared_binding(db: Engine, port: str) -> ic_sb.PortBinding | None:
    """A port's Port_Binding in the IC southbound database."""
    found = db.find(ic_sb.PortBinding, "logical_port", port)
    return db.get(ic_sb.PortBinding, found[0]) if found else None


@projection
def lsp_named(db: Engine, name: str) -> str | None:
    """The UUID of the Logical_Switch_Port with this name."""
    found = db.find(nb.LogicalSwitchPort, "name", name)
    return found[0] if found else None


class Advertisement(NamedTuple):
    """The columns that this zone advertises for a port."""

    address: str
    gateway: str
    router: str
    """The UUID of the router that the port connects to; "" if unknown."""


@query
def chassis_name(db: Engine, ref: str) -> str:
    row = db.get(sb.Chassis, ref)
    return row.name if row else ""


@query
def advertisement(db: Engine, name: str, kind: str) -> Advertisement | None:
    """The advertisement for a port of this zone; None until the port has a southbound binding."""
    binding = sb_binding(db, name)
    if binding is None:
        return None
    peer = sb_binding(db, binding.options[PortOptions.peer]) if PortOptions.peer in binding.options else None
    redirect = sb_binding(db, f"cr-{peer.logical_port}") if peer else None
    chassis = redirect.chassis if redirect else None
    if chassis is None and kind == "switch":
        chassis = binding.chassis

    address = ""
    if kind == "switch":
        # A port that connects to another switch has no fixed addresses.
        address = "unknown"
    elif peer and peer.mac:
        address = peer.mac[0]
    datapath = db.get(sb.DatapathBinding, peer.datapath) if peer else None
    router = datapath.nb_uuid if datapath else None
    gateway = chassis_name(db, chassis) if chassis else ""
    return Advertisement(address, gateway, router or "")


@query
def is_advertised(db: Engine, name: str, transit: str) -> bool:
    """Whether a port belongs to this zone and can be advertised."""
    port = lsp_named(db, name)
    row = db.get(nb.LogicalSwitchPort, port) if port else None
    if row is None or port is None or row.type not in LOCAL_TYPES:
        return False
    return transit_of(db, port)[0] == transit and advertisement(db, name, row.type) is not None


def _wants_key(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    row = db.get(nb.LogicalSwitchPort, ref)
    if row is not None and row.type in LOCAL_TYPES and my_zone(db) is not None:
        transit, _ = transit_of(db, ref)
        if transit and is_advertised(db, row.name, transit) and shared_binding(db, row.name) is None:
            yield transit, row.name


WANTING = index((nb.LogicalSwitchPort, _wants_key))
"""The names of this zone's ports that need a tunnel key, by transit switch."""


def port(db: Engine, ref: str) -> Iterator[Edit]:
    """Advertises a local port of a transit switch, or updates a remote port from its zone's advertisement."""
    row = db.get(nb.LogicalSwitchPort, ref)
    zone = my_zone(db)
    if row is None or zone is None or row.type not in (*LOCAL_TYPES, "remote"):
        return
    transit, switch = transit_of(db, ref)
    if not transit:
        return
    if row.type == "remote":
        yield from remote_port(db, row, (transit, switch), zone)
    elif is_advertised(db, row.name, transit):
        yield from local_port(db, row, transit, zone)


def local_port(db: Engine, row: nb.LogicalSwitchPort, transit: str, zone: str) -> Iterator[Edit]:
    """Creates or updates the IC southbound binding of a local port, and copies the binding's tunnel key to the port."""
    shared = shared_binding(db, row.name)
    advertised = advertisement(db, row.name, row.type)
    origin = SWITCHES.named(db, transit)
    assert advertised is not None
    router = {TransitPortIds.router_id: advertised.router} if advertised.router else {}
    if shared is None:
        key = port_key(db, WANTING, transit, row.name)
        if key is not None:
            yield new(
                ic_sb.PortBinding,
                logical_port=row.name,
                transit_switch=transit,
                availability_zone=zone,
                tunnel_key=key,
                type=KIND,
                nb_ic_uuid=origin,
                address=advertised.address,
                gateway=advertised.gateway,
                external_ids=router,
            )
    elif shared.availability_zone == zone and shared.transit_switch == transit:
        yield from differing(shared, address=advertised.address, gateway=advertised.gateway)
        if advertised.router:
            yield from differing_key(shared, "external_ids", TransitPortIds.router_id, advertised.router)
        if shared.nb_ic_uuid is not None:
            yield from differing(shared, nb_ic_uuid=origin)
        yield from differing_key(row, "options", SwitchPortOptions.requested_tnl_key, str(shared.tunnel_key))


def remote_port(db: Engine, row: nb.LogicalSwitchPort, place: tuple[str, str], zone: str) -> Iterator[Edit]:
    """Updates a remote port from its zone's advertisement and binds it to that zone's gateway; removes the port if it
    is not advertised.
    """
    shared = shared_binding(db, row.name)
    transit, switch = place
    if shared is None or shared.availability_zone == zone or shared.transit_switch != transit:
        yield Part(nb.LogicalSwitch, switch, "ports", row.uuid)
        return
    yield from differing(row, addresses=(shared.address,) if shared.address else ())
    yield from differing_key(row, "options", SwitchPortOptions.requested_tnl_key, str(shared.tunnel_key))
    binding = sb_binding(db, row.name)
    if binding is None or SwitchPortOptions.requested_chassis in row.options:
        return
    if not shared.gateway:
        yield from differing(binding, chassis=None)
    elif (chassis := chassis_named(db, shared.gateway)) is not None:
        yield from differing(binding, chassis=chassis.uuid)


def binding(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes this zone's advertisement of a port that is gone; creates the remote port for another zone's
    advertisement.
    """
    shared = db.get(ic_sb.PortBinding, ref)
    zone = my_zone(db)
    if shared is None or zone is None or shared.type == OTHER_KIND:
        return
    if shared.availability_zone == zone:
        if not is_advertised(db, shared.logical_port, shared.transit_switch):
            yield Remove(ic_sb.PortBinding, ref)
        return
    switch = SWITCHES.logical(db, shared.transit_switch) if SWITCHES.named(db, shared.transit_switch) else None
    if switch is not None and lsp_named(db, shared.logical_port) is None:
        made = new(
            nb.LogicalSwitchPort,
            name=shared.logical_port,
            type="remote",
            up=True,
            addresses=(shared.address,) if shared.address else (),
            options={SwitchPortOptions.requested_tnl_key: str(shared.tunnel_key)},
        )
        yield Join(nb.LogicalSwitch, switch.uuid, "ports", made)
