"""Guesses which edits can affect a connection: those of rows near its path. The search tests them first."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from pyovn.diagnostics.engine.explain.result import Answer
from pyovn.diagnostics.model.database.fetch import elements
from pyovn.diagnostics.model.network.balancers import without_port
from pyovn.diagnostics.tools.history.edits import Edit, edits_of
from pyovn.diagnostics.tools.history.rows import Key, Rows, name_of, parents, references
from pyovn.diagnostics.tools.history.timeline import Timeline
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
        hops = (*answer.way, *answer.back) if answer else ()
        self._names = {*words, *(name for hop in hops for name in (hop.name, hop.inport, hop.outport))} - {""}
        if answer and answer.row:
            self._names.add(answer.row.name)
        self._addresses = set(words)
        uuids = {*(hop.uuid for hop in hops), answer.row.uuid if answer and answer.row else ""}
        rows = _last_versions(timeline)
        self._keys = {
            key for key, row in rows.items() if key[1] in uuids or key[0] is nb.NBGlobal or self._is_named(row)
        }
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
        if isinstance(row, nb.LogicalSwitchPort) and not self._names.isdisjoint(
            (*_addresses(row), *row.external_ids.values())
        ):
            return True
        if isinstance(row, nb.NAT):
            return row.external_ip in self._names
        if isinstance(row, nb.LoadBalancer) and not self._names.isdisjoint(map(without_port, row.vips)):
            return True
        return name_of(row) in self._names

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
        table = edit.key[0]
        if table is nb.AddressSet:
            return edit.member is None or edit.member in self._addresses
        if table in (nb.PortGroup, nb.LogicalSwitch) and edit.column == "ports":
            return (nb.LogicalSwitchPort, edit.member) in self._keys or (
                edit.key in self._keys and edit.member in self._links
            )
        reference = references(table).get(edit.column)
        if reference and (reference.target, edit.member) in self._keys:
            return True
        return edit.key in self._keys and edit.column != "external_ids"

    def recent_positions(self, commits: Sequence[PastCommit], limit: int) -> list[int]:
        """The positions of the latest suspect commits, back to the one that has created a VM of the path."""
        positions: list[int] = []
        for position in reversed(range(len(commits))):
            created = (
                change
                for change in commits[position].changes
                if change.old is None and change.new and _is_vm(change.new)
            )
            if len(positions) == limit or any((change.table, change.uuid) in self._keys for change in created):
                break
            if self.has_commit(commits[position]):
                positions.append(position)
        return positions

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
