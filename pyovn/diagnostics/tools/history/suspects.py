"""Guesses which edits can affect a connection: those of rows near its path. The search tests them first."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.tools.history.edits import Edit, edits_of
from pyovn.diagnostics.tools.history.rows import Key, Rows, name_of, parents, references
from pyovn.diagnostics.tools.history.timeline import Timeline
from pyovn.ovsdb.change import Change
from pyovn.ovsdb.row import Table
from pyovn.ovsdb.storage.undo import PastCommit
from pyovn.schemas import nb
from pyovn.schemas.nb_settings import SwitchPortOptions


class Suspects:
    """The ports of a path, its switches and routers, the groups of these ports, their linked switches and routers, and
    all rows that these refer to, except other VMs.
    """

    def __init__(self, timeline: Timeline, words: Collection[str], answer: Answer | None) -> None:
        """`words` are the endpoints as the user has named them, and `answer` is the present one."""
        self._names = set(words)
        self._addresses = set(words)
        uuids = set[str]()
        hops = (*answer.way, *answer.back) if answer else ()
        for hop in hops:
            self._names.update((hop.name, hop.inport, hop.outport))
            uuids.add(hop.uuid)
        self._names.discard("")
        if answer and answer.row:
            self._names.add(answer.row.name)
            uuids.add(answer.row.uuid)

        rows = _last_versions(timeline)
        self._keys = set[Key]()
        """The suspect rows."""
        for (table, uuid), row in rows.items():
            if uuid in uuids or table is nb.NBGlobal or self._is_named(row):
                self._keys.add((table, uuid))
        ports = {uuid for table, uuid in self._keys if table is nb.LogicalSwitchPort}
        for uuid in ports:
            self._addresses.update(_addresses(rows[nb.LogicalSwitchPort, uuid]))
        for key, row in rows.items():
            if key[0] in (nb.PortGroup, nb.LogicalSwitch) and not ports.isdisjoint(elements(row, "ports")):
                self._keys.add(key)
        self._add_referenced(rows)
        self._add_linked(rows)
        self._links = {uuid for (table, uuid), row in rows.items() if table is nb.LogicalSwitchPort and not _is_vm(row)}

    def _is_named(self, row: Table) -> bool:
        """Whether the question or its path has one of a row's names or addresses."""
        if isinstance(row, nb.NAT):
            return row.external_ip in self._names
        names = [name_of(row)]
        if isinstance(row, nb.LogicalSwitchPort):
            names += [*_addresses(row), *row.external_ids.values()]
        elif isinstance(row, nb.LoadBalancer):
            names += map(without_port, row.vips)
        return not self._names.isdisjoint(names)

    def _add_linked(self, rows: Rows) -> None:
        """Add the routers of the suspect switches, and then the switches of the suspect routers.

        A lost packet may not get that far.
        """
        sides = {
            key: SwitchPortOptions.router_port(row.options)
            for key, row in rows.items()
            if isinstance(row, nb.LogicalSwitchPort)
        }
        router_ports = {key: row.name for key, row in rows.items() if isinstance(row, nb.LogicalRouterPort)}
        holders = parents(rows)
        for near, far in ((sides, router_ports), (router_ports, sides)):
            names = {name for key, name in near.items() if name and key in self._keys}
            linked = [key for key, name in far.items() if name in names]
            self._keys.update(linked)
            self._keys.update(holders[key] for key in linked if key in holders)
            self._add_referenced(rows)

    def _add_referenced(self, rows: Rows) -> None:
        waiting = list(self._keys)
        while waiting:
            row = rows[waiting.pop()]
            for column, reference in references(type(row)).items():
                for key in ((reference.target, uuid) for uuid in elements(row, column)):
                    if key in rows and key not in self._keys and not _is_vm(rows[key]):
                        self._keys.add(key)
                        waiting.append(key)

    def has(self, edit: Edit) -> bool:
        """Whether an edit changes a suspect row, or a reference to one. In a large set, only its member counts."""
        table, _ = edit.key
        if table is nb.AddressSet:
            return edit.member is None or edit.member in self._addresses
        if table in (nb.PortGroup, nb.LogicalSwitch) and edit.column == "ports":
            is_suspect_port = (nb.LogicalSwitchPort, edit.member) in self._keys
            is_link_of_suspect = edit.key in self._keys and edit.member in self._links
            return is_suspect_port or is_link_of_suspect
        reference = references(table).get(edit.column)
        if reference and (reference.target, edit.member) in self._keys:
            return True
        return edit.key in self._keys and edit.column != "external_ids"

    def recent_positions(self, commits: Sequence[PastCommit], limit: int) -> list[int]:
        """The positions of the latest suspect commits, back to the one that has created a VM of the path."""
        positions: list[int] = []
        for position in reversed(range(len(commits))):
            if len(positions) == limit or any(map(self._creates_suspect_vm, commits[position].changes)):
                break
            if self.has_commit(commits[position]):
                positions.append(position)
        return positions

    def _creates_suspect_vm(self, change: Change) -> bool:
        if change.old is not None or change.new is None:
            return False
        return _is_vm(change.new) and (change.table, change.uuid) in self._keys

    def has_commit(self, commit: PastCommit) -> bool:
        return any(self.has(edit) for change in commit.changes for edit in edits_of(change))


def _last_versions(timeline: Timeline) -> Rows:
    """The present rows, and those that the log has deleted."""
    deleted: dict[Key, Table] = {}
    for commit in timeline.commits:
        deleted.update({(table, uuid): old for table, uuid, old, new in commit.changes if old and not new})
    return deleted | timeline.present


def _addresses(port: Table) -> list[str]:
    return " ".join((*elements(port, "addresses"), *elements(port, "dynamic_addresses"))).split()


def _is_vm(row: Table) -> bool:
    return isinstance(row, nb.LogicalSwitchPort) and not row.type
