"""Finds all northbound rows that produce a logical flow. `external_ids:stage-hint` can name only one."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyovn.catalogue.fix import Fix, nbctl
from pyovn.northd.bindings import owner
from pyovn.northd.contents import COLLECTIONS, COMMON_FLOWS, MEMBERS
from pyovn.northd.northd import Northd
from pyovn.northd.places import FlowScope, Member, Placed
from pyovn.northd.southbound.flow_table import Identity, identity_of, identity_of_row
from pyovn.ovsdb.row import Table, tables_of
from pyovn.query.provenance import Provenance
from pyovn.schemas import nb, sb

HOLDERS: dict[type[Table], tuple[str, tuple[type[Table], ...]]] = {
    nb.ACL: ("acls", (nb.LogicalSwitch, nb.PortGroup)),
    nb.QoS: ("qos_rules", (nb.LogicalSwitch,)),
    nb.ForwardingGroup: ("forwarding_groups", (nb.LogicalSwitch,)),
    nb.NAT: ("nat", (nb.LogicalRouter,)),
    nb.LogicalRouterStaticRoute: ("static_routes", (nb.LogicalRouter,)),
    nb.LogicalRouterPolicy: ("policies", (nb.LogicalRouter,)),
    nb.LoadBalancer: ("load_balancer", (nb.LogicalSwitch, nb.LogicalRouter, nb.LoadBalancerGroup)),
}
"""For each northbound table of rules (ACL, NAT and so on): the column that refers to such a rule, and the tables that
have this column.
"""


class FlowRows:
    """Maps logical flows to northbound rows, using a `Northd` that has finished compiling.

    The databases must not change afterwards.
    """

    def __init__(self, compiler: Northd) -> None:
        self._compiler = compiler
        self._provenance = Provenance(compiler.db)
        self._rows: dict[str, Table] = {
            uuid: row for table in tables_of(nb).values() for uuid, row in compiler.nb.rows(table).items()
        }
        self._members = compiler.db.items(MEMBERS)
        self._wanted: dict[Identity, list[tuple[Any, Placed]]] = {}
        for collection in COLLECTIONS:
            for placed in compiler.db.items(collection):
                self._wanted.setdefault(identity_of(placed.flow), []).append((collection, placed))

    def behind(self, flow: sb.LogicalFlow, datapath: str | None = None) -> list[Table]:
        """The rows that produce a flow, on one southbound datapath or on any.

        Empty if ovn-northd would not generate the flow.
        """
        here = None if datapath is None else owner(self._compiler.db, datapath)
        uuids = set[str]()
        for collection, placed in self._wanted.get(identity_of_row(flow), ()):
            if (
                here is None
                or here == placed.where
                or (isinstance(placed.where, FlowScope) and Member(placed.where, here) in self._members)
            ):
                rows = (uuid for _, uuid in self._provenance.rows(collection, placed))
                # For a shared flow, report only this switch or router. The others that share it are not the cause of
                # the flow here.
                uuids |= {here} if here and collection is COMMON_FLOWS else {placed.flow.hint, *rows}
        return [self._rows[uuid] for uuid in uuids if uuid in self._rows]

    def removals(self, row: Table) -> Iterator[Fix]:
        """The ovn-nbctl commands that detach an ACL, NAT rule or similar row from each switch, router or group that
        uses it.
        """
        column, tables = HOLDERS.get(type(row), ("", ()))
        db = self._compiler.db
        for table in tables:
            for holder in db.referrers(table, column, row.uuid):
                name = getattr(self._rows[holder], "name", "")
                is_unique = name and len(db.find(table, "name", name)) == 1
                yield nbctl("remove", table.__table__, name if is_unique else holder, column, row.uuid)
