"""A small database with role-based access control, and transactions with their expected results."""

from __future__ import annotations

from typing import Annotated, Any

from pyovn.ovsdb.data.schema import DatabaseSchema
from pyovn.ovsdb.engine.database import Database
from pyovn.ovsdb.row import WEAK, Ref, Table, table_schema
from tests.ovsdb.sample import counting_uuids, run


class Role(Table, table="RBAC_Role", root=True):
    """The southbound database's RBAC_Role table."""

    name: str
    permissions: dict[str, Annotated[Ref[Permission], WEAK]]


class Permission(Table, table="RBAC_Permission", root=True):
    """The southbound database's RBAC_Permission table."""

    table: str
    authorization: tuple[str, ...]
    insert_delete: bool
    update: tuple[str, ...]


class Colour(Table, table="Colour", root=True):
    """The table that the role's permission covers."""

    creator: str
    owners: dict[str, str]
    value: int


class Fixed(Table, table="Fixed", root=True):
    """A table for which the role has no permission."""

    value: int


TABLES: dict[str, type[Table]] = {"RBAC_Role": Role, "RBAC_Permission": Permission, "Colour": Colour, "Fixed": Fixed}


def colours(**permission: Any) -> Database:
    """A database with one Colour row each for alice and bob, and the role `painter` with the given permission on that
    table.
    """
    schema = DatabaseSchema("colours", "1.0.0", "", {name: table_schema(table) for name, table in TABLES.items()})
    database = Database(schema, TABLES, counting_uuids())
    results = run(
        database,
        {"op": "insert", "table": "RBAC_Permission", "uuid-name": "p", "row": permission},
        {
            "op": "insert",
            "table": "RBAC_Role",
            "row": {"name": "painter", "permissions": ["map", [["Colour", ["named-uuid", "p"]]]]},
        },
        {"op": "insert", "table": "Colour", "row": {"creator": "alice", "owners": ["map", [["chassis", "alice"]]]}},
        {"op": "insert", "table": "Colour", "row": {"creator": "bob", "owners": ["map", [["chassis", "bob"]]]}},
        {"op": "insert", "table": "Fixed", "row": {}},
    )
    assert not any("error" in result for result in results), results
    return database


OWN = {"authorization": "creator", "insert_delete": True, "update": ["set", ["value"]]}
BY_KEY = {**OWN, "authorization": "owners:chassis"}
ALL = {**OWN, "authorization": ""}
MINE = [["creator", "==", "alice"]]
THEIRS = [["creator", "==", "bob"]]
BOTH = list[Any]()


def insert(creator: str, table: str = "Colour") -> dict[str, Any]:
    return {"op": "insert", "table": table, "row": {"creator": creator} if table == "Colour" else {}}


def update(where: list[Any], **row: Any) -> dict[str, Any]:
    return {"op": "update", "table": "Colour", "where": where, "row": row}


def mutate(where: list[Any], *mutations: list[Any]) -> dict[str, Any]:
    return {"op": "mutate", "table": "Colour", "where": where, "mutations": list(mutations)}


def delete(where: list[Any], table: str = "Colour") -> dict[str, Any]:
    return {"op": "delete", "table": table, "where": where}


CASES: list[tuple[dict[str, Any], dict[str, Any], str]] = [
    (OWN, insert("alice"), ""),
    (OWN, insert("bob"), 'row insertion into table "Colour"'),
    (OWN, insert("", "Fixed"), 'row insertion into table "Fixed"'),
    ({**OWN, "insert_delete": False}, insert("alice"), 'row insertion into table "Colour"'),
    (OWN, update(MINE, value=1), ""),
    (OWN, update(MINE, value=1, creator="x"), 'modification of table "Colour"'),
    (OWN, update(THEIRS, value=1), 'modification of table "Colour"'),
    (OWN, update(BOTH, value=1), 'modification of table "Colour"'),
    (OWN, mutate(MINE, ["value", "+=", 1]), ""),
    (OWN, mutate(THEIRS, ["value", "+=", 1]), 'mutate operation on table "Colour"'),
    (OWN, mutate(MINE, ["owners", "insert", ["map", []]]), 'mutate operation on table "Colour"'),
    (OWN, mutate(BOTH), ""),
    (OWN, delete(MINE), ""),
    (OWN, delete(THEIRS), 'row deletion from table "Colour"'),
    (OWN, delete(BOTH, "Fixed"), 'row deletion from table "Fixed"'),
    ({**OWN, "insert_delete": False}, delete(MINE), 'row deletion from table "Colour"'),
    (BY_KEY, update(MINE, value=1), ""),
    (BY_KEY, update(THEIRS, value=1), 'modification of table "Colour"'),
    ({**OWN, "authorization": "owners"}, update(MINE, value=1), 'modification of table "Colour"'),
    ({**OWN, "authorization": "nonsense"}, update(MINE, value=1), 'modification of table "Colour"'),
    (ALL, update(BOTH, value=1), ""),
    (ALL, delete(BOTH), ""),
    ({**OWN, "authorization": ["set", ["creator", "owners:chassis"]]}, insert("alice"), ""),
    (OWN, {"op": "select", "table": "Fixed", "where": []}, ""),
]
