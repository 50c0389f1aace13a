"""Configures the integration bridge's flow tables to look up IP addresses by prefix, so that a megaflow covers many
packets.
"""

from __future__ import annotations

import logging

from pyovn.controller.facts import HOST_DATABASE, HostDatabase
from pyovn.controller.host.settings import integration_bridge
from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.operation import Insert, Named, Operation, Update, by_uuid
from pyovn.query import Engine, query
from pyovn.schemas import vswitch

log = logging.getLogger("main")

TABLES = 255
PREFIXES = ("ip_src", "ip_dst", "ipv6_src", "ipv6_dst")
"""The fields for prefix lookup. The most useful come first, because older Open vSwitch releases accept only three."""


def max_prefixes(schema: DatabaseSchema | None) -> int:
    """The highest number of prefix fields that the host's database accepts; 0 while this is not known."""
    table = schema.tables.get("Flow_Table") if schema else None
    column = table.columns.get("prefixes") if table else None
    return column.type.max or len(PREFIXES) if column else 0


@query
def flow_table_operations(db: Engine) -> tuple[Operation, ...]:
    """The operations that point all tables of the bridge at one Flow_Table row with `PREFIXES`."""
    ref = integration_bridge(db)
    database = db.get(HostDatabase, HOST_DATABASE)
    bridge = db.get(vswitch.Bridge, ref) if ref else None
    wanted = PREFIXES[: database.max_prefixes] if database else ()
    if bridge is None or not wanted:
        return ()
    settings = set(bridge.flow_tables.values())
    shared = settings.pop() if len(bridge.flow_tables) == TABLES and len(settings) == 1 else None
    row = db.get(vswitch.FlowTable, shared) if shared else None
    if row and row.prefixes == tuple(sorted(wanted)):
        return ()
    log.info("Setting flow table prefixes: %s.", ", ".join(wanted))
    if row:
        return (Update(vswitch.FlowTable, by_uuid(row.uuid), {"prefixes": wanted}),)
    return (
        Insert(vswitch.FlowTable, {"prefixes": wanted}, uuid_name="tables"),
        Update(vswitch.Bridge, by_uuid(bridge.uuid), {"flow_tables": dict.fromkeys(range(TABLES), Named("tables"))}),
    )
