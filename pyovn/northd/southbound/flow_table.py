"""Logical_Flow and Logical_DP_Group: equal flows of several datapaths are one row with a datapath group.

Existing rows keep their uuids, whichever ovn-northd made them; only differences are written.

Each distinct flow has an `Entry`, which joins the datapaths that want it with the row that it has. A change on either
side marks the entry as dirty, and `operations` compares only dirty entries. When a new switch joins hundreds of shared
flows, their datapath group gets one more member, and the flows' rows stay as they are.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Collection, Container, Iterable, Iterator, Mapping
from typing import Any

from pyovn.core.caches import clearable_cache
from pyovn.northd.corrections import corrections
from pyovn.northd.flow import Flow, Tags
from pyovn.northd.pipeline import Stage
from pyovn.northd.places import FlowScope, FlowTarget, Member, Placed
from pyovn.northd.southbound.reconcile import Reconciler, made_uuid, uuid_of_text
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.operation import Delete, Insert, InsertRows, Operation, Update, by_uuid
from pyovn.query import Difference
from pyovn.schemas.sb import LogicalDPGroup, LogicalFlow
from pyovn.schemas.sb_settings import FlowIds

NO_TAGS: dict[str, str] = {}
_PORT_TAG = "in_out_port"

Identity = tuple[Any, ...]
"""The fields that identify a flow: all except `hint` and `source`. It is a plain tuple, because there are hundreds of
thousands.
"""


def identity_of(flow: Flow) -> Identity:
    return flow[:HINT]


HINT = Flow._fields.index("hint")

_STAGES = {(stage.pipeline, stage.number, stage.stage_name): stage for stage in Stage}
"""Stages by (pipeline, table number, name). The name is needed because switch and router stages have the
same numbers.
"""


_STAGE_COLUMNS = {stage: (stage.pipeline, stage.number, stage.stage_name) for stage in Stage}


def identity_of_row(row: LogicalFlow) -> Identity:
    """The identity of a southbound row; a row of an unknown stage matches no wanted flow."""
    where = row.pipeline, row.table_id, FlowIds.stage_name(row.external_ids)
    return (
        _STAGES.get(where, where),
        row.priority,
        row.match,
        row.actions,
        row.controller_meter,
        row.tags.get(_PORT_TAG),
        row.flow_desc,
        _other_tags(row.tags) if row.tags else (),
    )


def _other_tags(tags: Mapping[str, str]) -> Tags:
    return tuple(sorted(pair for pair in tags.items() if pair[0] != _PORT_TAG))


def tags_column(port: str | None, others: Tags) -> dict[str, str]:
    """The column `tags` for the fields `port` and `tags` of a `Flow`."""
    pairs = [*others, (_PORT_TAG, port)] if port else list(others)
    return dict(sorted(pairs))


class Entry:
    """One logical flow: the datapaths that need it, and its row.

    Most flows have a single datapath, which is stored without a dict to save memory.
    """

    __slots__ = ("hint", "hints", "identity", "row", "signature", "source", "where")

    def __init__(self, identity: Identity) -> None:
        self.identity = identity
        self.where: FlowTarget | None = None
        """The only datapath or `FlowScope` that needs the flow, if just one generator call yields it;
        otherwise None.
        """
        self.hint = ""
        """The stage hint that goes with `where`."""
        self.hints: dict[FlowTarget, tuple[str, ...]] | None = None
        """Used instead of `where` and `hint` if several generator calls yield the flow: all their stage hints, by
        datapath or `FlowScope`.
        """
        self.signature = 0
        """An order-independent hash of the datapaths and scopes, to compare large sets."""
        self.source = ""
        """A source line that generates the flow. It is written only to new rows, so that moved code does not change
        existing rows.
        """
        self.row: LogicalFlow | None = None

    def add(self, where: FlowTarget, hint: str) -> None:
        """Record that one more generator call yields the flow for `where`."""
        if self.hints is None:
            if self.where is None:
                self.where = where
                self.hint = hint
                self.signature = _hash_target(where)
                return
            self.hints = {self.where: (self.hint,)}
            self.where = None
        others = self.hints.get(where)
        if others is None:
            self.signature ^= _hash_target(where)
            others = ()
        self.hints[where] = (*others, hint)

    def remove(self, where: FlowTarget, hint: str) -> None:
        """Record that one generator call no longer yields the flow for `where`."""
        if self.hints is None:
            assert self.where == where, "the flow was never added for this target"
            self.where = None
            self.signature = 0
            return
        remaining = list(self.hints[where])
        remaining.remove(hint)
        if remaining:
            self.hints[where] = tuple(remaining)
            return
        del self.hints[where]
        self.signature ^= _hash_target(where)
        if not self.hints:
            self.hints = None

    def places(self) -> Collection[FlowTarget]:
        """The datapaths and scopes that want the flow."""
        if self.hints is not None:
            return self.hints
        return () if self.where is None else (self.where,)

    def has_valid_hint(self, row: LogicalFlow) -> bool:
        """Whether the row's `stage-hint` names one of the northbound rows that produce the flow."""
        hint = FlowIds.stage_hint(row.external_ids)
        if self.hints is None:
            return hint == self.hint[:8]
        return any(hint == wanted[:8] for wanted in self._all_hints())

    def new_hint(self) -> str:
        """The `stage-hint` for a new row. It does not depend on the order of the calls to `add`."""
        return _stage_hint(self.hint if self.hints is None else min(self._all_hints()))

    def _all_hints(self) -> Iterable[str]:
        if self.hints is None:
            return (self.hint,)
        return (hint for hints in self.hints.values() for hint in hints)


