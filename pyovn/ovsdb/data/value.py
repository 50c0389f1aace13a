"""Column values: converts between JSON (RFC 7047 5.1 <value>), the typed values of rows, and the text of command lines.

Input is checked against the column's type; sets are sorted, maps are sorted by key, duplicates are errors.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from pyovn.ovsdb.data.atom import Resolve, atom_reader, atom_to_json, check_atom, syntax_error, violation
from pyovn.ovsdb.data.shared_values import SharedValues
from pyovn.ovsdb.data.text import format_text
from pyovn.ovsdb.data.types import BaseType, Type, atoms_of, describe
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.operation import Named

__all__ = [
    "Reader", "Resolve", "atoms_of", "check_size", "format_text",
    "from_json", "reader", "settler", "to_json", "writer",
]  # fmt: skip

Reader = Callable[[Any, Resolve], Any]

NO_LIMIT = 2**32 - 1
"""The number that ovsdb-server's error messages print for an unlimited maximum."""

REMEMBERED = 1024
"""How many decoded values of a column are cached."""
REMEMBERED_MEMBERS = 8192
"""The same for the members of sets of weak references, in which many rows may list all chassis."""
SMALL_MAP = 64
"""Only maps of up to this many pairs are shared, and only their keys. A larger map holds names, such as DNS records or
VIPs, that no other row repeats.
"""

AS_IS = ("string", "integer", "boolean")
"""The atomic types whose decoded JSON is already the Python value, so that they need no conversion. (JSON integers
beyond 64 bits are decoded as floats.)
"""

PYTHON_TYPES: dict[str, type] = {"integer": int, "real": float, "boolean": bool, "string": str, "uuid": str}


def reader(type_: Type) -> Reader:
    """A function from JSON to a checked value of this type; `resolve` returns the uuids of named rows."""
    read_key = atom_reader(type_.key)
    if type_.value is not None:
        return _map_reader(type_, read_key, atom_reader(type_.value))
    if not type_.is_scalar:
        return _set_reader(type_, read_key)

    def read(given: Any, resolve: Resolve) -> Any:
        if type(given) is list and given[:1] == ["set"]:
            (only,) = _members(type_, "set", given)
            return read_key(only, resolve)
        return read_key(given, resolve)

    return read


def _set_reader(type_: Type, read_key: Reader) -> Reader:
    optional = type_.max == 1

    def read(given: Any, resolve: Resolve) -> Any:
        if type(given) is not list or given[:1] != ["set"]:
            atom = read_key(given, resolve)
            return atom if optional else (atom,)
        atoms = [read_key(member, resolve) for member in _members(type_, "set", given)]
        if optional:
            return atoms[0] if atoms else None
        if len(atoms) < 2:
            return tuple(atoms)
        if len(set(atoms)) != len(atoms):
            raise OvsdbError("ovsdb error", "set contains duplicate")
        return tuple(sorted(atoms))

    return read


def _map_reader(type_: Type, read_key: Reader, read_value: Reader) -> Reader:
    if type_.key == type_.value == BaseType("string") and type_.min == 0 and type_.max is None:
        return _read_strings
    has_text_keys = type_.key.kind == "string"

    def read(given: Any, resolve: Resolve) -> Any:
        result: dict[Any, Any] = {}
        members = _members(type_, "map", given)
        shares_keys = has_text_keys and len(members) <= SMALL_MAP
        for member in members:
            if type(member) is not list or len(member) != 2:
                raise syntax_error(member, "expected 2-element array")
            value = read_value(member[1], resolve)
            key = read_key(member[0], resolve)
            result[_shared_key(key) if shares_keys else key] = value
        if len(result) != len(members):
            raise OvsdbError("ovsdb error", "map contains duplicate key")
        return dict(sorted(result.items())) if len(result) > 1 else result

    return read


