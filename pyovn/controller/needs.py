"""Computes the monitor conditions for the southbound rows that a host needs, from the rows that it already has.

Each row leads to others: an interface to its port, a port to the other ports of its datapath, patch ports to their
peers and to further datapaths, datapaths to logical flows, and flows to address sets and port groups.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from functools import cache
from typing import NamedTuple

from pyovn.controller.binding.links import LINKS, PEERED, peer_of
from pyovn.controller.binding.local_datapaths import LOCAL, datapath_key, is_local, local_members
from pyovn.controller.binding.ports import PINNED, VIF, is_here
from pyovn.controller.facts import Process
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.interfaces import INTERFACES
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.controller.lflow.variables import text_with_sets
from pyovn.controller.ref_chassis import WHOLE_COLUMN, ListingGroup, OwnGroup, WholeColumn, own_groups
from pyovn.ovsdb.row import Table, tables_of
from pyovn.query import Engine, each, index, query, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


class Reason(NamedTuple):
    """The datapath that needs a monitor clause, and whether its flows would be wrong without the clause's rows."""

    datapath: str
    is_essential: bool


HOST = Reason("", True)
"""The reason for the rows that name this host, without which ovn-controller does nothing."""
NOBODY = Reason("", False)
"""The reason for rows that no datapath waits for."""


class Clause(NamedTuple):
    """One clause of a monitor condition. For a map column, the value is one key-value pair."""

    table: type[Table]
    column: str
    function: str
    value: Hashable


Need = tuple[Reason, Clause]
"""A monitor clause that the host requires, and the reason for it."""

OF_DATAPATH = (
    sb.MACBinding, sb.StaticMACBinding, sb.MulticastGroup, sb.IGMPGroup, sb.IPMulticast, sb.ECMPNexthop,
    sb.AdvertisedRoute, sb.LearnedRoute, sb.AdvertisedMACBinding,
)  # fmt: skip
"""Tables whose rows belong to the datapath in their column `datapath`."""

SMALL_ROWS = (sb.AddressSet, sb.PortGroup, sb.DatapathBinding)
"""Tables that need one condition per row, and whose rows cost little more to monitor than their conditions."""

WHOLE = (
    sb.SBGlobal, sb.Chassis, sb.Encap, sb.Meter, sb.MeterBand, sb.Mirror, sb.BFD, sb.ACLID, sb.DHCPOptions,
    sb.DHCPv6Options, sb.HAChassis, sb.HAChassisGroup,
)  # fmt: skip
"""The tables that every host monitors completely. They include all HA chassis groups, so that a failover never waits
for a row. The groups' `ref_chassis` is monitored separately.
"""

PARTICULAR = tuple(table for table in tables_of(sb).values() if table not in WHOLE)
"""The tables from which a host monitors only the rows that it needs, possibly none."""

READ: frozenset[type] = frozenset((
    sb.Chassis, sb.ChassisTemplateVar, sb.DatapathBinding, sb.PortBinding, sb.LogicalDPGroup, sb.LogicalFlow,
    sb.HAChassis, sb.HAChassisGroup, sb.AdvertisedRoute,
))  # fmt: skip
"""The southbound tables that are read to compute `NEEDS`."""

MANY = 32
"""A datapath with more patch ports or datapath groups than this gets one broad monitor condition instead of a condition
for each. An example is a provider network with the routers of all tenants.
"""

LINK_TYPES = (*PEERED, "chassisredirect", "remote")
"""The types of the ports that are needed to follow a link between datapaths."""

BALANCER_GROUPS = ("datapath_group", "ls_datapath_group", "lr_datapath_group")

OF_ANY_GROUP = Clause(sb.LogicalFlow, "logical_dp_group", "!=", None)


@cache
def all_rows(table: type[Table]) -> Clause:
    """The clause that matches every row."""
    return Clause(table, "", "true", None)


def wider(clause: Clause) -> Clause | None:
    """A broader clause that replaces all clauses like this one, such as all address sets instead of one.

    None if a datapath needs only a fixed number of such clauses.
    """
    if clause.table in (sb.AddressSet, sb.PortGroup) or clause.column in BALANCER_GROUPS:
        return all_rows(clause.table)
    return OF_ANY_GROUP if clause.column == OF_ANY_GROUP.column else None


def _equal(reason: Reason, table: type[Table], column: str, value: Hashable) -> Need:
    return reason, Clause(table, column, "==", value)


def _including(reason: Reason, table: type[Table], column: str, element: Hashable) -> Need:
    return reason, Clause(table, column, "includes", element)