class FlowTable:
    """Tracks the wanted flows, the existing Logical_Flow rows, and the flows for which the two may differ."""

    def __init__(self, reconciler: Reconciler) -> None:
        self._reconciler = reconciler
        self._entries: dict[Identity, Entry] = {}
        self._duplicates: dict[str, LogicalFlow] = {}
        """Duplicate rows of flows, keyed by uuid."""
        self._group_of: dict[tuple[str, ...], str] = {}
        """Datapath groups: members (southbound uuids, sorted) → uuid."""
        self._members_of: dict[str, tuple[str, ...]] = {}
        self._users: dict[str, dict[str, LogicalFlow]] = {}
        """The flows of each datapath group, keyed by uuid."""
        self._dirty: dict[Entry, None] = {}
        self._differing: dict[Entry, None] = {}
        """The flows that `compare_ahead` has taken from `_dirty`, and found to differ."""
        self._scope_members: dict[FlowScope, dict[str, None]] = {}
        """The UUIDs of the switches or routers in each `FlowScope`."""
        self._flows_of_scope: dict[FlowScope, dict[Entry, None]] = {}
        """The flows that are placed on each `FlowScope`."""
        self._sent: dict[str, Entry] = {}
        """The flows whose inserts were sent, keyed by row uuid. These rows need no comparison when they arrive."""
        self._expected: dict[str, tuple[str, ...] | None] = {}
        """The datapath groups whose flows must be compared again, by UUID. The comparison is skipped if the database
        reports the group with the members stored here.
        """

    def move(self, difference: Difference[Member]) -> None:
        """Apply changes of the scopes' members; the flows of these scopes are compared again."""
        for scope, datapath_uuid in difference.lost:
            del self._scope_members[scope][datapath_uuid]
        for scope, datapath_uuid in difference.gained:
            self._scope_members.setdefault(scope, {})[datapath_uuid] = None
        changed_scopes = dict.fromkeys(scope for scope, _ in (*difference.gained, *difference.lost))
        for scope in changed_scopes:
            self._dirty.update(self._flows_of_scope.get(scope, {}))
            if not self._scope_members[scope]:
                del self._scope_members[scope]

    def want(self, difference: Difference[Placed]) -> None:
        """Apply added and withdrawn flows."""
        for where, flow in difference.lost:
            entry = self._dirty_entry(identity_of(flow))
            entry.remove(where, flow.hint)
            if type(where) is FlowScope and where not in entry.places():
                self._remove_from_scope(where, entry)
        for where, flow in difference.gained:
            entry = self._dirty_entry(identity_of(flow))
            entry.add(where, flow.hint)
            entry.source = flow.source
            if type(where) is FlowScope:
                self._flows_of_scope.setdefault(where, {})[entry] = None

    def _remove_from_scope(self, scope: FlowScope, entry: Entry) -> None:
        flows = self._flows_of_scope[scope]
        del flows[entry]
        if not flows:
            del self._flows_of_scope[scope]

    def _dirty_entry(self, identity: Identity) -> Entry:
        """The entry of a flow, created if necessary, and marked for comparison."""
        entry = self._entries.get(identity)
        if entry is None:
            entry = self._entries[identity] = Entry(identity)
        self._dirty[entry] = None
        return entry

    def read(self, groups: Mapping[Any, LogicalDPGroup], flows: Mapping[Any, LogicalFlow]) -> None:
        """Record the rows that the database has at the start. Of equal flows, the one with the lowest uuid stays."""
        self.saw(Change(LogicalDPGroup, uuid, None, groups[uuid]) for uuid in sorted(groups))
        for uuid, row in flows.items():
            self._saw_flow(uuid, None, row)
        for row in tuple(self._duplicates.values()):
            entry = self._entries[identity_of_row(row)]
            kept = entry.row
            if kept is not None and row.uuid < kept.uuid:
                entry.row = self._duplicates.pop(row.uuid)
                self._duplicates[kept.uuid] = kept

    def saw(self, changes: Iterable[Change]) -> None:
        """Apply the database's changes of flows and datapath groups."""
        for change in changes:
            if change.table is LogicalDPGroup and not self._reconciler.has(change.uuid):
                self._saw_group(change.uuid, change.new)
            elif change.table is LogicalFlow:
                self._saw_flow(change.uuid, change.old, change.new)

    def _saw_group(self, uuid: str, row: Any) -> None:
        members = self._members_of.pop(uuid, None)
        if members is not None and self._group_of.get(members) == uuid:
            del self._group_of[members]
        if row is None:
            return

        self._members_of[uuid] = row.datapaths
        self._group_of.setdefault(row.datapaths, uuid)
        expected_members = self._expected.pop(uuid, None)
        if row.datapaths != expected_members:
            self._expected[uuid] = None

    def _saw_flow(self, uuid: str, old: Any, row: Any) -> None:
        self._duplicates.pop(uuid, None)
        if old is not None and old.logical_dp_group is not None:
            users = self._users[old.logical_dp_group]
            del users[uuid]
            if not users:
                del self._users[old.logical_dp_group]
        if row is not None and row.logical_dp_group is not None:
            self._users.setdefault(row.logical_dp_group, {})[uuid] = row

        if old is not None:
            entry = self._dirty_entry(identity_of_row(old))
            if entry.row is not None and entry.row.uuid == uuid:
                entry.row = None
        if row is not None:
            self._learn(uuid, row, self._sent.pop(uuid, None))

    def _learn(self, uuid: str, row: LogicalFlow, sent: Entry | None) -> None:
        """Record an existing Logical_Flow row.

        `sent` is the flow for which this ovn-northd inserted the row, or None.
        """
        if sent is not None and sent.signature and sent.row is None:
            sent.row = row
            return
        entry = self._dirty_entry(identity_of_row(row))
        if entry.row is None:
            entry.row = row
        else:
            self._duplicates[uuid] = row

    def forget_sent(self) -> None:
        """Compare the flows again whose writes have not shown up yet, and those of changed datapath groups."""
        for group in self._expected:
            for row in self._users.get(group, {}).values():
                self._dirty_entry(identity_of_row(row))
        self._dirty.update(dict.fromkeys(self._sent.values()))
        self._sent = {}
        self._expected = {}

    def compare_ahead(self, limit: int) -> bool:
        """Compare up to `limit` changed flows, so that `operations` needs to look only at those that differ.

        Returns whether no changed flow is left.
        """
        self.forget_sent()
        sets = DatapathSets(self._reconciler, self._group_of, self._members_of, self._scope_members)
        for _ in range(min(limit, len(self._dirty))):
            entry, _ = self._dirty.popitem()
            self._differing.pop(entry, None)
            row = entry.row
            if row is None and not entry.signature:
                self._entries.pop(entry.identity, None)
                continue
            target = sets.of(entry)
            if row is None or not target.datapaths or not self._is_correct(row, target, entry):
                self._differing[entry] = None
        return not self._dirty

    def _take_dirty(self) -> dict[Entry, None]:
        """Return and reset the flows to compare."""
        self.forget_sent()
        for row in tuple(self._duplicates.values()):
            entry = self._dirty_entry(identity_of_row(row))
            if entry.row is None:
                entry.row = self._duplicates.pop(row.uuid)

        dirty = self._dirty
        dirty.update(self._differing)
        self._dirty = {}
        self._differing = {}
        return dirty

    def operations(self, taken: Container[str] = ()) -> Iterator[Operation]:
        """The operations that make the existing rows match the desired flows. New rows avoid the UUIDs in `taken`.

        Each difference is reported again until the database shows that it is gone.
        """
        dirty = self._take_dirty()
        if not dirty:
            return
        for uuid in self._duplicates:
            yield Delete(LogicalFlow, by_uuid(uuid))

        sets = DatapathSets(self._reconciler, self._group_of, self._members_of, self._scope_members)
        new: list[Misplaced] = []
        misplaced: list[Misplaced] = []
        for entry in dirty:
            target = sets.of(entry)
            row = entry.row
            if not target.datapaths:
                if row is not None:
                    self._dirty[entry] = None
                    yield Delete(LogicalFlow, by_uuid(row.uuid))
                elif not entry.signature:
                    self._entries.pop(entry.identity, None)
            elif row is None:
                new.append((entry, target))
            elif not self._is_correct(row, target, entry):
                misplaced.append((entry, target))

        reused = self._choose_reused_groups(sets, misplaced)
        for group, target in reused:
            self._expected[group] = target.datapaths
            old_columns = {"datapaths": self._members_of[group]}
            new_columns = {"datapaths": target.datapaths}
            yield from corrections(LogicalDPGroup, group, old_columns, new_columns)
        for entry, target in misplaced:
            row = entry.row
            if row is None:
                continue
            moves_with_group = (row.logical_dp_group, target) in reused
            if not moves_with_group or not entry.has_valid_hint(row):
                self._dirty[entry] = None
                yield from self._move(row, entry, sets, target)
        if new:
            yield from self._insert_flows(new, sets, taken)

    def _is_correct(self, row: LogicalFlow, target: DatapathSet, entry: Entry) -> bool:
        """Whether a flow's row has the right datapaths and `stage-hint`."""
        group = row.logical_dp_group
        if group is None:
            is_in_place = target.datapaths == (row.logical_datapath,)
        else:
            has_members = group == target.group or self._members_of.get(group) == target.datapaths
            is_in_place = has_members and row.logical_datapath is None
        return is_in_place and entry.has_valid_hint(row)

    def _choose_reused_groups(
        self, sets: DatapathSets, misplaced: list[Misplaced]
    ) -> dict[tuple[str, DatapathSet], None]:
        """Choose the datapath groups whose members are to be updated, which saves updating each of their flows.

        A group is chosen if most of its flows move to the same new set of datapaths. Its other flows are added to
        `misplaced`, so that they leave the group.
        """
        moves = Counter((entry.row.logical_dp_group, target) for entry, target in misplaced if entry.row is not None)
        reused: dict[tuple[str, DatapathSet], None] = {}
        # Several groups may compete for one set of datapaths. Sort them, so that the same group wins in every round.
        for (group, target), flows in sorted(moves.items(), key=_most_flows_first):
            may_reuse = group in self._members_of and target.only_datapath is None and target.group is None
            if group and may_reuse and 2 * flows > len(self._users[group]):
                sets.reuse_group(group, target)
                reused[group, target] = None
                if flows < len(self._users[group]):
                    misplaced += self._left_behind(sets, group, {entry for entry, _ in misplaced})
        return reused

    def _left_behind(self, sets: DatapathSets, group: str, moving: Container[Entry]) -> Iterator[Misplaced]:
        """The flows of a group that are not moving with it, and so still need its former datapaths."""
        for row in self._users[group].values():
            entry = self._entries.get(identity_of_row(row))
            if entry is not None and entry not in moving:
                yield entry, sets.of(entry)

    def _insert_flows(self, new: list[Misplaced], sets: DatapathSets, taken: Container[str]) -> Iterator[Operation]:
        """The inserts for flows that have no row."""
        rows = []
        for entry, target in new:
            if sets.must_make_group(target):
                yield self._new_group(target)
            uuid = _uuid_of(entry.identity)
            while uuid in taken:
                # The UUID derived from this flow is taken, because another client has changed that row. Derive another
                # one.
                uuid = uuid_of_text(uuid)
            self._sent[uuid] = entry
            rows.append((uuid, sets.columns(target, entry)))
        yield InsertRows(LogicalFlow, rows)

    def _new_group(self, target: DatapathSet) -> Insert:
        self._expected[target.group or ""] = target.datapaths
        return Insert(LogicalDPGroup, {"datapaths": target.datapaths}, uuid=target.group)

    def _move(self, row: LogicalFlow, entry: Entry, sets: DatapathSets, target: DatapathSet) -> Iterator[Operation]:
        """The operations that assign a flow's existing row to the datapaths `target`, and correct its `stage-hint`."""
        if sets.must_make_group(target):
            yield self._new_group(target)
        columns: dict[str, Any] = {"logical_datapath": target.only_datapath, "logical_dp_group": target.group}
        if not entry.has_valid_hint(row):
            stage = entry.identity[0]
            columns["external_ids"] = sets.external_ids(stage.stage_name, entry.new_hint(), entry.source)
        differing = {name: value for name, value in columns.items() if getattr(row, name) != value}
        if differing:
            yield Update(LogicalFlow, by_uuid(row.uuid), differing)


