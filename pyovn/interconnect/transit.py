"""Transit switches and routers: a logical switch or router in every availability zone, with one tunnel key
(ovn-ic-nb(5)).
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pyovn.interconnect.keys import binding_of, datapath_key, fits, in_vxlan, switch_binding
from pyovn.interconnect.zone import my_zone
from pyovn.query import Engine, projection, query
from pyovn.query.edits.values import Edit, Remove, differing, differing_key, new
from pyovn.schemas import ic_nb, ic_sb, nb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig


@dataclass(frozen=True)
class Transit[L: (nb.LogicalSwitch, nb.LogicalRouter)]:
    """Pairs a table of transit switches or routers (`shared`) with this zone's table of logical ones (`own`).

    A row of `own` names its transit datapath under the key `mark` in `column`.
    """

    shared: type[ic_nb.TransitSwitch | ic_nb.TransitRouter]
    own: type[L]
    column: str
    mark: str

    def named(self, db: Engine, name: str) -> str | None:
        """The UUID of the transit switch or router with this name."""
        found = db.find(self.shared, "name", name)
        return found[0] if found else None

    def logical(self, db: Engine, name: str) -> L | None:
        """This zone's logical switch or router for the transit datapath `name`."""
        found = db.find(self.own, self.column, (self.mark, name))
        return db.get(self.own, found[0]) if found else None

    def leftover(self, db: Engine, ref: str) -> Iterator[Edit]:
        """Removes a logical switch or router that is a duplicate, or whose transit datapath has been deleted."""
        row = db.get(self.own, ref)
        name = getattr(row, self.column).get(self.mark) if row is not None else None
        if name is not None and my_zone(db) is not None:
            first = self.logical(db, name)
            if self.named(db, name) is None or (first is not None and first.uuid != ref):
                yield Remove(self.own, ref)


SWITCHES = Transit(ic_nb.TransitSwitch, nb.LogicalSwitch, "other_config", SwitchConfig.interconn_ts)
ROUTERS = Transit(ic_nb.TransitRouter, nb.LogicalRouter, "options", RouterOptions.interconn_tr)


@projection
def transit_name(db: Engine, switch: str) -> str:
    """The name of the transit switch that a logical switch represents; "" for an ordinary switch."""
    row = db.get(nb.LogicalSwitch, switch)
    return row.name if row is not None and row.other_config.get(SWITCHES.mark) == row.name else ""


@query
def transit_of(db: Engine, port: str) -> tuple[str, str]:
    """The (transit switch name, logical switch UUID) of a switch port; two empty strings if it is not on a transit
    switch.
    """
    for switch in db.referrers(nb.LogicalSwitch, "ports", port):
        name = transit_name(db, switch)
        if name and SWITCHES.named(db, name):
            return name, switch
    return "", ""


def own_switch(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates or updates this zone's Logical_Switch for a transit switch, with the tunnel key that all zones use."""
    switch = db.get(ic_nb.TransitSwitch, ref)
    if switch is None or my_zone(db) is None:
        return
    row = SWITCHES.logical(db, switch.name)
    binding = switch_binding(db, switch)
    vxlan = in_vxlan(db)
    mode = "true" if vxlan else "false"
    key = str(binding.tunnel_key) if binding is not None and fits(binding.tunnel_key, vxlan) else None
    if row is None:
        config: dict[str, str] = {
            SWITCHES.mark: switch.name,
            SwitchConfig.ic_vxlan_mode: mode,
            **({SwitchConfig.requested_tnl_key: key} if key else {}),
        }
        yield new(nb.LogicalSwitch, name=switch.name, other_config=config)
        return
    if SwitchConfig.ic_vxlan_mode(row.other_config) != vxlan:
        yield from differing_key(row, "other_config", SwitchConfig.ic_vxlan_mode, mode)
    if key is not None:
        yield from differing_key(row, "other_config", SwitchConfig.requested_tnl_key, key)


def shared_switch(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates or updates a transit switch's IC southbound Datapath_Binding, with a tunnel key that fits the
    encapsulation in use.
    """
    switch = db.get(ic_nb.TransitSwitch, ref)
    if switch is None or my_zone(db) is None:
        return
    row = switch_binding(db, switch)
    key = datapath_key(db, ref)
    if row is None and key is not None:
        yield new(
            ic_sb.DatapathBinding,
            ("tunnel_key", "nb_ic_uuid"),
            transit_switch=switch.name,
            tunnel_key=key,
            type="transit-switch",
            nb_ic_uuid=ref,
        )
    elif row is not None:
        if key is not None:
            yield from differing(row, tunnel_key=key)
        if row.type is None:
            yield from differing(row, type="transit-switch")
        if row.nb_ic_uuid is None:
            yield from differing(row, nb_ic_uuid=ref)


def leftover_shared_switch(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes the IC southbound Datapath_Binding of a deleted transit switch."""
    row = db.get(ic_sb.DatapathBinding, ref)
    if (
        row is not None
        and row.type != "transit-router"
        and my_zone(db) is not None
        and SWITCHES.named(db, row.transit_switch) is None
    ):
        yield Remove(ic_sb.DatapathBinding, ref)


def own_router(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates or updates this zone's Logical_Router for a transit router, with the tunnel key that all zones use."""
    router = db.get(ic_nb.TransitRouter, ref)
    if router is None or my_zone(db) is None:
        return
    row = ROUTERS.logical(db, router.name)
    binding = binding_of(db, ref)
    key = str(binding.tunnel_key) if binding is not None else None
    if row is None:
        yield new(
            nb.LogicalRouter,
            name=router.name,
            options={ROUTERS.mark: router.name, **({RouterOptions.requested_tnl_key: key} if key else {})},
        )
    elif key is not None:
        yield from differing_key(row, "options", RouterOptions.requested_tnl_key, key)


def shared_router(db: Engine, ref: str) -> Iterator[Edit]:
    """Creates the transit router's Datapath_Binding in the IC southbound database."""
    key = datapath_key(db, ref)
    if key is not None and my_zone(db) is not None and binding_of(db, ref) is None:
        yield new(
            ic_sb.DatapathBinding, ("tunnel_key", "nb_ic_uuid"), tunnel_key=key, type="transit-router", nb_ic_uuid=ref
        )


def leftover_shared_router(db: Engine, ref: str) -> Iterator[Edit]:
    """Removes the IC southbound Datapath_Binding of a deleted transit router."""
    row = db.get(ic_sb.DatapathBinding, ref)
    if row is not None and row.type == "transit-router" and my_zone(db) is not None:
        if row.nb_ic_uuid is None or db.get(ic_nb.TransitRouter, row.nb_ic_uuid) is None:
            yield Remove(ic_sb.DatapathBinding, ref)
