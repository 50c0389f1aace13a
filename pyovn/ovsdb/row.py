"""Rows, and the classes that declare their tables.

A row is an immutable instance of its table's class with one attribute per column. A changed row is a new object, and
rows are compared by identity. There can be hundreds of thousands of rows, so they are msgspec structs. A struct is
created in a tenth of the time of a class with `__slots__`, and Python's cyclic garbage collector ignores it.

A column holds an atom, `None` for an absent optional value, a sorted tuple for a set, a dict sorted by key for a map
(never changed), or a `Ref` for a uuid. It is declared as `str`, `X | None`, `tuple[X, ...]`, `dict[K, V]` or
`Ref[OtherTable]`. `Annotated` adds `Range`, `Length`, `OneOf` or `WEAK` to an atom, and `Size`, `EPHEMERAL` or
`IMMUTABLE` to a column. A module of such classes with SCHEMA, VERSION and CKSUM is a database's schema;
`schema_of(module)` reads it.
"""

from __future__ import annotations

import sys
import types
import typing
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache
from operator import attrgetter
from types import ModuleType
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Self, cast

from msgspec import structs

from pyovn.core.value import Value
from pyovn.ovsdb.data.schema import BaseType, Column, DatabaseSchema, TableSchema, Type
from pyovn.ovsdb.errors import OvsdbError

if TYPE_CHECKING:
    # Hide msgspec from type checkers, which would derive each table's constructor from its fields.
    Struct = object
    _StructMeta = type
    HOW: dict[str, Any] = {}
else:
    from msgspec import Struct
    from msgspec import StructMeta as _StructMeta

    HOW = {"frozen": True, "eq": False, "gc": False}


NO_UUID = "00000000-0000-0000-0000-000000000000"
"""The default value of uuid columns."""


class Ref[T](str):
    """The uuid of a row of table T: 36 characters in lower case; a plain `str` at run time, for fast dict look-ups."""

    __slots__ = ()

    def __new__(cls, uuid: str) -> Ref[T]:
        return cast("Ref[T]", str(uuid))


def fetcher(columns: Sequence[str]) -> Callable[[Any], tuple[Any, ...]]:
    """A function that returns a row's values of these columns."""
    if len(columns) > 1:
        return attrgetter(*columns)
    return lambda row: tuple(getattr(row, column) for column in columns)


class TableType(_StructMeta):
    """The metaclass of tables.

    It creates a struct field for each column and stores the keyword arguments of the class statement.
    """

    __table__: str
    __indexes__: tuple[tuple[str, ...], ...]
    __root__: bool
    __max_rows__: int | None
    __columns__: tuple[str, ...]
    __fetch__: Callable[[Any], tuple[Any, ...]]
    __schema__: TableSchema | None

    def __new__(
        mcs,
        name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        *,
        table: str = "",
        indexes: tuple[tuple[str, ...], ...] = (),
        root: bool = False,
        max_rows: int | None = None,
    ) -> TableType:
        """`table` is the name in the schema; `indexes`, `root` and `max_rows` as in RFC 7047's <table-schema>."""
        columns = tuple(namespace.get("__annotations__", {})) if Struct not in bases else ()
        made = super().__new__(mcs, name, bases, namespace, **HOW)
        made.__table__ = table
        made.__indexes__ = indexes
        made.__root__ = root
        made.__max_rows__ = max_rows
        made.__columns__ = columns
        made.__fetch__ = fetcher(columns)
        made.__schema__ = None
        return made

    def __call__(self, uuid: str = NO_UUID, **columns: Any) -> Any:
        """Create a row; columns that are not named hold their defaults. Values are not checked."""
        unknown = columns.keys() - set(self.__columns__)
        if unknown:
            raise TypeError(f"{self.__name__} has no column {', '.join(sorted(unknown))}")
        table = cast("type[Table]", self)
        return make(table, uuid, {**defaults_of(table), **columns}.values())


