"""Hypothesis strategies for column values and for operations."""

from __future__ import annotations

from typing import Any

from hypothesis import strategies as st

from pyovn.ovsdb.data.schema import BaseType, Type

NAMES = st.sampled_from(["a", "b", "c"])
KIND_ATOMS = {
    "integer": st.integers(-(2**63), 2**63 - 1),
    "real": st.floats(allow_nan=False, allow_infinity=False),
    "boolean": st.booleans(),
    "string": st.text(alphabet='ab01-_."\\ ,={}[]\n\tné𝄞', max_size=6),
    "uuid": st.uuids().map(str),
}


def sets(atoms: st.SearchStrategy[Any], most: int) -> st.SearchStrategy[Any]:
    """A strategy for JSON sets of at most `most` atoms."""
    return st.lists(atoms, max_size=most, unique_by=str).map(lambda held: ["set", held])


def row_strategies(ref: st.SearchStrategy[Any]) -> dict[str, dict[str, st.SearchStrategy[Any]]]:
    """A strategy for each column's value, keyed by table and column. `ref` generates the references."""
    by_floor = st.dictionaries(st.integers(0, 2), ref, max_size=2)
    return {
        "House": {
            "name": NAMES,
            "rooms": sets(ref, 3),
            "best": sets(ref, 1),
            "friends": sets(ref, 3),
            "by_floor": by_floor.map(lambda held: ["map", [list(pair) for pair in held.items()]]),
        },
        "Room": {"next": sets(ref, 1), "ports": st.just(["set", [1, 2]])},
        "Guest": {"first": NAMES, "last": NAMES, "host": sets(ref, 1), "must": ref},
    }


@st.composite
def operations(draw: st.DrawFn) -> dict[str, Any]:
    """A strategy for operations on the sample schema.

    References may be to existing rows, missing rows or rows of the same transaction.
    """
    uuid = st.integers(1, 30).map(lambda number: ["uuid", f"00000000-0000-0000-0000-{number:012x}"])
    ref = uuid | NAMES.map(lambda name: ["named-uuid", name])
    refs = sets(ref, 3)
    table = draw(st.sampled_from(["House", "Room", "Guest"]))
    row = draw(st.fixed_dictionaries({}, optional=row_strategies(ref)[table]))
    where = draw(st.sampled_from([[], [["_uuid", "==", draw(uuid)]], [["_uuid", "!=", draw(uuid)]]]))
    kind = draw(st.sampled_from(["insert", "insert", "insert", "update", "delete", "mutate"]))
    if kind == "insert":
        return {"op": "insert", "table": table, "row": row, "uuid-name": draw(NAMES)}
    if kind == "update":
        return {"op": "update", "table": table, "where": where, "row": row}
    if kind == "delete":
        return {"op": "delete", "table": table, "where": where}
    mutator = draw(st.sampled_from(["insert", "delete"]))
    return {"op": "mutate", "table": "House", "where": where, "mutations": [["rooms", mutator, draw(refs)]]}


@st.composite
def typed_values(draw: st.DrawFn) -> tuple[Type, Any]:
    """A strategy for a random column type with a value of that type."""
    key = draw(st.sampled_from(sorted(KIND_ATOMS)))
    shape = draw(st.sampled_from(["one", "maybe", "set", "map"]))
    if shape == "one":
        return Type(BaseType(key)), draw(KIND_ATOMS[key])
    if shape == "maybe":
        return Type(BaseType(key), min=0), draw(st.none() | KIND_ATOMS[key])
    if shape == "set":
        return Type(BaseType(key), min=0, max=None), tuple(sorted(draw(st.sets(KIND_ATOMS[key], max_size=4))))
    value = draw(st.sampled_from(sorted(KIND_ATOMS)))
    pairs = draw(st.dictionaries(KIND_ATOMS[key], KIND_ATOMS[value], max_size=4))
    return Type(BaseType(key), BaseType(value), 0, None), dict(sorted(pairs.items()))
