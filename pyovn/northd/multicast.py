"""Computes the members of multicast groups, from IGMP and MLD reports and from port options.

Chassis write the reports that they see into IGMP_Group. Each address becomes a group of the switch, and of its attached
routers with `mcast_relay`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyovn.northd.addresses import number_of
from pyovn.northd.allotted import PortKey
from pyovn.northd.settings import wrapped
from pyovn.northd.switch.mirrors import targets
from pyovn.northd.topology import (
    SIDES,
    RouterPort,
    SwitchPort,
    redirect_port_of,
    router,
    router_port,
    sides_towards_routers,
    switch,
    switch_port,
    wires,
)
from pyovn.packet.address_list import canonical_ip, parse_host
from pyovn.query import Engine, each, index, query
from pyovn.schemas import nb, sb
from pyovn.schemas.nb_settings import RouterOptions, SwitchConfig, SwitchPortOptions

FLOOD = "_MC_flood"
UNKNOWN = "_MC_unknown"
MROUTERS = "_MC_mrouter_flood"
STATIC = "_MC_static"
FLOOD_L2 = "_MC_flood_l2"
REPORTED_MROUTERS = "mrouters"
"""The address in IGMP_Group under which chassis report multicast routers."""

UNROUTABLE_SCOPES = (0, 1, 2, 3, 15)
"""IPv6 groups with these scopes are not routed (RFC 4291 2.7)."""

ALL_NODES_AND_ROUTERS = ("ff02::1", "ff02::2", "ff05::2")
"""The all-nodes and all-routers groups, which need no reports (RFC 4291 2.7.1)."""


class SnoopedGroup(NamedTuple):
    """A multicast group with IGMP or MLD reports, on the switch that received the reports or on a router that relays
    the group.
    """

    datapath: str
    """The uuid of the switch or router."""
    name: str
    """The group's IP address, as written in IGMP_Group."""

    @property
    def owner(self) -> str:
        """The name under which the group's tunnel key is assigned."""
        return f"{self.datapath} {self.name}"


class Snooping(NamedTuple):
    """The multicast snooping configuration of a switch."""

    enabled: bool
    """The switch snoops IGMP and MLD."""
    floods_unknown: bool
    """Packets to unknown groups are flooded."""
    relays: bool
    """A router attached to the switch has `mcast_relay`."""
    floods: bool
    """Some port has `mcast_flood`."""
    table_size: int
    """The maximum number of groups of each family that get flows."""


@query
def relays(db: Engine, ref: str) -> bool:
    """Whether a router relays multicast."""
    facts = router(db, ref)
    return facts is not None and facts.enabled and RouterOptions.mcast_relay(facts.options)


def receives(port: SwitchPort) -> bool:
    """Whether a port receives multicast: it is enabled and `receive_multicast` is not off."""
    return port.enabled and SwitchPortOptions.receive_multicast(port.options)


def gets_all(port: SwitchPort | RouterPort) -> bool:
    """Whether a port has `mcast_flood`, so that it receives all multicast without joining groups."""
    return SwitchPortOptions.mcast_flood(port.options)


def gets_reports(port: SwitchPort) -> bool:
    """Whether a port has `mcast_flood_reports`, so that IGMP and MLD reports are forwarded to it."""
    return SwitchPortOptions.mcast_flood_reports(port.options)


def leads_to_relay(db: Engine, port: SwitchPort) -> bool:
    """Whether a switch port connects to a router with `mcast_relay`."""
    peer = router_port(db, port.peer) if port.peer else None
    return peer is not None and relays(db, peer.router)


def _having_keys(db: Engine, members: Iterator[tuple[tuple[str, str], str]]) -> Iterator[tuple[tuple[str, str], str]]:
    """Keep only the members whose port has a tunnel key, because a port without one has no Port_Binding yet."""
    return (member for member in members if db.get(PortKey, member[1]))


