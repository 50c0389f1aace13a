"""Decides which rows `pyovn apply` adds, changes and removes.

The file's own rows become equal to the wanted ones, but keep their references to the rows of others. In the rows of
others, only references to the file's own rows change. For example, if the file no longer has the VM `a`, its port
leaves the `ports` of its switch, while a container's port stays there.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import NamedTuple

from pyovn.core.listing import counted, some_of
from pyovn.core.mistake import Mistake
from pyovn.topology.file import Topology
from pyovn.topology.formats import at
from pyovn.topology.global_settings import global_values
from pyovn.topology.in_use import addresses_in_use
from pyovn.topology.matching import pair
from pyovn.topology.mentions import mentioned_names, names_of
from pyovn.topology.owners import ASSIGNED, LABEL, NOBODY, Owner, Owners, global_label_of
from pyovn.topology.reserved import reserved_addresses
from pyovn.topology.rows import (
    GLOBAL,
    GROUP,
    IDS,
    PORT,
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    Row,
    Snapshot,
    Values,
    is_reference,
    members,
    own_schema,
)
from pyovn.topology.titles import title
from pyovn.topology.wanted import Wanted

NEW_ROOT = "00000000-0000-4000-8000-f11e00000000"
"""Stands for the UUID of NB_Global in a database that has no such row yet."""


class RowChange(NamedTuple):
    """`old` is None for a new row, whose UUID is that in the file's rows. `new` is None for a row that is removed."""

    table: str
    uuid: str
    old: Row | None
    new: Values | None


