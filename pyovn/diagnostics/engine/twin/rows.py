"""Copies the southbound rows of some datapaths and hosts into a database in memory."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from itertools import count
from types import ModuleType
from uuid import UUID

from pyovn.catalogue.upstream import optional_groups, runs_upstream
from pyovn.controller.lflow.address_sets import SET_NAMES
from pyovn.controller.lflow.names import PORT_GROUP_NAMES
from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.network.view import PAIRED, datapath_of
from pyovn.logical.port_security import differs_under_upstream, enforced_by_upstream
from pyovn.logical.templates import expand_templates
from pyovn.logical.user_rules import DROPS_WITHIN
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import Table, replace, schema_of, table_schema, tables_of
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import FlowIds, PortOptions

_OUTPUT = re.compile(r'outport = "([^"]*)"; output;')
_UNICAST_MAC = re.compile(r"eth\.(?:src|dst) == \{?(\w[02468ace](?::\w\w){5})")
"""These two only save time on a switch with thousands of ports: a flow that they miss is copied although no packet
needs it.
"""
_WHOLE = (sb.SBGlobal, sb.Meter, sb.MeterBand, sb.DHCPOptions, sb.DHCPv6Options, sb.ACLID)
_APPLIES = "applies_empty_port_groups"
_OF_DATAPATH = (sb.PortBinding, sb.MulticastGroup, sb.MACBinding, sb.StaticMACBinding)


def empty_database(schema: ModuleType) -> Database:
    return Database(
        schema_of(schema), tables_of(schema), map("{:08x}-0000-4000-8000-000000007717".format, count(1)).__next__
    )


class _Copy:
    """The rows that have been fetched so far."""

    def __init__(self, fetch: Fetch) -> None:
        self.fetch = fetch
        self.rows: dict[str, Table] = {}

    def read[T: Table](
        self, table: type[T], column: str = "", values: Iterable[object] = ("",), function: str = "=="
    ) -> list[T]:
        """The rows in which a column has one of the values; all rows without a column."""
        conditions = [[column, function, value] if column else [] for value in values]
        found = self.fetch(table, conditions, ("_uuid", *table.__columns__)) if conditions else []
        return [row for rows in found for row in rows]

    def keep[T: Table](self, rows: list[T]) -> list[T]:
        self.rows.update((row.uuid, row) for row in rows)
        return rows

    def take[T: Table](
        self, table: type[T], column: str = "", values: Iterable[object] = ("",), function: str = "=="
    ) -> list[T]:
        return self.keep(self.read(table, column, values, function))


def _references(uuids: Iterable[str]) -> list[list[str]]:
    return [["uuid", uuid] for uuid in sorted(set(uuids))]


def copy_southbound(
    fetch: Fetch, datapaths: Collection[str], hosts: Collection[str], bystanders: Mapping[str, str]
) -> Database:
    """A database with only these datapaths and hosts, which are given by the UUIDs of their rows."""
    copy = _Copy(fetch)
    for table in _WHOLE:
        copy.take(table)
    chassis = copy.take(sb.Chassis, "_uuid", _references([*hosts, *bystanders]))
    copy.take(sb.Encap, "_uuid", _references(uuid for row in chassis for uuid in row.encaps))
    variables = copy.take(sb.ChassisTemplateVar, "chassis", [row.name for row in chassis])
    keys = [row.tunnel_key for row in copy.take(sb.DatapathBinding, "_uuid", _references(datapaths))]
    copy.take(sb.FDB, "dp_key", keys)
    for own_table in _OF_DATAPATH:
        copy.take(own_table, "datapath", _references(datapaths))
    groups = {row.uuid for row in copy.take(sb.LogicalDPGroup, "datapaths", _references(datapaths), "includes")}
    gone = _remove_other_routers(copy)
    flows = [flow for datapath in sorted(datapaths) for flow in _copy_flows(copy, datapath, gone.get(datapath, set()))]
    flows += copy.take(sb.LogicalFlow, "logical_dp_group", _references(groups))
    _copy_sets(copy, flows, variables, keys)
    for balancer in copy.read(sb.LoadBalancer):
        users = {*balancer.datapaths, balancer.datapath_group, balancer.ls_datapath_group, balancer.lr_datapath_group}
        if not users.isdisjoint({*groups, *datapaths}):
            copy.keep([balancer])
    _pin_gateways(copy)
    for host, datapath in bystanders.items():
        # A port without addresses makes the host install the datapath's flows.
        key = max(row.tunnel_key for row in copy.rows.values() if isinstance(row, sb.PortBinding)) + 1
        copy.keep(
            [
                sb.PortBinding(
                    str(UUID(int=key)), logical_port=idle_port(host), datapath=datapath, tunnel_key=key, chassis=host
                )
            ]
        )
    if any(map(runs_upstream, chassis)):
        _secure_like_upstream(copy, {row.uuid for row in chassis if runs_upstream(row)})
        _ignore_like_upstream(copy, flows, chassis, variables)
    return _database_of(copy.rows)


def _remove_other_routers(copy: _Copy) -> dict[str, set[str]]:
    """Remove the ports that lead to datapaths outside the copy, of which a provider switch has one for each tenant.

    Returns their names by switch.
    """
    ports = {row.logical_port: row for row in copy.rows.values() if isinstance(row, sb.PortBinding)}
    switches = {
        row.uuid for row in copy.rows.values() if isinstance(row, sb.DatapathBinding) and not datapath_of(row).is_router
    }
    gone: dict[str, set[str]] = {}
    for row in ports.values():
        if row.type in PAIRED and row.datapath in switches and PortOptions.peer(row.options) not in ports:
            gone.setdefault(row.datapath, set()).add(row.logical_port)
            del copy.rows[row.uuid]
    return gone


def _copy_flows(copy: _Copy, datapath: str, gone: set[str]) -> list[sb.LogicalFlow]:
    """Copy a datapath's own flows, except for those that exist only for the ports that are `gone`."""
    if not gone:
        return copy.take(sb.LogicalFlow, "logical_datapath", _references([datapath]))
    (flows,) = copy.fetch(
        sb.LogicalFlow, [["logical_datapath", "==", ["uuid", datapath]]], ("_uuid", "match", "actions", "external_ids")
    )
    # A port's flows have the stage hint of the one that sends its frames to it. Those without a hint match its MAC
    # address.
    hints = set[str]()
    macs = set[str]()
    for flow in flows:
        if (output := _OUTPUT.fullmatch(flow.actions)) and output[1] in gone:
            hints.add(FlowIds.stage_hint(flow.external_ids))
            macs.update(_UNICAST_MAC.findall(flow.match))
    used = []
    for flow in flows:
        hint = FlowIds.stage_hint(flow.external_ids)
        is_used = hint not in hints if hint else macs.isdisjoint(_UNICAST_MAC.findall(flow.match))
        if is_used:
            used.append(flow.uuid)
    return copy.take(sb.LogicalFlow, "_uuid", _references(used))


