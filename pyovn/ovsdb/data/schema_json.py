"""Parses schemas (RFC 7047 3.2) with ovsdb-server's checks; the inverse is `DatabaseSchema.to_json`."""

from __future__ import annotations

import json
import re
from dataclasses import replace as with_fields
from functools import lru_cache
from typing import Any

import msgspec

from pyovn.ovsdb.data.atom import syntax_error
from pyovn.ovsdb.data.members import check_members
from pyovn.ovsdb.data.schema import DatabaseSchema, TableSchema
from pyovn.ovsdb.data.types import KINDS, LIMITS, BaseType, Column, Type, is_version, type_of_json
from pyovn.ovsdb.data.value import NO_LIMIT, from_json
from pyovn.ovsdb.errors import OvsdbError


def schema_from_json(given: Any) -> DatabaseSchema:
    """Parse and check a <database-schema>.

    Recent results are cached, because every connection and every file begins with a schema.
    """
    return _parsed(msgspec.json.encode(given))


@lru_cache(maxsize=8)
def _parsed(text: bytes) -> DatabaseSchema:
    given = json.loads(text)
    check_members(
        given, "database schema", {"name": "id", "tables": "object"}, {"version": "string", "cksum": "string"}
    )
    version = given.get("version", "")
    if "version" in given and not is_version(version):
        raise syntax_error(given, f'schema version "{version}" not in format x.y.z')
    tables = {}
    for name, table in given["tables"].items():
        _check_name(name, given, "table")
        tables[name] = _table(name, table)
    if not any(table.is_root for table in tables.values()):
        tables = {name: _as_root(table) for name, table in tables.items()}
    schema = DatabaseSchema(given["name"], version, given.get("cksum", ""), tables)
    _check_references(schema)
    return with_fields(schema, tables={name: _with_corrected_flags(table, tables) for name, table in tables.items()})


def _with_corrected_flags(table: TableSchema, tables: dict[str, TableSchema]) -> TableSchema:
    """Override column flags that cannot work.

    A column with strong references to a non-root table cannot be ephemeral, or the referenced rows would be lost on
    restart. A column with weak references must be mutable, because references to deleted rows are removed from it.
    """
    columns = {}
    for name, column in table.columns.items():
        bases = [
            base for base in (column.type.key, column.type.value) if base is not None and base.ref_table is not None
        ]
        keeps_rows_alive = any(base.is_strong and not tables[str(base.ref_table)].is_root for base in bases)
        has_weak_references = any(base.weak for base in bases)
        columns[name] = Column(
            name,
            column.type,
            mutable=column.mutable or has_weak_references,
            ephemeral=column.ephemeral and not keeps_rows_alive,
        )
    return with_fields(table, columns=columns)


def _check_name(name: str, given: Any, what: str) -> None:
    if name.startswith("_"):
        raise syntax_error(given, 'names beginning with "_" are reserved')
    if not re.match(r"[a-zA-Z][a-zA-Z0-9_]*\Z", name):
        raise syntax_error(given, f"name must be a valid id ({what} {name})")


def _as_root(table: TableSchema) -> TableSchema:
    """Mark a table as a root. RFC 7047 treats all tables as roots if the schema marks none."""
    return with_fields(table, is_root=True)


def _check_references(schema: DatabaseSchema) -> None:
    """Every reference must name a table of the schema."""
    columns = (column for table in schema.tables.values() for column in table.columns.values())
    for column in columns:
        for part, base in (("key", column.type.key), ("value", column.type.value)):
            if base is not None and base.ref_table is not None and base.ref_table not in schema.tables:
                raise OvsdbError(
                    "syntax error", f"column {column.name} {part} refers to undefined table {base.ref_table}"
                )


def _table(name: str, given: Any) -> TableSchema:
    optional = {"maxRows": "integer", "isRoot": "boolean", "indexes": "array"}
    check_members(given, f"table schema for table {name}", {"columns": "object"}, optional)
    if given.get("maxRows", 1) < 1:
        raise syntax_error(given, "maxRows must be at least 1")
    if not given["columns"]:
        raise syntax_error(given, "table must have at least one column")
    columns = {}
    for column, column_json in given["columns"].items():
        _check_name(column, given, "column")
        columns[column] = _column(column, column_json)
    indexes = tuple(_index(index, columns, given) for index in given.get("indexes", []))
    return TableSchema(name, columns, indexes, given.get("maxRows"), given.get("isRoot", False))


