"""Gives a standby `ovn-northd` the numbers and addresses that the active instance has assigned.

A standby assigns nothing itself. An owner whose value is not in the databases yet has none, and waits for it.

The values only let the standby compile ahead. When it takes over, `Allotments` reads all of them from the databases
again. So a value that was missed here costs time at that moment, but never reaches a database.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyovn.northd import ipam
from pyovn.northd.allotments import Kind, Stored, feed_rows, kinds_of_numbers, rewind_requests
from pyovn.northd.allotted import DatapathKey, DynamicAddresses, LeftOut, Numbered, PortKey, Queue
from pyovn.northd.bindings import owner_of
from pyovn.northd.southbound.datapaths import KeyRequest
from pyovn.northd.southbound.reconcile import Reconciler
from pyovn.ovsdb.change import Change
from pyovn.query import Engine
from pyovn.schemas import sb


class _Owners:
    """The requests for one kind of number."""

    def __init__(self) -> None:
        self.requests: dict[str, KeyRequest] = {}
        self.unread: dict[str, KeyRequest] = {}
        """The requests whose number is not known yet, or may have changed."""

    def read_again(self, owner: str) -> None:
        if owner in self.requests:
            self.unread[owner] = self.requests[owner]


class Adoption:
    """Feeds the assigned values to the engine. `flows` are the logical flows that the database has at the start."""

    def __init__(self, db: Engine, reconciler: Reconciler, flows: Iterable[sb.LogicalFlow]) -> None:
        self._db = db
        self._stored = Stored(db, reconciler, ())
        self.kinds = kinds_of_numbers(self._stored)
        self._owners = {kind.row: _Owners() for kind in self.kinds}
        self._new_flows = {flow.uuid: flow for flow in flows}
        """The flows that have not been searched for the numbers of route tables and ECMP groups."""
        rewind_requests(db, self.kinds)

    def saw(self, changes: Iterable[Change]) -> None:
        """Note the southbound rows that may have new numbers."""
        for change in changes:
            row = change.new
            if isinstance(row, sb.LogicalFlow):
                self._new_flows[row.uuid] = row
            elif isinstance(row, sb.DatapathBinding):
                self._owners[DatapathKey].read_again(owner_of(row))
            elif isinstance(row, sb.PortBinding):
                self._owners[PortKey].read_again(row.logical_port)
                self._owners[Queue].read_again(row.logical_port)

    def begin_round(self) -> None:
        """Make the new flows available to the following calls of `adopt_numbers`."""
        flows = list(self._new_flows.values())
        self._new_flows = {}
        self._stored.use_flows(flows)

    def adopt_numbers(self, kind: Kind) -> None:
        """Read the numbers of one kind. An owner that the database has lost keeps its number, as with `former_key`."""
        owners = self._owners[kind.row]
        gained, lost = self._db.take(kind.requests)
        rows: dict[str, Numbered | None] = {}
        for request in lost:
            if owners.requests.get(request.owner) == request:
                del owners.requests[request.owner]
                owners.unread.pop(request.owner, None)
                rows[request.owner] = None
        for request in gained:
            owners.requests[request.owner] = request
            owners.unread[request.owner] = request

        for owner, request in list(owners.unread.items()):
            key = kind.keys.known(request)
            if key is not None and key > 0:
                rows[owner] = kind.row(owner, key, request.scope)
                del owners.unread[owner]
        feed_rows(self._db, kind.row, rows)

        if kind.row is DatapathKey:
            left_out: dict[str, LeftOut | None] = dict.fromkeys(rows)
            for owner in owners.unread:
                if self._db.get(DatapathKey, owner) is None:
                    left_out[owner] = LeftOut(owner)
            feed_rows(self._db, LeftOut, left_out)

    def adopt_addresses(self) -> bool:
        """Take each port's `dynamic_addresses` as they are. Returns whether a port has newly asked for any."""
        gained, lost = self._db.take(ipam.REQUESTS)
        rows: dict[str, DynamicAddresses | None] = dict.fromkeys(request.port for request in lost)
        for request in gained:
            rows[request.port] = DynamicAddresses(request.port, request.held) if request.held else None
        feed_rows(self._db, DynamicAddresses, rows)
        return bool(gained)
