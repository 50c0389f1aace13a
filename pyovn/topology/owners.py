"""Says whose a row is: a file's, other software's, or nobody's because it was made by hand.

A file's rows have its name in `external_ids:pyovn:file`. NB_Global holds the labels that have no other place: those of
its own settings, and of the root rows without `external_ids`. Other rows without that column belong to their holders.
"""

from __future__ import annotations

from typing import NamedTuple

from pyovn.diagnostics.model.clouds.known import owner_of
from pyovn.diagnostics.model.clouds.kubernetes import Kubernetes
from pyovn.ovsdb.row import tables_of
from pyovn.schemas import nb
from pyovn.topology.rows import IDS, ROUTER, Row, Snapshot, Values

LABEL = "pyovn:file"
ASSIGNED = "pyovn:addresses"
"""The label in which a port remembers the addresses that it was given."""
CNI = "the CNI plugin"
INDEXES = {name: table.__indexes__[0] for name, table in tables_of(nb).items() if table.__indexes__}
"""The columns that identify a row, for the tables that have any."""


class Owner(NamedTuple):
    file: str = ""
    software: str = ""

    def __str__(self) -> str:
        return f"the file {self.file}" if self.file else self.software


NOBODY = Owner()


def global_label(*words: object) -> str:
    """The key in the `external_ids` of NB_Global for a setting or a row."""
    return ":".join(map(str, (LABEL, *words)))


def global_label_of(row: Row) -> str:
    return global_label(row.table, *(row[column] for column in INDEXES.get(row.table, ("name",))))


def without_labels(values: Values) -> Values:
    ids = {key: value for key, value in values.get(IDS, {}).items() if key not in (LABEL, ASSIGNED)}
    rest = {column: value for column, value in values.items() if column != IDS}
    return rest | {IDS: ids} if ids else rest


class Owners:
    def __init__(self, database: Snapshot) -> None:
        self._database = database
        self._known: dict[Row, Owner] = {}
        makers = {_software_of(row) for row in database.of(ROUTER)}
        self._of_unmarked = Owner(software=Kubernetes.title) if Kubernetes.title in makers else NOBODY
        """ovn-kubernetes has its database to itself, and leaves some of its rows unmarked."""

    def __getitem__(self, row: Row) -> Owner:
        if row not in self._known:
            self._known[row] = NOBODY  # In case references form a circle.
            self._known[row] = self._find(row)
        return self._known[row]

    def can_have_label(self, table: str) -> bool:
        return self._database.schema.tables[table].has(IDS)

    def _find(self, row: Row) -> Owner:
        database = self._database
        has_ids = self.can_have_label(row.table)
        if file := row.map(IDS).get(LABEL) if has_ids else database.root.map(IDS).get(global_label_of(row)):
            return Owner(file=file)
        if software := _software_of(row):
            return Owner(software=software)
        if self._of_unmarked != NOBODY and (has_ids or database.is_root(row)):
            return self._of_unmarked
        if not database.is_root(row):
            holders = [self[holder] for holder in database.holders(row)]
            return next((owner for owner in holders if owner.software or not has_ids), NOBODY)
        users = {self[user] for user, _ in database.referrers(row)}
        if len(users) == 1 and (user := users.pop()).software not in ("", CNI):
            return user
        return NOBODY


def _software_of(row: Row) -> str:
    ids = row.map(IDS)
    if cloud := owner_of(row.name, ids):
        return cloud.title
    if row.name == "neutron_pg_drop":
        return "Neutron"
    if any(key.startswith("cni-") for key in ids):
        return CNI
    is_transit = "interconn-ts" in row.map("other_config") or "interconn-tr" in row.map("options")
    return "ovn-ic" if is_transit or "ic-learned-route" in ids else ""
