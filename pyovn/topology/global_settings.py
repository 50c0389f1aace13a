"""The settings in NB_Global. All files share that row, so each of its settings has an owner of its own."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from pyovn.core.mistake import Mistake
from pyovn.topology.owners import LABEL, global_label
from pyovn.topology.rows import IDS, Row, Values

Setting = tuple[str, ...]
"""A column, or a column with a key."""


def settings_of(root: Row) -> dict[Setting, Any]:
    settings: dict[Setting, Any] = {}
    for column, value in root.values.items():
        if isinstance(value, dict):
            settings |= {(column, key): item for key, item in value.items()}
        else:
            settings[column,] = value
    return settings


def global_values(wanted: Row, live: Row, file: str, labels: Iterable[str], *, adopt: bool) -> Values:
    """The new values of NB_Global. `labels` are the file's further keys in its `external_ids`.

    A file may rely on somebody else's setting if that has the wanted value. Raises `Mistake` if it has another.
    """
    owners = {key: owner for key, owner in live.map(IDS).items() if key.startswith(f"{LABEL}:")}
    own_labels = {key for key, owner in owners.items() if owner == file}
    settings = {
        setting: value
        for setting, value in settings_of(live).items()
        if global_label(*setting) not in own_labels and setting[-1] not in own_labels
    }
    for setting, value in settings_of(wanted).items():
        owner = owners.get(global_label(*setting), "")
        is_free = setting not in settings or (adopt and not owner)
        if is_free:
            settings[setting] = value
            settings[IDS, global_label(*setting)] = file
        elif settings[setting] != value:
            whose = f"the file {owner} has set it" if owner else "it was set by hand, and --adopt takes it over"
            raise Mistake(f"{':'.join(setting)} of NB_Global is {settings[setting]}; {whose}")
    settings |= {(IDS, label): file for label in labels}
    values: Values = {}
    for (column, *key), value in settings.items():
        if key:
            values.setdefault(column, {})[key[0]] = value
        else:
            values[column] = value
    return values
