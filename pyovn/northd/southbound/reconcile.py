"""Compares the wanted southbound rows with the existing rows, and turns the differences into operations.

Rows are matched by *natural key*, such as a port's name, and not by UUID. Matching rows are kept, whichever ovn-northd
created them. The natural keys of existing rows are computed once, from the whole database, and those of new rows when
they are sent. The order of rows in an update does not matter.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from functools import cache
from typing import Any, cast

from pyovn.northd.bindings import owner_of
from pyovn.northd.corrections import corrections
from pyovn.northd.southbound.constants import ROLE
from pyovn.northd.southbound.port_kinds import needs_release, port_kind
from pyovn.northd.southbound.wanted import Key, Wanted
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.engine.history import NetChanges, add_to
from pyovn.ovsdb.operation import Delete, Insert, Operation, by_uuid
from pyovn.ovsdb.row import Table, defaults_of, table_schema, values_of
from pyovn.query import Difference
from pyovn.schemas import sb
from pyovn.schemas.sb_settings import HAChassisIds

KeyOf = Callable[["Reconciler", Any], Hashable]

KEY_OF: dict[type[Table], KeyOf] = {
    sb.DatapathBinding: lambda reconciler, row: owner_of(row),
    sb.PortBinding: lambda reconciler, row: row.logical_port,
    sb.MulticastGroup: lambda reconciler, row: (reconciler.key_of(row.datapath), row.name),
    sb.IPMulticast: lambda reconciler, row: reconciler.key_of(row.datapath),
    sb.AddressSet: lambda reconciler, row: row.name,
    sb.PortGroup: lambda reconciler, row: row.name,
    sb.DHCPOptions: lambda reconciler, row: row.name,
    sb.DHCPv6Options: lambda reconciler, row: row.name,
    sb.HAChassisGroup: lambda reconciler, row: row.name,
    sb.HAChassis: lambda reconciler, row: (
        reconciler.holder_of(row.uuid),
        HAChassisIds.chassis_name(row.external_ids),
        row.priority,
    ),
    sb.RBACRole: lambda reconciler, row: row.name,
    sb.RBACPermission: lambda reconciler, row: row.table,
    sb.Meter: lambda reconciler, row: row.name,
    sb.MeterBand: lambda reconciler, row: (reconciler.holder_of(row.uuid), row.rate, row.burst_size, row.action),
    sb.LoadBalancer: lambda reconciler, row: row.uuid,
    sb.ACLID: lambda reconciler, row: row.uuid,
    sb.Mirror: lambda reconciler, row: row.uuid,
    sb.DNS: lambda reconciler, row: row.uuid,
    sb.ChassisTemplateVar: lambda reconciler, row: row.uuid,
    sb.BFD: lambda reconciler, row: (row.logical_port, row.dst_ip),
    sb.StaticMACBinding: lambda reconciler, row: row.uuid,
    sb.ECMPNexthop: lambda reconciler, row: (reconciler.key_of(row.port), row.nexthop),
    sb.AdvertisedRoute: lambda reconciler, row: (
        reconciler.key_of(row.datapath),
        reconciler.key_of(row.logical_port),
        row.ip_prefix,
        reconciler.key_of(row.tracked_port) if row.tracked_port else "",
    ),
    sb.AdvertisedMACBinding: lambda reconciler, row: (reconciler.key_of(row.logical_port), row.ip, row.mac),
    sb.ServiceMonitor: lambda reconciler, row: (row.logical_port, row.ip, row.port, row.protocol),
    sb.LogicalDPGroup: lambda reconciler, row: (
        reconciler.holder_of(row.uuid),
        tuple(sorted(map(str, map(reconciler.key_of, row.datapaths)))),
    ),
    sb.SBGlobal: lambda reconciler, row: "",
}
"""The tables that ovn-northd owns, each with the function that computes a row's natural key. A function may use the
keys of rows in earlier tables.
"""

SAME_UUID = {sb.LoadBalancer, sb.ACLID, sb.DNS, sb.ChassisTemplateVar, sb.StaticMACBinding, sb.Mirror}
"""Tables whose rows have the uuid of their northbound row."""

SHARED = {sb.RBACRole, sb.RBACPermission}
"""Tables in which rows that operators have added are preserved."""

AT_PORTS = (sb.ECMPNexthop, sb.AdvertisedRoute, sb.AdvertisedMACBinding)
"""Tables whose rows are recreated when the Port_Binding that they refer to is replaced."""

ORDER = {table: number for number, table in enumerate(KEY_OF)}

CHILDREN = {table for table in KEY_OF if not table_schema(table).is_root}
"""Tables whose rows exist only while another row refers to them."""


class Reconciler:
    """Tracks the wanted rows, the existing rows, and the keys at which they may differ.

    `rows` are the database's current rows.
    """

    def __init__(self, rows: Iterable[Table] = ()) -> None:
        self._wanted: dict[Key, Wanted] = {}
        self._conflicts: dict[Key, frozenset[Wanted]] = {}
        """All wanted rows for each key on which northbound rows conflict."""
        self._existing: dict[Key, Table] = {}
        self._keys: dict[str, Key] = {}
        """The key of each row, by uuid."""
        self.spare: dict[str, Table] = {}
        """The rows that have the same natural key as another row, because they are duplicates or are being replaced.
        Keyed by UUID.
        """
        self._datapaths: dict[Hashable, str] = {}
        """Maps the uuids of switches and routers to the uuids of their datapaths."""
        self._dirty: dict[Key, None] = {}
        """The keys whose wanted and existing rows may differ."""
        self._differing: dict[Key, None] = {}
        """The keys that `compare_ahead` has taken from `_dirty`, and found to differ."""
        self._sent: dict[str, tuple[Wanted, dict[str, Any]]] = {}
        """The columns of inserts that were sent, by uuid. These rows need little comparison when they arrive."""
        self._new_uuids: dict[Key, str] = {}
        """A cache of the UUIDs chosen for rows that do not exist yet. Every database change clears it."""
        self._missed: set[Key] = set()
        """Natural keys that appear in a set of references but have no wanted row. If one of them gets a wanted row, all
        rows are compared again.
        """
        self.is_replacing = False
        """Whether the latest operations replace bindings. The next transaction may have to restore weak references to
        them.
        """
        self._holders: dict[str, str] = {}
        """Used only while rows are read: the parent's name for each row that has no natural key of its own (see
        `_children_of`), by UUID.
        """
        for row in sorted(rows, key=lambda row: (ORDER[type(row)], row.uuid)):
            self._read(row)
        self._holders.clear()

    def _read(self, row: Table) -> None:
        """Record an existing row.

        Of two rows with the same key, keep the one that is referenced, or else the one whose UUID `made_uuid` would
        generate.
        """
        if isinstance(row, sb.LogicalDPGroup) and not self.holder_of(row.uuid):
            return
        key = Key(type(row), KEY_OF[type(row)](self, row))
        other = self._existing.get(key)
        if other is not None:
            derived_uuid = made_uuid(key.table.__table__, key.key)

            def rank(candidate: Table) -> tuple[bool, bool]:
                return candidate.uuid not in self._holders, candidate.uuid != derived_uuid

            row, other = sorted((other, row), key=rank)
            self._keys.pop(other.uuid, None)
            self.spare[other.uuid] = other
        self._holders.update(_children_of(row))
        self._learn(key, row)
        self._dirty[key] = None

    def key_of(self, uuid: str) -> Hashable:
        """The natural key of the row with this uuid; the uuid itself if the row is not managed here."""
        key = self._keys.get(uuid)
        return key.key if key else uuid

    def holder_of(self, uuid: str) -> str:
        """The name of the parent of a row that has no key of its own, such as an HA_Chassis or a Meter_Band."""
        return self._holders.get(uuid, "")

    def has(self, uuid: str) -> bool:
        """Whether a row with this uuid exists and is managed here."""
        return uuid in self._keys or uuid in self.spare

    def uuid_of(self, key: Key) -> str:
        """The uuid of a key's row, existing or new."""
        row = self._existing.get(key)
        if row is not None:
            return row.uuid
        if key.table in SAME_UUID:
            return str(key.key)
        uuid = self._new_uuids.get(key)
        if uuid is None:
            uuid = made_uuid(key.table.__table__, key.key)
            # The derived uuid may belong to a row whose natural key has changed since.
            while self.has(uuid):
                uuid = made_uuid(key.table.__table__, uuid)
            self._new_uuids[key] = uuid
        return uuid

    def datapath(self, switch_or_router: str) -> str:
        """The uuid of a switch's or router's datapath."""
        return self._datapaths.get(switch_or_router) or self.uuid_of(Key(sb.DatapathBinding, switch_or_router))

    def there(self, table: type[Table], key: Hashable) -> Any:
        """The existing row of a key, or None."""
        return self._existing.get(Key(table, key))

    def want(self, difference: Difference[Wanted]) -> None:
        """Apply added and withdrawn rows."""
        for row in difference.lost:
            key = Key(row.table, row.key)
            self._dirty[key] = None
            if key in self._conflicts:
                self._choose(key, self._conflicts[key] - {row})
            else:
                del self._wanted[key]

        for row in difference.gained:
            key = Key(row.table, row.key)
            self._dirty[key] = None
            if key in self._wanted:
                candidates = self._conflicts.get(key) or frozenset([self._wanted[key]])
                self._choose(key, candidates | {row})
            else:
                self._wanted[key] = row
            self._adopt_if_missing(key)

        if self._missed and any(key in self._wanted for key in self._missed):
            self._missed.clear()
            self._dirty.update(dict.fromkeys(self._wanted))

    def _adopt_if_missing(self, key: Key) -> None:
        """For a wanted Logical_DP_Group without a row, reuse one with the same members from another ovn-northd."""
        if key.table is not sb.LogicalDPGroup or key in self._existing or key not in self._wanted:
            return
        group = self._wanted[key]
        column, *_ = cast("tuple[str, ...]", group.key)
        datapaths = cast("dict[str, tuple[Key, ...]]", group.columns)["datapaths"]
        foreign_key = Key(sb.LogicalDPGroup, (column, tuple(member.key for member in datapaths)))
        row = self._existing.pop(foreign_key, None)
        if row is not None:
            self._learn(key, row)

    def _choose(self, key: Key, candidates: frozenset[Wanted]) -> None:
        """Choose among conflicting rows for one key. The choice does not depend on their order of arrival."""
        self._wanted[key] = min(candidates, key=repr)
        self._conflicts[key] = candidates
        if len(candidates) == 1:
            del self._conflicts[key]

    def saw(self, changes: Iterable[Change]) -> bool:
        """Apply database changes.

        Returns False if this object must be rebuilt, because another client has inserted rows or changed tunnel keys.
        """
        self._new_uuids.clear()
        tables_with_deletions = set()
        for table, uuid, old, new in [change for change in changes if change.table in ORDER]:
            if new is None:
                tables_with_deletions.add(table)
                self._forget(uuid)
            elif old is None:
                if not self._note_insertion(new):
                    return False
            elif not self._note_modification(old, new):
                return False

        # Request a rebuild if a table lost a row and also has a duplicate row, which may have to replace the deleted
        # one.
        return not any(type(row) in tables_with_deletions for row in self.spare.values())

    def saw_others(self, changes: Iterable[Change]) -> bool:
        """Like `saw`, for the changes that another ovn-northd makes.

        Returns False if this object must be rebuilt, because rows have got other natural keys or duplicates.
        """
        self._forget_sent()
        net: NetChanges = {}
        add_to(net, [change for change in changes if change.table in ORDER])
        own_changes = list(net.values())
        deletions = [change for change in own_changes if change.new is None]
        if not self.saw(deletions):
            return False

        # As at the start, each row is read after those that its natural key depends on.
        duplicates = len(self.spare)
        is_consistent = True
        for _, _, old, new in sorted(own_changes, key=lambda change: (ORDER[change.table], change.uuid)):
            if new is None:
                continue
            if old is None:
                self._read(new)
            else:
                is_consistent &= self._keeps_its_key(old, new)
                self._holders.update(_children_of(new))
                self._replace(new)
        self._holders.clear()
        return is_consistent and len(self.spare) == duplicates

    def _keeps_its_key(self, old: Table, new: Table) -> bool:
        """Whether a changed row has the same natural key. A datapath group keeps the one for which it was adopted."""
        key_of = KEY_OF[type(new)]
        return isinstance(new, sb.LogicalDPGroup) or key_of(self, old) == key_of(self, new)

    def _replace(self, row: Table) -> Key | None:
        """Record the new version of a row, and return its key if it has one."""
        key = self._keys.get(row.uuid)
        if key is not None:
            self._existing[key] = row
            self._dirty[key] = None
        return key

    def _note_insertion(self, row: Table) -> bool:
        """Record a new row. Returns False if another client has inserted it, and its key needs a rebuild."""
        sent = self._sent.pop(row.uuid, None)
        if sent is None:
            if isinstance(row, sb.ServiceMonitor) and row.ic_learned:
                self._read(row)
                return not self.spare
            return isinstance(row, sb.LogicalDPGroup)
        want, columns = sent
        key = Key(want.table, want.key)
        self._learn(key, row)
        if self._wanted.get(key) is not want or not columns.items() <= values_of(row).items():
            self._dirty[key] = None
        return True

    def _note_modification(self, old: Table, row: Table) -> bool:
        """Record a changed row. Returns False if another client has changed its tunnel key."""
        key = self._replace(row)
        if key is None:
            return True
        tunnel_key = getattr(row, "tunnel_key", 0)
        if tunnel_key == getattr(old, "tunnel_key", 0):
            return True
        return key in self._wanted and self._wanted[key].columns["tunnel_key"] == tunnel_key

    def _learn(self, key: Key, row: Table) -> None:
        self._existing[key] = row
        self._keys[row.uuid] = key
        if key.table is sb.DatapathBinding:
            self._datapaths[key.key] = row.uuid

    def _forget(self, uuid: str) -> None:
        self.spare.pop(uuid, None)
        key = self._keys.pop(uuid, None)
        if key is not None:
            del self._existing[key]
            self._dirty[key] = None
            if key.table is sb.DatapathBinding:
                del self._datapaths[key.key]

    def _forget_sent(self) -> None:
        """Compare the rows again whose inserts were sent, but have not arrived."""
        self._dirty.update((Key(want.table, want.key), None) for want, _ in self._sent.values())
        self._sent.clear()

    def compare_ahead(self, limit: int) -> bool:
        """Compare up to `limit` changed rows, so that `operations` needs to look only at those that differ.

        Returns whether no changed row is left.
        """
        for _ in range(min(limit, len(self._dirty))):
            key, _ = self._dirty.popitem()
            self._adopt_if_missing(key)
            want = self._wanted.get(key)
            existing = self._existing.get(key)
            if want is None or existing is None:
                differs = want is not None or existing is not None
            else:
                differs = bool(self._differing_columns(key, want, existing))
            if differs:
                self._differing[key] = None
            else:
                self._differing.pop(key, None)
        return not self._dirty

    def operations(self) -> list[Operation]:
        """The operations that make the existing rows match the wanted ones.

        Each is returned again until the database shows its effect.
        """
        self._forget_sent()
        dirty, self._dirty = self._dirty, {}
        for key in self._differing:
            self._adopt_if_missing(key)
            dirty[key] = None
        self._differing = {}
        self._new_uuids.clear()

        # Delete and recreate a binding in one transaction, because a host that saw a state without the binding would
        # flush the port's connections.
        for key in self._keys_to_recreate(dirty):
            dirty[key] = None
            if (old := self._existing.pop(key, None)) is not None:
                del self._keys[old.uuid]
                self.spare[old.uuid] = old
        self.is_replacing = any(type(row) is sb.PortBinding for row in self.spare.values())

        writes: list[Operation] = []
        for row in self.spare.values():
            if self._is_surplus(row):
                writes.append(Delete(type(row), by_uuid(row.uuid)))
        for key in dirty:
            self._compare(key, writes)
        # The operations so far have chosen UUIDs for the new child rows that they refer to.
        for key in tuple(self._new_uuids):
            if key.table in CHILDREN and key in self._wanted:
                writes.append(self._insert(key, self._wanted[key]))
        return writes

    def _compare(self, key: Key, operations: list[Operation]) -> None:
        """Add the operations for one row.

        Rows of `CHILDREN` tables are inserted and deleted through the rows that refer to them.
        """
        want = self._wanted.get(key)
        existing = self._existing.get(key)
        before = len(operations)
        if existing is None:
            if want is not None and key.table not in CHILDREN:
                operations.append(self._insert(key, want))
            return
        if want is not None:
            differing = self._differing_columns(key, want, existing)
            if differing:
                old_values = {name: getattr(existing, name) for name in differing}
                operations += corrections(key.table, existing.uuid, old_values, differing)
        elif key.table not in CHILDREN and not is_foreign(existing):
            operations.append(Delete(key.table, by_uuid(existing.uuid)))
        if len(operations) > before:
            self._dirty[key] = None

    def _differing_columns(self, key: Key, want: Wanted, existing: Table) -> dict[str, Any]:
        """The wanted values of the columns in which a row is wrong."""
        columns = self._resolve_columns(key.table, want.names, want.values)
        return {name: value for name, value in columns.items() if getattr(existing, name) != value}

    def _insert(self, key: Key, want: Wanted) -> Insert:
        columns = dict(want.initial) | self._resolve_columns(key.table, want.names, want.values)
        uuid = self.uuid_of(key)
        self._sent[uuid] = want, columns
        defaults = _defaults_of(key.table)
        return Insert(key.table, {name: value for name, value in columns.items() if value != defaults[name]}, uuid=uuid)

    def _is_surplus(self, row: Table) -> bool:
        """Whether a duplicate row must be deleted explicitly.

        Operators' RBAC rows are kept, and child rows are garbage-collected.
        """
        if type(row) in SHARED:
            return Key(sb.RBACRole, getattr(row, "name", "")) in self._wanted
        return type(row) not in CHILDREN

    def _keys_to_recreate(self, dirty: Iterable[Key]) -> dict[Key, None]:
        """The keys of the rows to delete and recreate.

        These are each Port_Binding that now belongs to another port with the same name, and the rows that refer to it.
        """
        bindings = {
            key: existing for key in dirty if key.table is sb.PortBinding and (existing := self._outdated_binding(key))
        }
        if not bindings:
            return {}
        uuids = {row.uuid for row in bindings.values()}
        keys = dict.fromkeys(bindings)
        for key in {**self._wanted, **self._existing}:
            if key.table in AT_PORTS and not uuids.isdisjoint(self._references(key)):
                keys[key] = None
        return keys

    def _outdated_binding(self, key: Key) -> Table | None:
        """The existing Port_Binding of a key, if the wanted one is for another port with the same name."""
        want = self._wanted.get(key)
        existing = self._existing.get(key)
        if want is None or not isinstance(existing, sb.PortBinding):
            return None
        columns = want.columns
        identifying = [name for name in IDENTIFYING if name in columns]
        columns_now = self._resolve_columns(key.table, identifying, [columns[name] for name in identifying])
        return existing if is_another_port(existing, columns_now) else None

    def _references(self, key: Key) -> Iterator[str]:
        """The bindings that a row refers to, or will refer to, by uuid."""
        want = self._wanted.get(key)
        existing = self._existing.get(key)
        if want is not None:
            yield from (self.uuid_of(value) for value in want.values if isinstance(value, Key))
        if existing is not None:
            yield from (value for value in values_of(existing).values() if isinstance(value, str))

    def _resolve_columns(self, table: type[Table], names: Iterable[str], values: Iterable[Hashable]) -> dict[str, Any]:
        """The columns of a wanted row as the database has them."""
        maps = _maps_of(table)
        return {
            name: value if type(value) in ATOMS else self._resolve_value(value, name in maps)
            for name, value in zip(names, values)
        }

    def _resolve_value(self, value: Any, is_map: bool) -> Any:
        """Turn natural keys into UUIDs, the pairs of a map into a dict, and a set into a sorted tuple."""
        if isinstance(value, Key):
            return self.uuid_of(value)
        if is_map:
            return {name: item if type(item) in ATOMS else self._resolve_value(item, False) for name, item in value}
        if isinstance(value, tuple):
            are_references = bool(value) and isinstance(value[0], Key)
            members: Any = self._uuids(value) if are_references else value
            # Unlike a set, a dict keeps the order, so a large value that is already sorted is not sorted again.
            return tuple(sorted(dict.fromkeys(members)))
        return value

    def _uuids(self, keys: tuple[Key, ...]) -> list[str]:
        """The UUIDs for a set of references, leaving out rows that are not wanted."""
        existing = self._existing
        wanted = self._wanted
        uuids = [row.uuid if (row := existing.get(key)) else self.uuid_of(key) for key in keys if key in wanted]
        if len(uuids) < len(keys):
            self._missed.update(key for key in keys if key not in self._wanted)
        return uuids