def _read_strings(given: Any, resolve: Resolve) -> dict[str, str]:
    """A fast reader for the most common map type: strings to strings, without limits."""
    members = _members(TEXT_MAP, "map", given)
    shares_keys = len(members) <= SMALL_MAP
    taken: dict[str, str] = {}
    for member in members:
        if type(member) is not list or len(member) != 2:
            raise syntax_error(member, "expected 2-element array")
        key = member[0]
        value = member[1]
        if type(key) is not str:
            raise syntax_error(key, "expected string")
        if type(value) is not str:
            raise syntax_error(value, "expected string")
        taken[_shared_key(key) if shares_keys else key] = value
    if len(taken) != len(members):
        raise OvsdbError("ovsdb error", "map contains duplicate key")
    return taken if len(taken) < 2 or list(taken) == sorted(taken) else dict(sorted(taken.items()))


def _shared_key(key: str) -> Any:
    """The one object for equal map keys, because most rows of a table have the same few keys."""
    found = _KEYS.known.get(key)
    if found is None:
        return _KEYS.remember(key, key, len(key))
    return found


_KEYS: Final = SharedValues(REMEMBERED)
TEXT_MAP = Type(BaseType("string"), BaseType("string"), 0, None)
"""The type of `external_ids` and `options`: any map of strings to strings."""


def _members(type_: Type, word: str, given: Any) -> list[Any]:
    """Return the elements of `["set", […]]` or `["map", […]]`.

    Raises `OvsdbError` if the type does not allow that many elements.
    """
    if type(given) is not list or len(given) != 2 or given[0] != word or type(given[1]) is not list:
        raise syntax_error(given, f'expected ["{word}", <array>]')
    count = len(given[1])
    if count < type_.min or (type_.max is not None and count > type_.max):
        raise syntax_error(given, f"{word} must have {_how_many(type_)} but {count} are present")
    members: list[Any] = given[1]
    return members


def _how_many(type_: Type) -> str:
    """Describe the number of elements that a type allows, for an error message."""
    if type_.min == 1 and type_.max == 1:
        return "exactly one member"
    return f"{type_.min} to {NO_LIMIT if type_.max is None else type_.max} members"


def sharing(type_: Type) -> Reader:
    """Like `reader`, but the returned function usually yields the same object for equal JSON.

    That saves memory, because most rows of a table repeat the values of other rows. The cache is bounded in entries and
    in size.
    """
    read = reader(type_)
    if type_ == TEXT_MAP:
        return _sharing_maps(read)
    if type_.value is None and type_.max == 1 and type_.key.kind == "string":
        return _sharing_texts(read)
    if type_.value is None and type_.max == 1 and type_.key.kind == "uuid":
        return _sharing_uuids(read, REMEMBERED)
    if type_.is_set and type_.key.weak:
        return _set_reader(type_, _sharing_uuids(atom_reader(type_.key), REMEMBERED_MEMBERS))
    return read


def _sharing_texts(read: Reader) -> Reader:
    shared = SharedValues(REMEMBERED)

    def read_text(given: Any, resolve: Resolve) -> Any:
        if type(given) is not str:
            return read(given, resolve)
        found = shared.known.get(given)
        if found is None:
            return shared.remember(given, read(given, resolve), len(given))
        return found

    return read_text


def _sharing_uuids(read: Reader, most: int) -> Reader:
    shared = SharedValues(most)

    def read_uuid(given: Any, resolve: Resolve) -> Any:
        # Cache only plain uuids, because a `named-uuid` resolves to a different uuid in each transaction.
        if type(given) is not list or len(given) != 2 or given[0] != "uuid" or type(given[1]) is not str:
            return read(given, resolve)
        text = given[1]
        found = shared.known.get(text)
        if found is None:
            return shared.remember(text, read(given, resolve), len(text))
        return found

    return read_uuid


def _sharing_maps(read: Reader) -> Reader:
    shared = SharedValues(REMEMBERED)

    def read_map(given: Any, resolve: Resolve) -> Any:
        taken: dict[str, str] = read(given, resolve)
        if len(taken) > SMALL_MAP:
            return taken
        pairs = tuple(taken.items())
        found = shared.known.get(pairs)
        if found is not None:
            return found
        size = 0
        for key, value in pairs:
            size += len(key) + len(value)
        return shared.remember(pairs, taken, size)

    return read_map


def from_json(type_: Type, given: Any, resolve: Resolve = None) -> Any:
    """The typed value of this JSON; to read many values of one type, use `reader`."""
    return reader(type_)(given, resolve)


