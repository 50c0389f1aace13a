"""The schema language of RFC 7047 3.2: databases and tables, and their canonical JSON. Columns are in `types.py`.

Two schemas are equal if their canonical JSON is equal. As in Open vSwitch, that JSON omits members that have their
default values.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from pyovn.ovsdb.data.types import UNLIMITED, BaseType, Column, Type, describe

__all__ = ["BaseType", "Column", "DatabaseSchema", "TableSchema", "Type", "canonical", "describe"]


@dataclass(frozen=True, slots=True)
class TableSchema:
    """The schema of one table.

    Unless it `is_root`, a row is garbage-collected when no strong reference to it remains.
    """

    name: str
    columns: Mapping[str, Column]
    indexes: tuple[tuple[str, ...], ...] = ()
    max_rows: int | None = UNLIMITED
    is_root: bool = False

    def to_json(self, *, all_roots: bool = False) -> dict[str, Any]:
        """A <table-schema>; `isRoot` is left out if every table is a root."""
        result: dict[str, Any] = {"columns": {name: column.to_json() for name, column in self.columns.items()}}
        if self.indexes:
            result["indexes"] = [list(index) for index in self.indexes]
        if self.max_rows is not UNLIMITED:
            result["maxRows"] = self.max_rows
        if self.is_root and not all_roots:
            result["isRoot"] = True
        return result


@dataclass(frozen=True)
class DatabaseSchema:
    """A whole schema (RFC 7047 3.2)."""

    name: str
    version: str
    cksum: str
    tables: Mapping[str, TableSchema] = field(default_factory=dict)

    def to_json(self) -> dict[str, Any]:
        """A <database-schema>."""
        all_roots = all(table.is_root for table in self.tables.values())
        result: dict[str, Any] = {"name": self.name}
        if self.version:
            result["version"] = self.version
        if self.cksum:
            result["cksum"] = self.cksum
        result["tables"] = {name: table.to_json(all_roots=all_roots) for name, table in self.tables.items()}
        return result

    @cached_property
    def text(self) -> str:
        """`to_json` as text without white space."""
        return json.dumps(self.to_json(), separators=(",", ":"))

    @cached_property
    def _canonical(self) -> str:
        return json.dumps(self.to_json(), sort_keys=True, separators=(",", ":"))


def canonical(schema: DatabaseSchema) -> str:
    """The text by which schemas are compared: JSON with sorted keys and no white space."""
    return schema._canonical