class Plan:
    """The changes that make a database agree with a file. The constructor raises `Mistake`."""

    def __init__(self, topology: Topology, name: str, live: Snapshot, *, adopt: bool = False) -> None:
        self.name = name
        self.live = live
        self.owners = Owners(live)
        self._me = Owner(file=name)
        in_use = addresses_in_use(live, self.owners, name)
        in_use.reserved = reserved_addresses(live, self.owners, self._me, topology)
        self.wanted = Wanted(topology, in_use)
        self.warnings = list(self.wanted.warnings)
        self._adopt = adopt
        self._rows = self.wanted.rows
        self.pairs = pair(self._rows, live, self.owners, self._me)
        """The database's row for each row of the file that exists already."""
        self._borrowed = self._borrow_provider_networks()
        """The file's rows for the provider networks that are somebody else's."""
        self._check_owners()
        self._kept = {partner for row, partner in self.pairs.items() if row not in self._borrowed}
        self._own = self._own_rows()
        self._heirs = self._find_heirs()
        """The file to which each row of a provider network passes that this file no longer needs."""
        self._removed = self._own - self._kept - self._heirs.keys()
        self._check_name()
        for row in live.rows.values():
            if row in self._removed:
                self._check_removable(row)
        self._check_mentions()
        self._check_namesakes()
        self.changes = [*self._changes_of_wanted(), *self._changes_of_others(), *self._change_of_root()]
        self.changes += (
            RowChange(row.table, row.uuid, row, None) for row in live.rows.values() if row in self._removed
        )

    def added_by_hand(self) -> list[Row]:
        """The rows that somebody has added to the file's switches, routers and groups, and the groups that somebody has
        put its ports in, with their rules. They stay.
        """
        live = self.live
        kept = [row for row in self.pairs.values() if row in self._kept]
        found = [target for row in kept for _, target in live.references(row)]
        for group in dict.fromkeys(user for row in kept for user, _ in live.referrers(row) if user.table == GROUP):
            found += (group, *live.targets(group, "acls"))
        return [row for row in dict.fromkeys(found) if row not in self._own and self.owners[row] == NOBODY]

    def _at(self, row: Row) -> AbstractContextManager[None]:
        return at(self.wanted.topology.lines, *self.wanted.key_of(row))

    # Whose rows

    def _may_own(self, partner: Row) -> bool:
        owner = self.owners[partner]
        return owner == self._me or (owner == NOBODY and self._adopt)

    def _borrow_provider_networks(self) -> set[Row]:
        borrowed = set()
        for switch in self._rows.of(SWITCH):
            partner = self.pairs.get(switch)
            ports = self._rows.localnet_ports(switch)
            if partner is None or not ports or self._may_own(partner):
                continue
            present = {_physical_network(port): port for port in self.live.localnet_ports(partner)}
            for port in ports:
                if _physical_network(port) not in present:
                    with self._at(switch):
                        raise self._mistake_in_shared(
                            partner, f"is on {some_of(list(present))}, not on {_physical_network(port)}"
                        )
                self.pairs[port] = present[_physical_network(port)]
            for row in (switch, *ports):
                self._check_unchanged(row, partner)
                borrowed.add(row)
        return borrowed

    def _check_unchanged(self, row: Row, switch: Row) -> None:
        """Refuse the settings that a file's commands give to a borrowed row, unless it has them."""
        partner = self.pairs[row]
        for column, value in self._rows.plain(row).items():
            is_there = (
                value.items() <= partner.map(column).items() if isinstance(value, dict) else value == partner[column]
            )
            if not is_there and column not in ("name", "tag", "tag_request", "addresses"):
                with self._at(row):
                    raise self._mistake_in_shared(switch, f"has other {column} than this file wants")

    def _mistake_in_shared(self, switch: Row, fact: str) -> Mistake:
        owner = self.owners[switch]
        whose = "was made by hand, so only --adopt changes it" if owner == NOBODY else f"belongs to {owner}"
        return Mistake(f"switch {switch.name} {fact}; it {whose}")

    def _check_owners(self) -> None:
        refused = [row for row, each in self.pairs.items() if row not in self._borrowed and not self._may_own(each)]
        if not refused:
            return
        # The most helpful example is a switch or router that --adopt would not take.
        row = min(
            refused, key=lambda each: (self.owners[self.pairs[each]] == NOBODY, each.table not in (SWITCH, ROUTER))
        )
        partner = self.pairs[row]
        owner = self.owners[partner]
        with self._at(row):
            if owner.file:
                raise Mistake(
                    f"{title(self.live, partner)} belongs to {owner}; "
                    f'choose another name, or if this is that file, add name = "{owner.file}"'
                )
            if owner.software:
                raise Mistake(f"{title(self.live, partner)} belongs to {owner}; choose another name")
            more = f", like {counted(len(refused) - 1, 'other row')} of the file" if len(refused) > 1 else ""
            raise Mistake(f"{title(self.live, partner)} was made by hand{more}; --adopt takes such rows over")

    def _own_rows(self) -> set[Row]:
        """The database's rows that are the file's, or that it adopts."""
        own = {row for row in self.live.rows.values() if self.owners[row] == self._me and row.table != GLOBAL}
        for row in self._kept - own:
            held = (target for _, target in self.live.references(row) if not self.live.is_root(target))
            own.update(target for target in held if not self.owners.can_have_label(target.table))
        return own | self._kept

    def _find_heirs(self) -> dict[Row, str]:
        heirs: dict[Row, str] = {}
        for switch in self.live.of(SWITCH):
            if switch not in self._own or switch in self._kept:
                continue
            localnet_ports = [port for port in self.live.localnet_ports(switch) if port in self._own]
            files = {self.owners[port].file for port in self.live.targets(switch, "ports")} - {"", self.name}
            if localnet_ports and files:
                heirs |= dict.fromkeys((switch, *localnet_ports), min(files))
        return heirs

    def _check_name(self) -> None:
        """Keep an empty file, or a namesake in another directory, from replacing a whole network."""
        parts = [row for table in (SWITCH, ROUTER) for row in self.live.of(table) if self.owners[row] == self._me]
        parts = [row for row in parts if not self.live.localnet_ports(row)]
        if parts and not self.wanted.topology.name and self._kept.isdisjoint(parts):
            titles = some_of(sorted(title(self.live, row) for row in parts), 3)
            raise Mistake(
                f"an earlier file with the name {self.name} has made {titles}, and this one has none of them; "
                f'add name = "{self.name}" to replace them, or another name to keep them'
            )

    def _check_removable(self, row: Row) -> None:
        live = self.live
        for column, target in live.references(row):
            if target in self._own or live.is_root(target):
                continue
            if column == "ports" or self._removed.issuperset(live.holders(target)):
                raise Mistake(
                    f"cannot remove {title(live, row)}, because it holds {self._with_owner(target)}; remove that first"
                )
        for user, column in live.referrers(row):
            type_ = live.column(user.table, column).type
            if user not in self._own and not type_.key.weak and (type_.min or type_.max == 1):
                raise Mistake(
                    f"cannot remove {title(live, row)}, because {title(live, user)} needs it; change that first"
                )

    def _with_owner(self, row: Row) -> str:
        owner = self.owners[row]
        return f"{title(self.live, row)}, which {'was made by hand' if owner == NOBODY else f'belongs to {owner}'}"

    def _rows_of_others(self) -> Iterator[Row]:
        return (row for row in self.live.rows.values() if row not in self._own)

    def _check_mentions(self) -> None:
        """Refuse to take away a name that somebody else's row uses."""
        lost = {name: row for row in self._removed for name in names_of(row)}
        if not lost:
            return
        for row in (*self._rows.rows.values(), *self._rows_of_others()):
            for name in names_of(row):
                lost.pop(name, None)
        for user in self._rows_of_others():
            for name in filter(lost.__contains__, mentioned_names(user)):
                raise Mistake(
                    f"cannot remove {title(self.live, lost[name])}, because it is named by {self._with_owner(user)}; "
                    "change that first"
                )

    def _check_namesakes(self) -> None:
        """Refuse a new row whose name a row of another table has. The server would accept it, but ovn-northd cannot."""
        existing = (*self._rows_of_others(), *self.pairs)
        taken = {name: row for row in existing for name in names_of(row)}
        new_rows = (row for row in self._rows.rows.values() if row not in self.pairs)
        for row in new_rows:
            for name in names_of(row):
                other = taken.setdefault(name, row)
                if other is not row:
                    namesake = title(self._rows, other) if other.uuid in self._rows.rows else self._with_owner(other)
                    with self._at(row):
                        raise Mistake(
                            f"the {name.kind} {name.text} is needed by both {title(self._rows, row)} and {namesake}; "
                            "rename one of them"
                        )

    # The changes

    def _uuid_of(self, row: Row) -> str:
        return self.pairs.get(row, row).uuid

    def _changes_of_wanted(self) -> Iterator[RowChange]:
        layout = self.wanted.layout
        assigned = {(PORT, vm.name): vm.label for vm in layout.vms.values()}
        assigned |= {
            (ROUTER_PORT, port.name): port.label for router in layout.routers.values() for port in router.ports
        }
        for row in self._rows.rows.values():
            if row.table == GLOBAL:
                continue
            partner = self.pairs.get(row)
            if partner is not None and row in self._borrowed:
                values = self.live.plain(partner)
            else:
                values = self._supported(row)
                if self.owners.can_have_label(row.table):
                    values[IDS] = values.get(IDS, {}) | {LABEL: self.name}
                if (row.table, row.name) in assigned:
                    values[IDS][ASSIGNED] = assigned[row.table, row.name]
            values |= self._references(row, partner)
            if partner is None:
                yield RowChange(row.table, row.uuid, None, values)
                continue
            known = own_schema().tables[row.table]
            values |= {column: value for column, value in partner.values.items() if not known.has(column)}
            if values != partner.values:
                yield RowChange(row.table, partner.uuid, partner, values)

    def _supported(self, row: Row) -> Values:
        """The plain values of a row. Raises `Mistake` if the server's schema has no place for one."""
        table = self.live.schema.tables.get(row.table)
        if table is None:
            raise self._too_old(row, f"the table {row.table}")
        values = self._rows.plain(row)
        if row.table == "DNS" and not table.has("options") and self.wanted.key_of(row)[0] != "commands":
            self.warnings.append(
                f"the server's schema {self.live.schema.version} lacks the option ovn-owned of DNS, so a query for an "
                "address type that one of the file's names lacks goes on to the name servers"
            )
            return {column: value for column, value in values.items() if column != "options"}
        for column, value in row.values.items():
            if not table.has(column):
                raise self._too_old(row, f"the column {column} of {row.table}")
            allowed = table.column(column).type.key.enum
            for atom in value if isinstance(value, dict) else members(value):
                if allowed is not None and atom not in allowed:
                    raise self._too_old(row, f"the value {atom} in the column {column} of {row.table}")
        return values

    def _too_old(self, row: Row, lacking: str) -> Mistake:
        version = self.live.schema.version
        with self._at(row):
            raise Mistake(
                f"{title(self._rows, row)} needs {lacking}, which the server's schema {version} lacks; "
                "upgrade OVN, or do without it"
            )

    def _references(self, row: Row, partner: Row | None) -> Values:
        """The wanted references of a row, and those that it has to the rows of others."""
        found: dict[str, list[str]] = {}
        for column, target in self._rows.references(row):
            found.setdefault(column, []).append(self._uuid_of(target))
        if partner is not None:
            for column, target in self.live.references(partner):
                is_replaced = column in found and self.live.column(row.table, column).type.max == 1
                if target not in self._own and not is_replaced:
                    found.setdefault(column, []).append(target.uuid)
        return {column: self._value(row.table, column, uuids) for column, uuids in found.items()}

    def _value(self, table: str, column: str, uuids: list[str]) -> list[str] | str:
        return uuids[0] if self.live.column(table, column).type.max == 1 else sorted(set(uuids))

    def _changes_of_others(self) -> Iterator[RowChange]:
        """Take the file's rows out of the rows that it does not describe.

        That concerns the rows that are removed, and the ports, because a port cannot be in two places. The server
        would remove weak references itself, but the plan has to show them.
        """
        described = set(self.pairs.values())
        leaving: dict[Row, set[str]] = {row: set() for row in self._heirs}
        for row in self._own - self._heirs.keys():
            if row in self._removed or row.table in (PORT, ROUTER_PORT):
                for holder, _ in self.live.referrers(row):
                    is_place = row in self._removed or holder.table in (SWITCH, ROUTER)
                    if is_place and holder not in described and holder not in self._removed:
                        leaving.setdefault(holder, set()).add(row.uuid)
        for row in sorted(leaving, key=lambda each: each.uuid):
            values = dict(row.values)
            for column, value in row.values.items():
                if is_reference(self.live.column(row.table, column)) and not leaving[row].isdisjoint(members(value)):
                    values[column] = [uuid for uuid in members(value) if uuid not in leaving[row]]
            if row in self._heirs:
                values[IDS] = row.map(IDS) | {LABEL: self._heirs[row]}
            yield RowChange(
                row.table, row.uuid, row, {column: value for column, value in values.items() if value != []}
            )

    def _change_of_root(self) -> Iterator[RowChange]:
        root = self.live.root
        rows = [row for row in self._rows.rows.values() if row.table != GLOBAL and self._rows.is_root(row)]
        labels = [global_label_of(row) for row in rows if not self.owners.can_have_label(row.table)]
        with at(self.wanted.topology.lines, "commands"):
            values = global_values(self._rows.root, root, self.name, labels, adopt=self._adopt)
        if values != root.values:
            yield RowChange(GLOBAL, root.uuid or NEW_ROOT, root if root.uuid else None, values)


def _physical_network(port: Row) -> str:
    vlan = port["tag_request"] or port["tag"]
    return f"{port.map('options').get('network_name')}{f' with VLAN {vlan}' if vlan else ''}"
