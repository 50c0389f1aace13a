"""Columns and their types (RFC 7047 3.2), to and from JSON.

Command-line tools import this module, `atom_text.py`, `text.py` and `plain.py`, so these four modules avoid imports
that would slow startup.
"""

from __future__ import annotations

from pyovn.core.value import Value
from pyovn.ovsdb.data.plain import elements

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    Atom = int | float | bool | str

KINDS = ("integer", "real", "boolean", "string", "uuid")
UNLIMITED = None
"""`Type.max` without a limit."""

INTEGER_RANGE = (-(2**63), 2**63 - 1)
LIMITS = {"integer": "Integer", "real": "Real", "string": "Length"}
"""For each atomic type, the suffix of its limits in a schema, as in `minInteger` and `maxLength`."""

HEX = "0123456789abcdefABCDEF"


def is_version(text: str) -> bool:
    """Whether a text is a schema's version, such as 7.12.0."""
    numbers = text.split(".")
    return len(numbers) == 3 and text.isascii() and all(map(str.isdigit, numbers))


def is_uuid(text: str) -> bool:
    """Whether the text is a complete uuid, in the form 8-4-4-4-12."""
    return len(text) == 36 and text[8:24:5] == "----" and not text.replace("-", "", 4).strip(HEX)


class BaseType(Value, frozen=True):
    """The type of an atom: its kind, and an enumeration, range, length or referenced table."""

    kind: str
    enum: tuple[Atom, ...] | None = None
    low: float | int | None = None
    high: float | int | None = None
    ref_table: str | None = None
    weak: bool = False

    def to_json(self) -> Any:
        """A <base-type>: only the kind if there are no constraints."""
        result: dict[str, Any] = {"type": self.kind}
        if self.enum is not None:
            atoms = [_json_of(self.kind, atom) for atom in self.enum]
            result["enum"] = atoms[0] if len(atoms) == 1 else ["set", atoms]
        name = LIMITS.get(self.kind)
        if self.low is not None:
            result[f"min{name}"] = _json_of(self.kind, self.low)
        if self.high is not None:
            result[f"max{name}"] = _json_of(self.kind, self.high)
        if self.ref_table is not None:
            result["refTable"] = self.ref_table
            if self.weak:
                result["refType"] = "weak"
        return self.kind if len(result) == 1 else result

    @property
    def is_strong(self) -> bool:
        """Whether this type is a strong reference, which keeps the referenced row from being garbage-collected."""
        return self.ref_table is not None and not self.weak


def _json_of(kind: str, atom: Atom) -> Any:
    """An atom in JSON; integral reals have no fraction, uuids are tagged."""
    if kind == "uuid":
        return ["uuid", atom]
    return int(atom) if isinstance(atom, float) and atom.is_integer() else atom


class Type(Value, frozen=True):
    """The type of a column: between `min` and `max` keys, each with a value if it is a map.

    `max` may be `UNLIMITED`.
    """

    key: BaseType
    value: BaseType | None = None
    min: int = 1
    max: int | None = 1

    @property
    def is_map(self) -> bool:
        """True for a map: `dict` in a row."""
        return self.value is not None

    @property
    def is_scalar(self) -> bool:
        """True for exactly one atom."""
        return self.value is None and self.min == 1 and self.max == 1

    @property
    def is_optional(self) -> bool:
        """True for one atom or none; absent is `None` in a row."""
        return self.value is None and self.min == 0 and self.max == 1

    @property
    def is_set(self) -> bool:
        """True for a set, which a row stores as a tuple."""
        return self.value is None and self.max != 1

    def to_json(self) -> Any:
        """A <type>."""
        if self.is_scalar and isinstance(self.key.to_json(), str):
            return self.key.kind
        result: dict[str, Any] = {"key": self.key.to_json()}
        if self.value is not None:
            result["value"] = self.value.to_json()
        if self.min != 1:
            result["min"] = self.min
        if self.max != 1:
            result["max"] = "unlimited" if self.max is UNLIMITED else self.max
        return result


def describe(type_: Type) -> str:
    """The type in English, as in ovsdb-server's errors."""
    key = type_.key.kind
    if type_.is_scalar:
        return key
    if type_.value is None:
        container = "set"
        what = f"{key}s"
    else:
        container = "map"
        what = f"({key}, {type_.value.kind}) pairs"
    if type_.max is None:
        return f"{container} of {type_.min} or more {what}" if type_.min else f"{container} of {what}"
    if type_.min:
        return f"{container} of {type_.min} to {type_.max} {what}"
    return f"{container} of up to {type_.max} {what}"


class Column(Value, frozen=True):
    """One column: its type, whether it is mutable, whether it is stored on disk."""

    name: str
    type: Type
    mutable: bool = True
    ephemeral: bool = False

    def to_json(self) -> dict[str, Any]:
        """A <column-schema>."""
        result: dict[str, Any] = {"type": self.type.to_json()}
        if not self.mutable:
            result["mutable"] = False
        if self.ephemeral:
            result["ephemeral"] = True
        return result


def column_of_json(name: str, given: Any) -> Column:
    """Parse a <column-schema> without checking it.

    It must come from a server or have been checked by `schema_json.py`.
    """
    return Column(name, type_of_json(given["type"]), given.get("mutable", True), given.get("ephemeral", False))


def type_of_json(given: Any) -> Type:
    """Parse a <type> without checking it; see `column_of_json`."""
    if type(given) is str:
        return Type(BaseType(given))
    high = given.get("max", 1)
    value = _base(given["value"]) if "value" in given else None
    return Type(_base(given["key"]), value, given.get("min", 1), UNLIMITED if high == "unlimited" else high)


def _base(given: Any) -> BaseType:
    if type(given) is str:
        return BaseType(given)
    kind = given["type"]
    if "enum" in given:
        convert: Any = {"integer": int, "real": float, "boolean": bool, "string": str, "uuid": str.lower}[kind]
        return BaseType(kind, tuple(sorted(map(convert, elements(given["enum"])))))
    word = LIMITS.get(kind)
    return BaseType(
        kind,
        None,
        given.get(f"min{word}"),
        given.get(f"max{word}"),
        given.get("refTable"),
        given.get("refType") == "weak",
    )


def atoms_of(type_: Type, value: Any) -> Iterable[Any]:
    """The atoms of a scalar, optional or set value, or the keys of a map."""
    if type_.is_optional:
        return () if value is None else (value,)
    if type_.is_scalar:
        return (value,)
    keys: Iterable[Any] = value
    return keys
