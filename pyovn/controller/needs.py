"""The southbound rows that a host needs, as conditions that follow from the rows that it has.

Rows lead to others: an interface to its port, that to its datapath's ports, these to their peers and to further datapaths, datapaths to
flows, and flows to address sets and port groups.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from enum import IntEnum
from typing import NamedTuple

from pyovn.controller.binding.local_datapaths import LOCAL, datapath_key, is_local, is_peered, local_members, port_ref
from pyovn.controller.binding.ports import PINNED, VIF, is_here
from pyovn.controller.facts import Process
from pyovn.controller.host.chassis import chassis_ref
from pyovn.controller.host.interfaces import INTERFACES
from pyovn.controller.host.settings import chassis_name
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.controller.lflow.variables import expanded
from pyovn.ovsdb.row import Table, tables_of
from pyovn.query import Engine, each, some
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import PortOptions


class Step(IntEnum):
    """The order in which rows are asked for. Those of one step decide what the later ones need."""

    LINKS = 0
    """What says whether a datapath is in use here: peers, gateways and their groups."""
    DATAPATHS = 1
    CONTENTS = 2
    PLUGGED = 3
    """The ports of interfaces. They come last, so that VMs that start one after another cannot keep the copy incomplete."""


class Clause(NamedTuple):
    """A condition; the value of a map's is one pair."""

    table: type[Table]
    column: str
    function: str
    value: Hashable


Need = tuple[Step, Clause]

OF_DATAPATH = (
    sb.MACBinding, sb.StaticMACBinding, sb.MulticastGroup, sb.IGMPGroup, sb.IPMulticast, sb.ECMPNexthop, sb.AdvertisedRoute,
    sb.LearnedRoute, sb.AdvertisedMACBinding,
)  # fmt: skip
"""Tables whose rows belong to the datapath in their column `datapath`."""

SMALL_ROWS = (sb.AddressSet, sb.PortGroup, sb.HAChassis, sb.HAChassisGroup, sb.DatapathBinding)
"""Tables with a condition for each row, where a row costs little more than its condition."""

WHOLE = (sb.SBGlobal, sb.Chassis, sb.Encap, sb.Meter, sb.MeterBand, sb.Mirror, sb.BFD, sb.ACLID, sb.DHCPOptions, sb.DHCPv6Options)
"""The tables that every host copies."""

PARTICULAR = tuple(table for table in tables_of(sb).values() if table not in WHOLE)
"""The tables of which a host copies only what it needs, which of some is nothing."""

READ: frozenset[type] = frozenset((
    sb.Chassis, sb.ChassisTemplateVar, sb.DatapathBinding, sb.PortBinding, sb.LogicalDPGroup, sb.LogicalFlow, sb.HAChassis,
    sb.HAChassisGroup, sb.AdvertisedRoute,
))  # fmt: skip
"""The southbound tables from which needs follow."""


def _equal(step: Step, table: type[Table], column: str, value: Hashable) -> Need:
    return step, Clause(table, column, "==", value)


def _including(step: Step, table: type[Table], column: str, element: Hashable) -> Need:
    return step, Clause(table, column, "includes", element)


def _of_host(db: Engine, _: str) -> Iterator[Need]:
    name, ours = chassis_name(db), chassis_ref(db)
    # A mirror port is on the mirrored port's switch, and belongs to the host of its target.
    yield _equal(Step.LINKS, sb.PortBinding, "type", "mirror")
    yield _equal(Step.LINKS, sb.ServiceMonitor, "chassis_name", "")
    if name:
        yield _equal(Step.LINKS, sb.ChassisPrivate, "name", name)
        yield _equal(Step.LINKS, sb.ChassisTemplateVar, "chassis", name)
        yield _equal(Step.LINKS, sb.ServiceMonitor, "chassis_name", name)
        yield from (_including(Step.LINKS, sb.PortBinding, "options", (str(option), name)) for option in PINNED.values())
    if ours:
        yield from (_equal(Step.LINKS, table, "chassis", ours) for table in (sb.PortBinding, sb.HAChassis, sb.ControllerEvent))
        yield _including(Step.LINKS, sb.PortBinding, "additional_chassis", ours)
        yield _including(Step.LINKS, sb.HAChassisGroup, "ref_chassis", ours)


def _of_interface(_: Engine, name: str) -> Iterator[Need]:
    yield _equal(Step.PLUGGED, sb.PortBinding, "logical_port", name)
    yield _equal(Step.PLUGGED, sb.PortBinding, "parent_port", name)


def _of_nested(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.PortBinding, ref)
    if row and row.type == VIF and is_here(db, ref):
        yield _equal(Step.PLUGGED, sb.PortBinding, "parent_port", row.logical_port)


def _of_member(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.HAChassis, ref)
    if row and row.chassis is not None and row.chassis == chassis_ref(db):
        yield _including(Step.LINKS, sb.HAChassisGroup, "ha_chassis", ref)


