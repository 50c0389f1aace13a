"""Makes the content of an exported file: the guessed keys that prove right, and commands for the rest."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from pyovn.core.listing import some_of
from pyovn.core.mistake import Mistake
from pyovn.topology.export.commands import CommandWriter, configured, named_rows
from pyovn.topology.export.keys import Guess
from pyovn.topology.export.selection import Selection
from pyovn.topology.file import topology_of
from pyovn.topology.formats import TopologyFileError
from pyovn.topology.in_use import addresses_in_use
from pyovn.topology.layout import Key
from pyovn.topology.matching import pair
from pyovn.topology.owners import Owner
from pyovn.topology.plan import Plan
from pyovn.topology.report import entries_of
from pyovn.topology.rows import GLOBAL, GROUP, ROUTER_PORT, Row, Snapshot
from pyovn.topology.titles import title
from pyovn.topology.wanted import Wanted

Content = dict[str, Any]
ANY_NAME = "exported"
"""The name with which a file that has none is tried."""
SWITCHED_OFF: dict[str, Any] = {"gateway": [], "snat": False}
"""The values that make no rows, for the keys of a router whose defaults do."""
ESSENTIAL = {"outside", "port", "address", "mac", "attach"}
"""The keys without which a router, VM or load balancer would get derived values."""


def exported(live: Snapshot, name: str) -> tuple[Content, list[str]]:
    """The content of the file, and notes on the rows that it leaves out. Raises `Mistake`."""
    selection = Selection(live, name)
    content = Guess(selection).content
    wanted, made = _keep_exact_keys(selection, content)
    if commands := CommandWriter(selection, wanted.rows, made).lines():
        content["commands"] = commands
    _verify(selection, content)
    return content, selection.notes


def _keep_exact_keys(selection: Selection, content: Content) -> tuple[Wanted, dict[Row, Row]]:
    """Drop keys until all remaining ones are right. Returns their rows, and the one for each row of the database."""
    live = selection.live
    name = selection.name or ANY_NAME
    in_use = addresses_in_use(live, selection.owners, name)
    named = named_rows(selection)
    while True:
        try:
            wanted = Wanted(topology_of(content, {}), in_use)
        except TopologyFileError as error:
            wrong = {error.key}
        else:
            pairs = pair(wanted.rows, live, selection.owners, Owner(file=name))
            pairs |= _borrowed_ports(selection, wanted.rows, pairs)
            wrong = set(_wrong_keys(selection, named, wanted, pairs))
            if not wrong:
                return wanted, {partner: row for row, partner in pairs.items()}
        # Dropping the first key always changes the content, so the loop ends.
        first, *others = sorted(wrong, key=lambda key: (-len(key), key))
        _drop(content, first, only_if_present=False)
        for key in others:
            _drop(content, key, only_if_present=True)


def _borrowed_ports(selection: Selection, wanted: Snapshot, pairs: dict[Row, Row]) -> dict[Row, Row]:
    """A borrowed provider network may have another name for its localnet port."""
    switches = [(row, partner) for row, partner in pairs.items() if partner in selection.borrowed]
    ports = (zip(wanted.localnet_ports(row), selection.live.localnet_ports(partner)) for row, partner in switches)
    return {port: partner for each in ports for port, partner in each}


def _wrong_keys(selection: Selection, named: set[Row], wanted: Wanted, pairs: dict[Row, Row]) -> Iterator[Key]:
    """The keys that make a row, value or reference which the database lacks, or a row that commands cannot complete."""
    live = selection.live
    rows = wanted.rows
    for row in rows.rows.values():
        partner = pairs.get(row)
        if row.table == GLOBAL:
            continue
        if partner is None or partner not in selection.rows:
            yield wanted.key_of(row)
            continue
        references = set(live.references(partner))
        for column, target in rows.references(row):
            if target in pairs and (column, pairs[target]) not in references:
                yield (*wanted.key_of(row), "vms") if row.table == GROUP else wanted.key_of(target)
        if partner in selection.borrowed:
            continue
        if partner in named:
            for column in _columns_in_excess(rows.plain(row), configured(live, partner)):
                yield _key_of_column(wanted, row, column)
        elif rows.plain(row) != configured(live, partner) or not _has_all_links(selection, rows, row, partner):
            yield wanted.key_of(row)


def _columns_in_excess(made: dict[str, Any], present: dict[str, Any]) -> Iterator[str]:
    for column, value in made.items():
        is_there = (
            value.items() <= present.get(column, {}).items()
            if isinstance(value, dict)
            else value == present.get(column)
        )
        if not is_there:
            yield column


def _key_of_column(wanted: Wanted, row: Row, column: str) -> Key:
    if (row.table, column) == (ROUTER_PORT, "ipv6_ra_configs"):
        ports = (port for router in wanted.layout.routers.values() for port in router.ports)
        return next((*port.switch.key, "ipv6") for port in ports if port.name == row.name)
    return (*wanted.key_of(row), "check") if column == "ip_port_mappings" else wanted.key_of(row)


def _has_all_links(selection: Selection, rows: Snapshot, row: Row, partner: Row) -> bool:
    live = selection.live
    referrers = [each for each, _ in live.referrers(partner) if each in selection.rows]
    targets = [each for _, each in live.references(partner) if each in selection.rows]
    return (len(referrers), len(targets)) == (len(rows.referrers(row)), len(list(rows.references(row))))


def _drop(content: Content, key: Key, *, only_if_present: bool) -> None:
    """Remove a key, or the table that it is in if that cannot do without it, or if it is gone and still wrong."""
    if not key:
        raise Mistake("these rows cannot be written as a file")
    table = content
    for name in key[:-1]:
        table = table.get(name, {})
    last = key[-1]
    if (
        len(key) == 3
        and key[0] == "router"
        and last in SWITCHED_OFF
        and table
        and table.get(last) != SWITCHED_OFF[last]
    ):
        table[last] = SWITCHED_OFF[last]
    elif key[2:3] == ("routes",) and table.get(last):
        table[last] = []
    elif last in table and ESSENTIAL.isdisjoint(key[2:3]):
        del table[last]
        if len(key) == 2:
            _forget(content, *key)
    elif last in table or not only_if_present:
        _drop(content, key[:-1], only_if_present=False)


def _forget(content: Content, kind: str, name: str) -> None:
    """Remove the mentions of a part that is gone. Otherwise each would need a round of its own."""
    if kind == "switch":
        for vm in [vm for vm, table in content.get("vm", {}).items() if table.get("switch") == name]:
            _drop(content, ("vm", vm), only_if_present=True)
    elif kind == "vm":
        for group in content.get("group", {}).values():
            if name in group.get("vms", ()):
                group["vms"].remove(name)


def _verify(selection: Selection, content: Content) -> None:
    """Raise `Mistake` unless adopting the file would change only labels, and leave no chosen row out."""
    plan = Plan(topology_of(content, {}), selection.name or ANY_NAME, selection.live, adopt=True)
    changed = [entry for entry in entries_of(plan) if entry.action != "adopt" and entry.details != ["only its labels"]]
    if changed:
        raise Mistake(
            f"a file cannot describe these rows exactly; adopting it would do: {some_of(list(map(str, changed)), 3)}"
        )
    if missing := sorted(title(selection.live, row) for row in selection.rows.difference(plan.pairs.values())):
        raise Mistake(f"a file cannot describe {some_of(missing, 3)}")
