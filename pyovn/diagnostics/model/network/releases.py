"""Checks databases of any release: whether two belong together, and which contents of their rows pyovn does
not know.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from pyovn.diagnostics.model.database.fetch import Fetch
from pyovn.diagnostics.model.network.errors import Unclear
from pyovn.logical.actions.options import DHCPV4_OPTIONS, DHCPV6_OPTIONS
from pyovn.ovsdb.data.atom_text import check_atom
from pyovn.ovsdb.data.types import BaseType, atoms_of, is_uuid
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.foreign import Misfit
from pyovn.ovsdb.row import Table, column_type, default_of, tables_of
from pyovn.schemas import nb, nb_settings, sb
from pyovn.schemas.setting import settings_of

_DECLARED = settings_of(nb_settings)
_SETTINGS = ("options", "other_config", "ipv6_ra_configs")
_OF_CLOUDS = ("name", "e2e_timestamp")
"""The keys of `NB_Global.options` that ovn-kubernetes writes for itself."""


def require_one_network(northbound: Fetch, southbound: Fetch) -> None:
    """Raise `Unclear` if both databases have switches or routers, and they share none."""
    rows = southbound(sb.DatapathBinding, [[]], ("_uuid", "external_ids"))[0]
    compiled = [
        row.external_ids.get("logical-switch") or row.external_ids.get("logical-router") or row.uuid for row in rows
    ]
    if not compiled:
        return
    tables: tuple[type[Table], ...] = nb.LogicalSwitch, nb.LogicalRouter
    one = [["_uuid", "==", ["uuid", compiled[0]]]]
    if is_uuid(compiled[0]) and any(northbound(table, one, ("_uuid",))[0] for table in tables):
        return
    configured = {row.uuid for table in tables for row in northbound(table, [[]], ("_uuid",))[0]}
    if configured and configured.isdisjoint(compiled):
        raise Unclear(
            "the northbound and the southbound database share no switch or router: they belong to different clouds or "
            "nodes, or ovn-northd has not compiled this northbound database"
        )


def unknown_contents(fetch: Fetch, row: Table) -> list[str]:
    """A phrase for each column, option and value of a northbound row that pyovn does not know.

    NB_Global also has one for each unknown table that has rows.
    """
    # The compiler's modules are imported in the functions below, because they load slowly and only a newer release
    # needs them.
    table = type(row)
    misfits = fetch(Misfit, [["table", "==", table.__table__]], ("_uuid", "table", "phrases"))[0]
    found = [phrase for each in misfits if each.uuid == row.uuid for phrase in each.phrases]
    if table is nb.NBGlobal:
        known = tables_of(nb)
        found += sorted(
            {f"table {each.table}" for each in fetch(Misfit, [[]], ("_uuid", "table"))[0] if each.table not in known}
        )
    for whole in fetch(table, [["_uuid", "==", ["uuid", row.uuid]]], ("_uuid", *table.__columns__))[0]:
        for column in table.__columns__:
            value = getattr(whole, column)
            if value != default_of(column_type(table, column)):
                found += (
                    _unknown_settings(table, column, value)
                    if column in _SETTINGS
                    else _unknown_values(table, column, value)
                )
    return found


def _unknown_settings(table: type[Table], column: str, settings: Mapping[str, str]) -> Iterator[str]:
    declared = _DECLARED.get(f"{table.__table__}.{column}")
    for key, value in settings.items():
        setting = declared.every.get(key) if declared else None
        if setting is not None:
            if value and setting.fault(value):
                yield f"{column}:{key}={value}"
        elif not _is_known_elsewhere(table, key):
            yield f"{column}:{key}"


def _is_known_elsewhere(table: type[Table], key: str) -> bool:
    """Whether a key is a DHCP option, or belongs to a cloud.

    No key of OVN has a prefix such as `neutron:` or `k8s.ovn.org/`.
    """
    from pyovn.northd.problems.dhcp import OWN

    if table is nb.DHCPOptions and (key in DHCPV4_OPTIONS or key in DHCPV6_OPTIONS or key in OWN):
        return True
    return ":" in key or "/" in key or (table is nb.NBGlobal and key in _OF_CLOUDS)


def _unknown_values(table: type[Table], column: str, value: Any) -> Iterator[str]:
    from pyovn.northd.southbound.ports import TYPES

    type_ = column_type(table, column)
    if (table, column) == (nb.LogicalSwitchPort, "type") and value != "router" and value not in TYPES:
        yield f"type={value}"
    if type_.max is not None and type_.max > 1 and len(value) > type_.max:
        yield f"{len(value)} elements in {column}"
    for atom in atoms_of(type_, value):
        if not _is_allowed(type_.key, atom):
            yield f"{column}:{atom}" if type_.is_map else f"{column}={atom}"
        elif type_.value is not None and not _is_allowed(type_.value, value[atom]):
            yield f"{column}:{atom}={value[atom]}"


def _is_allowed(base: BaseType, atom: Any) -> bool:
    try:
        check_atom(base, atom)
    except OvsdbError, TypeError:
        return False
    return True