def _of_ha_group(db: Engine, ref: str) -> Iterator[Need]:
    row, ours = db.get(sb.HAChassisGroup, ref), chassis_ref(db)
    members = row.ha_chassis if row else ()
    yield from (_equal(Step.LINKS, sb.HAChassis, "_uuid", member) for member in members)
    if ours and any((found := db.get(sb.HAChassis, member)) and found.chassis == ours for member in members):
        yield _equal(Step.LINKS, sb.PortBinding, "ha_chassis_group", ref)


def _of_gateway(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.PortBinding, ref)
    if row and is_local(db, row.datapath):
        yield _equal(Step.CONTENTS, sb.HAChassisGroup, "_uuid", row.ha_chassis_group)


def _of_link(db: Engine, ref: str) -> Iterator[Need]:
    """The other ends of the links of datapaths in use here. Of a peer elsewhere, only its datapath's row and its gateway matter."""
    row = db.get(sb.PortBinding, ref)
    if row is None:
        return
    is_ours = is_local(db, row.datapath)
    if not is_ours:
        yield _equal(Step.CONTENTS, sb.DatapathBinding, "_uuid", row.datapath)
    for name in filter(None, (row.options.get(PortOptions.chassis_redirect_port), row.options.get(PortOptions.peer) if is_ours else None)):
        other = db.get(sb.PortBinding, port_ref(db, name) or "")
        if other is None or not is_local(db, other.datapath):
            yield _equal(Step.LINKS, sb.PortBinding, "logical_port", name)


def _of_datapath(db: Engine, ref: str) -> Iterator[Need]:
    yield _equal(Step.DATAPATHS, sb.DatapathBinding, "_uuid", ref)
    yield _equal(Step.DATAPATHS, sb.PortBinding, "datapath", ref)
    yield _including(Step.DATAPATHS, sb.LogicalDPGroup, "datapaths", ref)
    yield _equal(Step.CONTENTS, sb.LogicalFlow, "logical_datapath", ref)
    yield from (_equal(Step.CONTENTS, table, "datapath", ref) for table in OF_DATAPATH)
    yield from (_including(Step.CONTENTS, table, "datapaths", ref) for table in (sb.DNS, sb.LoadBalancer))
    if (key := datapath_key(db, ref)) is not None:
        yield _equal(Step.CONTENTS, sb.FDB, "dp_key", key)


def _of_group(db: Engine, ref: str) -> Iterator[Need]:
    if local_members(db, ref):
        yield _equal(Step.CONTENTS, sb.LogicalFlow, "logical_dp_group", ref)
        for column in ("datapath_group", "ls_datapath_group", "lr_datapath_group"):
            yield _equal(Step.CONTENTS, sb.LoadBalancer, column, ref)


def names_sets(row: sb.LogicalFlow) -> bool:
    """Whether a flow may name an address set or a port group."""
    return "$" in row.match or "@" in row.match or "^" in row.match


def _of_flow(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.LogicalFlow, ref)
    for name in SET_NAMES.findall(expanded(db, row.match)) if row else ():
        yield _equal(Step.CONTENTS, sb.AddressSet, "name", name)


def _named_groups(db: Engine, ref: str) -> Iterator[tuple[str, str | None, str | None]]:
    row = db.get(sb.LogicalFlow, ref)
    if row:
        yield from ((name, row.logical_datapath, row.logical_dp_group) for name in PORT_GROUP_NAMES.findall(expanded(db, row.match)))


NAMING = some(sb.LogicalFlow, names_sets)
NAMED_GROUPS = each((NAMING, _named_groups))
"""The port groups in flows, each with the flow's datapath and datapath group."""


def _of_port_group(db: Engine, named: tuple[str, str | None, str | None]) -> Iterator[Need]:
    name, datapath, group = named
    yield _equal(Step.CONTENTS, sb.PortGroup, "name", name)
    for member in (datapath,) if datapath else local_members(db, group or ""):
        if (key := datapath_key(db, member)) is not None:
            yield _equal(Step.CONTENTS, sb.PortGroup, "name", f"{key}_{name}")


def _of_route(db: Engine, ref: str) -> Iterator[Need]:
    row = db.get(sb.AdvertisedRoute, ref)
    tracked = db.get(sb.PortBinding, row.tracked_port) if row and row.tracked_port else None
    if row and row.tracked_port and not (tracked and is_local(db, tracked.datapath)):
        yield _equal(Step.CONTENTS, sb.PortBinding, "_uuid", row.tracked_port)


NEEDS = each(
    (Process, _of_host),
    (INTERFACES, _of_interface),
    (some(sb.PortBinding, lambda row: bool(row.parent_port)), _of_nested),
    (sb.HAChassis, _of_member),
    (sb.HAChassisGroup, _of_ha_group),
    (some(sb.PortBinding, lambda row: row.ha_chassis_group is not None), _of_gateway),
    (some(sb.PortBinding, is_peered), _of_link),
    (LOCAL, _of_datapath),
    (sb.LogicalDPGroup, _of_group),
    (NAMING, _of_flow),
    (NAMED_GROUPS, _of_port_group),
    (sb.AdvertisedRoute, _of_route),
)
"""All that the host needs, as far as its rows tell."""
