"""The small database for the randomized tests of database servers: two schema versions, initial rows, the clients'
transactions, and comparable snapshots of its state.
"""

from __future__ import annotations

from functools import cache

from pyovn.ovsdb.data.schema import canonical
from pyovn.ovsdb.data.schema_json import schema_from_json
from pyovn.ovsdb.row import tables_for

NAME = "site"
OTHER = "other"
ROLE = "chassis"
PLAIN_PORT, READ_ONLY_PORT, ROLE_PORT = 2, 3, 4
"""The TCP ports that the initial Connection rows listen on."""
FIXED_PORT = 1

LARGE = 600_000
"""A value size in bytes. Two unsent values of this size make a peer count as slow."""


def _many(key, value=None):
    return {"type": {"key": key, "min": 0, "max": "unlimited"} | ({} if value is None else {"value": value})}


def _reference(table, strength="strong"):
    return {"type": "uuid", "refTable": table, "refType": strength}


def _root(**columns):
    return {"isRoot": True, "columns": columns}


STRING = {"type": "string"}
BOOLEAN = {"type": "boolean"}


def _schema(version, **more):
    connection = {"target": STRING, "read_only": BOOLEAN, "role": STRING, "inactivity_probe": {"type": "integer"}}
    tables = {
        "Global": _root(connections=_many(_reference("Connection"))),
        "Connection": {"columns": {**connection, "is_connected": {**BOOLEAN, "ephemeral": True}}},
        "RBAC_Role": _root(name=STRING, permissions=_many("string", _reference("RBAC_Permission", "weak"))),
        "RBAC_Permission": _root(authorization=_many("string"), insert_delete=BOOLEAN, update=_many("string")),
        "Switch": {
            **_root(name=STRING, acls=_many(_reference("ACL")), tags=_many("string"), text=STRING, **more),
            "indexes": [["name"]],
        },
        "ACL": {"columns": {"name": STRING}},
        "Chassis": _root(name=STRING, value=STRING),
    }
    return schema_from_json({"name": NAME, "version": version, "tables": tables})


OLD = _schema("1.0.0")
NEW = _schema("2.0.0", note=STRING)
OTHER_SCHEMA = schema_from_json({"name": OTHER, "version": "1.0.0", "tables": {"Secret": _root(name=STRING)}})

_classes = {}


def classes_for(schema):
    """Row classes, made once for each schema."""
    key = canonical(schema)
    if key not in _classes:
        _classes[key] = tables_for(schema)
    return _classes[key]


def insert(table, uuid_name=None, **row):
    """An `insert` operation as JSON."""
    return {"op": "insert", "table": table, "row": row} | ({"uuid-name": uuid_name} if uuid_name else {})


def on(table, op, where=(), **members):
    """An operation as JSON on the rows whose columns have the values in `where`."""
    return {
        "op": op,
        "table": table,
        "where": [[column, "==", value] for column, value in dict(where).items()],
        **members,
    }


FIRST_ROWS = [
    insert("Connection", "a", target=f"ptcp:{PLAIN_PORT}", inactivity_probe=5000),
    insert("Connection", "b", target=f"ptcp:{READ_ONLY_PORT}", inactivity_probe=5000, read_only=True),
    insert("Connection", "c", target=f"ptcp:{ROLE_PORT}", inactivity_probe=5000, role=ROLE),
    insert("Global", connections=["set", [["named-uuid", name] for name in "abc"]]),
    insert("RBAC_Permission", "p", authorization="name", insert_delete=True, update="value"),
    insert("RBAC_Role", name=ROLE, permissions=["map", [["Chassis", ["named-uuid", "p"]]]]),
    insert("Switch", name="first"),
    {"op": "commit", "durable": True},
]


def _change_switches(row):
    return on("Switch", "update", row=row)


WRITES = {
    "add switch": lambda word, who: [insert("Switch", name=word)],
    "delete switches": lambda word, who: [on("Switch", "delete"), insert("Switch", name=word)],
    "replace acl": lambda word, who: [insert("ACL", "a", name=word), _change_switches({"acls": ["named-uuid", "a"]})],
    "tag": lambda word, who: [on("Switch", "mutate", mutations=[["tags", "insert", word]])],
    "note": lambda word, who: [_change_switches({"note": word})],
    "grow": lambda word, who: [insert("Switch", name=word, text=word.ljust(LARGE))],
    "add own chassis": lambda word, who: [insert("Chassis", name=who, value=word)],
    "add other chassis": lambda word, who: [insert("Chassis", name="somebody", value="free")],
    "change own chassis": lambda word, who: [on("Chassis", "update", {"name": who}, row={"value": word})],
    "change free chassis": lambda word, who: [on("Chassis", "update", {"value": "free"}, row={"value": word})],
    "delete chassis": lambda word, who: [on("Chassis", "delete")],
    "revoke": lambda word, who: [
        on("RBAC_Permission", "update", row={"insert_delete": False}),
        insert("Switch", name=word),
    ],
    "probe": lambda word, who: [on("Connection", "mutate", mutations=[["inactivity_probe", "+=", 1]])],
    "secret": lambda word, who: [insert("Secret", name=word)],
}
"""The clients' transactions, keyed by name. Each function takes a string that is unique to the transaction, and the
client's name.
"""

WAITS = {
    "for a free chassis": on("Chassis", "wait", {"value": "free"}, columns=["name"], until="!=", rows=[]),
    "for other switches": on("Switch", "wait", {"name": "first"}, columns=["name"], until="==", rows=[]),
    "a little": on("Switch", "wait", columns=["name"], until="==", rows=[], timeout=1500),
}


def state_of(tables):
    """All rows as one value.

    Columns that hold their defaults are left out, so that it does not depend on the schema.
    """
    return frozenset(
        (name, uuid, _values(data.table, row)) for name, data in tables.items() for uuid, row in data.rows.items()
    )


def state_after(state, changes):
    """Apply a commit to a result of `state_of`. The database itself may already have later commits of its group."""
    changed = {(change.old or change.new).uuid for change in changes}
    kept = {row for row in state if row[1] not in changed}
    rows = [change.new for change in changes if change.new is not None]
    return frozenset(kept | {(row.__table__, row.uuid, _values(type(row), row)) for row in rows})


def _values(table, row):
    values = ((column, getattr(row, column)) for column in _sorted(table))
    return tuple(
        (column, tuple(value.items()) if isinstance(value, dict) else value) for column, value in values if value
    )


@cache
def _sorted(table):
    return sorted(table.__columns__)


def without(state, *columns):
    """Remove the given columns from a result of `state_of`."""
    return frozenset(
        (name, uuid, tuple(pair for pair in values if pair[0] not in columns)) for name, uuid, values in state
    )


def stored(state):
    """The part of a state that is stored in the file: all but the ephemeral column."""
    return without(state, "is_connected")


def restorable(state):
    """The part of a state that a restore preserves in either schema: the rows' values, without uuids and references."""
    return sorted(
        (name, values)
        for name, _, values in without(state, "is_connected", "note", "acls", "connections", "permissions")
    )
