"""A server's schema (RFC 7047 section 3.2); columns are parsed when they are first used."""

from __future__ import annotations

from pyovn.ovsdb.data.types import column_of_json

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from pyovn.ovsdb.data.types import Column

UUID_COLUMN = {"type": "uuid", "mutable": False}


class Table:
    """A table; columns are in alphabetical order."""

    __slots__ = ("_columns", "_database", "_json", "is_root", "name")

    def __init__(self, database: str, name: str, json: Any) -> None:
        self._database = database
        self.name = name
        self._json = json
        self._columns: dict[str, Column] = {}
        self.is_root: bool = json.get("isRoot", False)

    @property
    def column_names(self) -> list[str]:
        """Every column except `_uuid`."""
        return sorted(self._json["columns"])

    def has(self, name: str) -> bool:
        """Whether the server has this column. A server with an older schema lacks some of those that commands use."""
        return name == "_uuid" or name in self._json["columns"]

    def column(self, name: str) -> Column:
        """The column with exactly this name. If the server lacks it, the column as this release declares it."""
        found = self._columns.get(name)
        if found is None:
            given = UUID_COLUMN if name == "_uuid" else self._json["columns"].get(name)
            found = self._columns[name] = self._declared(name) if given is None else column_of_json(name, given)
        return found

    def _declared(self, name: str) -> Column:
        from pyovn.core.role import reach_packages

        reach_packages()
        from pyovn.schemas import declared_schema

        return declared_schema(self._database).tables[self.name].columns[name]


class Schema:
    """A database's tables in alphabetical order."""

    __slots__ = ("name", "tables", "version")

    def __init__(self, json: Any) -> None:
        self.name: str = json["name"]
        self.version: str = json.get("version", "")
        self.tables = {name: Table(self.name, name, json["tables"][name]) for name in sorted(json["tables"])}