def _index(given: Any, columns: dict[str, Column], table: Any) -> tuple[str, ...]:
    if type(given) is not list or not all(type(name) is str for name in given) or len(set(given)) != len(given):
        raise syntax_error(given, "array of distinct column names expected")
    if not given:
        raise syntax_error(table, "index must have at least one column")
    for name in given:
        if name not in columns:
            raise syntax_error(given, f"{name} is not a valid column name")
        if columns[name].ephemeral:
            raise syntax_error(table, f"ephemeral columns (such as {name}) may not be indexed")
    return tuple(given)


def _column(name: str, given: Any) -> Column:
    check_members(given, f"schema for column {name}", {"type": "type"}, {"mutable": "boolean", "ephemeral": "boolean"})
    return Column(
        name, _type(msgspec.json.encode(given["type"])), given.get("mutable", True), given.get("ephemeral", False)
    )


@lru_cache(maxsize=256)
def _type(text: bytes) -> Type:
    """Parse a <type>, with a cache, because many columns have the same type."""
    return type_from_json(json.loads(text))


def type_from_json(given: Any) -> Type:
    """Parse and check a <type>."""
    if type(given) is str:
        _check_base(given)
    else:
        _check_type(given)
    return type_of_json(given)


def _check_type(given: Any) -> None:
    check_members(given, "ovsdb type", {"key": "type"}, {"value": "type", "min": "integer", "max": "any"})
    for part in ("key", "value"):
        if part in given:
            _check_base(given[part])
    low = given.get("min", 1)
    high = given.get("max", 1)
    for limit in (low, high):
        if limit != "unlimited" and (type(limit) is not int or limit < 0):
            raise syntax_error(limit, "bad min or max value")
    high = None if high == "unlimited" else high
    if low not in (0, 1) or (high is not None and high < max(low, 1)):
        raise syntax_error(given, "ovsdb type fails constraint checks")


def _check_base(given: Any) -> None:
    """Raise `OvsdbError` unless `given` is a valid <base-type>."""
    kind = given if type(given) is str else given.get("type")
    if type(given) is dict and "type" not in given:
        check_members(given, "ovsdb type", {"type": "string"}, {})
    if kind not in KINDS:
        raise syntax_error(kind, f'"{kind}" is not an atomic-type')
    if type(given) is str:
        return
    if "enum" in given:
        check_members(given, "ovsdb type", {"type": "string"}, {"enum": "any"})
        from_json(Type(BaseType(kind), min=1, max=None), given["enum"])
    elif kind == "uuid":
        _check_reference(given)
    else:
        _check_limits(kind, given)


def _check_limits(kind: str, given: dict[str, Any]) -> None:
    """Check the range of a numeric base type, or the length limits of a string type."""
    word = LIMITS.get(kind)
    number = "number" if kind == "real" else "integer"
    check_members(given, "ovsdb type", {"type": "string"}, {f"min{word}": number, f"max{word}": number} if word else {})
    low = given.get(f"min{word}")
    high = given.get(f"max{word}")
    for which, limit in (("min", low), ("max", high)):
        if kind == "string" and limit is not None and not 0 <= limit <= NO_LIMIT:
            raise syntax_error(limit, f"{which}Length out of valid range 0 to {NO_LIMIT}")
    if low is not None and high is not None and low > high:
        raise syntax_error(given, f"min{word} exceeds max{word}")


def _check_reference(given: dict[str, Any]) -> None:
    optional = {"refTable": "id"} | ({"refType": "string"} if "refTable" in given else {})
    check_members(given, "ovsdb type", {"type": "string"}, optional)
    strength = given.get("refType", "strong")
    if strength not in ("strong", "weak"):
        raise syntax_error(given, f'refType must be "strong" or "weak" (not "{strength}")')