class Table(Struct, metaclass=TableType):
    """The base class of all tables. Every row has a `uuid`, and a `version` that changes whenever the row does."""

    __table__: ClassVar[str]
    __indexes__: ClassVar[tuple[tuple[str, ...], ...]]
    __root__: ClassVar[bool]
    __max_rows__: ClassVar[int | None]
    __columns__: ClassVar[tuple[str, ...]]
    __fetch__: ClassVar[Callable[[Any], tuple[Any, ...]]]
    __schema__: ClassVar[Any]

    uuid: Ref[Self]
    version: str

    if TYPE_CHECKING:

        def __init__(self, uuid: str = NO_UUID, **columns: Any) -> None: ...

    @property
    def row_version(self) -> str:
        """The value of the OVSDB column `_version`.

        The attribute `version` is shared by all rows of a commit, so it is mixed with the uuid to make it unique to the
        row.
        """
        return _mixed(self.version, self.uuid) if self.version else NO_UUID

    def __repr__(self) -> str:
        columns = "".join(f", {name}={getattr(self, name)!r}" for name in type(self).__columns__)
        return f"{type(self).__name__}({self.uuid!r}{columns})"


_replace: Callable[..., Any] = structs.replace
_make = _StructMeta.__call__


def make[Row: Table](table: type[Row], uuid: str, values: Iterable[object], version: str = "") -> Row:
    """Create a row from values in the order of the class's columns; fast, nothing is checked."""
    made: Row = _make(table, uuid, version, *values)
    return made


def _mixed(one: str, other: str) -> str:
    """A version 4 uuid derived from two uuids."""
    mixed = int(one.replace("-", ""), 16) ^ int(other.replace("-", ""), 16)
    text = f"{mixed & ~_VERSION_BITS | _VERSION_4:032x}"
    return f"{text[:8]}-{text[8:12]}-{text[12:16]}-{text[16:20]}-{text[20:]}"


_VERSION_BITS = 0xF000_C000_0000_0000_0000
_VERSION_4 = 0x4000_8000_0000_0000_0000


def columns_of(row: Table) -> tuple[Any, ...]:
    """The row's values in the order of the class."""
    return type(row).__fetch__(row)


def values_of(row: Table) -> dict[str, Any]:
    """The row's columns by name, in the order of the class."""
    return dict(zip(type(row).__columns__, columns_of(row)))


def replace[Row: Table](row: Row, **columns: Any) -> Row:
    """The row (same uuid) with these columns changed."""
    assert columns.keys() <= set(type(row).__columns__), f"{type(row).__name__} has no column among {sorted(columns)}"
    return replaced(row, columns, row.version)


def replaced[Row: Table](row: Row, columns: Mapping[str, Any], version: str) -> Row:
    """The row with these columns changed, at this version."""
    made: Row = _replace(row, version=version, **columns)
    return made


class Range(Value, frozen=True):
    """A number from `low` to `high`, either None for no limit."""

    low: float | None
    high: float | None


class Length(Value, frozen=True):
    """A string of `low` to `high` characters, either None for no limit."""

    low: int | None
    high: int | None


class Size(Value, frozen=True):
    """A set or map of at least `low` and at most `high` (None for no limit) elements."""

    low: int
    high: int | None


class OneOf:
    """An annotation that restricts a column to the given atoms (an OVSDB enum)."""

    __slots__ = ("atoms",)

    def __init__(self, *atoms: int | str) -> None:
        self.atoms = tuple(sorted(atoms))


class Mark:
    """A flag in the annotation of a column or a reference."""

    __slots__ = ("word",)

    def __init__(self, word: str) -> None:
        self.word = word

    def __repr__(self) -> str:
        return self.word


WEAK = Mark("WEAK")
"""A weak reference: it is removed when its target is deleted, and does not keep the target alive."""

EPHEMERAL = Mark("EPHEMERAL")
"""A column that is not written to disk."""

IMMUTABLE = Mark("IMMUTABLE")
"""A column that keeps the value it was inserted with."""

KIND = {int: "integer", float: "real", bool: "boolean", str: "string"}


@cache
def schema_of(module: ModuleType) -> DatabaseSchema:
    """The schema that a module of tables declares."""
    tables = {name: table_schema(table) for name, table in tables_of(module).items()}
    return DatabaseSchema(module.SCHEMA, module.VERSION, module.CKSUM, tables)


def tables_of(module: ModuleType) -> dict[str, type[Table]]:
    """The classes that a module declares, by the table's name, in the module's order."""
    found = (
        item for item in vars(module).values() if isinstance(item, TableType) and item.__module__ == module.__name__
    )
    return {item.__table__: typing.cast("type[Table]", item) for item in found}


def tables_for(schema: DatabaseSchema) -> dict[str, type[Table]]:
    """Create a row class for each table of a schema that is known only at run time."""
    return {name: _class_for(table) for name, table in schema.tables.items()}


