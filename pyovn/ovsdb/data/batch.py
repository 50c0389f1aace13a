"""Converts many new rows of a table to and from JSON, column by column. The loops then run in C, at a fifth of the cost
of converting row by row.

In JSON, a row is an object that omits columns with default values, as in an `insert`, an `update2` and a record of a
database file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import Annotated, Any, Literal

import msgspec
from msgspec import UNSET

from pyovn.core.value import Value
from pyovn.ovsdb.data.condition import ATTRIBUTE, column_of
from pyovn.ovsdb.data.schema import Type
from pyovn.ovsdb.data.value import AS_IS, PYTHON_TYPES, Reader, is_free, writer
from pyovn.ovsdb.errors import OvsdbError
from pyovn.ovsdb.row import Table, default_of, table_schema

MIN_ROWS = 8
"""Below this number of rows, converting them one by one is faster than a batch."""

MAX_ROWS = 2000
"""The number of rows converted at a time, which bounds the memory for their intermediate forms."""

REMEMBERED = 4096
"""How many decoded values of a column are cached."""
REMEMBERED_STRINGS = 65536
"""The same for the keys and values of a column of maps."""

UNUSUAL = (msgspec.DecodeError, UnicodeDecodeError, RecursionError, OvsdbError)
"""The exceptions that `RowsReader` raises for rows that are invalid or use named uuids. The caller then reads the rows
one by one.
"""

ColumnWriter = Callable[[Iterable[Any]], Iterable[Any]]


def in_batches(items: Sequence[Any]) -> Iterator[Sequence[Any]]:
    """Split `items` into slices of at most `MAX_ROWS`."""
    return (items[first : first + MAX_ROWS] for first in range(0, len(items), MAX_ROWS))


def encoded_values(table: type[Table], values: Sequence[Sequence[Any]]) -> list[bytes]:
    """Encode rows as JSON. Each row is a sequence of values in the order of the table's columns."""
    return [text for some in in_batches(values) for text in _encoded(table, table.__columns__, zip(*some))]


def encoded_rows(rows: Sequence[Table], names: tuple[str, ...]) -> list[bytes]:
    """Encode the columns `names` of each row as JSON. All rows must belong to one table."""
    if not names:
        return [b"{}"] * len(rows)
    getters = [attrgetter(ATTRIBUTE.get(name, name)) for name in names]
    return [
        text
        for some in in_batches(rows)
        for text in _encoded(type(some[0]), names, [map(get, some) for get in getters])
    ]


def _encoded(table: type[Table], names: tuple[str, ...], columns: Iterable[Iterable[Any]]) -> Iterator[bytes]:
    struct, writers = _writing(table, names)
    return map(_encode, map(struct, *[write(column) for write, column in zip(writers, columns)]))


_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder().decode
_decode_text_map = msgspec.json.Decoder(tuple[Literal["map"], list[tuple[str, str]]]).decode


@lru_cache(1024)
def _writing(table: type[Table], names: tuple[str, ...]) -> tuple[Callable[..., Any], list[ColumnWriter]]:
    types = [column.type for name in names if (column := column_of(table_schema(table), name))]
    kinds = [(Any, default_of(type_) if _is_as_is(type_) else UNSET) for type_ in types]
    return _struct(names, kinds, omit_defaults=True), [_column_writer(type_) for type_ in types]


def _is_as_is(type_: Type) -> bool:
    return type_.value is None and type_.max == 1 and type_.key.kind in AS_IS


def _struct(names: Sequence[str], kinds: Sequence[tuple[Any, Any]], **how: Any) -> Any:
    """Define a msgspec struct with one field per column; `kinds` has each field's type and default.

    Fields are numbered, because column names need not be valid identifiers.
    """
    fields = [(f"c{place}", *kind) for place, kind in enumerate(kinds)]
    return msgspec.defstruct(
        "Row", fields, rename={f"c{place}": name for place, name in enumerate(names)}, gc=False, **how
    )


def _column_writer(type_: Type) -> ColumnWriter:
    """Like `value.writer`, but converts the values of one column in many rows, with a specialized loop for each common
    type. Default values become `UNSET`, so that they are omitted from the JSON. Values that need no conversion are
    passed through, because the msgspec struct omits their defaults.
    """
    default = default_of(type_)
    kind = type_.key.kind
    write = writer(type_)
    if type_.value is not None:
        if kind in AS_IS and type_.value.kind in AS_IS:
            return lambda column: [UNSET if value == default else ("map", [*value.items()]) for value in column]
    elif _is_as_is(type_):
        return lambda column: column
    elif type_.max == 1 and kind == "uuid":
        return lambda column: [UNSET if value == default else ("uuid", value) for value in column]
    return lambda column: [UNSET if value == default else write(value) for value in column]