ATOMS = {str, int, float, bool, type(None)}


_defaults_of = cache(defaults_of)


@cache
def _maps_of(table: type[Table]) -> frozenset[str]:
    """The map columns of a table."""
    return frozenset(name for name, column in table_schema(table).columns.items() if column.type.is_map)


IDENTIFYING = ("datapath", "type", "parent_port")
"""The columns that distinguish the bindings of two ports with the same name."""


def is_foreign(row: Table) -> bool:
    """Whether an unwanted row must stay, because it is an operator's row or another zone's health check."""
    return type(row) in SHARED or (isinstance(row, sb.ServiceMonitor) and row.ic_learned)


def is_another_port(row: sb.PortBinding, columns: Mapping[str, Any]) -> bool:
    """Whether a binding belongs to another port of the same name: on another datapath, or of another kind."""
    if row.datapath != columns.get("datapath", row.datapath):
        return True
    before = port_kind(row.type, row.parent_port)
    after = port_kind(columns["type"], columns.get("parent_port"))
    return needs_release(before, after)


def _children_of(row: Table) -> dict[str, str]:
    """Maps the UUID of each child without a key of its own to the parent's name, or to the referring column."""
    if isinstance(row, sb.HAChassisGroup):
        return dict.fromkeys(row.ha_chassis, row.name)
    if isinstance(row, sb.Meter):
        return dict.fromkeys(row.bands, row.name)
    if isinstance(row, sb.RBACRole) and row.name == ROLE:
        return dict.fromkeys(row.permissions.values(), row.name)
    if isinstance(row, sb.LoadBalancer):
        columns = ("datapath_group", "ls_datapath_group", "lr_datapath_group")
        return {group: column for column in columns if (group := getattr(row, column))}
    return {}


def made_uuid(table: str, key: Hashable) -> str:
    """The uuid for a new row (RFC 9562, in the form of version 4).

    It is derived from the key, so that all ovn-northd instances agree.
    """
    return uuid_of_text(f"{table} {key}")


def uuid_of_text(text: str) -> str:
    """A uuid derived from a text."""
    digest = hashlib.blake2b(text.encode(), digest_size=16).hexdigest()
    variant = "89ab"[int(digest[16], 16) & 3]
    return f"{digest[:8]}-{digest[8:12]}-4{digest[13:16]}-{variant}{digest[17:20]}-{digest[20:]}"
