"""Pairs the rows of a file with those of the database, so that they keep their UUIDs.

A port is found by its name. An ACL has none, so it is found among the ACLs of the same switch or group: first by all
its values, and then by its direction, priority and match. A root row, such as the DHCP options of 10.0.0.0/24, may have
a twin in another tenant's network. There the row that shares more neighbors is taken.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator

from pyovn.core.mistake import Mistake
from pyovn.topology.addressing import Subnet, parse_subnet
from pyovn.topology.owners import INDEXES, NOBODY, Owner, Owners, without_labels
from pyovn.topology.rows import BALANCER, GLOBAL, ROUTE, ROUTER, SWITCH, Row, Snapshot

KEY_COLUMNS = {
    "ACL": ("direction", "priority", "tier", "match"),
    "QoS": ("direction", "priority", "match"),
    "NAT": ("type", "external_ip", "logical_ip"),
    ROUTE: ("route_table", "policy", "ip_prefix", "nexthop"),
    "Logical_Router_Policy": ("priority", "chain", "match"),
    "Load_Balancer_Health_Check": ("vip",),
    "Logical_Switch_Port_Health_Check": ("protocol", "address", "port"),
    "DHCP_Options": ("cidr",),
    "HA_Chassis": ("chassis_name",),
    "Meter_Band": ("action",),
    "Mirror_Rule": ("priority", "match"),
}
"""The columns that stay the same when a row is edited, for the tables that have no index. The default is `name`."""

Signatures = Callable[[Snapshot, Row], Iterable[Hashable]]
"""Two rows may be paired if they have a signature in common."""


def _all_values(database: Snapshot, row: Row) -> Iterator[Hashable]:
    values = without_labels(database.plain(row))
    yield repr(
        sorted(
            (column, sorted(value.items()) if isinstance(value, dict) else value) for column, value in values.items()
        )
    )


def _key(database: Snapshot, row: Row) -> Iterator[Hashable]:
    if row.table == "DNS":
        yield from row.map("records")
    elif row.table == BALANCER and not row.name:
        yield from ((vip, row["protocol"]) for vip in row.map("vips"))
    else:
        yield tuple(row[column] for column in INDEXES.get(row.table) or KEY_COLUMNS.get(row.table, ("name",)))


def _subnet(row: Row) -> Subnet | None:
    try:
        return parse_subnet(row["cidr"] or "", strict=False)
    except Mistake:
        return None


def _overlap_with(rows: list[Row]) -> Signatures:
    """Pairs DHCP options whose subnet has grown or shrunk, because the ports of others may use them too."""
    subnets = {row: _subnet(row) for row in rows}

    def overlapping(database: Snapshot, row: Row) -> Iterator[Hashable]:
        if row in subnets:
            yield row
        elif new := _subnet(row):
            yield from (each for each, old in subnets.items() if old and (old[0] in new or new[0] in old))

    return overlapping


def pair(wanted: Snapshot, live: Snapshot, owners: Owners, me: Owner) -> dict[Row, Row]:
    """The database's row for each row of the file that has one. It may be somebody else's."""
    matcher = _Matcher(wanted, live)
    tables = {row.table: wanted.is_root(row) for row in wanted.rows.values() if row.table != GLOBAL}
    # Each table comes after those that give its rows their neighbors.
    for table in sorted(tables, key=lambda name: (name not in INDEXES, name not in (SWITCH, ROUTER), not tables[name])):
        if table in INDEXES:
            matcher.pair_by_index(table)
            continue
        own = [row for row in live.of(table) if owners[row] == me]
        by_hand = [row for row in live.of(table) if owners[row] == NOBODY]
        if not tables[table]:
            matcher.pair_held(table, own)
            matcher.pair_held(table, by_hand)
            continue
        likenesses: list[Signatures] = [_all_values, _key]
        if table == "DHCP_Options":
            likenesses.append(_overlap_with(own))
        for must_be_near in (True, False):
            for likeness in likenesses:
                matcher.pair_roots(table, own, likeness, must_be_near=must_be_near)
        for signatures in (_all_values, _key):
            matcher.pair_roots(table, by_hand, signatures, must_be_near=True)
        unused = [row for row in by_hand if not live.referrers(row)]
        matcher.pair_roots(table, unused, _all_values, must_be_near=False)
        matcher.pair_roots(table, [row for row in live.of(table) if row.name], _key, must_be_near=False)
    return matcher.pairs


def _neighbors(database: Snapshot, row: Row) -> Iterator[Row]:
    yield from (referrer for referrer, _ in database.referrers(row))
    yield from (target for _, target in database.references(row))


class _Matcher:
    def __init__(self, wanted: Snapshot, live: Snapshot) -> None:
        self._wanted = wanted
        self._live = live
        self.pairs: dict[Row, Row] = {}
        self._taken: set[Row] = set()

    def _pair(self, row: Row, partner: Row) -> None:
        self.pairs[row] = partner
        self._taken.add(partner)

    def _candidates(self, table: str, rows: list[Row], signatures: Signatures) -> Iterator[tuple[Row, list[Row]]]:
        """Each row of the file that is still alone, with the free rows that have one of its signatures."""
        alone = [row for row in self._wanted.of(table) if row not in self.pairs]
        if not alone:
            return
        index: dict[Hashable, list[Row]] = defaultdict(list)
        for row in rows:
            if row not in self._taken:
                for signature in signatures(self._live, row):
                    index[signature].append(row)
        if not index:
            return
        for row in alone:
            found = (each for signature in signatures(self._wanted, row) for each in index.get(signature, ()))
            if free := [each for each in dict.fromkeys(found) if each not in self._taken]:
                yield row, free

    def pair_by_index(self, table: str) -> None:
        for row, (partner, *_) in self._candidates(table, self._live.of(table), _key):
            self._pair(row, partner)

    def pair_held(self, table: str, rows: list[Row]) -> None:
        """Pair rows that have a holder in common."""
        for signatures in (_all_values, _key):
            for row, (partner, *_) in self._candidates(table, rows, self._within_holder(signatures)):
                self._pair(row, partner)

    def _within_holder(self, signatures: Signatures) -> Signatures:
        def within(database: Snapshot, row: Row) -> Iterator[Hashable]:
            holders = [self.pairs.get(holder, holder) for holder in database.holders(row)]
            return ((holder, signature) for signature in signatures(database, row) for holder in holders)

        return within

    def pair_roots(self, table: str, rows: list[Row], signatures: Signatures, *, must_be_near: bool) -> None:
        """The pairs that share most neighbors come first."""
        scored = []
        for row, candidates in self._candidates(table, rows, signatures):
            near = {self.pairs.get(each) for each in _neighbors(self._wanted, row)}
            for candidate in candidates:
                around = set(_neighbors(self._live, candidate))
                if not must_be_near or not near.isdisjoint(around):
                    scored.append((-len(near & around), len(around), row, candidate))
        for _, _, row, candidate in sorted(scored, key=lambda each: each[:2]):
            if row not in self.pairs and candidate not in self._taken:
                self._pair(row, candidate)
