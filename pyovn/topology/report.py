"""Describes a plan in the words of the file: switches, VMs and rules, and never UUIDs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from pyovn.core.listing import some_of
from pyovn.topology.owners import LABEL, NOBODY, global_label_of, without_labels
from pyovn.topology.plan import Plan, RowChange
from pyovn.topology.rows import GLOBAL, IDS, Row, Values, is_reference, members
from pyovn.topology.titles import NOUNS, RULE_COLUMNS, TITLE_COLUMNS, short_title, title

SIGNS = {"add": "+", "change": "~", "remove": "-", "adopt": "=", "hand over": ">"}
MAX_DETAILS = 12
_ORDER = {table: place for place, table in enumerate(NOUNS)}
_REVERSE_RECORD = re.compile(r"[\w.-]+\.arpa[=:]")
_IMPLIED = {"type", "addresses", "options"}
"""The columns of a router's or physical network's port that `_link` puts into words."""


class Entry(NamedTuple):
    """One line of a plan."""

    action: str
    table: str
    title: str
    details: list[str]

    def __str__(self) -> str:
        # The reverse records of DNS only repeat the others.
        details = [each for each in self.details if not _REVERSE_RECORD.match(each)] or self.details
        shown = details[:MAX_DETAILS]
        if len(details) > MAX_DETAILS:
            shown.append(f"and {len(details) - MAX_DETAILS:,} more")
        separator = "; " if ": " in self.title else ": "
        return f"{SIGNS[self.action]} {self.title}{separator if shown else ''}{'; '.join(shown)}"


def entries_of(plan: Plan) -> list[Entry]:
    describer = _Describer(plan)
    entries = [entry for change in plan.changes for entry in describer.entries(change)]
    return sorted(entries, key=lambda entry: (_ORDER.get(entry.table, len(_ORDER)), entry.title))


def summary(entries: list[Entry]) -> str:
    counts = Counter(entry.action for entry in entries)
    return ", ".join(f"{counts[action]:,} to {action}" for action in SIGNS if counts[action]) + "."


def _text(value: Any) -> str:
    if isinstance(value, list):
        return ", ".join(map(_text, value))
    if value is None:
        return "none"
    return str(value).lower() if isinstance(value, bool) else str(value)


def _link(row: Row) -> str:
    """The other end of a port of the type `router` or `localnet`; empty if it has more settings than that."""
    key, noun = {"router": ("router-port", "port"), "localnet": ("network_name", "physical network")}.get(
        row["type"], ("", "")
    )
    is_usual = list(row.map("options")) == [key] and row["addresses"] in (["router"], ["unknown"])
    return f"leads to {noun} {row['options'][key]}" if key and is_usual else ""


class _Describer:
    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._added_or_removed = {each.uuid for each in plan.changes if each.old is None or each.new is None}

    def entries(self, change: RowChange) -> Iterator[Entry]:
        plan = self._plan
        table, uuid, old, new = change
        if table == GLOBAL:
            yield from self._entries_of_root(old.values if old else {}, new or {})
        elif old is None:
            assert new is not None
            row = plan.wanted.rows.rows[uuid]
            yield Entry("add", table, title(plan.wanted.rows, row), self._details_of_new(row, without_labels(new)))
        elif new is None:
            yield Entry("remove", table, title(plan.live, old), [])
        else:
            details = list(self._differences(table, without_labels(old.values), without_labels(new)))
            owner = new.get(IDS, {}).get(LABEL, "")
            if owner != old.map(IDS).get(LABEL, "") and owner != plan.name:
                yield Entry("hand over", table, title(plan.live, old), [f"passes to the file {owner}"])
            elif owner == plan.name and plan.owners[old] == NOBODY:
                yield Entry(
                    "change" if details else "adopt",
                    table,
                    title(plan.live, old),
                    ["adopted", *details] if details else [],
                )
            elif details:
                yield Entry("change", table, title(plan.live, old), details)
            elif old[IDS] != new.get(IDS):
                yield Entry("change", table, title(plan.live, old), ["only its labels"])

    def _entries_of_root(self, old: Values, new: Values) -> Iterator[Entry]:
        def settings(values: Values) -> Values:
            return values | {IDS: {key: each for key, each in values.get(IDS, {}).items() if not key.startswith(LABEL)}}

        if details := list(self._differences(GLOBAL, settings(old), settings(new))):
            yield Entry("change", GLOBAL, NOUNS[GLOBAL], details)
            return
        labels = {key for key, _ in old.get(IDS, {}).items() ^ new.get(IDS, {}).items()}
        shown = (each.old or self._plan.wanted.rows.rows.get(each.uuid) for each in self._plan.changes)
        labels -= {global_label_of(row) for row in shown if row is not None}
        if labels:
            yield Entry("adopt", GLOBAL, some_of(sorted(label.removeprefix(f"{LABEL}:") for label in labels)), [])

    def _details_of_new(self, row: Row, values: Values) -> list[str]:
        shown = {*RULE_COLUMNS.get(row.table, ()), *TITLE_COLUMNS.get(row.table, ("name",))}
        if row.table == "Gateway_Chassis":
            shown.add("name")
        details = []
        if link := _link(row):
            details.append(link)
            shown |= _IMPLIED
        if "addresses" in values and values.get("port_security") == values["addresses"]:
            details += [_text(values["addresses"]), "port security"]
            shown |= {"addresses", "port_security"}
        for column, value in values.items():
            if column in shown:
                continue
            if is_reference(self._plan.live.column(row.table, column)):
                if titles := self._titles(row.table, column, members(value)):
                    details.append(f"with {some_of(titles)}")
            elif isinstance(value, dict):
                details += (f"{_key_text(column, key)}={_text(item)}" for key, item in value.items())
            else:
                details.append(_text(value) if column == "addresses" else f"{column}={_text(value)}")
        return details

    def _differences(self, table: str, old: Values, new: Values) -> Iterator[str]:
        for column in sorted({*old, *new}):
            before, after = old.get(column), new.get(column)
            if before == after:
                continue
            if is_reference(self._plan.live.column(table, column)):
                for verb, more, fewer in (("loses", before, after), ("gains", after, before)):
                    if titles := self._titles(table, column, list({*members(more)} - {*members(fewer)})):
                        yield f"{verb} {some_of(titles)}"
            elif isinstance(before or after, dict):
                before, after = before or {}, after or {}
                for key in sorted({*before, *after}):
                    if before.get(key) != after.get(key):
                        yield f"{_key_text(column, key)}: {_text(before.get(key))} → {_text(after.get(key))}"
            else:
                yield f"{column}: {_text(before)} → {_text(after)}"

    def _titles(self, table: str, column: str, uuids: list[str]) -> list[str]:
        """The titles of the rows in a column, except for those whose own lines name this holder."""
        is_weak = self._plan.live.column(table, column).type.key.weak
        titles = []
        for uuid in uuids:
            database = self._plan.live if uuid in self._plan.live.rows else self._plan.wanted.rows
            row = database.rows[uuid]
            if is_weak or database.is_root(row) or uuid not in self._added_or_removed:
                titles.append(short_title(database, row))
        return sorted(titles)


def _key_text(column: str, key: str) -> str:
    return key if column in ("options", "records", "vips", "bandwidth", "ipv6_ra_configs") else f"{column}:{key}"