def writer(type_: Type) -> Callable[[Any], Any]:
    """A function from a typed value to JSON."""
    kind = type_.key.kind
    as_is = kind in AS_IS
    if type_.value is not None:
        value_kind = type_.value.kind
        if as_is and value_kind in AS_IS:
            return lambda pairs: ["map", [*map(list, pairs.items())]]
        return lambda pairs: [
            "map",
            [[atom_to_json(kind, key), atom_to_json(value_kind, value)] for key, value in pairs.items()],
        ]
    if type_.is_scalar:
        return (lambda atom: atom) if as_is else (lambda atom: atom_to_json(kind, atom))
    if type_.is_optional:
        return lambda atom: ["set", []] if atom is None else atom_to_json(kind, atom)

    def write(atoms: tuple[Any, ...]) -> Any:
        if len(atoms) == 1:
            return atom_to_json(kind, atoms[0])
        return ["set", list(atoms) if as_is else [atom_to_json(kind, atom) for atom in atoms]]

    return write


def to_json(type_: Type, value: Any) -> Any:
    """The JSON of a typed value; a set of one element is that element (RFC 7047 5.1)."""
    return writer(type_)(value)


def settler(type_: Type) -> Reader:
    """Return a function that validates a Python value for a column of this type, resolves its named uuids, and sorts
    it.
    """
    atom = _atom_settler(type_.key, type_)
    if type_.value is not None:
        return _map_settler(type_, type_.value, atom)
    if type_.is_scalar:
        return atom
    if type_.is_optional:
        return lambda given, resolve: None if given is None else atom(given, resolve)

    def settle_set(given: Any, resolve: Resolve) -> Any:
        _must_be(isinstance(given, tuple | list | set | frozenset), given, type_)
        atoms = tuple(sorted({atom(member, resolve) for member in given}))
        check_size(type_, len(atoms))
        return atoms

    return settle_set


def _map_settler(type_: Type, value_base: BaseType, key: Reader) -> Reader:
    value = _atom_settler(value_base, Type(value_base))
    texts_only = type_.key == value_base == BaseType("string")

    def settle_map(given: Any, resolve: Resolve) -> Any:
        _must_be(isinstance(given, dict), given, type_)
        check_size(type_, len(given))
        if not (texts_only and {*map(type, given), *map(type, given.values())} <= {str}):
            given = {key(name, resolve): value(item, resolve) for name, item in given.items()}
        names = list(given)
        return given if names == sorted(names) else dict(sorted(given.items()))

    return settle_map


def is_free(base: BaseType) -> bool:
    """True if the type allows every atom of its kind."""
    return base.enum is None and base.low is None and base.high is None


def _atom_settler(base: BaseType, type_: Type) -> Reader:
    """Return a function that validates an atom.

    It has a fast path for the usual case: the right Python type, within the limits.
    """
    wanted: Any = PYTHON_TYPES[base.kind]
    free = is_free(base)
    enum = base.enum or ()
    ranged = base.enum is None and base.kind in ("integer", "real")
    low = float("-inf") if base.low is None else base.low
    high = float("inf") if base.high is None else base.high

    def settle(given: Any, resolve: Resolve) -> Any:
        if type(given) is wanted and (free or (low <= given <= high if ranged else given in enum)):
            return given
        if type(given) is not wanted:
            given = _convert(base.kind, given, resolve, type_)
        check_atom(base, given)
        return given

    return settle


def _convert(kind: str, given: Any, resolve: Resolve, type_: Type) -> Any:
    """Convert a value of a related Python type: a name to a uuid, an int to a float, a subclass of str to str."""
    if kind == "uuid" and isinstance(given, Named) and resolve is not None:
        return resolve(given)
    if kind == "real" and type(given) is int:
        return float(given)
    _must_be(kind in ("string", "uuid") and isinstance(given, str), given, type_)
    return str(given)


def _must_be(fits: bool, given: Any, type_: Type) -> None:
    if not fits:
        raise syntax_error(repr(given), f"expected {describe(type_)}")


def check_size(type_: Type, count: int) -> None:
    """Raise unless the type allows this number of elements."""
    if count < type_.min or (type_.max is not None and count > type_.max):
        raise violation(f"Attempted to store {count} elements in {describe(type_)}.")
