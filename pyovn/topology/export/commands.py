"""Writes the lines of `ovn-nbctl` that add what the keys of an exported file have not made.

A line can refer to an earlier row only by its name. So the rows with names come first, each on a line of its own. A
row without one is created on the same line as all references to it and from it.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from pyovn.ovsdb.data.text import format_text
from pyovn.topology.export.selection import Selection
from pyovn.topology.names import is_name
from pyovn.topology.owners import without_labels
from pyovn.topology.rows import (
    BALANCER,
    GLOBAL,
    GROUP,
    PORT,
    ROUTER,
    ROUTER_PORT,
    SWITCH,
    Row,
    Snapshot,
    Values,
    own_schema,
)
from pyovn.topology.wanted import NBCTL

NAMED_TABLES = (
    "Address_Set",
    SWITCH,
    ROUTER,
    GROUP,
    BALANCER,
    "Load_Balancer_Group",
    "HA_Chassis_Group",
    PORT,
    ROUTER_PORT,
)
"""The tables whose rows need no reference, and can be found by their names. Ports come after their holders."""
ACL_OPTIONS = ("name", "severity", "meter")
_BARE = re.compile(r"[\w./-]+", re.ASCII)

Command = list[str]


class Link(NamedTuple):
    source: Row
    column: str
    target: Row


def named_rows(selection: Selection) -> set[Row]:
    """The chosen rows that a command can find."""
    live = selection.live
    named: set[Row] = set()
    for table in NAMED_TABLES:
        rows = [row for row in live.of(table) if row in selection.rows]
        counts = Counter(row.name for row in rows)
        findable = (row for row in rows if is_name(row.name) and counts[row.name] == 1)
        named.update(row for row in findable if live.is_root(row) or not named.isdisjoint(live.holders(row)))
    return named


def configured(live: Snapshot, row: Row) -> Values:
    """The plain values of a row that a file can give it."""
    known = own_schema().tables[row.table]
    return {column: value for column, value in without_labels(live.plain(row)).items() if known.has(column)}


class CommandWriter:
    """`made` has the file's row for each row of the database that the keys make."""

    def __init__(self, selection: Selection, wanted: Snapshot, made: dict[Row, Row]) -> None:
        self._selection = selection
        self._live = live = selection.live
        self._wanted = wanted
        self._made = made
        self._named = named_rows(selection)
        self._rows = sorted(selection.rows, key=self._order)
        self._links: dict[Row, list[Link]] = {row: [] for row in self._rows}
        """For each row, the references to it and from it that are still missing."""
        self._written: set[Link] = set()
        for row in self._rows:
            present = set(wanted.references(made[row])) if row in made else set()
            references = (each for each in live.references(row) if each[1] in selection.rows)
            for column, target in sorted(references, key=lambda each: self._order(each[1])):
                if (column, made.get(target)) not in present and own_schema().tables[row.table].has(column):
                    link = Link(row, column, target)
                    self._links[row].append(link)
                    self._links[target].append(link)

    def _order(self, row: Row) -> tuple[int, str, str, str]:
        place = NAMED_TABLES.index(row.table) if row in self._named else len(NAMED_TABLES)
        holders = " ".join(sorted(holder.name for holder in self._live.holders(row)))
        identity = row.name if row in self._named else repr(sorted(configured(self._live, row).items()))
        return place, row.table, holders, identity

    def lines(self) -> list[str]:
        return [shlex.join([NBCTL, *_joined(commands)]) for commands in self._lines()]

    def _lines(self) -> Iterator[list[Command]]:
        for setting, value in sorted(self._selection.settings.items()):
            yield [
                ["set", GLOBAL, ".", ":".join([setting[0], *map(_atom_text, setting[1:])]) + f"={_atom_text(value)}"]
            ]
        created = set(self._made)
        for row in self._rows:
            if row in self._made:
                if row not in self._selection.borrowed and (
                    settings := self._settings(row, self._wanted.plain(self._made[row]))
                ):
                    yield [["set", row.table, row.name, *settings]]
            elif row in self._named:
                yield self._create_named(row)
            elif row not in created:
                rows = self._connected(row)
                created.update(rows)
                yield self._as_acl(rows) or self._create(rows, [link for each in rows for link in self._links[each]])
        for row in self._rows:
            if links := [link for link in self._links[row] if link.source is row and link not in self._written]:
                yield self._create([], links)

    def _settings(self, row: Row, present: Values) -> list[str]:
        """The arguments of `set` for the values of a row that are not `present`."""
        words: list[str] = []
        for column, value in configured(self._live, row).items():
            type_ = self._live.column(row.table, column).type
            if isinstance(value, dict):
                missing = sorted(value.items() - present.get(column, {}).items())
                words += (f"{column}:{_atom_text(key)}={_atom_text(item)}" for key, item in missing)
            elif value != present.get(column):
                words.append(f"{column}={format_text(type_, value) if isinstance(value, list) else _atom_text(value)}")
        return words

    def _create_named(self, row: Row) -> list[Command]:
        holding = [
            link for link in self._links[row] if link.column == "ports" and link.source.table in (SWITCH, ROUTER)
        ]
        holding = [link for link in holding if link.target is row and link.source in self._named]
        if row.table == PORT and len(holding) == 1:
            self._written.update(holding)
            adding = ["lsp-add", holding[0].source.name, row.name]
        elif row.table in (SWITCH, ROUTER):
            adding = ["ls-add" if row.table == SWITCH else "lr-add", row.name]
        else:
            return self._create([row], holding)
        settings = self._settings(row, {"name": row.name})
        return [adding, ["set", row.table, row.name, *settings]] if settings else [adding]

    def _connected(self, first: Row) -> list[Row]:
        """The rows without names that references connect with this one."""
        found = {first: None}
        waiting = [first]
        while waiting:
            for link in self._links[waiting.pop()]:
                for end in (link.source, link.target):
                    if end not in self._named and end not in found:
                        found[end] = None
                        waiting.append(end)
        return list(found)

    def _as_acl(self, rows: list[Row]) -> list[Command]:
        """The command `acl-add`, which is easier to read; empty if it cannot make these rows."""
        acl = rows[0]
        if len(rows) > 1 or acl.table != "ACL" or len(self._links[acl]) != 1:
            return []
        (link,) = self._links[acl]
        values = configured(self._live, acl)
        options = [f"--{column}={values[column]}" for column in ACL_OPTIONS if column in values]
        is_simple = values.keys() <= {"direction", "priority", "match", "action", "log", *ACL_OPTIONS}
        key = acl["direction"], acl["priority"], acl["match"]
        siblings = self._live.targets(link.source, "acls")
        has_twin = sum((each["direction"], each["priority"], each["match"]) == key for each in siblings) > 1
        if not is_simple or has_twin or (options and not acl["log"]) or acl["match"] in (None, "--"):
            return []
        self._written.add(link)
        if acl["log"]:
            options.insert(0, "--log")
        if any(row.name == link.source.name for row in self._live.of(GROUP if link.source.table == SWITCH else SWITCH)):
            options.append("--type=switch" if link.source.table == SWITCH else "--type=port-group")
        rule = [acl["direction"], str(acl["priority"] or 0), acl["match"], acl["action"]]
        return [[*options, "acl-add", link.source.name, *rule]]

    def _create(self, rows: list[Row], links: list[Link]) -> list[Command]:
        """The commands that create these rows and references."""
        links = list(dict.fromkeys(links))
        self._written.update(links)
        targets = dict.fromkeys(link.target for link in links)
        symbols = {row: f"@r{number}" if len(targets) > 1 else "@row" for number, row in enumerate(targets, 1)}
        references: dict[Row, dict[str, list[str]]] = {}
        for link in links:
            references.setdefault(link.source, {}).setdefault(link.column, []).append(symbols[link.target])
        commands = [[f"--id={symbols[row]}", "get", row.table, row.name] for row in targets if row not in rows]
        for row in rows:
            columns = [f"{column}={','.join(each)}" for column, each in references.pop(row, {}).items()]
            naming = [f"--id={symbols[row]}"] if row in symbols else []
            # `create` needs a column, even for a row that has only defaults.
            columns = [*self._settings(row, {}), *columns] or ["external_ids={}"]
            commands.append([*naming, "create", row.table, *columns])
        for row, columns_of_row in references.items():
            commands += (["add", row.table, row.name, column, *each] for column, each in columns_of_row.items())
        return commands


def _atom_text(atom: str | int | bool) -> str:
    return atom if isinstance(atom, str) and _BARE.fullmatch(atom) else json.dumps(atom, ensure_ascii=False)


def _joined(commands: list[Command]) -> list[str]:
    return [word for command in commands for word in ("--", *command)][1:]