def plain_type(type_: Type) -> Any:
    """The msgspec type that validates a column's JSON, for columns whose JSON needs no conversion.

    None for other columns.
    """
    base = type_.key
    if not (type_.is_scalar and base.kind in AS_IS):
        return None
    if base.enum is not None:
        return Literal[base.enum] if base.kind == "string" else None
    if base.kind == "integer":
        low, high = (
            limit if given is None else int(given)
            for limit, given in ((-(1 << 63), base.low), ((1 << 63) - 1, base.high))
        )
        return Annotated[int, msgspec.Meta(ge=low, le=high)]
    return PYTHON_TYPES[base.kind] if is_free(base) else None


class ReadColumn(Value, frozen=True):
    """How `RowsReader` decodes a column.

    If `plain` is a type, JSON values of that type are used unchanged; otherwise `read` converts them. A missing column
    gets `default`, or is an error if `default` is `msgspec.NODEFAULT`. `is_text_map` says that the column takes every
    map of strings to strings.
    """

    name: str
    plain: Any
    read: Reader
    default: Any
    is_text_map: bool = False


class _ValueCache(dict[bytes, Any]):
    """A cache of a column's decoded values, keyed by their JSON, because most rows repeat the values of others."""

    def __init__(self, column: ReadColumn) -> None:
        self._read = column.read
        self._default = column.default

    def __missing__(self, text: bytes) -> Any:
        if len(self) >= REMEMBERED:
            self.clear()
        value = self[text] = self._decoded(text) if text else self._default
        return value

    def _decoded(self, text: bytes) -> Any:
        return self._read(_decode(text), None)

    def values_of(self, texts: Sequence[msgspec.Raw]) -> Iterable[Any]:
        """Decode a column's values, with a shortcut for the common case that no row has the column."""
        return map(self.__getitem__, map(bytes, texts)) if any(texts) else [self._default] * len(texts)


class _TextMapCache(_ValueCache):
    """For maps of strings, such as `external_ids` of logical flows. Most maps differ, but their strings repeat."""

    def __init__(self, column: ReadColumn) -> None:
        super().__init__(column)
        self._strings: dict[str, str] = {}

    def _decoded(self, text: bytes) -> Any:
        try:
            _, pairs = _decode_text_map(text)
        except msgspec.ValidationError:
            return super()._decoded(text)
        if len(self._strings) >= REMEMBERED_STRINGS:
            self._strings.clear()
        share = self._strings.setdefault
        pairs.sort()
        found = {}
        for key, value in pairs:
            found[share(key, key)] = share(value, value)
        # The general reader words the error for a duplicate key.
        return found if len(found) == len(pairs) else super()._decoded(text)


def _cache_for(column: ReadColumn) -> _ValueCache | None:
    if column.plain:
        return None
    return _TextMapCache(column) if column.is_text_map else _ValueCache(column)


class RowsReader:
    """Decodes rows with the given columns in batches.

    Unknown columns are ignored, or rejected if `strict`. Raises one of `UNUSUAL` for rows that it cannot read.
    """

    def __init__(self, columns: Sequence[ReadColumn], *, strict: bool = False) -> None:
        kinds = [
            (
                column.plain or msgspec.Raw,
                column.default if column.plain or column.default is msgspec.NODEFAULT else msgspec.Raw(),
            )
            for column in columns
        ]
        self.struct = _struct([column.name for column in columns], kinds, forbid_unknown_fields=strict, kw_only=True)
        """The msgspec struct type for one row. `values` takes instances of this type."""
        self._decode = msgspec.json.Decoder(self.struct).decode
        self._known = [_cache_for(column) for column in columns]

    def read(self, texts: Sequence[msgspec.Raw]) -> list[tuple[Any, ...]]:
        """Decode each row's JSON into a tuple of column values."""
        return [values for some in in_batches(texts) for values in self.values([*map(self._decode, some)])]

    def values(self, structs: Sequence[Any]) -> Iterator[tuple[Any, ...]]:
        """Like `read`, for rows already decoded to `struct`.

        Equal values in a column share one object, to save memory.
        """
        columns = zip(*map(msgspec.structs.astuple, structs))
        return zip(
            *[
                map({}.setdefault, column, column) if known is None else known.values_of(column)
                for known, column in zip(self._known, columns)
            ]
        )
