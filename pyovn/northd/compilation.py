"""The state of an active `ovn-northd`. It is built from the rows of the databases, so it can be dropped at any time."""

from __future__ import annotations

from pyovn.core.caches import TURNOVER
from pyovn.northd import stopwatches
from pyovn.northd.allotments import Allotments
from pyovn.northd.contents import COLLECTIONS, MEMBERS, FlowCollections
from pyovn.northd.southbound.ageing import DEADLINES, Deadlines
from pyovn.northd.southbound.flow_table import FlowTable
from pyovn.northd.southbound.global_rows import progress
from pyovn.northd.southbound.leftovers import leftovers
from pyovn.northd.southbound.reconcile import KEY_OF, Reconciler
from pyovn.northd.southbound.rows import ROWS
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.store import Store
from pyovn.query import Engine
from pyovn.schemas import sb


class Compilation:
    """The assigned numbers, and the desired and the existing southbound rows.

    The query engine must have been fed all rows that `southbound` has. Of the logical flows, only those of
    `collections` are generated.
    """

    def __init__(self, db: Engine, southbound: Store, collections: FlowCollections = COLLECTIONS) -> None:
        db.rewind()
        self._collections = collections
        self._db = db
        self.southbound = southbound
        self.reconciler = Reconciler(row for table in KEY_OF for row in southbound.rows(table).values())
        self.flows = FlowTable(self.reconciler)
        for table in (sb.LogicalDPGroup, sb.LogicalFlow):
            rows = southbound.rows(table)
            self.flows.saw(Change(table, uuid, None, rows[uuid]) for uuid in sorted(rows))
        self.allotments = Allotments(db, self.reconciler, southbound.rows(sb.LogicalFlow).values())
        self.deadlines = Deadlines()

    def saw(self, changes: list[Change]) -> bool:
        """Apply southbound changes.

        Returns False if this object must be rebuilt, because another client has rewritten the database.
        """
        if not self.reconciler.saw(changes):
            return False
        self.flows.saw(changes)
        return True

    def compile(self) -> None:
        """Update the desired southbound rows from the changes that were fed to the engine."""
        db = self._db
        with stopwatches.ROWS:
            self.allotments.allot()
            self.reconciler.want(db.take(ROWS))
        with stopwatches.FLOWS:
            if self._collections:
                self.flows.move(db.take(MEMBERS))
            for collection in self._collections:
                difference = db.take(collection)
                self.flows.want(difference)
                TURNOVER.note(len(difference.lost), lambda: len(self.southbound.rows(sb.LogicalFlow)))
        self.deadlines.want(db.take(DEADLINES))

    def operations(self, wall_ms: int) -> list[Operation]:
        """The operations that the southbound database still needs.

        An operation is returned again on each call, until its effect is seen in the database.
        """
        db = self._db
        reconciler = self.reconciler
        operations = [*reconciler.operations()]
        with stopwatches.FLOW_OPERATIONS:
            operations += self.flows.operations(self.southbound.rows(sb.LogicalFlow))
        return [
            *operations,
            *leftovers(db, reconciler.spare),
            *self.deadlines.expired(db, wall_ms),
            *(() if reconciler.is_replacing else progress(db)),
        ]