def idle_port(host: str) -> str:
    return f"idle-{host}"


def _copy_sets(
    copy: _Copy, flows: list[sb.LogicalFlow], variables: list[sb.ChassisTemplateVar], keys: list[int]
) -> None:
    """Copy the address sets and port groups that the flows name."""
    text = " ".join(f"{flow.match} {flow.tags.get(DROPS_WITHIN, '')}" for flow in flows)
    text += " ".join(expand_templates(text, row.variables) for row in variables)
    copy.take(sb.AddressSet, "name", sorted(set(SET_NAMES.findall(text))))
    groups = sorted(set(PORT_GROUP_NAMES.findall(text)))
    copy.take(sb.PortGroup, "name", [*groups, *(f"{key}_{name}" for key in keys for name in groups)])


def _ignore_like_upstream(
    copy: _Copy, flows: list[sb.LogicalFlow], hosts: list[sb.Chassis], variables: list[sb.ChassisTemplateVar]
) -> None:
    """Give upstream's hosts `Difference.EMPTY_PORT_GROUP`: such a flow also requires a template variable, which is 0 on
    those hosts.
    """
    for host in hosts:
        own = next(
            (row for row in variables if row.chassis == host.name),
            sb.ChassisTemplateVar(f"{host.uuid}-vars", chassis=host.name),
        )
        copy.keep([replace(own, variables=own.variables | {_APPLIES: "0" if runs_upstream(host) else "1"})])
    populated = {row.name for row in copy.rows.values() if isinstance(row, sb.PortGroup)}
    keys = {row.uuid: row.tunnel_key for row in copy.rows.values() if isinstance(row, sb.DatapathBinding)}
    members: dict[str, Collection[str]] = {
        row.uuid: row.datapaths for row in copy.rows.values() if isinstance(row, sb.LogicalDPGroup)
    }
    for flow in flows:
        if not (groups := optional_groups(flow.match)):
            continue
        del copy.rows[flow.uuid]
        for datapath in sorted(keys.keys() & {flow.logical_datapath, *members.get(flow.logical_dp_group or "", ())}):
            is_complete = all(f"{keys[datapath]}_{name}" in populated for name in groups)
            match = flow.match if is_complete else f"^{_APPLIES} && ({flow.match})"
            columns = {name: getattr(flow, name) for name in flow.__columns__}
            columns |= {"match": match, "logical_datapath": datapath, "logical_dp_group": None}
            copy.keep([sb.LogicalFlow(f"{flow.uuid}-{keys[datapath]}", **columns)])


def _secure_like_upstream(copy: _Copy, hosts: set[str]) -> None:
    """Give the ports on upstream's hosts only the port security that those enforce."""
    ports = [row for row in copy.rows.values() if isinstance(row, sb.PortBinding) and row.chassis in hosts]
    for port in ports:
        if differs_under_upstream(port.port_security):
            copy.keep([replace(port, port_security=enforced_by_upstream(port.port_security))])


def _pin_gateways(copy: _Copy) -> None:
    """Give each port with an HA chassis group a group of only the host that has it now, so that no failover
    moves it.
    """
    for port in [row for row in copy.rows.values() if isinstance(row, sb.PortBinding) and row.ha_chassis_group]:
        member = sb.HAChassis(f"{port.uuid}-member", chassis=port.chassis)
        group = sb.HAChassisGroup(f"{port.uuid}-group", name=port.logical_port, ha_chassis=(member.uuid,))
        copy.keep([member, group, replace(port, ha_chassis_group=group.uuid)])


def _database_of(rows: dict[str, Table]) -> Database:
    """A database with these rows, and without their references to others."""
    database = empty_database(sb)
    for data in database.tables.values():
        columns = [name for name, column in table_schema(data.table).columns.items() if column.type.key.ref_table]
        data.add({uuid: _without_dangling(row, columns, rows) for uuid, row in rows.items() if type(row) is data.table})
    return database


def _without_dangling(row: Table, columns: list[str], present: Collection[str]) -> Table:
    changed: dict[str, object] = {}
    for column in columns:
        value = getattr(row, column)
        if isinstance(value, tuple):
            changed[column] = tuple(uuid for uuid in value if uuid in present)
        elif value is not None and value not in present:
            changed[column] = None
    return replace(row, **changed) if changed else row