def _host_needs(db: Engine, _: str) -> Iterator[Need]:
    name = chassis_name(db)
    chassis = chassis_ref(db)
    # A mirror port is on the mirrored port's switch but is bound to the host of its target, so every host must see all
    # mirror ports.
    yield _equal(HOST, sb.PortBinding, "type", "mirror")
    yield _equal(HOST, sb.ServiceMonitor, "chassis_name", "")
    if name:
        yield _equal(HOST, sb.ChassisPrivate, "name", name)
        yield _equal(HOST, sb.ChassisTemplateVar, "chassis", name)
        yield _equal(HOST, sb.ServiceMonitor, "chassis_name", name)
        for option in PINNED.values():
            yield _including(HOST, sb.PortBinding, "options", (str(option), name))
    if chassis:
        for table in (sb.PortBinding, sb.ControllerEvent, sb.IGMPGroup):
            yield _equal(NOBODY, table, "chassis", chassis)
        yield _including(NOBODY, sb.PortBinding, "additional_chassis", chassis)


def _interface_needs(_: Engine, name: str) -> Iterator[Need]:
    yield _equal(NOBODY, sb.PortBinding, "logical_port", name)
    yield _equal(NOBODY, sb.PortBinding, "parent_port", name)


NESTED = some(sb.PortBinding, lambda row: bool(row.parent_port))


def _nested_port_needs(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.PortBinding, ref)
    if row and row.type == VIF and is_here(db, ref):
        yield _equal(NOBODY, sb.PortBinding, "parent_port", row.logical_port)


def ports_of_group(group: str) -> Need:
    """The monitor clause for the ports of an HA chassis group."""
    return _equal(NOBODY, sb.PortBinding, "ha_chassis_group", group)


def _gateway_needs(db: Engine, _: str) -> Iterator[Need]:
    yield from map(ports_of_group, own_groups(db))


def _has_many_links(db: Engine, datapath: str) -> Iterator[tuple[str, bool]]:
    if len(LINKS(db, datapath)) > MANY:
        yield "", True


HAS_MANY_LINKS = index((LOCAL, _has_many_links))
"""Under the key "", whether any local datapath has more than `MANY` ports that link it to others. The host then
monitors such ports on all datapaths.
"""


class AllLinks(NamedTuple):
    """Records that patch ports are added faster than their peers can be fetched.

    The host monitors all ports that link datapaths until the time `until`.
    """

    until: float


ALL_LINKS = "all links"


def _link_needs(db: Engine, datapath: str) -> Iterator[Need]:
    """The monitor clauses for the peers of a datapath's patch and l3gateway ports.

    For a peer on a non-local datapath, they also cover its Datapath_Binding and its gateway port.
    """
    reason = Reason(datapath, is_essential=False)
    if HAS_MANY_LINKS(db, "") or db.get(AllLinks, ALL_LINKS) is not None:
        yield from (_equal(reason, sb.PortBinding, "type", kind) for kind in LINK_TYPES)
        yield reason, all_rows(sb.DatapathBinding)
        return

    for ref in LINKS(db, datapath):
        row = db.get(sb.PortBinding, ref)
        if row is None:
            continue
        peer = db.get(sb.PortBinding, peer_of(db, row.uuid) or "")
        if peer and is_local(db, peer.datapath):
            continue
        if peer_name := row.options.get(PortOptions.peer):
            yield _equal(reason, sb.PortBinding, "logical_port", peer_name)
        if peer:
            if gateway := peer.options.get(PortOptions.chassis_redirect_port):
                yield _equal(reason, sb.PortBinding, "logical_port", gateway)
            yield _equal(reason, sb.DatapathBinding, "_uuid", peer.datapath)


def _datapath_needs(db: Engine, ref: str) -> Iterator[Need]:
    reason = Reason(ref, is_essential=True)
    yield _equal(reason, sb.DatapathBinding, "_uuid", ref)
    yield _equal(reason, sb.LogicalFlow, "logical_datapath", ref)
    yield from (_equal(reason, table, "datapath", ref) for table in (sb.PortBinding, *OF_DATAPATH))
    yield from (_including(reason, table, "datapaths", ref) for table in (sb.LogicalDPGroup, sb.DNS, sb.LoadBalancer))
    if (key := datapath_key(db, ref)) is not None:
        yield _equal(reason, sb.FDB, "dp_key", key)


def _memberships(db: Engine, ref: str) -> Iterator[tuple[str, str]]:
    return ((datapath, ref) for datapath in local_members(db, ref))


