"""The state of an `ovn-northd`. It is built from the rows of the databases, so it can be dropped at any time."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from pyovn.core.caches import TURNOVER
from pyovn.northd import ipam, stopwatches
from pyovn.northd.adoption import Adoption
from pyovn.northd.allotments import Allotments
from pyovn.northd.contents import COLLECTIONS, MEMBERS, FlowCollections
from pyovn.northd.places import Placed
from pyovn.northd.southbound.ageing import DEADLINES, Deadlines
from pyovn.northd.southbound.flow_table import FlowTable
from pyovn.northd.southbound.global_rows import progress
from pyovn.northd.southbound.leftovers import LEFTOVERS, leftovers
from pyovn.northd.southbound.reconcile import KEY_OF, Reconciler
from pyovn.northd.southbound.rows import ROWS
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Operation
from pyovn.ovsdb.store import Store
from pyovn.query import Cross, Difference, Each, Engine
from pyovn.query.declared import Declared
from pyovn.schemas import sb

UNITS_IN_A_STEP = 1000
ROWS_IN_A_STEP = 5000
"""How many queries a standby runs, or how many rows it compares, before it looks at its connections again."""


class _Output(NamedTuple):
    """A collection of the query engine, and the method that applies its changes."""

    collection: Each[Any] | Cross[Any]
    apply: Callable[[Difference[Any]], None]


class Compilation:
    """The assigned numbers, and the desired and the existing southbound rows.

    The query engine must have been fed all rows that `southbound` has. Of the logical flows, only those of
    `collections` are generated.

    A compilation *leads* from a call of `compile` until one of `stand_by`. It then assigns the numbers, and expects no
    other writer. Otherwise it adopts the numbers of the active instance, and the rows which that instance writes.
    """

    def __init__(self, db: Engine, southbound: Store, collections: FlowCollections = COLLECTIONS) -> None:
        db.rewind()
        self._collections = collections
        self._db = db
        self.southbound = southbound
        self.reconciler = Reconciler(row for table in KEY_OF for row in southbound.rows(table).values())
        self.flows = FlowTable(self.reconciler)
        self.flows.read(southbound.rows(sb.LogicalDPGroup), southbound.rows(sb.LogicalFlow))
        self.deadlines = Deadlines()
        self.allotments: Allotments | None = None
        """None unless this compilation leads."""
        self._adoption: Adoption | None = None

    def saw(self, changes: list[Change]) -> bool:
        """Apply southbound changes.

        Returns False if this object must be rebuilt, because another client has rewritten the database.
        """
        is_leading = self.allotments is not None
        is_usable = self.reconciler.saw(changes) if is_leading else self.reconciler.saw_others(changes)
        if not is_usable:
            return False
        self.flows.saw(changes)
        if self._adoption is not None:
            self._adoption.saw(changes)
        return True

    def _row_outputs(self) -> list[_Output]:
        """The collections of all southbound rows except flows. Both `compile` and `follow` take them in this order."""
        return [_Output(ROWS, self.reconciler.want), _Output(DEADLINES, self.deadlines.want)]

    def _flow_outputs(self) -> list[_Output]:
        """The same for the logical flows."""
        if not self._collections:
            return []
        flows = [_Output(collection, self._want_flows) for collection in self._collections]
        return [_Output(MEMBERS, self.flows.move), *flows]

    def compile(self) -> None:
        """Update the desired southbound rows from the changes that were fed to the engine."""
        db = self._db
        if self.allotments is None:
            self._adoption = None
            self.allotments = Allotments(db, self.reconciler, self.southbound.rows(sb.LogicalFlow).values())
        with stopwatches.ROWS:
            self.allotments.allot()
            for output in self._row_outputs():
                output.apply(db.take(output.collection))
        with stopwatches.FLOWS:
            for output in self._flow_outputs():
                output.apply(db.take(output.collection))

    def _want_flows(self, difference: Difference[Placed]) -> None:
        self.flows.want(difference)
        TURNOVER.note(len(difference.lost), lambda: len(self.southbound.rows(sb.LogicalFlow)))

    def stand_by(self) -> bool:
        """Stop leading. Returns False if this object must be rebuilt, because it expects rows to be replaced."""
        if self.allotments is None:
            return True
        self.allotments = None
        self.flows.forget_sent()
        return not self.reconciler.is_replacing

    def follow(self, others: tuple[Declared, ...]) -> Iterator[None]:
        """Like `compile`, for a standby, and in steps. It also compares the rows, and updates the collections `others`.

        The databases may change between two steps, and the caller may give up the remaining ones.
        """
        db = self._db
        if self._adoption is None:
            self._adoption = Adoption(db, self.reconciler, self.southbound.rows(sb.LogicalFlow).values())
        adoption = self._adoption

        adoption.begin_round()
        for kind in adoption.kinds:
            yield from self._catch_up(kind.requests)
            adoption.adopt_numbers(kind)
        if adoption.adopt_addresses():
            yield from self._catch_up(ipam.STATIC, ipam.STATIC_MACS)

        for output in (*self._row_outputs(), *self._flow_outputs()):
            while not db.catch_up((output.collection,), UNITS_IN_A_STEP):
                output.apply(db.take_so_far(output.collection))
                yield
            output.apply(db.take(output.collection))
        yield from self._catch_up(LEFTOVERS, *others)

        while not self.reconciler.compare_ahead(ROWS_IN_A_STEP):
            yield
        while not self.flows.compare_ahead(ROWS_IN_A_STEP):
            yield

    def _catch_up(self, *collections: Declared) -> Iterator[None]:
        while not self._db.catch_up(collections, UNITS_IN_A_STEP):
            yield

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