class DatapathSet:
    """The sorted southbound uuids of a flow's datapaths.

    Equal sets share one object, because large sets are slow to compare.
    """

    __slots__ = ("datapaths", "group", "only_datapath")

    def __init__(self, datapaths: tuple[str, ...], group: str | None) -> None:
        self.datapaths = datapaths
        self.only_datapath = datapaths[0] if len(datapaths) == 1 else None
        """The datapath, if there is exactly one."""
        self.group = group
        """The existing datapath group for a set of several datapaths, if any."""


Misplaced = tuple[Entry, DatapathSet]
"""A flow whose Logical_Flow row is missing or wrong, and the datapaths that the row must have."""


class DatapathSets:
    """A cache of datapath sets for building one transaction, with the datapath groups that will exist after it."""

    def __init__(
        self,
        reconciler: Reconciler,
        groups: Mapping[tuple[str, ...], str],
        members_of: Mapping[str, tuple[str, ...]],
        scope_members: Mapping[FlowScope, Iterable[str]],
    ) -> None:
        self._reconciler = reconciler
        self._groups = groups
        self._members_of = members_of
        self._scope_members = scope_members
        self._by_signature: dict[int, DatapathSet] = {}
        self._by_members: dict[tuple[str, ...], DatapathSet] = {}
        self._new_groups: set[str] = set()
        """The UUIDs of the datapath groups that this transaction inserts."""
        self._external_ids: dict[tuple[str, str, str], dict[str, str]] = {}
        self._tags: dict[tuple[str | None, Tags], dict[str, str]] = {}

    def of(self, entry: Entry) -> DatapathSet:
        """The datapaths of a flow."""
        datapaths = self._by_signature.get(entry.signature)
        if datapaths is None:
            owners = self._expand_scopes(entry.places())
            uuids = sorted(map(self._reconciler.datapath, owners))
            datapaths = self._intern(tuple(uuids))
            self._by_signature[entry.signature] = datapaths
        return datapaths

    def _expand_scopes(self, wanted: Collection[FlowTarget]) -> set[str]:
        """The UUIDs of the switches and routers in `wanted`, with each scope expanded to its members."""
        datapaths = {where for where in wanted if type(where) is str}
        return datapaths.union(*(self._scope_members.get(where, ()) for where in wanted if type(where) is FlowScope))

    def _intern(self, datapaths: tuple[str, ...]) -> DatapathSet:
        """The one object for this set of datapaths."""
        datapath_set = self._by_members.get(datapaths)
        if datapath_set is None:
            group = self._groups.get(datapaths) if len(datapaths) > 1 else None
            datapath_set = DatapathSet(datapaths, group)
            self._by_members[datapaths] = datapath_set
        return datapath_set

    def reuse_group(self, group: str, target: DatapathSet) -> None:
        """Reuse a datapath group for a new set of datapaths."""
        before = self._intern(self._members_of[group])
        if before.group == group:
            before.group = None
        target.group = group

    def must_make_group(self, target: DatapathSet) -> bool:
        """Whether the datapaths need a new datapath group; if so, assigns its uuid."""
        if target.only_datapath is not None or target.group is not None:
            return False
        group = made_uuid("Logical_DP_Group", target.datapaths)
        while group in self._members_of or group in self._new_groups:
            # The uuid derived from these datapaths is taken by a group whose members have changed.
            group = made_uuid("Logical_DP_Group", group)
        target.group = group
        self._new_groups.add(group)
        return True

    def columns(self, target: DatapathSet, entry: Entry) -> tuple[Any, ...]:
        """The column values of a new Logical_Flow row, in the order of the table's columns."""
        stage, priority, match, actions, meter, port, desc, other_tags = entry.identity
        pipeline, number, name = _STAGE_COLUMNS[stage]
        tags = self.tags(port, other_tags) if port or other_tags else NO_TAGS
        ids = self.external_ids(name, entry.new_hint(), entry.source)
        return target.only_datapath, target.group, pipeline, number, priority, match, actions, tags, meter, ids, desc

    def external_ids(self, stage: str, hint: str, source: str) -> dict[str, str]:
        """`external_ids` of a new row. Equal maps share one object."""
        ids = self._external_ids.get((stage, hint, source))
        if ids is None:
            ids = {str(FlowIds.source): source}
            if hint:
                ids[str(FlowIds.stage_hint)] = hint
            ids[str(FlowIds.stage_name)] = stage
            self._external_ids[stage, hint, source] = ids
        return ids

    def tags(self, port: str | None, others: Tags) -> dict[str, str]:
        """`tags` of a new row. Equal maps share one object."""
        tags = self._tags.get((port, others))
        if tags is None:
            tags = self._tags[port, others] = tags_column(port, others)
        return tags


def _most_flows_first(move: tuple[tuple[str | None, DatapathSet], int]) -> tuple[int, str]:
    (group, _), flows = move
    return -flows, group or ""


def _uuid_of(identity: Identity) -> str:
    stage, priority, match, actions, meter, port, desc, tags = identity
    columns = f"{priority} {match} {actions} {meter} {port} {desc} {tags or False}"
    return uuid_of_text(f"Logical_Flow {stage.stage_name} {columns}")


@clearable_cache(4096)
def _stage_hint(uuid: str) -> str:
    """Cached, so that the flows of one northbound row share the string."""
    return uuid[:8]


@clearable_cache(65536)
def _hash_target(where: FlowTarget) -> int:
    """A hash of 128 bits, so that the XOR of several identifies their set."""
    return int.from_bytes(hashlib.blake2b(str(where).encode(), digest_size=16).digest())