def _of_switch_port(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = switch_port(db, ref)
    if port is None or not receives(port):
        return
    # Mirror ports are members of the flood group, too.
    own = (redirect_port_of(db, ref) if port.peer else None) or port.name
    for name in (own, *(target.exit for target in targets(db, port))):
        yield (port.switch, FLOOD), name
        if not port.is_router:
            yield (port.switch, FLOOD_L2), name
        if gets_reports(port):
            yield (port.switch, MROUTERS), name
        if gets_all(port):
            yield (port.switch, STATIC), name
    if port.unknown:
        yield (port.switch, UNKNOWN), own
    if leads_to_relay(db, port):
        yield (port.switch, MROUTERS), own


def _of_router_port(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    port = router_port(db, ref)
    if port is not None and port.enabled and gets_all(port):
        yield (port.router, STATIC), port.redirect or port.name


def reporting_switch(db: Engine, row: sb.IGMPGroup) -> str | None:
    """The switch of an IGMP_Group row, by uuid; None if the row is stale."""
    binding = db.get(sb.DatapathBinding, row.datapath) if row.datapath and row.chassis else None
    found = str(binding.nb_uuid) if binding and binding.nb_uuid else None
    return found if found and switch(db, found) else None


def _asked(db: Engine, row: sb.IGMPGroup) -> Iterator[str]:
    """The names of the ports that have joined a group, except those that receive its traffic anyway."""
    for ref in row.ports:
        binding = db.get(sb.PortBinding, ref)
        if binding is None:
            continue
        for port_ref in db.find(nb.LogicalSwitchPort, "name", binding.logical_port):
            port = switch_port(db, port_ref)
            if port is not None and not gets_all(port) and not gets_reports(port) and not leads_to_relay(db, port):
                yield port.name


def _learned(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    row = db.get(sb.IGMPGroup, ref)
    holder = reporting_switch(db, row) if row else None
    if row is None or holder is None:
        return
    if row.address == REPORTED_MROUTERS:
        yield from (((holder, MROUTERS), name) for name in _asked(db, row))
        return
    ports = tuple(_asked(db, row))
    if not ports or parse_host(row.address) is None:
        return
    yield from (((holder, row.address), name) for name in ports)
    for wire in (switch_port(db, found) for found in wires(db, holder)):
        if wire is not None and not gets_every_group(db, wire):
            yield (holder, row.address), wire.name
    if is_routable(row.address):
        yield from _relayed(db, holder, row.address)


def gets_every_group(db: Engine, port: SwitchPort) -> bool:
    """Whether the flow of each snooped group sends a port a copy through `STATIC` or `MROUTERS`, so that a member would
    get two.
    """
    return receives(port) and (gets_all(port) or (gets_reports(port) and snooping(db, port.switch).relays))


def _relayed(db: Engine, holder: str, address: str) -> Iterator[tuple[tuple[str, str], str]]:
    for ref in sides_towards_routers(db, holder):
        side = switch_port(db, ref)
        peer = router_port(db, side.peer) if side and side.peer else None
        if peer is not None and relays(db, peer.router) and not gets_all(peer):
            yield (peer.router, address), peer.redirect or peer.name


def is_routable(address: str) -> bool:
    """Whether packets to a group may be routed."""
    if ":" not in address:
        return True
    scope = number_of(address) >> 112 & 0xF
    return scope not in UNROUTABLE_SCOPES


def _switch_port_member(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    return _having_keys(db, _of_switch_port(db, ref))


def _router_port_member(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    return _having_keys(db, _of_router_port(db, ref))


def _reported_member(db: Engine, ref: str) -> Iterator[tuple[tuple[str, str], str]]:
    return _having_keys(db, _learned(db, ref))


MEMBERS = index(
    (nb.LogicalSwitchPort, _switch_port_member),
    (nb.LogicalRouterPort, _router_port_member),
    (sb.IGMPGroup, _reported_member),
)
"""The names of the ports in a group, by (switch or router, group)."""


def _groups(db: Engine, ref: str) -> Iterator[SnoopedGroup]:
    for (datapath, name), _ in _learned(db, ref):
        if name != MROUTERS:
            yield SnoopedGroup(datapath, name)


GROUPS = each((sb.IGMPGroup, _groups))
"""Every group with reports, on every switch and router."""


def _by_datapath(db: Engine, group: SnoopedGroup) -> Iterator[tuple[tuple[str, bool], str]]:
    if is_looked_up(group.name):
        yield (group.datapath, ":" in group.name), group.name


_NAMES = index((GROUPS, _by_datapath))


def is_looked_up(address: str) -> bool:
    """Whether a multicast group gets a flow.

    Link-local control groups get none, because they are always flooded (RFC 4541 2.1.2).
    """
    if ":" in address:
        return canonical_ip(address) not in ALL_NODES_AND_ROUTERS
    return not address.startswith("224.0.0.")


@query
def too_many(db: Engine, datapath: str, ipv6: bool) -> frozenset[str]:
    """The addresses of a switch's multicast groups that exceed `mcast_table_size`, for one IP version."""
    found = snooping(db, datapath)
    return frozenset(_NAMES(db, (datapath, ipv6))[found.table_size :])


def _beside_relay(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    port = switch_port(db, ref)
    if port is not None and leads_to_relay(db, port):
        yield port.switch, True


_BESIDE_RELAYS = index((SIDES, _beside_relay))
"""Switches attached to a router with `mcast_relay`."""


def _flooding_side(db: Engine, ref: str) -> Iterator[tuple[str, bool]]:
    port = switch_port(db, ref)
    if port is not None and receives(port) and gets_all(port):
        yield port.switch, True


_FLOODING_SIDES = index((SIDES, _flooding_side))


def floods_to_routers(db: Engine, ref: str) -> bool:
    """Whether a switch has `mcast_flood` on a port to a router.

    Its other ports with that option are in `FLOOD_L2` too.
    """
    return bool(_FLOODING_SIDES(db, ref))


@query
def snooping(db: Engine, ref: str) -> Snooping:
    """The multicast snooping configuration of a switch."""
    facts = switch(db, ref)
    config = facts.other_config if facts else {}
    return Snooping(
        enabled=SwitchConfig.mcast_snoop(config),
        floods_unknown=SwitchConfig.mcast_flood_unregistered(config),
        relays=bool(_BESIDE_RELAYS(db, ref)),
        floods=bool(MEMBERS(db, (ref, STATIC))),
        table_size=wrapped(config, SwitchConfig.mcast_table_size, 2048),
    )


@query
def router_floods(db: Engine, ref: str) -> bool:
    """Whether some port of a router has `mcast_flood`."""
    return bool(MEMBERS(db, (ref, STATIC)))