GROUPS = index((sb.LogicalDPGroup, _memberships))
"""The datapath groups of each datapath in use here."""


@query
def _is_in_many_groups(db: Engine, datapath: str) -> bool:
    return len(GROUPS(db, datapath)) > MANY


def _many_groups_needs(db: Engine, datapath: str) -> Iterator[Need]:
    if _is_in_many_groups(db, datapath):
        reason = Reason(datapath, is_essential=True)
        yield reason, OF_ANY_GROUP
        yield reason, all_rows(sb.LoadBalancer)


def _group_needs(db: Engine, ref: str) -> Iterator[Need]:
    clauses = [Clause(sb.LoadBalancer, column, "==", ref) for column in BALANCER_GROUPS]
    clauses.append(Clause(sb.LogicalFlow, "logical_dp_group", "==", ref))
    for datapath in local_members(db, ref):
        if not _is_in_many_groups(db, datapath):
            yield from ((Reason(datapath, is_essential=True), clause) for clause in clauses)


def names_sets(row: sb.LogicalFlow) -> bool:
    """Whether a flow may name an address set or a port group."""
    return "$" in row.match or "@" in row.match or "^" in row.match


class Mention(NamedTuple):
    """An address set or port group in the flows of a datapath, or of a datapath group."""

    table: type[Table]
    name: str
    datapath: str | None
    group: str | None


def _mentions(db: Engine, ref: str) -> Iterator[Mention]:
    if row := db.get(sb.LogicalFlow, ref):
        match = text_with_sets(db, row)
        for table, names in ((sb.AddressSet, SET_NAMES), (sb.PortGroup, PORT_GROUP_NAMES)):
            yield from (
                Mention(table, name, row.logical_datapath, row.logical_dp_group) for name in names.findall(match)
            )


def _users(db: Engine, mention: Mention) -> Iterator[tuple[Clause, str]]:
    table, name, owner, group = mention
    if group:
        datapaths = local_members(db, group)
    elif owner and is_local(db, owner):
        datapaths = (owner,)
    else:
        return
    for datapath in datapaths:
        yield Clause(table, "name", "==", name), datapath
        if table is sb.PortGroup and (key := datapath_key(db, datapath)) is not None:
            yield Clause(table, "name", "==", f"{key}_{name}"), datapath


SET_USERS = index((each((some(sb.LogicalFlow, names_sets), _mentions)), _users))
"""Maps the monitor clause of each address set and port group to the local datapaths whose flows name that
set or group.
"""


def _set_needs(db: Engine, clause: Clause) -> Iterator[Need]:
    return ((Reason(datapath, is_essential=True), clause) for datapath in SET_USERS(db, clause))


def _route_needs(db: Engine, ref: str) -> Iterator[Need]:
    """The monitor clauses for the port that an advertised route tracks, if that port's datapath is not local."""
    row = db.get(sb.AdvertisedRoute, ref)
    if row is None or not row.tracked_port:
        return
    tracked = db.get(sb.PortBinding, row.tracked_port)
    if not is_local(db, row.datapath) or (tracked and is_local(db, tracked.datapath)):
        return

    reason = Reason(row.datapath, is_essential=False)
    yield _equal(reason, sb.PortBinding, "_uuid", row.tracked_port)
    if tracked and (gateway := tracked.options.get(PortOptions.chassis_redirect_port)):
        yield _equal(reason, sb.PortBinding, "logical_port", gateway)


NEEDS = each(
    (Process, _host_needs),
    (INTERFACES, _interface_needs),
    (NESTED, _nested_port_needs),
    (Process, _gateway_needs),
    (LOCAL, _link_needs),
    (LOCAL, _datapath_needs),
    (GROUPS, _many_groups_needs),
    (sb.LogicalDPGroup, _group_needs),
    (SET_USERS, _set_needs),
    (sb.AdvertisedRoute, _route_needs),
)
"""All monitor clauses that the host requires, each with its `Reason`, given the rows that it already has."""


def _ref_chassis_needs(db: Engine, _: str) -> Iterator[Need]:
    if db.get(WholeColumn, WHOLE_COLUMN):
        yield NOBODY, all_rows(OwnGroup)
        return
    if chassis := chassis_ref(db):
        yield _including(NOBODY, ListingGroup, "ref_chassis", chassis)
    yield from (_equal(NOBODY, OwnGroup, "_uuid", group) for group in own_groups(db))


REF_CHASSIS_NEEDS = each((Process, _ref_chassis_needs))
"""The monitor clauses for `ref_chassis.py`, which apply with `ovn-monitor-all` too."""
