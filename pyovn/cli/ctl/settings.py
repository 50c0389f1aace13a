"""Supports the keys of map columns such as `options`: warns of keys and values that have no effect, and provides them
for tab completion.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from pyovn.cli.ctl.rows import Row, Rows

COLUMNS = {
    "OVN_Northbound": frozenset(("options", "other_config", "ipv6_ra_configs")),
    "Open_vSwitch": frozenset(("options", "other_config", "external_ids", "bfd")),
}
"""For each database, the map columns that can hold settings. The definitions of settings are imported only if one of
these is used.
"""


def warn_of_settings(db: Rows, module: str) -> None:
    """Warn of written settings that have no effect."""
    columns = COLUMNS.get(db.schema.name, frozenset())
    written = [(row, column, pairs) for row in db.changed() for column, pairs in _written(row, columns)]
    if not written:
        return
    from pyovn.schemas import settings_for
    from pyovn.schemas.setting import fault

    declared = settings_for(db.schema.name)
    for row, column, pairs in written:
        settings = declared.get(f"{row.table.name}.{column}")
        faults = [fault(settings, key, value) for key, value in pairs.items()] if settings is not None else []
        db.warnings += [(module, f"{row.table.name}: {text}") for text in faults if text]


def _written(row: Row, columns: frozenset[str]) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield each of these columns that the transaction changes, with its new or changed key-value pairs."""
    for column in columns & row.written.keys():
        before = row.base.get(column, {})
        yield column, {key: value for key, value in row.written[column].items() if before.get(key) != value}
    for column in columns & row.mutations.keys():
        for mutator, members in row.mutations[column]:
            if mutator == "insert":
                yield column, members


def keys_of(database: str, table: str, column: str) -> dict[str, tuple[str, ...]]:
    """The known setting keys of a map column, each with example values."""
    if column not in COLUMNS.get(database, ()):
        return {}
    from pyovn.schemas import settings_for

    settings = settings_for(database).get(f"{table}.{column}")
    return {} if settings is None else {key: setting.examples for key, setting in settings.every.items()}