def table_schema(table: type[Table]) -> TableSchema:
    """The table's schema; read from its annotations once."""
    if table.__schema__ is None:
        columns = {
            name: Column(name, *_declared(table.__module__, hint)) for name, hint in table.__annotations__.items()
        }
        table.__schema__ = TableSchema(table.__table__, columns, table.__indexes__, table.__max_rows__, table.__root__)
    schema = table.__schema__
    assert isinstance(schema, TableSchema)
    return schema


def class_name(table: str) -> str:
    """The name of a table's class: the table name without underscores."""
    return table.replace("_", "")


def defaults_of(table: type[Table]) -> dict[str, Any]:
    """The default value of each column (RFC 7047 5.2.1)."""
    return {name: default_of(column.type) for name, column in table_schema(table).columns.items()}


def column_type(table: type[Table], name: str) -> Type:
    """The type of a declared table's column. Unlike `table_schema`, this parses only one annotation."""
    return _declared(table.__module__, table.__annotations__[name])[0]


def default_of(type_: Type) -> Any:
    """The default value of a type: empty if the type allows that, else built from default atoms."""
    if type_.is_map:
        assert type_.value is not None
        return {default_atom(type_.key): default_atom(type_.value)} if type_.min else {}
    if type_.is_optional:
        return None
    if type_.is_set:
        return (default_atom(type_.key),) if type_.min else ()
    return default_atom(type_.key)


def default_atom(base: BaseType) -> Any:
    """Zero, false, the empty string or the zero uuid, whether the type's constraints allow it or not."""
    return {"integer": 0, "real": 0.0, "boolean": False, "string": "", "uuid": NO_UUID}[base.kind]


def _class_for(schema: TableSchema) -> type[Table]:
    for name in {"uuid", "version"} & schema.columns.keys():
        raise OvsdbError("syntax error", f'{schema.name}: a column called "{name}" is not supported')
    made = TableType(
        class_name(schema.name),
        (Table,),
        {"__annotations__": dict.fromkeys(schema.columns, "Any"), "__module__": __name__},
        table=schema.name,
        indexes=schema.indexes,
        root=schema.is_root,
        max_rows=schema.max_rows,
    )
    made.__schema__ = schema
    return typing.cast("type[Table]", made)


@cache
def _declared(module: str, annotation: Any) -> tuple[Type, bool, bool]:
    """Parse a column's annotation into (type, is mutable, is ephemeral).

    It is evaluated in the module's namespace rather than the class's, where a column named `type` would shadow the
    built-in.
    """
    hint = eval(annotation, vars(sys.modules[module])) if isinstance(annotation, str) else annotation
    marks: tuple[Any, ...] = ()
    if typing.get_origin(hint) is Annotated:
        outer = hint.__metadata__
        marks = tuple(mark for mark in outer if isinstance(mark, Size) or mark in (EPHEMERAL, IMMUTABLE))
        inner = tuple(mark for mark in outer if mark not in marks)
        hint = Annotated[(hint.__origin__, *inner)] if inner else hint.__origin__
    type_ = _type(hint, next((mark for mark in marks if isinstance(mark, Size)), None))
    return type_, IMMUTABLE not in marks, EPHEMERAL in marks


def _type(hint: Any, size: Size | None) -> Type:
    origin = typing.get_origin(hint)
    arguments = typing.get_args(hint)
    if origin is dict:
        size = size or Size(0, None)
        return Type(_base(arguments[0]), _base(arguments[1]), size.low, size.high)
    if origin is tuple:
        size = size or Size(0, None)
        return Type(_base(arguments[0]), None, size.low, size.high)
    if origin in (types.UnionType, typing.Union):
        (present,) = (argument for argument in arguments if argument is not type(None))
        return Type(_base(present), None, 0, 1)
    return Type(_base(hint))


def _base(hint: Any) -> BaseType:
    marks: tuple[Any, ...] = ()
    if typing.get_origin(hint) is Annotated:
        marks = hint.__metadata__
        hint = hint.__origin__
    limit = next((mark for mark in marks if isinstance(mark, Range | Length)), Range(None, None))
    enum = next((mark.atoms for mark in marks if isinstance(mark, OneOf)), None)
    if typing.get_origin(hint) is Ref:
        (target,) = typing.get_args(hint)
        name = target.__table__ if isinstance(target, TableType) else None
        return BaseType("uuid", ref_table=name, weak=WEAK in marks)
    return BaseType(KIND[hint], enum, limit.low, limit.high)
