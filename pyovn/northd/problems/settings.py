"""Settings of northbound rows that have no effect: invalid values and misspelled keys.

Unknown keys are not reported, because a CMS stores its own in the same columns.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from pyovn.catalogue.fault import Fault, row_fault
from pyovn.catalogue.fix import Blank, Fix, nbctl
from pyovn.core.caches import clearable_cache
from pyovn.ovsdb.row import Table, tables_of
from pyovn.query import Engine, some
from pyovn.query.declared import Some
from pyovn.schemas import nb, nb_settings
from pyovn.schemas.nb_settings import RouterAdvertisements, RouterOptions, RouterPortOptions, SwitchConfig
from pyovn.schemas.setting import fault, nearest, settings_of

_DECLARED = settings_of(nb_settings)
_ELSEWHERE = {
    "Logical_Router_Port.ipv6_ra_configs": RouterAdvertisements.address_mode,
    "Logical_Router.options": RouterOptions.dynamic_routing_redistribute,
    "Logical_Router_Port.options": RouterPortOptions.dynamic_routing_redistribute,
    "Logical_Switch.other_config": SwitchConfig.dynamic_routing_vni,
}
"""For each map column, the key whose value another module checks and this module therefore skips."""


@clearable_cache(1 << 12)
def _fault(column: str, key: str, value: str) -> str:
    """The mistake in an entry of a map column (`Table.column`); empty if there is none."""
    return "" if key == _ELSEWHERE.get(column) else fault(_DECLARED[column], key, value)


def _remedy(table: str, ref: str, column: str, key: str) -> Fix:
    """The command that corrects a misspelled key or an invalid value."""
    meant = nearest(_DECLARED[f"{table}.{column}"], key)
    if key in _DECLARED[f"{table}.{column}"].every or meant is None:
        return nbctl("set", table, ref, f"{column}:{key}=" + Blank("VALUE"))
    return nbctl("set", table, ref, f"{column}:{meant}=" + Blank("VALUE"), "--", "remove", table, ref, column, key)


def _looking_at(table: type[Table], columns: Sequence[str]) -> Callable[[Engine, str], Iterator[Fault]]:
    """Build the check that finds invalid settings in the rows of a table."""

    def problems(db: Engine, ref: str) -> Iterator[Fault]:
        row = db.get(table, ref)
        if row is None:
            return
        for column in columns:
            for key, value in getattr(row, column).items():
                found = _fault(f"{table.__table__}.{column}", key, value)
                if found:
                    name = getattr(row, "name", "") or ref
                    remedy = _remedy(table.__table__, ref, column, key)
                    yield row_fault(table.__table__, name, found, remedy, unknown=f"{column}:{key}={value}")

    return problems


def _has_any(columns: Sequence[str], row: Table) -> bool:
    return any(getattr(row, column) for column in columns)


def _parts() -> Iterator[tuple[Some, Callable[[Engine, str], Iterator[Fault]]]]:
    for name, table in tables_of(nb).items():
        columns = [
            column for column in table.__columns__ if f"{name}.{column}" in _DECLARED and column != "external_ids"
        ]
        if columns:
            yield some(table, partial(_has_any, columns)), _looking_at(table, columns)


PARTS = tuple(_parts())
"""The tables that have settings, each with the check for its rows."""
