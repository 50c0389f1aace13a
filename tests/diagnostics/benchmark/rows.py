"""Finds the rows that a mistake has changed, and tells whether a fix has restored them."""

from __future__ import annotations

import re
from collections import Counter

from pyovn.ovsdb.row import table_schema
from pyovn.schemas import vswitch
from tests.diagnostics.benchmark import harmless
from tests.diagnostics.benchmark.generate import HOST_KINDS, Generator, Mistake
from tests.diagnostics.benchmark.site import Site

_NOT_COMPARED = re.compile(r"external_ids|.*_cfg.*|up|status|dynamic_addresses|tag")
"""Comments, and the columns that daemons write."""


def _by_uuid(tables: dict) -> dict:
    return {uuid: row for rows in tables.values() for uuid, row in rows.items()}


def changed_by(mistake: Mistake, site: Site, generator: Generator) -> dict:
    """The northbound rows that a mistake has just changed, added or deleted, and the parents of the one at which it was
    aimed.
    """
    if mistake.kind in HOST_KINDS:
        return {"changed": [], "parents": []}
    before = _by_uuid(generator.zones[mistake.host])
    after = _by_uuid(site.rows(mistake.host))

    def described(uuids) -> list[dict]:
        """A row that was renamed appears with both names."""
        versions = [state[uuid] for uuid in uuids for state in (before, after) if uuid in state]
        unique = dict.fromkeys((row.__table__, row.uuid, getattr(row, "name", "") or "") for row in versions)
        return [{"table": table, "uuid": uuid, "name": name} for table, uuid, name in unique]

    deleted = [uuid for uuid in before if uuid not in after]
    return {"changed": described([mistake.own[0], *deleted]), "parents": described(mistake.parents)}


def configuration(site: Site) -> dict:
    """A value that is equal for networks with the same rows and settings of hosts, whatever their UUIDs are."""
    zones = {central: _northbound(site.rows(central)) for central in set(site.centrals.values())}
    hosts = {host: _host(site, host) for host in site.centrals}
    return {"zones": zones, "hosts": hosts}


def _northbound(tables: dict) -> Counter:
    rows = {uuid: row for uuid, row in _by_uuid(tables).items() if not _is_harmless(row)}

    def content(row) -> tuple:
        columns = table_schema(type(row)).columns
        compared = [name for name in columns if not _NOT_COMPARED.fullmatch(name)]
        return row.__table__, *(cell(getattr(row, name), name, columns[name]) for name in compared)

    def cell(value, name, column):
        if name == "enabled":
            return value is not False
        if isinstance(value, dict):
            return frozenset(value.items())
        atoms = value if isinstance(value, tuple) else (value,)
        if column.type.key.ref_table:
            return frozenset(content(rows[uuid]) for uuid in atoms if uuid in rows)
        return frozenset(atoms)

    return Counter(map(content, rows.values()))


def _is_harmless(row) -> bool:
    return (getattr(row, "name", "") or "").startswith(harmless.NAME)


def _host(site: Site, host: str) -> tuple | None:
    """The settings of a host, its network cards by bridge, and the ports of its interfaces."""
    if not site.lab.nodes[host].running:
        return None
    tables = site.rows(host, vswitch.SCHEMA)
    (root,) = tables["Open_vSwitch"].values()
    cards = set()
    for bridge in tables["Bridge"].values():
        names = [tables["Port"][uuid].name for uuid in bridge.ports]
        cards |= {(bridge.name, name) for name in names if name.startswith("eth")}
    plugged = set()
    for row in tables["Interface"].values():
        plugged |= {(row.name, key, value) for key, value in row.external_ids.items() if key.startswith("iface-id")}
    return dict(root.external_ids), cards, plugged
