"""Assigns tunnel keys, other numbers and dynamic addresses to the rows that need them. The query engine reads the
results as internal rows (`allotted.py`).

This state is only a cache: a switch, port or other owner keeps the value that the databases already have for it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from pyovn.catalogue.fault import Fault
from pyovn.core.number import whole_number
from pyovn.logical.vxlan import MAX_VXLAN_DATAPATH_KEY, MAX_VXLAN_PORT_KEY
from pyovn.northd import allotted, ipam
from pyovn.northd.allotted import DatapathKey, DynamicAddresses, LeftOut, Numbered, RetiredKeys
from pyovn.northd.key_positions import (
    DATAPATHS,
    Reached,
    bound_keys,
    former_key,
    had_vxlan,
    retired_key,
    stored_position,
    stored_resting_keys,
)
from pyovn.northd.keys import MAX_DATAPATH_KEY, START, DatapathKeys, Keys, Position
from pyovn.northd.router import route_tables, routing_numbers
from pyovn.northd.southbound.acl_ids import ACL_IDS, MAX_ID
from pyovn.northd.southbound.bfd import FIRST_PORT, LAST_PORT, SESSION_PORTS, session_of
from pyovn.northd.southbound.datapaths import DATAPATH_KEYS, KeyRequest
from pyovn.northd.southbound.global_rows import max_port_key, max_tunnel_id
from pyovn.northd.southbound.multicast import BELOW_GROUPS, GROUP_KEYS, MAX_GROUPS
from pyovn.northd.southbound.port_kinds import needs_release, port_kind
from pyovn.northd.southbound.ports import MAX_QUEUE, MAX_TAG, PORT_KEYS, QUEUES, TAGS
from pyovn.northd.southbound.reconcile import Reconciler
from pyovn.query import Each, Engine
from pyovn.schemas import sb
from pyovn.schemas.nb_settings import SwitchPortOptions


class Fed(NamedTuple):
    """A change of an internal row, which exists only in the query engine."""

    table: type[Any]
    uuid: str
    old: Any
    new: Any


def feed_rows(db: Engine, table: type[Any], rows: Mapping[str, Any]) -> None:
    """Feed those internal rows to the engine that have changed; None deletes a row."""
    changes = []
    for uuid, new in rows.items():
        old = db.get(table, uuid)
        if old != new:
            changes.append(Fed(table, uuid, old, new))
    db.feed(changes)


class Kind(NamedTuple):
    """One kind of assigned number, such as port tunnel keys or VLAN tags."""

    row: type[Numbered]
    requests: Each[KeyRequest]
    keys: Keys
    highest: int | Callable[[Engine], int]


class Stored:
    """Looks up the numbers that the southbound database already uses.

    Each method returns the number of a request's owner, or None.
    """

    def __init__(self, db: Engine, reconciler: Reconciler, flows: Iterable[sb.LogicalFlow]) -> None:
        self._db = db
        self._reconciler = reconciler
        self._flows = flows
        self._in_flows: dict[object, Mapping[str, int]] = {}
        self.bound: dict[str, set[int]] | None = None
        """All tunnel keys in the database, during the first `allot` of a network with hosts."""

    def _former_key(self, request: KeyRequest) -> int | None:
        return None if self.bound is None else former_key(self._db, request, self.bound)

    def datapath_key(self, request: KeyRequest) -> int | None:
        row = self._reconciler.there(sb.DatapathBinding, request.owner)
        return row.tunnel_key if row else self._former_key(request)

    def port_key(self, request: KeyRequest) -> int | None:
        """The tunnel key in Port_Binding, unless that row belongs to another port with the same name."""
        row = self._reconciler.there(sb.PortBinding, request.owner)
        if row is None:
            return self._former_key(request)
        if self._reconciler.key_of(row.datapath) != request.scope:
            return None
        return None if needs_release(port_kind(row.type, row.parent_port), request.kind) else row.tunnel_key

    def queue(self, request: KeyRequest) -> int | None:
        row = self._reconciler.there(sb.PortBinding, request.owner)
        return whole_number(row.options.get(SwitchPortOptions.qdisc_queue_id, "")) if row else None

    def group_key(self, request: KeyRequest) -> int | None:
        row = self._reconciler.there(sb.MulticastGroup, tuple(request.owner.split(" ", 1)))
        return row.tunnel_key - BELOW_GROUPS if row else None

    def acl_id(self, request: KeyRequest) -> int | None:
        row = self._reconciler.there(sb.ACLID, request.owner)
        return row.id if row else None

    def session_port(self, request: KeyRequest) -> int | None:
        row = self._reconciler.there(sb.BFD, tuple(session_of(request.owner)))
        return row.src_port - FIRST_PORT + 1 if row else None

    def route_table(self, request: KeyRequest) -> int | None:
        return self._read(route_tables.numbers_in_use).get(request.owner)

    def routing_number(self, request: KeyRequest) -> int | None:
        return self._read(routing_numbers.numbers_in_use).get(request.owner)

    def _read(
        self, numbers_in_use: Callable[[Engine, Iterable[sb.LogicalFlow]], Mapping[str, int]]
    ) -> Mapping[str, int]:
        if numbers_in_use not in self._in_flows:
            self._in_flows[numbers_in_use] = numbers_in_use(self._db, self._flows) if self._flows else {}
        return self._in_flows[numbers_in_use]

    def use_flows(self, flows: Iterable[sb.LogicalFlow]) -> None:
        """Look for numbers in other logical flows."""
        self._flows = flows
        self._in_flows.clear()


def kinds_of_numbers(stored: Stored) -> tuple[Kind, ...]:
    """All kinds of numbers, in order of assignment.

    The requests of a kind may depend on the numbers of earlier kinds.
    """
    return (
        Kind(DatapathKey, DATAPATH_KEYS, DatapathKeys(stored.datapath_key), max_tunnel_id),
        Kind(allotted.PortKey, PORT_KEYS, Keys(stored.port_key, "port tunnel ids"), max_port_key),
        Kind(allotted.ContainerTag, TAGS, Keys(lambda request: request.held, "VLAN tags", lowest=True), MAX_TAG),
        Kind(allotted.Queue, QUEUES, Keys(stored.queue, "queues", lowest=True), MAX_QUEUE),
        Kind(allotted.GroupKey, GROUP_KEYS, Keys(stored.group_key, "multicast group ids", lowest=True), MAX_GROUPS),
        Kind(allotted.AclNumber, ACL_IDS, Keys(stored.acl_id, "ACL ids", lowest=True), MAX_ID),
        Kind(
            allotted.SessionPort,
            SESSION_PORTS,
            Keys(stored.session_port, "ports", lowest=True, patient=True),
            LAST_PORT - FIRST_PORT,
        ),
        Kind(
            allotted.RouteTable,
            route_tables.ROUTE_TABLES,
            Keys(stored.route_table, "route tables", lowest=True),
            route_tables.MAX_TABLE,
        ),
        Kind(
            allotted.RoutingNumber,
            routing_numbers.ROUTING_NUMBERS,
            Keys(stored.routing_number, "numbers of groups and chains", lowest=True),
            routing_numbers.MAX_NUMBER,
        ),
    )


def rewind_requests(db: Engine, kinds: Iterable[Kind]) -> None:
    """Make the engine report all requests for numbers and addresses as new."""
    db.rewind([*(kind.requests for kind in kinds), ipam.REQUESTS, ipam.STATIC])


class Allotments:
    """All assigned numbers and addresses.

    `flows` are the logical flows in the database when this instance becomes active.
    """

    def __init__(self, db: Engine, reconciler: Reconciler, flows: Iterable[sb.LogicalFlow]) -> None:
        self._db = db
        self._stored = Stored(db, reconciler, flows)
        self._kinds = kinds_of_numbers(self._stored)
        self._datapath_keys = next(kind.keys for kind in self._kinds if isinstance(kind.keys, DatapathKeys))
        self._port_keys = next(kind.keys for kind in self._kinds if kind.row is allotted.PortKey)
        self._gone_datapaths: set[str] = set()
        self._addresses = ipam.Allotter()
        self._is_new = True
        rewind_requests(db, self._kinds)

    @property
    def problems(self) -> list[Fault]:
        """A problem for each request that could not be granted."""
        return [
            *(problem for kind in self._kinds for problem in kind.keys.problems.values()),
            *self._addresses.problems.values(),
        ]

    def allot(self) -> None:
        """Assign values for the requests that have changed."""
        if not self._datapath_keys.cycles and self._has_had_hosts():
            self._begin_cycles()
        is_narrow = had_vxlan(self._db)
        self._datapath_keys.wrap_at = MAX_VXLAN_DATAPATH_KEY if is_narrow else MAX_DATAPATH_KEY
        self._port_keys.wrap_at = MAX_VXLAN_PORT_KEY if is_narrow else MAX_DATAPATH_KEY
        for kind in self._kinds:
            self._allot_keys(kind)
        self._store_positions()
        given = self._addresses.allot(self._db)
        self._feed(
            DynamicAddresses,
            {port: None if text is None else DynamicAddresses(port, text) for port, text in given.items()},
        )
        if self._is_new:
            # From now on, the allocators hold all numbers that are in use.
            self._stored.use_flows(())
            self._stored.bound = None
            self._is_new = False

    def _allot_keys(self, kind: Kind) -> None:
        highest = kind.highest if isinstance(kind.highest, int) else kind.highest(self._db)
        gained, lost = self._db.take(kind.requests)
        if not (gained or lost or self._is_new or highest != kind.keys.highest):
            return
        rows: dict[str, Numbered | None] = dict.fromkeys(request.owner for request in kind.keys.release(lost))
        gone = set(rows)
        for request, key in kind.keys.allot(gained, highest):
            gone.discard(request.owner)
            rows[request.owner] = None if key is None else kind.row(request.owner, key, request.scope)
        if kind.row is DatapathKey and kind.keys.cycles:
            self._follow_datapaths(gained, gone)
        self._feed(kind.row, rows)
        if kind.row is DatapathKey:
            self._feed(
                LeftOut, {owner: None if row or owner in gone else LeftOut(owner) for owner, row in rows.items()}
            )

    def _has_had_hosts(self) -> bool:
        return bool(self._db.every(sb.Chassis) or stored_position(self._db, DATAPATHS) or retired_key(self._db))

    def _begin_cycles(self) -> None:
        """Start to assign tunnel keys in a cycle, after the stored positions and the keys that are in use."""
        db = self._db
        bound = bound_keys(self._db)
        self._stored.bound = bound if self._is_new else None
        self._datapath_keys.cycles = self._port_keys.cycles = True
        self._datapath_keys.positions[DATAPATHS] = max(
            stored_position(db, DATAPATHS) or START, Position(0, retired_key(db))
        )
        self._datapath_keys.touched[DATAPATHS] = None
        # These keys stop resting when their owners claim them, unless the owners were deleted meanwhile.
        resting = bound[DATAPATHS] | stored_resting_keys(db)
        for key in sorted(resting - self._datapath_keys.taken(DATAPATHS)):
            self._datapath_keys.rest(key)
        datapaths = db.items(DATAPATH_KEYS)
        self._follow_datapaths(datapaths, set())
        requested = {
            (request.scope, request.requested) for request in (*datapaths, *db.items(PORT_KEYS)) if request.requested
        }
        for scope in (DATAPATHS, *(request.owner for request in datapaths)):
            keys, highest = (
                (self._datapath_keys, max_tunnel_id(db)) if scope == DATAPATHS else (self._port_keys, max_port_key(db))
            )
            for key in sorted(keys.taken(scope) | bound.get(scope, set())):
                if key <= highest and (scope, key) not in requested:
                    keys.pass_over(scope, key)

    def _follow_datapaths(self, requests: Iterable[KeyRequest], gone: set[str]) -> None:
        """Read the positions of new datapaths' ports, and record the highest key of a deleted datapath for
        SB_Global.
        """
        db = self._db
        ports = self._port_keys
        for request in requests:
            # A datapath keeps its key when the southbound database is lost, so its ports' position is always needed.
            stored = stored_position(db, request.owner) or START
            ports.positions[request.owner] = max(stored, ports.positions.get(request.owner, START))
            ports.touched[request.owner] = None
        self._gone_datapaths = gone
        former = [db.get(RetiredKeys, ""), *(db.get(DatapathKey, owner) for owner in gone)]
        reached = self._datapath_keys.positions[DATAPATHS]
        if retired := max([retired_key(db), *(row.key for row in former if row and Position(0, row.key) <= reached)]):
            self._feed(RetiredKeys, {"": RetiredKeys("", retired)})

    def _store_positions(self) -> None:
        """Feed the positions that have changed to the engine, from which they are written to the northbound
        database.
        """
        for scope, bound in (self._stored.bound or {}).items():
            # Ports were deleted while no ovn-northd was active, and their bindings are about to go.
            if scope in self._port_keys.positions and not bound <= self._port_keys.taken(scope):
                self._port_keys.touched[scope] = None
        rows: dict[str, Reached | None] = {}
        datapath_keys = self._datapath_keys
        if datapath_keys.touched:
            rows[DATAPATHS] = Reached(datapath_keys.positions.get(DATAPATHS, START), datapath_keys.resting_ahead())
        for scope in self._port_keys.touched:
            rows[scope] = Reached(self._port_keys.positions.get(scope, START))
        datapath_keys.touched.clear()
        self._port_keys.touched.clear()
        while self._gone_datapaths:
            scope = self._gone_datapaths.pop()
            self._port_keys.positions.pop(scope, None)
            rows[scope] = None
        self._feed(Reached, rows)

    def _feed(self, table: type[Any], rows: Mapping[str, Any]) -> None:
        """Feed the changed rows to the engine; None deletes a row.

        The first call also deletes all other rows of the table.
        """
        db = self._db
        if self._is_new:
            rows = {**dict.fromkeys(db.every(table)), **rows}
        feed_rows(db, table, rows)
