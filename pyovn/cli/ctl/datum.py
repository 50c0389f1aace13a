"""Converts column values to and from JSON.

In Python, a value is an atom, an optional atom (or None), a sorted list, or a dict sorted by key.
"""

from __future__ import annotations

from pyovn.ovsdb.data.plain import elements, plain
from pyovn.ovsdb.data.types import atoms_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from typing import Any

    from pyovn.ovsdb.data.types import BaseType, Column

DEFAULTS = {"integer": 0, "real": 0.0, "boolean": False, "string": "", "uuid": "00000000-0000-0000-0000-000000000000"}
OWN_UUID = "00000000-0000-4000-"
"""The prefix of the temporary uuids that new rows have until the server assigns real ones."""


def default(column: Column) -> Any:
    if column.type.is_scalar:
        return DEFAULTS[column.type.key.kind]
    return {} if column.type.is_map else of_keys(column, ())


def from_wire(column: Column, json: Any) -> Any:
    """Decode a JSON <value> (RFC 7047, section 5.1)."""
    if column.type.value is not None:
        return plain(json)
    atoms = elements(json)
    if column.type.max != 1:
        return atoms
    return atoms[0] if atoms else None


def keys(column: Column, value: Any) -> list[Any]:
    """The atoms of a set, or the keys of a map."""
    return list(atoms_of(column.type, value))


def of_keys(column: Column, atoms: Iterable[Any]) -> Any:
    """The value with exactly these atoms; the inverse of `keys`, except for maps."""
    chosen = sorted(set(atoms))
    if column.type.is_set:
        return chosen
    return chosen[0] if chosen else None


def atom_to_wire(atom: Any, base: BaseType, is_named: Callable[[str], bool]) -> Any:
    """An atom as JSON; `is_named` tells which uuids are those of rows inserted by this transaction."""
    if base.kind != "uuid":
        return atom
    return ["named-uuid", symbol(atom)] if is_named(atom) else ["uuid", atom]


def symbol(uuid: str) -> str:
    """The `uuid-name` of an inserted row within its transaction."""
    return "row" + uuid.replace("-", "_")


def to_wire(column: Column, value: Any, is_named: Callable[[str], bool]) -> Any:
    """A value as JSON <value>."""
    key = column.type.key
    base = column.type.value
    if base is not None:
        return ["map", [[atom_to_wire(k, key, is_named), atom_to_wire(v, base, is_named)] for k, v in value.items()]]
    atoms = [atom_to_wire(atom, key, is_named) for atom in atoms_of(column.type, value)]
    return atoms[0] if len(atoms) == 1 else ["set", atoms]
